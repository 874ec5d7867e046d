// Makes a node with clients learn of changes from snapshots, once in every `Load.lagPeriod`.
//
//     busy host   ──┤ hears nothing; its clients stay ├── installs the snapshot ──
//     the others  ──── changes ──── ballast, snapshot ────────────────────────────
//
// The node can still send, so the snapshot also decides the commands of its own clients.
extension Plan {
    /// Heartbeats keep arriving at the busy host, but like its entries, they are late.
    static func slowLink(_ options: Options) -> [PlannedFault] {
        guard options.load.linkDelay > .zero, !options.ablation.excludes(.linkClogged) else {
            return []
        }
        let chaos = options.duration - options.settling
        let rule = MessageRule.delay(
            to: Load.busyHost, by: options.load.linkDelay,
            lasting: .milliseconds(chaos.milliseconds * 3 / 4))
        return [PlannedFault(at: .milliseconds(chaos.milliseconds / 5), .rule(rule))]
    }

    /// Each cut ends soon after a multiple of the period, when the ballast is written.
    static func lags(_ options: Options, seed: UInt64) -> [PlannedFault] {
        let period = options.load.lagPeriod.milliseconds
        guard period > 0, !options.ablation.excludes(.oneWayPartition) else { return [] }
        var prng = Stream.fault(.oneWayPartition).prng(~seed)
        let chaos = (options.duration - options.settling).milliseconds
        return stride(from: period, to: chaos, by: Int(period)).map { ballast in
            let before = period * Int64(prng.int(in: 10..<60)) / 100
            let lasting = Interval.milliseconds(
                before + Int64(prng.int(in: 40..<250)) / options.load.timeoutDivisor)
            // A stream of bytes loses entries only if its connection is closed.
            return PlannedFault(
                at: .milliseconds(ballast - before),
                .oneWay(Load.busyHost, incoming: true, noticed: options.bytes, lasting: lasting))
        }
    }
}

/// Grows the log but not the state. Nodes take a snapshot only once the log is larger than their
/// last one, which otherwise takes longer than clients wait.
struct BallastWorkload: ServiceWorkload {
    static let user = "ballast"
    static let minBytes = 8 << 10

    private(set) var isSatisfied = false

    init(_ options: WorkloadOptions, _ id: ClientID) {}

    static func client(_ number: Int, _ load: Load, _ nodes: [NodeID], _ prng: Prng) -> SimClient {
        var options = WorkloadOptions()
        options.user = user
        options.usesSession = false
        options.burstPeriod = load.lagPeriod * load.pace
        options.maxOperations = load.operations
        options.timeout = load.clientTimeout(options.timeout)
        let simulation = ServiceSimulation(Cache.number, Self.self)
        return .service(
            ServiceClient(
                simulation, id: ClientID(number), nodes: nodes, options: options, prng: prng))
    }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        // The state grows during a run.
        let count = isQuiescing ? 0 : Self.minBytes + min(operation, 12) * 3_072
        let quote = [UInt8(ascii: "\"")]
        return .failingWrite(quote + [UInt8](repeating: UInt8(ascii: "x"), count: count) + quote)
    }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        isSatisfied = isQuiescing
        return answer.answer(of: Cache.self) == .changed(version: 0)
    }
}
