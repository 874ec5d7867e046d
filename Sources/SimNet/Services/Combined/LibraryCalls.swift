/// Names the calls of a simulated client as the libraries do, by each request's `RetryRule`.
///
/// It also plays the proxy or the paused node that holds an attempt back, and delivers it after
/// the client has given up on it and gone on.
struct LibraryCalls: Equatable, Sendable {
    /// The slots that are in use, each with its last call. The first serves single requests, and
    /// each operation of a bulk has its own.
    private var slots: [Call] = []
    /// The last one that a node has offered.
    var position: UInt64 = 0
    private var lateAttempts: [ServiceMessage] = []
    /// Whether the client has the addresses of all nodes, and so sends its changes to the leader.
    let prefersLeader: Bool

    private static let maxLateAttempts = 3

    init(prefersLeader: Bool) { self.prefersLeader = prefersLeader }

    /// The request of a new call, as its attempts send it.
    mutating func begin(_ request: ServiceMessage, _ prng: inout Prng) -> ServiceMessage {
        // A library that has been idle for a while presents no position.
        if prng.chance(1, in: 24) { position = 0 }
        // A process ends, and leaves its slots to be forgotten.
        if prng.chance(1, in: 6) { slots = [] }
        var next = 0
        return request.mapOperations { operation in
            // The user's own key comes first.
            guard operation.batch?.key == nil, RequestRules.isValid(operation) != false else {
                return operation
            }
            let isAttempt: Bool
            switch RetryRule(operation) {
            case .unchanged, .never: return operation
            case .key: isAttempt = false
            // Without a wait, the libraries' `call` and their bulks use a key.
            case .attempt where Services.traits(of: operation).maxWait > .zero: isAttempt = true
            case .attempt: isAttempt = request.service != Bulk.service && prng.chance(1, in: 2)
            }
            if next == slots.count { slots.append(Call(slot: prng.next(), number: 0, position: 0)) }
            slots[next] = Call(
                slot: slots[next].slot, number: slots[next].number + 1, position: position,
                isAttempt: isAttempt)
            var named = operation
            named.call = slots[next]
            next += 1
            return named
        }
    }

    /// The same calls with the current position, after a node has asked for one.
    func restart(_ request: ServiceMessage) -> ServiceMessage {
        request.mapOperations { operation in
            var operation = operation
            operation.call?.position = position
            return operation
        }
    }

    /// Sometimes holds an attempt back instead of sending it.
    mutating func holdsBack(_ attempt: ServiceMessage, _ prng: inout Prng) -> Bool {
        guard !attempt.isQuery, lateAttempts.count < Self.maxLateAttempts,
            attempt.operations.allSatisfy({ $0.batch?.key == nil }), prng.chance(1, in: 8)
        else { return false }
        lateAttempts.append(attempt)
        return true
    }

    /// Sometimes returns an attempt that was held back.
    mutating func releaseAttempt(_ prng: inout Prng) -> ServiceMessage? {
        guard !lateAttempts.isEmpty, prng.chance(1, in: 4) else { return nil }
        return lateAttempts.remove(at: prng.int(in: lateAttempts.indices))
    }
}

extension ServiceMessage {
    /// Transforms the message, or each operation of a bulk.
    func mapOperations(_ transform: (ServiceMessage) -> ServiceMessage) -> ServiceMessage {
        guard !isQuery else { return self }
        guard var bulk else { return transform(self) }
        bulk.items = bulk.items.map { item in item.message.map { .message(transform($0)) } ?? item }
        return ServiceMessage(bulk)
    }
}
