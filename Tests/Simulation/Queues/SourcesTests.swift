import Protocols
import TestTiers
import Testing

@testable import ParleyQueues
@testable import SimulationSupport

private func put(
    _ id: String = "s", _ rooms: String, limit: Int = Queues.maxLength,
    events: [RoomChange.Kind] = RoomChange.Kind.allCases.filter { $0 != .image }
) -> QueueCommand {
    var definition = SourceDefinition(rooms: rooms)
    (definition.limit, definition.events) = (limit, events)
    return .putSource(id, definition)
}

private func publish(_ room: UniqueID) -> ServiceMessage {
    let action = RoomCommand.Action.publish(content: "secret", data: nil, clientMessageID: nil)
    return .room(room.description, RoomCommand(action, by: "ann"))
}

extension Queues {
    fileprivate var source: JobSource? { sources.all[Pair(TextKey("a"), TextKey("s"))] }

    fileprivate var bodies: [String] {
        let query = QueueQuery.jobs(.ready, after: 0, limit: 100)
        guard case .jobs(let jobs, _, _) = answer(query, of: "a", at: .zero) else { return [] }
        return jobs.map { String(decoding: $0.body ?? [], as: UTF8.self) }
    }

    /// The value of the first field of each ready job.
    fileprivate var kinds: [String] { bodies.map { String($0.split(separator: "\"")[3]) } }

    @discardableResult
    fileprivate mutating func notice(
        _ kind: RoomChange.Kind, room: UInt64 = 1, name: String = "t/1", sequence: UInt64 = 0,
        revision: UInt64 = 0
    ) -> Int {
        var entry = applied()
        let change = RoomChange(
            kind: kind, room: UniqueID(high: 0, low: room), roomName: name, user: "ann",
            sequence: sequence, revision: revision)
        react(to: change, &entry)
        return entry.work
    }
}

extension NodeNet {
    fileprivate var queues: Queues { self[1].state.services.state(of: Queues.self) ?? Queues() }

    @discardableResult
    fileprivate mutating func ask(_ command: QueueCommand, _ client: ConnectionID) -> QueueAnswer? {
        try? result(of: .queue("a", command), client).get().answer(of: Queues.self)
    }

    fileprivate mutating func makeRoom(_ client: ConnectionID) -> UniqueID {
        let command = RoomCommand(.create(description: "", users: nil), by: "ann")
        guard
            case .room(let room)? = try? result(of: .room("t/1", command), client).get().roomAnswer
        else { preconditionFailure("no room") }
        return room.creation.id
    }
}

@Suite("Sources")
struct SourcesTests {
    @Test("exactly the sources whose prefix starts a room's name match it, byte by byte")
    func matching() {
        let prefixes = ["", "a", "aa", "ab", "abd", "b", "e", "e\u{301}", "\u{E8}", "\u{E9}"]
        var log = ServiceLog<Queues>()
        for (id, prefix) in prefixes.enumerated() { _ = log.apply(put("\(id)", prefix)) }
        for name in prefixes + ["abc", "abe", "ac", "c", "e\u{301}x", "\u{EA}"] {
            var work = 0
            let found = log.service.sources.matching(name, work: &work).map(\.second.text)
            let expected = prefixes.indices.filter { name.utf8.starts(with: prefixes[$0].utf8) }
            #expect(found.sorted() == expected.map { "\($0)" })
        }
    }

