/// Lets a greedy caller send a burst of expensive requests to a closed `SingleNode`. A modest caller
/// must be served within the bounds of docs/operating/Capacity.md.
struct WorkFuzzer {
    private var prng: Prng
    private var host: SingleNode
    private let greedy: ConnectionID
    private let modest: ConnectionID

    /// Makes a few hundred rooms or clients expensive.
    private static let unitsPerMillisecond = 10
    private static let burstCount = 80

    static func run(_ seeded: Prng) throws(Violation) {
        var prng = seeded
        let kind = prng.below(6)
        guard kind < 3 else { return }
        var limits = NodeLimits()
        limits.callerWork = NodeLimits.production.callerWork
        limits.lendsSpareWork = true
        if kind == 2 {
            limits.stateBytes = prng.int(in: 200_000..<400_000)
        } else {
            limits.workUnit = .milliseconds(1) / Int64(unitsPerMillisecond)
        }
        var host = try SingleNode(.closed, limits, seed: prng.next())
        let greedy = try host.connect(user: "eve")
        let modest = try host.connect(user: "ben")
        var fuzzer = WorkFuzzer(prng: prng, host: host, greedy: greedy, modest: modest)
        switch kind {
        case 0: try fuzzer.readInboxes()
        case 1: try fuzzer.postToWatchers()
        default: try fuzzer.postToSources()
        }
    }

    // MARK: Loads

    private mutating func readInboxes() throws(Violation) {
        let count = prng.int(in: 600..<700)
        for number in 0..<count { _ = try createRoom("r\(number)") }
        func inbox(_ prefix: String) -> ServiceMessage {
            ServiceMessage(
                Chat.self, "", query: ChatQuery(.inbox(prefix: prefix, Paging(limit: 1)), by: nil))
        }
        try host.run(for: 2_000)
        try sendBurst(of: inbox(""))
        try host.run(for: 200)
        try require(takeAnswers() == Self.burstCount, "a caller is held back on an idle node")
        try host.run(for: 3_000)
        try expectIsolation(from: inbox(""), costing: Work.examining(rooms: count))
    }

    private mutating func postToWatchers() throws(Violation) {
        let room = try createRoom("hall")
        let count = prng.int(in: 100..<150)
        for number in 0..<count {
            let watcher = try host.connect(user: "u\(number)")
            _ = try host.ask(.chat(.watchRoom(room: room, user: nil, DeliveryStart())), on: watcher)
        }
        try expectIsolation(from: post(4_000, in: room), costing: Work.delivering(4_000, to: count))
    }

    /// The modest caller is the backend that has created the sources.
    private mutating func postToSources() throws(Violation) {
        let room = try createRoom("hall")
        for number in 0..<prng.int(in: 8..<17) {
            _ = try ask(
                .queue("q\(number)", .putSource("s", SourceDefinition(rooms: ""))), on: modest)
        }
        try host.run(for: 1_000)
        let batch = ServiceMessage(Batch(Array(repeating: post(1, in: room), count: 64)))
        for _ in 0..<3 { try host.step(.request(greedy, .service(batch, request: nil))) }
        try host.run(for: 500)
        let pool = host.node.pools[0]
        try require(pool.used < pool.limit, "the jobs of a burst fill the cluster")
        try require(pool.caller != "web/ben", "a burst is blamed on the creator of its sources")
        _ = try ask(.queue("own", .send(NewMessage(Array("{}".utf8)))), on: modest)
    }

    // MARK: Bounds

    private mutating func expectIsolation(from request: ServiceMessage, costing work: Int)
        throws(Violation)
    {
        let query = ServiceMessage.queues(.state, "own")
        _ = try ask(query, on: modest)
        try sendBurst(of: request)
        var served = takeAnswers()
        // Reads wait behind reads, and commands behind commands.
        try expectAnswer(to: request.isQuery ? query : .queue("own", .purge), on: modest)
        // The requests in flight have 50 ms of work, and the last one may exceed that. One more may be
        // answered in the same step.
        let ahead = takeAnswers()
        try require(
            (ahead - 2) * work < 50 * Self.unitsPerMillisecond,
            "a modest caller waits for \(ahead) requests of \(work) units")
        // The greedy caller is not alone just because it has asked last.
        try host.step(.request(greedy, .service(request, request: nil)))
        // A full budget of 400 ms, the spare 50 ms, and half of the time.
        try host.run(for: 900)
        served += ahead + takeAnswers()
        try require(
            (2...900 * Self.unitsPerMillisecond / work + 2).contains(served),
            "a greedy caller gets \(served) requests of \(work) units in 900 ms")
        try expectRenewal(aheadOf: request)
    }

    /// The greedy caller must not lose a lease because its other requests have to wait.
    private mutating func expectRenewal(aheadOf request: ServiceMessage) throws(Violation) {
        let holder = try host.connect(user: "eve")
        _ = try ask(.queues(.state, "own"), on: modest)
        try sendBurst(of: request)
        _ = takeAnswers()
        let renewal = LockCommand.renew(fence: 1, lease: .seconds(5))
        try expectAnswer(to: ServiceMessage(Locks.self, "door", command: renewal), on: holder)
        let ahead = takeAnswers()
        try require(ahead < Self.burstCount / 4, "a renewal waits for \(ahead) other requests")
    }

    // MARK: Requests

    private mutating func sendBurst(of request: ServiceMessage) throws(Violation) {
        for _ in 0..<Self.burstCount {
            try host.step(.request(greedy, .service(request, request: nil)))
        }
    }

    /// Unlike `ask`, this returns as soon as the answer has come.
    private mutating func expectAnswer(to request: ServiceMessage, on connection: ConnectionID)
        throws(Violation)
    {
        try host.step(.request(connection, .service(request, request: nil)))
        var replies = host.takeMessages(for: connection)
        while replies.isEmpty, try host.advance() { replies = host.takeMessages(for: connection) }
        try require(replies.map(\.reportedError) == [nil], "\(request) gets \(replies)")
    }

    private mutating func takeAnswers() -> Int {
        host.takeMessages(for: greedy).count { $0.reportedError == nil }
    }

    private func post(_ length: Int, in room: UniqueID) -> ServiceMessage {
        let text = String(repeating: "a", count: length)
        return .room(
            "\(room)",
            RoomCommand(.publish(content: text, data: nil, clientMessageID: nil), by: nil))
    }

    private mutating func createRoom(_ name: String) throws(Violation) -> UniqueID {
        let answer = try ask(
            .room(name, RoomCommand(.create(description: "", users: nil), by: nil)), on: greedy)
        guard case .room(let room)? = answer.roomAnswer else {
            throw Violation("isolation", "a room is not created")
        }
        return room.creation.id
    }

    private mutating func ask(_ message: ServiceMessage, on connection: ConnectionID)
        throws(Violation) -> ServiceMessage
    {
        let reply = try host.ask(.service(message, request: nil), on: connection)
        guard case .answered(let answer)? = reply else {
            throw Violation("isolation", "\(message) gets \(reply as Any)")
        }
        return answer
    }

    private func require(_ condition: Bool, _ text: @autoclosure () -> String) throws(Violation) {
        if !condition { throw Violation("isolation", text()) }
    }
}
