/// Lets callers fill the pools of a closed `SingleNode`, and expects each refusal exactly where
/// docs/operating/Capacity.md puts it.
struct PoolFuzzer {
    /// What one caller has added to a pool under one name.
    private struct Charge {
        let name: String
        let caller: String
        var amount: Int
        /// The declared length of an upload that has reserved nothing.
        var unreserved = 0
    }

    /// A request that the node has accepted and not answered.
    private struct Pending {
        let connection: ConnectionID
        let caller: String
        let name: String
        let bytes: Int
    }

    private var prng: Prng
    private var host: SingleNode
    private let limits: NodeLimits
    private var charges: [Charge] = []
    private var pending: [Pending] = []

    private static let callers = ["ann", "ben", "eve"]

    static func run(_ seeded: Prng) throws(Violation) {
        var prng = seeded
        var limits = NodeLimits()
        // Each step applies at most one entry, so that its effect on the state can be measured.
        limits.applyBatch = 1
        limits.stateBytes = prng.int(in: 60_000..<200_000)
        var fuzzer = try PoolFuzzer(limits, prng.split())
        for _ in 0..<60 { try fuzzer.changeState() }

        limits = NodeLimits()
        limits.roomLimit = prng.chance(1, in: 8) ? prng.int(in: 90..<120) : prng.int(in: 1..<24)
        limits.imageQuota = prng.below(4_000) + 1_000
        limits.pendingRequests = prng.int(in: 2..<12)
        limits.pendingBytes = prng.int(in: 400..<3_000)
        fuzzer = try PoolFuzzer(limits, prng.split())
        try fuzzer.fillRooms()
        try fuzzer.fillImageQuota()
        try fuzzer.fillRequestTable()
        try fuzzer.fillWaitTable()

        var owners = try OwnerFuzzer(prng.split())
        try owners.floodSessions()
        if prng.chance(1, in: 8) { try owners.floodSignals() }
    }

    private init(_ limits: NodeLimits, _ seeded: Prng) throws(Violation) {
        var prng = seeded
        host = try SingleNode(.closed, limits, seed: prng.next())
        self.limits = limits
        self.prng = prng
    }

    // MARK: The model

    private func holdings(of caller: String) -> Int {
        charges.reduce(0) { $0 + ($1.caller == caller ? $1.amount : 0) }
    }

    /// The reserve rule: anybody may fill nine tenths. Beyond that, a caller may hold an eighth of
    /// what is free.
    private func room(for caller: String, used: Int, limit: Int) -> Int {
        max(limit - limit / 10 - used, max(0, limit - used) / 8 - holdings(of: caller))
    }

    /// An amount that is often exactly what is left for a caller, or one more.
    private mutating func drawAmount(room: Int, limit: Int) -> Int {
        guard room > limit / 4 || prng.chance(1, in: 3) else { return room + prng.int(in: 0..<2) }
        return prng.int(in: 0..<(room > limit / 8 ? limit / 4 : limit / 200))
    }

    private func require(_ condition: Bool, _ message: @autoclosure () -> String) throws(Violation)
    {
        guard !condition else { return }
        throw Violation("isolation", "on a single node, \(message()); callers hold \(charges)")
    }

    /// From 85 % on, a pool names its largest holder.
    private func check(_ pool: PoolUsage?, used: Int, limit: Int) throws(Violation) {
        let most = Self.callers.map(holdings).max() ?? 0
        let names = Self.callers.filter { holdings(of: $0) == most }.map { "web/" + $0 }
        let isReported = used >= limit - limit / 20 * 3 && most > 0
        try require(
            pool?.used == used && pool?.limit == limit
                && (pool?.caller.map(names.contains) ?? false) == isReported
                && (pool?.caller != nil) == isReported,
            "\(used) of \(limit) are reported as \(pool as Any)")
    }

    /// Sends a request on a new connection, without letting the disk complete a write.
    private mutating func submit(
        _ message: ServiceMessage, by caller: String, name: String = "",
        expecting error: RequestError?
    ) throws(Violation) {
        let connection = try host.connect(user: caller)
        let before = host.node.pendingBytes
        let used = host.node.state.byteCount
        try host.step(.request(connection, .service(message, request: nil)))
        let answer = host.takeMessages(for: connection).first
        try require(
            answer?.reportedError == error,
            "\(caller) sends \(message.body.count) bytes at \(used) of \(limits.stateBytes) beside "
                + "\(pending), and gets \(answer as Any) instead of \(error as Any)")
        guard answer == nil else { return try host.step(.disconnected(connection)) }
        let bytes = host.node.pendingBytes - before
        pending.append(Pending(connection: connection, caller: caller, name: name, bytes: bytes))
    }

