/// Changes how often another workload sends each kind of request, without knowing the kinds.
///
/// With fixed frequencies, a queue is rarely paused, full of dead letters and awaited all at once,
/// because commands undo each other. So some kinds become frequent, and others almost disappear.
struct BiasedWorkload<Base: ServiceWorkload>: ServiceWorkload {
    private var base: Base
    /// The bias that all clients of the same objects have most of the time.
    private let sharedBias: UInt64
    private var bias: UInt64?

    init(_ options: WorkloadOptions, _ id: ClientID) {
        base = Base(options, id)
        var digest = Digest()
        digest.combine(Array(options.keys[0].utf8))
        sharedBias = digest.value
    }

    var isSatisfied: Bool { base.isSatisfied }
    var remainingOperations: Int { base.remainingOperations }
    var hasFollowUp: Bool { base.hasFollowUp }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        guard !isQuiescing else { return base.next(operation, isQuiescing: true, &prng) }
        if bias == nil || prng.chance(1, in: 30) {
            // A backend has the same keys in every run.
            let isShared = Base.self != RoomWorkload.self && prng.chance(2, in: 3)
            bias = isShared ? sharedBias : prng.next()
        }
        // Rejection sampling. A rejected request must leave no trace in the workload.
        for _ in 0..<24 {
            var copy = base
            let request = copy.next(operation, isQuiescing: false, &prng)
            var weights = Prng(seed: (bias ?? 0) ^ request.kind)
            guard prng.chance(weights.pick([0, 1, 2, 2, 8, 16]), in: 16) else { continue }
            base = copy
            return request
        }
        return base.next(operation, isQuiescing: false, &prng)
    }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        base.accept(answer, to: request, isQuiescing: isQuiescing)
    }
}

extension ServiceMessage {
    /// Equal for requests with the same case of a service's commands or queries.
    var kind: UInt64 {
        let byte = body.dropFirst(service == Chat.number && !isQuery ? 1 : 0).first ?? 0
        return UInt64(service) << 16 | UInt64(byte) << 8 | (isQuery ? 1 : 0)
    }
}
