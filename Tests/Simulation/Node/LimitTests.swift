import Protocols
import Testing

@testable import ParleyChatAgent
@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Node: limits on clients")
struct LimitTests {
    // MARK: Rate

    @Test("a burst is accepted, the excess is refused, and the bucket refills")
    func rate() {
        var net = NodeNet.ready {
            $0.limits.rateLimit = 10
            $0.limits.rateBurst = 5
        }
        let (client, other) = (net.connectClient(1), net.connectClient(1))
        net.run(1_000)
        for _ in 0..<7 { net.step(1, .request(client, .readRegister(key: "k"))) }
        net.run(50)
        let refused = NodeNet.Received.reply(.registerFailed(key: "k", .rateLimited))
        #expect(net.received(1, client).filter { $0 == refused }.count == 2)
        #expect(net.received(1, client).count == 7)
        #expect(net.marks.contains(.rateLimitHit))
        // The bucket gets a token every 100 ms, and another client has its own bucket.
        net.run(50)
        #expect(net.send(1, client, .readRegister(key: "k")) != [refused])
        #expect(net.send(1, client, .readRegister(key: "k"), for: 0) == [refused])
        #expect(net.send(1, other, .readRegister(key: "k")) != [refused])
        // A longer pause does not allow more than the burst.
        net.run(60_000)
        let before = net.received(1, client).filter { $0 == refused }.count
        for _ in 0..<7 { net.step(1, .request(client, .readRegister(key: "k"))) }
        #expect(net.received(1, client).filter { $0 == refused }.count == before + 2)
    }

    @Test("a room list is truncated to a size that clients accept")
    func longList() {
        let room = RoomSummary(
            id: UniqueID(high: 1, low: 1), name: "tea",
            description: String(repeating: "x", count: 4_000), creator: "ann", memberCount: 0,
            admin: .node(node(1)))
        let rooms = [RoomSummary](repeating: room, count: 10_001)
        #expect((100...130).contains(ChatAgent.truncated(rooms).count))
        // In JSON, each of these characters takes six bytes.
        var worst = room
        worst.description = String(repeating: "\u{1}", count: 4_000)
        let list = ChatAgent.truncated([RoomSummary](repeating: worst, count: 300))
        #expect((40...45).contains(list.count))
        // The address and the name of the cluster that hosts a room take space, too.
        let name = ClusterName(String(repeating: "c", count: 2_000))
        let foreign = RoomSummary(
            id: room.id, name: "tea", description: "", memberCount: 0, admin: .cluster(name),
            address: String(repeating: "a", count: 2_000))
        let far = ChatAgent.truncated([RoomSummary](repeating: foreign, count: 300))
        #expect((100...130).contains(far.count))
    }

