/// The copy in Redis catches up with the queues, whatever happens to Redis, and never changes a list
/// that another program has made or added to.
///
/// Two `QueueCopy` machines run against a `SimRedis`. Each round gives them a newer replicated state,
/// may inject a fault, and then requires that Redis matches the state.
package struct QueueCopyFuzzer: Checker {
    package static let name = "redis-copy"
    /// How many lists were compared.
    package private(set) var exercised = 0

    private enum Fault: CaseIterable {
        /// The connection breaks after a command.
        case brokenConnection
        /// Redis stops answering, or never accepts the connection.
        case silence
        /// Redis has become a replica.
        case readOnly
        case wrongPassword
        case restart
        /// Another program deletes a list.
        case deletedList
        /// An element inside a list changes, as when two nodes write to it.
        case changedElement
        /// Another program adds its job to a list, and may have emptied it before.
        case foreignJob
        /// Another program has worked off its lists.
        case foreignListsGone
        /// A node crashes or returns.
        case membership
        case noLeader
    }

    private static let nodes = [NodeID(1), NodeID(2)]
    private static let password = "secret"

    private var redis = SimRedis()
    private var copies: [QueueCopy] = []
    private var live = QueueCopyFuzzer.nodes
    private var clock = Instant.zero
    private var prng: Prng
    private var packs: [DataBlock] = []
    /// The lists of other programs, which have the names of queues.
    private var foreign = SortedMap<TextKey, [[UInt8]]>()
    /// How many commands may have changed Redis.
    private var writes = 0

    package init(_ prng: Prng) {
        self.prng = prng
        copies = Self.nodes.map { makeCopy($0) }
    }

    private func makeCopy(_ node: NodeID) -> QueueCopy {
        QueueCopy(node: node, user: node == Self.nodes[0] ? "" : "parley", password: Self.password)
    }

    // MARK: Rounds

    package mutating func runRound(_ complete: Queues) throws(Violation) {
        var expected = complete.unacknowledgedBodies
        let queues = evicting(complete)
        let known = redis.lists
        addForeignLists(expected)
        let fault =
            prng.chance(1, in: 3) ? Fault.allCases[prng.int(in: 0..<Fault.allCases.count)] : nil
        if let fault { try inject(fault, queues) }
        let copied = expected.keys.filter { !foreign.contains($0) }
        for (name, list) in foreign { expected[name] = list }
        // Redis keeps a body that was given up until the list is verified.
        let hasLostBody = expected.values.contains { $0.contains(Queues.lostBody) }
        let isDamaged =
            [.deletedList, .changedElement, .foreignJob, .foreignListsGone].contains(fault)
            || hasLostBody
        let start = clock
        let rebuildsBefore = redis.rebuilds
        // A tick copies or verifies about 1 MiB.
        var ticks = 16 + 12 * (queues.nominalByteCount >> 20) + 4 * packs.count
        repeat {
            try Self.require(
                ticks > 0,
                "after \(fault.map { "\($0)" } ?? "no fault"), Redis has \(Self.text(redis.lists)) "
                    + "instead of \(Self.text(expected)), or the copy reports that it is behind")
            ticks -= 1
            // Lists are verified every 30 seconds.
            if isDamaged, ticks % 2 == 0 { clock = clock + .seconds(30) }
            try tick(queues, nil)
        } while !(redis.lists == expected && isComplete(since: start))
        exercised += expected.count
        let added = copied.count { !known.contains($0) }
        let rebuilds = redis.rebuilds - rebuildsBefore
        try Self.require(
            fault != nil || hasLostBody || rebuilds <= added,
            "\(rebuilds) lists were written anew, and only \(added) are new")
        // Two more ticks remove the names of lists that are gone. Then nothing is left to write.
        for _ in 0..<2 { try tick(queues, nil) }
        let writesBefore = writes
        try tick(queues, nil)
        try Self.require(
            writes == writesBefore && redis.lists == expected
                && redis.members.filter { !foreign.contains($0) }.sorted() == copied,
            "a complete copy is still written to, or lists \(redis.members.map(\.text))")
    }

    /// The queues without about half of their blocks, which go to `packs`.
    private mutating func evicting(_ complete: Queues) -> Queues {
        var queues = complete
        var sweep = BlockSweep()
        var found = BlockSweep.Found()
        _ = queues.payloads.loadAll { _ in nil }
        queues.payloads.sweep(&sweep, into: &found, maxBytes: .max) { _ in prng.chance(1, in: 2) }
        for (reference, _) in found.written { queues.payloads.evict(reference) }
        packs = found.written.map(\.block)
        return queues
    }

    private func isComplete(since start: Instant) -> Bool {
        zip(Self.nodes, copies).allSatisfy { node, copy in
            !live.contains(node)
                || copy.isConnected && copy.lastError == nil && copy.completeAt ?? .zero > start
        }
    }

    /// Sometimes another program already uses the name of a new queue.
    private mutating func addForeignLists(_ expected: SortedMap<TextKey, [[UInt8]]>) {
        for name in expected.keys where !redis.lists.contains(name) && prng.chance(1, in: 4) {
            addForeignJob(to: name)
        }
    }

    private mutating func addForeignJob(to name: TextKey) {
        redis.lists[name] = [Array("foreign".utf8)] + (redis.lists[name] ?? [])
        foreign[name] = redis.lists[name]
    }

    private mutating func inject(_ fault: Fault, _ queues: Queues) throws(Violation) {
        let names = redis.members.filter { !foreign.contains($0) }
        let victim = names.isEmpty ? nil : names[prng.int(in: 0..<names.count)]
        switch fault {
        case .deletedList: if let victim { redis.lists[victim] = nil }
        case .changedElement:
            guard let victim, let count = redis.lists[victim]?.count, count > 2 else { return }
            redis.lists[victim]?[prng.int(in: 1..<count - 1)] = Array("changed".utf8)
        case .foreignJob:
            guard let victim else { return }
            if prng.chance(1, in: 2) { redis.lists[victim] = nil }
            addForeignJob(to: victim)
        case .foreignListsGone:
            for name in foreign.keys { redis.lists[name] = nil }
            foreign.removeAll()
            // The copy looks at such keys every 30 seconds.
            clock = clock + .seconds(30)
        case .restart:
            foreign.removeAll()
            redis.flush()
            for position in copies.indices { try step(position, .closed, nil) }
        case .membership:
            live = live.count == 1 ? Self.nodes : [Self.nodes[prng.int(in: 0..<2)]]
            for (position, node) in Self.nodes.enumerated() where !live.contains(node) {
                copies[position] = makeCopy(node)
            }
        case .noLeader:
            let writesBefore = writes
            try tick(queues, fault)
            try Self.require(writes == writesBefore, "a node without a leader writes to Redis")
        case .brokenConnection, .silence, .readOnly, .wrongPassword:
            if fault == .wrongPassword || prng.chance(1, in: 3) {
                for position in copies.indices { try step(position, .closed, nil) }
            }
            try tick(queues, fault)
        }
    }

    // MARK: The driver

    /// Advances the clock until every live copy is due, and ticks them.
    private mutating func tick(_ queues: Queues, _ fault: Fault?) throws(Violation) {
        for (position, node) in Self.nodes.enumerated() where live.contains(node) {
            let deadline = copies[position].deadline ?? .distantFuture
            let copy = copies[position]
            // Changes are copied every 100 ms, and a failure is retried after a second. A reply may
            // take 5 seconds, and a connection 10.
            let limit: Interval =
                isSilent[position]
                ? .seconds(copy.isConnected ? 5 : 10)
                : copy.isConnected && copy.lastError == nil ? .milliseconds(100) : .seconds(1)
            try Self.require(
                deadline <= clock + limit,
                "\(node) sleeps for \((deadline - clock).milliseconds) ms")
            clock = max(clock, deadline)
            var input = QueueCopyInput(queues, live: live, hasLeader: fault != .noLeader)
            input.load(packs.filter { copy.missingBlocks.contains($0.name) })
            try step(position, .tick(input), fault)
        }
    }

    /// For each copy, whether its connection is open or being opened, and will never get a reply.
    private var isSilent = [false, false]

    /// Delivers an event, and then those that its effects cause.
    private mutating func step(
        _ position: Int, _ event: QueueCopy.Event, _ fault: Fault?
    ) throws(Violation) {
        var events = [event]
        var next = 0
        var isAuthenticated = copies[position].isConnected
        var mustClose = isSilent[position]
        if case .closed = event { mustClose = false }
        isSilent[position] = false
        while next < events.count {
            var out = Outbox<QueueCopy.Effect>()
            copies[position].step(events[next], at: clock, into: &out)
            next += 1
            effects: for effect in out.effects {
                switch effect {
                case .close:
                    try Self.require(mustClose, "the copy closes a working connection")
                    return
                case _ where fault == .silence: isSilent[position] = true
                case .connect: events.append(.connected)
                case .send(let command):
                    let reply = answer(command, position, fault, &isAuthenticated)
                    if case .error(let text) = reply, !isAuthenticated || text.hasPrefix("READONLY")
                    {
                        mustClose = fault != nil
                    }
                    try Self.require(
                        foreign.allSatisfy { redis.lists[$0.key] == $0.value },
                        "the copy changes a list of another program: \(Self.text(foreign))")
                    events.append(.answered(reply))
                    if fault == .brokenConnection, prng.chance(1, in: 4) {
                        events[events.count - 1] = .closed
                        break effects
                    }
                }
            }
        }
        try Self.require(!mustClose, "the copy keeps a connection that is of no use")
    }

    private mutating func answer(
        _ command: [[UInt8]], _ position: Int, _ fault: Fault?, _ isAuthenticated: inout Bool
    ) -> RedisValue {
        let verb = String(decoding: command[0], as: UTF8.self)
        if verb == "AUTH" {
            let login = (position == 0 ? [] : ["parley"]) + [Self.password]
            isAuthenticated =
                fault != .wrongPassword
                && command.dropFirst().elementsEqual(login.map { Array($0.utf8) })
            return isAuthenticated ? .text(Array("OK".utf8)) : .error("WRONGPASS")
        }
        guard isAuthenticated else { return .error("NOAUTH") }
        guard !["SMEMBERS", "LLEN", "LRANGE"].contains(verb) else { return redis.answer(command) }
        guard fault != .readOnly else {
            return .error("READONLY You can't write against a replica")
        }
        let reply = redis.answer(command)
        // The copy keeps asking whether the key of another program is free.
        if reply != .number(-1) { writes += 1 }
        return reply
    }

    private static func text(_ lists: SortedMap<TextKey, [[UInt8]]>) -> String {
        let parts = lists.map { name, list in
            "\(name.text): \(list.map { String(decoding: $0.prefix(30), as: UTF8.self) })"
        }
        return "[\(parts.joined(separator: ", "))]"
    }
}

extension Queues {
    /// What Redis must hold: for each queue with unacknowledged messages, their bodies, newest
    /// first.
    fileprivate var unacknowledgedBodies: SortedMap<TextKey, [[UInt8]]> {
        var lists = SortedMap<TextKey, [[UInt8]]>()
        guard case .list(let queues, _) = answer(.list, of: "", at: .zero) else { return lists }
        for queue in queues {
            var jobs: [JobView] = []
            for state in [JobState.ready, .delayed, .active, .dead] {
                var after: UInt64? = 0
                while let start = after,
                    case .jobs(let page, let next, _) = answer(
                        .jobs(state, after: start, limit: 100), of: queue.name, at: .zero)
                {
                    jobs += page
                    after = next
                }
            }
            guard !jobs.isEmpty else { continue }
            lists[TextKey(queue.name)] = jobs.sorted { $0.id > $1.id }.map { $0.body ?? [] }
        }
        return lists
    }
}