    // MARK: The state

    /// A request counts with its bytes and an estimate of what else it adds.
    private static let overhead = 400

    private mutating func changeState() throws(Violation) {
        let caller = prng.pick(Self.callers)
        let name = "k\(prng.below(16))"
        let used = host.node.state.byteCount
        let limit = limits.stateBytes
        if used > limit - limit / 6, prng.chance(1, in: 4) {
            // Deleting always works, even with an idempotency key.
            let remove = ServiceMessage.cache(name, .remove(ifVersion: nil))
            let keyed = ServiceMessage(Batch([remove], key: "\(prng.next())"))
            try submit(prng.pick([remove, keyed]), by: caller, name: name, expecting: nil)
        } else {
            let inFlight = pending.reduce(0) {
                $0 + ($1.caller == caller ? $1.bytes + Self.overhead : 0)
            }
            let room = room(for: caller, used: used, limit: limit)
            let wanted = drawAmount(room: room - prng.pick([0, inFlight]), limit: limit)
            let put = Self.put(name, size: wanted - Self.overhead)
            let size = put.body.count + Self.overhead
            try submit(
                put, by: caller, name: name,
                expecting: size > room ? .stateFull : size + inFlight > room ? .overloaded : nil)
        }
        guard prng.chance(2, in: 3) else { return }
        while try applyNext() {}
        try require(pending.isEmpty, "\(pending) are not answered")
        try check(host.node.pools.first, used: host.node.state.byteCount, limit: limit)
    }

    /// A command of this size, or the smallest one.
    private static func put(_ name: String, size: Int) -> ServiceMessage {
        func put(_ count: Int) -> ServiceMessage {
            let value = [0x22] + [UInt8](repeating: 0x61, count: max(0, count)) + [0x22]
            return .cache(name, .put(value, ifVersion: nil, life: nil))
        }
        return put(2 * size - put(size).body.count)
    }

    private var serviceBytes: (values: Int, keys: Int) {
        (
            host.node.state.services.state(of: Cache.self)?.byteCount ?? 0,
            host.node.state.services.state(of: IdempotencyKeys.self)?.byteCount ?? 0
        )
    }

    /// Callers are charged for what they have added since the state became 80 % full.
    private mutating func applyNext() throws(Violation) -> Bool {
        let used = host.node.state.byteCount
        let before = serviceBytes
        let index = host.node.state.applied.index.next
        guard try host.advance() else { return false }
        guard host.node.state.applied.index == index else { return true }
        let payload = host.node.raft.log.entry(at: index)?.payload.count ?? 0
        if let request = pending.first, !host.takeMessages(for: request.connection).isEmpty {
            pending.removeFirst()
            charge(serviceBytes.values - before.values, to: request.caller, under: request.name)
            charge(serviceBytes.keys - before.keys, to: request.caller, under: "a key")
        }
        if used + payload < limits.stateBytes - limits.stateBytes / 5 { charges = [] }
        return true
    }

    /// What is freed under a name is credited to the caller first, then to the smallest holders.
    private mutating func charge(_ amount: Int, to caller: String, under name: String) {
        let own = charges.firstIndex { $0.name == name && $0.caller == caller }
        guard amount < 0 else {
            guard let own else {
                return charges.append(Charge(name: name, caller: caller, amount: amount))
            }
            return charges[own].amount += amount
        }
        let holders = charges.indices.filter { charges[$0].name == name }.sorted {
            (charges[$0].amount, charges[$0].caller) < (charges[$1].amount, charges[$1].caller)
        }
        var freed = -amount
        for index in (own.map { [$0] } ?? []) + holders {
            let credit = min(freed, charges[index].amount)
            charges[index].amount -= credit
            freed -= credit
        }
    }

    // MARK: Rooms and images

    private mutating func connectCallers() throws(Violation) -> [ConnectionID] {
        charges = []
        var connections: [ConnectionID] = []
        for caller in Self.callers { connections.append(try host.connect(user: caller)) }
        return connections
    }