    @Test("a client can have only a few room list requests pending")
    func lists() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let client = net.connectClient(id)
        for round in 1...2 {
            for _ in 0..<12 { net.step(id, .request(client, .chat(.discoverRooms))) }
            net.run(200)
            let received = net.received(id, client)
            #expect(received.count { $0 == .reply(.failed(.overloaded)) } == 4 * round)
            #expect(received.count { $0 == .chat(.globalRoomsList([])) } == 8 * round)
        }
    }

    @Test("concurrent room list requests share one list")
    func sharedList() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let clients = (0..<40).map { _ in net.connectClient(id) }
        for number in 0..<100 { _ = net.createRoom(id, clients[0], "room \(number)") }
        for client in clients { net.step(id, .request(client, .chat(.discoverRooms))) }
        net.run(100)
        // All clients get the same copy of the list in memory.
        var addresses: Set<Int> = []
        for client in clients {
            guard case .chat(.globalRoomsList(let rooms, _))? = net.received(id, client).last else {
                Issue.record("\(client) was given no list")
                continue
            }
            #expect(rooms.count == 100)
            addresses.insert(rooms.withUnsafeBufferPointer { Int(bitPattern: $0.baseAddress) })
        }
        #expect(addresses.count < 5)
    }

    // MARK: Rooms and members

    @Test("at the room limit, creation fails, but a taken name is still reported as taken")
    func rooms() {
        var net = NodeNet.ready { $0.limits.roomLimit = 2 }
        let client = net.connectClient(1)
        let tea = net.createRoom(1, client, "tea")
        _ = net.createRoom(1, client, "coffee")
        func create(_ name: String) -> [NodeNet.Received] {
            net.send(1, client, .createRoom(name: name, creator: "ann", description: ""))
        }
        #expect(create("milk") == [.chat(.createFailed(.roomLimit))])
        #expect(create("tea") == [.chat(.createFailed(.nameTaken, room: tea))])
    }

    @Test("a full room refuses new users, but its members can rejoin")
    func members() {
        var net = NodeNet.ready { $0.limits.memberLimit = 2 }
        let client = net.connectClient(1)
        let room = net.createRoom(1, client, "tea")
        func join(_ user: String) -> NodeNet.Received? {
            net.send(1, client, .joinRoom(room: room, user: user, since: nil)).first
        }
        for user in ["ann", "bob", "ann"] {
            guard case .chat(.joined)? = join(user) else {
                Issue.record("\(user) could not join")
                continue
            }
        }
        #expect(join("eve") == .chat(.joinFailed(room: room, .roomFull)))
        #expect("\(RequestError.roomFull.explanation)" == Limit.roomMembers.message)
        _ = net.send(1, client, .leaveRoom(room: room, user: "bob"))
        guard case .chat(.joined)? = join("eve") else {
            Issue.record("eve could not join")
            return
        }
    }

    @Test("large answers are spread over steps, so that a slow reader is detected in between")
    func longAnswers() {
        var net = NodeNet.ready(1)
        let client = net.connectClient(1)
        _ = net.send(1, client, write("k", [UInt8](repeating: 1, count: 60_000), as: nil))
        for _ in 0..<300 { net.step(1, .request(client, .readRegister(key: "k"))) }
        net.run(500)
        #expect(net.received(1, client).count == 301)
        #expect(net.maxEffectsPerStep < 100)
    }

    @Test("slow readers do not prevent others from joining")
    func unread() {
        var net = NodeNet.ready()
        let client = net.connectClient(1)
        let room = net.createRoom(1, client, "tea")
        let join = ChatRequest.joinRoom(room: room, user: "ann", since: nil)
        let slow = (0..<65).map { _ in net.connectClient(1) }
        for reader in slow { net.step(1, .backlog(reader, bytes: 4 << 20)) }
        guard case .chat(.joined)? = net.send(1, client, join).first else {
            Issue.record("ann could not join")
            return
        }
    }

    // MARK: Text validation

    @Test(
        "names have no control characters and no leading or trailing white space",
        arguments: [
            ("ann", true), ("Ann Lee", true), ("\u{1F600}", true), ("\u{E9}", true),
            ("a\u{301}", true), (" ann", false), ("ann ", false), ("ann\n", false),
            ("\u{A0}ann", false), ("an\u{0}n", false), ("an\tn", false), ("an\u{9B}n", false),
            ("an\u{7F}n", false), ("an\u{FFFE}n", false), (" ", false), ("\u{3000}", false),
        ])
    func names(name: String, isAccepted: Bool) {
        #expect(TextRules.isName(name) == isAccepted)
        var net = NodeNet.ready(1)
        let client = net.connectClient(1)
        let answer = net.send(
            1, client, .createRoom(name: name, creator: "ann", description: "")
        ).first
        #expect((answer == .chat(.createFailed(.invalidRequest))) == !isAccepted)
    }

    @Test("descriptions have no control characters except tabs and line breaks")
    func descriptions() {
        for text in ["", " ", "two\nlines\r\n\tand more", "\u{1F600}"] {
            #expect(TextRules.isDescription(text))
        }
        for text in ["\u{1}", "x\u{0}", "\u{9B}", String(repeating: "x", count: 4_097)] {
            let request = ChatRequest.createRoom(name: "tea", creator: "ann", description: text)
            #expect(request.validationError == .invalidRequest)
        }
    }

    @Test(
        "messages are not blank and have no control characters except tabs and line breaks",
        arguments: [
            ("x", true), (" x ", true), ("two\nlines\r\n\tand more", true), ("\u{1F600}", true),
            ("\u{A0}x", true), ("", false), (" ", false), ("\n\t \r", false), ("\u{3000}", false),
            ("a\u{0}b", false), ("\u{1B}[2J", false), ("a\u{7F}", false), ("\u{85}", false),
            ("a\u{9B}b", false), ("a\u{FFFF}", false), ("\u{FFFD}", true),
        ])
    func contents(content: String, isAccepted: Bool) {
        #expect(TextRules.isContent(content) == isAccepted)
    }

    @Test("an invalid request is reported as such even if the room was not joined")
    func refusals() {
        var net = NodeNet.ready(1)
        let client = net.connectClient(1)
        let room = net.createRoom(1, client, "tea")
        #expect(
            net.send(1, client, sendMessage(room, "ann", "\u{0}")) == [
                .chat(.messageFailed(room: room, clientMessageID: nil, .invalidContent))
            ])
        #expect(
            net.send(1, client, .joinRoom(room: room, user: "ann ", since: nil)) == [
                .chat(.joinFailed(room: room, .invalidRequest))
            ])
    }
}