    @Test("an image without a room gets a job, or a gap, that names no room")
    func images() {
        var log = ServiceLog<Queues>()
        _ = log.apply(put("s", "", limit: 1, events: [.image]))
        var queues = log.service
        for id in ["i", "j", "k"] {
            var entry = applied()
            let upload = FinishedUpload(id: id, name: "a\"b.png", length: 5, owner: "web/ann")
            queues.react(to: RoomChange(upload, in: nil), &entry)
        }
        let room = #""source":"s","room_id":null,"sequence_number":"#
        #expect(
            queues.bodies == [
                #"{"kind":"image",\#(room)0,"revision":0,"room_name":null,"username":null,"#
                    + #""image_id":"i","length":5,"name":"a\"b.png","owner":"web/ann"}"#
            ])
        var entry = applied()
        for command in [QueueCommand.purge, .runSource("s", .active)] {
            _ = try? queues.apply(command, to: "a", &entry)
        }
        #expect(
            queues.bodies == [
                #"{"kind":"gap",\#(room)1,"revision":0,"skipped":2,"room_deleted":false,"#
                    + #""room_name":null,"username":null}"#
            ])
    }

    @Test("at most 16 sources match a room, in whichever order they are defined")
    func overlap() {
        var log = ServiceLog<Queues>()
        for id in 0..<15 { _ = log.apply(put("\(id)", id < 8 ? "t/1" : "t/"), to: "q\(id)") }
        let commands = [
            put("a", ""), put("b", "t"), put("b", "t/12"), put("b", "t/2"), put("a", "t/1"),
            put("b", "t/"),
        ]
        #expect(
            commands.map { log.apply($0) == .tooMany } == [false, true, true, false, false, true])
    }

    @Test("the work for an event does not grow with the other sources")
    func work() {
        let work = [10, 1_000].map { count in
            var log = ServiceLog<Queues>()
            for id in 0..<count { _ = log.apply(put("\(id)", "t/\(id)/")) }
            return log.service.notice(.message, name: "t/5/a")
        }
        #expect(work[0] == work[1])
    }

    @Test("a gap starts at the earliest skipped change, and comes before the room's next job")
    func gap() throws {
        var log = ServiceLog<Queues>()
        _ = log.apply(put("s", "t/", limit: 1))
        log.service.notice(.message, sequence: 7, revision: 2)
        log.service.notice(.edited, sequence: 5, revision: 3)
        log.service.notice(.message, sequence: 8, revision: 3)
        log.service.notice(.deleted, sequence: 3, revision: 4)
        #expect(try log.service.restored() == log.service)
        _ = log.apply(.purge)
        _ = log.apply(put("s", "t/"))
        log.service.notice(.message, sequence: 1 << 40 + 9, revision: 4)
        let room = #""source":"s","room_id":"00000000-0000-0000-0000-000000000001""#
        #expect(
            log.service.bodies == [
                #"{"kind":"gap",\#(room),"sequence_number":3,"revision":2,"skipped":3,"#
                    + #""room_deleted":false,"room_name":"t/1","username":null}"#,
                #"{"kind":"message",\#(room),"sequence_number":9,"epoch":1,"revision":4,"#
                    + #""room_name":"t/1","username":"ann"}"#,
            ])
        #expect(log.service.source.map { [$0.jobs, $0.skipped, $0.gaps] } == [3, 3, 0])
    }

    @Test("a gap reports that its room is deleted, even if deletions get no job")
    func deletedRoom() {
        var log = ServiceLog<Queues>()
        _ = log.apply(put("s", "", events: [.message]))
        _ = log.apply(.runSource("s", .stateFull))
        log.service.notice(.message, sequence: 1)
        log.service.notice(.roomCreated, room: 2)
        log.service.notice(.roomDeleted, sequence: 1)
        _ = log.apply(.runSource("s", .active))
        #expect(log.service.bodies.map { $0.contains(#""room_deleted":true"#) } == [true])
    }

    @Test("rooms that come and go do not grow the gaps forever, and deleting the source frees them")
    func boundedGaps() {
        var log = ServiceLog<Queues>()
        _ = log.apply(put("s", ""))
        _ = log.apply(.runSource("s", .suspended))
        for room in 1...UInt64(Queues.maxShortLivedRooms + 50) {
            log.service.notice(.roomCreated, room: room)
            log.service.notice(.roomDeleted, room: room)
        }
        log.service.notice(.roomDeleted, room: 0)
        #expect(log.service.source?.gaps == Queues.maxShortLivedRooms + 1)
        #expect(log.apply(.deleteSource("s")) == .sourceDeleted && log.service.byteCount == 0)
    }

    @Test("a batch causes jobs only if it succeeds, and they wake a waiting worker")
    func batches() {
        var net = NodeNet.ready()
        let (client, worker) = (net.connectClient(1), net.connectClient(1))
        let room = net.makeRoom(client)
        net.ask(put("s", "t/", limit: 2), client)
        let failing = ServiceMessage.cache("c", .put([0x31], ifVersion: .max, life: nil))
        _ = net.result(of: ServiceMessage(Batch([publish(room), failing])), client)
        #expect(net.queues.source?.jobs == 0)
        var options = ReceiveOptions()
        options.wait = .seconds(9)
        _ = net.send(1, worker, .service(.queue("a", .receive(options)), request: nil))
        net.run(50)
        _ = net.result(of: ServiceMessage(Batch([publish(room), publish(room)])), client)
        #expect(net.queues.source?.jobs == 2 && net.queues.kinds == ["message"])
        #expect(!net.queues.bodies[0].contains("secret"))
    }

    @Test("a source stops before it fills the state, and the leader sends the gap later", .long)
    func fullState() {
        var net = NodeNet.ready { $0.limits.stateBytes = 100_000 }
        let client = net.connectClient(1)
        let room = net.makeRoom(client)
        net.ask(put("s", ""), client)
        #expect((0..<220).allSatisfy { _ in net.error(of: publish(room), client) == nil })
        #expect(net.queues.source?.status == .stateFull && net.queues.source?.gaps == 1)
        net.ask(.purge, client)
        net.run(600)
        #expect(net.queues.kinds == ["gap"] && !net.hasSpun)
    }

    @Test("a revocation stops a source at once, and lifting it brings a gap")
    func revokedCreator() {
        var net = NodeNet.closed()
        let (bob, ann) = (
            net.connectUser("bob", write: ["*"]), net.connectUser("ann", write: ["*"])
        )
        let room = net.makeRoom(ann)
        net.ask(put("s", ""), bob)
        let revoke = ServiceMessage(Revocations.self, "web/bob", command: .revoke)
        _ = net.result(of: ServiceMessage(Batch([revoke, publish(room)])), ann)
        net.run(600)
        #expect(net.queues.source?.status == .suspended && net.queues.kinds.isEmpty)
        _ = net.result(of: ServiceMessage(Revocations.self, "web/bob", command: .allow), ann)
        net.run(600)
        #expect(net.queues.kinds == ["gap"])
    }

    @Test("the jobs count toward the author of a message, and also name the source's creator")
    func charges() {
        var log = ServiceLog<Queues>()
        let creator = ScheduleCreator(issuer: "web", user: "bob", issued: nil)
        for id in 0..<3 {
            _ = log.apply(.putSource("\(id)", SourceDefinition(rooms: ""), creator: creator))
        }
        var entry = applied()
        (entry.isMetered, entry.caller) = (true, "web/ann")
        let before = log.service.byteCount
        let change = RoomChange(
            kind: .message, room: UniqueID(high: 0, low: 1), roomName: "r", user: "ann",
            sequence: 1,
            revision: 0)
        log.service.react(to: change, &entry)
        #expect(
            entry.stateChanges.allSatisfy {
                $0.caller == "web/ann" && $0.sourceCreator == "web/bob"
            })
        #expect(entry.stateChanges.reduce(before) { $0 + $1.bytes } == log.service.byteCount)
        #expect(entry.work > Work.ordinary && entry.charges.isEmpty)
    }

    @Test(
        "once the allowance is used up, only a source with a short queue sends",
        arguments: [(0, 10), (15, 15)])
    func allowance(count: UInt64, jobs: Int) {
        var log = ServiceLog<Queues>()
        _ = log.apply(put("s", ""))
        _ = log.apply(.allowSourceJobs(count))
        for _ in 0..<20 { log.service.notice(.message) }
        #expect(log.service.source?.jobs == jobs && log.service.source?.skipped == 20 - jobs)
    }

    @Test("the first source gets an allowance at once, because a burst may follow it")
    func firstAllowance() {
        var net = NodeNet.ready()
        let client = net.connectClient(1)
        // The rounds begin at different points between two periodic reviews.
        for _ in 0..<3 {
            net.ask(put("s", ""), client)
            net.run(5)
            #expect(net.queues.sources.allowance != nil)
            net.ask(.deleteSource("s"), client)
            net.run(30)
        }
    }

    @Test("defining, replacing and deleting need a moderator's permission for the whole prefix")
    func permissions() {
        var net = NodeNet.closed()
        for read in [[], ["moderate:t/"], ["moderate*:t/1"], ["room*:"]] {
            let client = net.connectUser("ann", write: ["queue:a"], read: read)
            #expect(net.error(of: .queue("a", put("s", "t/")), client) == .forbidden)
        }
        let reader = net.connectUser("ann", read: ["queue:a", "moderate*:"])
        #expect(net.error(of: .queue("a", put("s", "t/")), reader) == .forbidden)
        for query: QueueQuery in [.source("s"), .sources(after: ""), .named("k")] {
            #expect(net.error(of: .queues(query, "a"), reader) == .forbidden)
        }
        let wide = net.connectUser("ann", write: ["queue:a"], read: ["moderate*:t"])
        let narrow = net.connectUser("bob", write: ["queue:a"], read: ["moderate*:t/1"])
        net.ask(put("s", "t/"), wide)
        #expect(net.ask(put("s", "t/1"), narrow) == .notModerator)
        #expect(net.ask(.deleteSource("s", moderated: [""]), narrow) == .notModerator)
        #expect(net.error(of: .queue("a", .runSource("s", .active)), wide) == .invalidRequest)
        #expect(net.ask(.deleteSource("s"), wide) == .sourceDeleted)
    }
}