    /// A caller without rooms may always create one within the limit.
    private mutating func fillRooms() throws(Violation) {
        let connections = try connectCallers()
        let limit = limits.roomLimit
        var rooms: [UniqueID] = []
        for number in 0..<limit + 8 {
            let who = rooms.count < limit - limit / 10 - 1 ? 0 : prng.int(in: 0..<3)
            let caller = Self.callers[who]
            if rooms.count >= limit - limit / 10, prng.chance(1, in: 4) {
                let index = prng.int(in: 0..<rooms.count)
                charges.remove(at: index)
                let request = ChatRequest.deleteRoom(room: rooms.remove(at: index), user: "all")
                _ = try host.ask(.chat(request), on: connections[who])
            }
            let fits =
                rooms.count < limit
                && (holdings(of: caller) == 0
                    || room(for: caller, used: rooms.count, limit: limit) > 0)
            let answer = try host.ask(
                .chat(.createRoom(name: "r\(number)", creator: "all", description: "")),
                on: connections[who])
            try require(
                answer != nil && answer?.reportedError == (fits ? nil : .roomLimit),
                "\(caller) gets \(answer as Any) with \(rooms.count) of \(limit) rooms")
            if case .chat(.roomCreated(let room, _, _))? = answer {
                rooms.append(room.id)
                charges.append(Charge(name: "", caller: caller, amount: 1))
            }
            try check(host.node.servicePools.last, used: rooms.count, limit: limit)
        }
    }

    /// Uploads without bytes take at most an eighth of what is free. The others count only against
    /// their own caller.
    private mutating func fillImageQuota() throws(Violation) {
        let connections = try connectCallers()
        let limit = Int(limits.imageQuota)
        for number in 0..<20 {
            let who = prng.int(in: 0..<3)
            if charges.count > 4, prng.chance(1, in: 5) {
                let id = charges.remove(at: prng.int(in: 0..<charges.count)).name
                _ = try host.ask(.service(.image(id, .remove), request: nil), on: connections[who])
            }
            let used = charges.reduce(0) { $0 + $1.amount }
            try check(host.node.servicePools.first, used: used, limit: limit)
            let declared = charges.filter { $0.caller == Self.callers[who] }.map(\.unreserved)
            let room = declared.reduce(room(for: Self.callers[who], used: used, limit: limit), -)
            let length = max(1, drawAmount(room: room, limit: limit))
            let image = NewImage(
                length: UInt64(length), name: "", metadata: "", at: WallTime(milliseconds: 0))
            let answer = try host.ask(
                .service(.image("i\(number)", .make(image)), request: nil), on: connections[who])
            var isMade = false
            if case .answered(let message)? = answer {
                isMade = message.answer(of: Images.self) == .made
            }
            try require(
                length <= room ? isMade : answer?.reportedError == .stateFull,
                "\(Self.callers[who]) gets \(answer as Any) for \(length) at \(used) of \(limit)")
            if isMade {
                let reserved = used + length <= (limit - used) / 8 ? length : 0
                charges.append(
                    Charge(
                        name: "i\(number)", caller: Self.callers[who], amount: reserved,
                        unreserved: length - reserved))
            }
        }
    }

    // MARK: Requests

    /// A caller may hold at most as much of a table as is still free.
    private func isFull(
        _ requests: [Pending], for caller: String, limit: Int, _ size: (Pending) -> Int
    ) -> Bool {
        let own = requests.filter { $0.caller == caller }.reduce(0) { $0 + size($1) }
        return own >= limit - requests.reduce(0) { $0 + size($1) }
    }

    private mutating func fillRequestTable() throws(Violation) {
        for _ in 0..<24 {
            let caller = prng.pick(Self.callers)
            let isFull =
                isFull(pending, for: caller, limit: limits.pendingRequests) { _ in 1 }
                || isFull(pending, for: caller, limit: limits.pendingBytes, \.bytes)
            try submit(
                Self.put("k", size: prng.int(in: 0..<200)), by: caller,
                expecting: isFull ? .overloaded : nil)
            guard prng.chance(1, in: 8) else { continue }
            try host.settle()
            pending = []
        }
        try host.settle()
        pending = []
    }

    /// Waiting requests have a table of their own, and never crowd out others.
    private mutating func fillWaitTable() throws(Violation) {
        var waiting: [Pending] = []
        var options = ReceiveOptions()
        options.wait = .seconds(50)
        for _ in 0..<16 {
            let caller = prng.pick(Self.callers)
            let name = String(repeating: "q", count: prng.int(in: 1..<256))
            let isFull = isFull(waiting, for: caller, limit: limits.pendingBytes, \.bytes)
            try submit(
                .queue(name, .receive(options)), by: caller, expecting: isFull ? .overloaded : nil)
            try host.settle()
            waiting += exchange(&pending, with: [])
            if isFull { try submit(Self.put("k", size: 0), by: caller, expecting: nil) }
            if !waiting.isEmpty, prng.chance(1, in: 5) {
                try host.step(.disconnected(waiting.removeFirst().connection))
            }
            try host.settle()
            pending = []
        }
        try require(host.node.pools.last?.used == waiting.count, "\(host.node.pools) is reported")
    }
}
