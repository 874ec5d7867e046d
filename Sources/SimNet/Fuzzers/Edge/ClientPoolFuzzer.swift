/// Compares `ClientPool` and `DownloadQueue` with plain lists that are searched in linear time.
struct ClientPoolFuzzer {
    private struct Charge {
        let connection: ConnectionID
        var caller: String?
        var amount: Int
    }

    private var prng: Prng
    private let requiresTokens: Bool
    private var pool: ClientPool
    /// In the order in which the connections were opened.
    private var charges: [Charge] = []

    private static let callers = ["ann", "ben", "eve"]

    static func run(_ seeded: Prng) throws(Violation) {
        var prng = seeded
        let requiresTokens = prng.chance(3, in: 4)
        let pool = ClientPool(limit: prng.oneOf([16, 32, 48]), requiresTokens: requiresTokens)
        var fuzzer = ClientPoolFuzzer(prng: prng, requiresTokens: requiresTokens, pool: pool)
        for _ in 0..<60 { try fuzzer.step() }
        try fuzzer.checkDownloads()
    }

    private mutating func drawConnection() -> ConnectionID {
        ConnectionID(slot: UInt32(prng.below(10)), generation: 1)
    }

    private mutating func step() throws(Violation) {
        let connection = drawConnection()
        let index = charges.firstIndex { $0.connection == connection }
        try expect(pool.contains(connection), index != nil, "\(connection) in \(charges)")
        switch prng.int(in: 0..<10) {
        case 0..<7 where index == nil && !prng.oneIn(8):
            let amount = prng.int(in: 1..<4)
            pool.open(connection, amount: amount)
            charges.append(Charge(connection: connection, amount: amount))
        case 0..<4:
            let amount = prng.oneOf([1, 2, 4, 16, 1 - (index.map { charges[$0].amount } ?? 0)])
            pool.add(amount, to: connection)
            if let index { charges[index].amount += amount }
        case 4..<8:
            let caller = prng.oneIn(6) ? prng.oneOf([nil, ""]) : prng.oneOf(Self.callers)
            pool.assign(connection, to: caller)
            if let index { charges[index].caller = caller == "" ? nil : caller }
        case 8:
            pool.close(connection)
            if let index { charges.remove(at: index) }
        default:
            let mayEvict = total(of: nil) > 0 || total(of: largestCaller) > pool.limit / 16
            try compare(pool.makeRoom().map { [$0] } ?? [], mayEvict ? [evict(after: nil)] : [])
        }
        let grown = prng.oneIn(4) ? nil : connection
        var victims: [Charge] = []
        while used > pool.limit { victims.append(evict(after: grown)) }
        try compare(pool.evictExcess(after: grown), victims)
        let largest = total(of: largestCaller) > total(of: nil) ? largestCaller : nil
        try expect(
            pool.usage("memory"),
            PoolUsage("memory", used: used, limit: pool.limit, caller: largest ?? "no token"),
            "the usage of \(charges)")
    }

    private var used: Int { charges.reduce(0) { $0 + $1.amount } }

    private func total(of caller: String?) -> Int {
        charges.reduce(0) { $0 + ($1.caller == caller ? $1.amount : 0) }
    }

    private var largestCaller: String? { Self.callers.max { total(of: $0) < total(of: $1) } }

    /// Anonymous connections go first, but keep a sixteenth of the pool against larger callers.
    private mutating func evict(after grown: ConnectionID?) -> Charge {
        let anonymous = total(of: nil)
        let reserve = pool.limit / 16
        let isAnonymous =
            anonymous > reserve || anonymous > 0 && total(of: largestCaller) <= reserve
        let caller = isAnonymous ? nil : largestCaller
        var candidates = charges.filter { $0.caller == caller }
        if !isAnonymous || !requiresTokens {
            let largest = candidates.map(\.amount).max()
            candidates.removeAll { $0.amount != largest }
            candidates = candidates.filter { $0.connection == grown } + candidates
        }
        charges.removeAll { $0.connection == candidates[0].connection }
        return candidates[0]
    }

    private func compare(_ evictions: [ClientPool.Eviction], _ victims: [Charge]) throws(Violation)
    {
        try require(
            evictions.elementsEqual(victims) {
                $0.connection == $1.connection && $0.caller == $1.caller
            }, "a pool of \(pool.limit) evicts \(evictions), not \(victims), from \(charges)")
    }

    /// The first `limit` downloads of each caller are read, and the others wait in order.
    private mutating func checkDownloads() throws(Violation) {
        let limit = prng.int(in: 1..<3)
        var queue = DownloadQueue(limit: limit)
        var downloads: [(connection: ConnectionID, caller: String)] = []
        for _ in 0..<30 {
            let connection = drawConnection()
            let known = downloads.first { $0.connection == connection }?.caller
            let caller = known ?? prng.oneOf(Self.callers)
            let own = downloads.filter { $0.caller == caller }.map(\.connection)
            if known == nil, !prng.oneIn(8) {
                try expect(
                    queue.enter(connection, of: caller), own.count < limit,
                    "admitting a download of \(caller) beside \(downloads)")
                downloads.append((connection, caller))
            } else {
                let next = own.prefix(limit).contains(connection) ? own.dropFirst(limit).first : nil
                try expect(queue.leave(connection), next, "after \(connection) of \(downloads)")
                downloads.removeAll { $0.connection == connection }
            }
        }
    }
}
