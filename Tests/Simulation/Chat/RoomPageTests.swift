import LiveCodecs
import LiveRoutes
import Protocols
import Testing

@testable import SimulationSupport

@Suite("Room lists: lookup, permissions and pages")
struct RoomPageTests {
    private func create(
        _ names: [String], description: String = "", as user: String = "ann",
        _ client: ConnectionID, _ net: inout NodeNet
    ) {
        for name in names {
            let request = ChatRequest.createRoom(
                name: name, creator: user, description: description)
            net.step(1, .request(client, .chat(request)))
        }
        net.run(100)
    }

    private func page(_ replies: [NodeNet.Received]) -> (names: [String], next: String?)? {
        switch replies.first {
        case .chat(.globalRoomsList(let rooms, let reach))?: (rooms.map(\.name), reach.next)
        case .chat(.roomsPage(let rooms, let next))?: (rooms.map(\.name), next)
        case .chat(.roomsList(let rooms))?: (rooms.map(\.name), nil)
        default: nil
        }
    }

    @Test("rooms beyond the first page are found by name, by permission and by paging")
    func longList() throws {
        var net = NodeNet.closed(1)
        let ann = net.connectUser("ann", write: ["*"])
        let names = (0..<140).map { "hall \($0)" } + ["shop b", "attic", "shop a"]
        create(names, description: String(repeating: "x", count: 4_000), ann, &net)
        let first = try #require(page(net.send(1, ann, .discoverRooms)))
        let second = try #require(page(net.send(1, ann, .findRooms(RoomQuery(after: first.next)))))
        #expect(first.names + second.names == names && second.next == nil)

        let ben = net.connectUser("ben", write: ["room:attic"], read: ["room*:shop", "room:hall"])
        for request in [ChatRequest.listRooms, .discoverRooms] {
            let readable = try #require(page(net.send(1, ben, request)))
            #expect(readable.names == ["shop b", "attic", "shop a"] && readable.next == nil)
        }
        for (name, expected) in [("shop a", ["shop a"]), ("shop", []), ("hall 139", [])] {
            #expect(page(net.send(1, ben, .findRooms(RoomQuery(name: name))))?.names == expected)
        }
    }

    @Test("a cursor is valid at another node, and after its room is deleted")
    func cursor() throws {
        var net = NodeNet.ready()
        let ann = net.connectClient(1)
        let ids = ["d", "c", "b", "a"].map { net.createRoom(1, ann, $0) }
        let first = try #require(
            page(net.send(1, ann, .findRooms(RoomQuery(isGlobal: false, limit: 2)))))
        #expect(first.names == ["d", "c"])
        _ = net.send(1, ann, .deleteRoom(room: ids[1], user: "ann"))
        let other = net.connectClient(2)
        let rest = page(net.send(2, other, .findRooms(RoomQuery(after: first.next, limit: 2))))
        #expect(rest?.names == ["b", "a"] && rest?.next == nil)
        let lookup = RoomQuery(isGlobal: false, name: "a")
        #expect(page(net.send(2, other, .findRooms(lookup)))?.names == ["a"])
        for invalid in [RoomQuery(after: "7"), RoomQuery(limit: 0), RoomQuery(name: "")] {
            #expect(net.send(2, other, .findRooms(invalid)) == [.reply(.failed(.invalidRequest))])
        }
    }

    @Test("pages and lookups include the rooms of other clusters")
    func foreignRooms() throws {
        var net = FederationNet.ready([1, 1])
        let clients = [net.client(0), net.client(1)]
        for (cluster, name) in [(0, "a"), (1, "x"), (1, "y"), (0, "b"), (1, "z"), (0, "c")] {
            let request = ChatRequest.createRoom(name: name, creator: "ann", description: "")
            _ = net.send(cluster, clients[cluster], request)
        }
        var query = RoomQuery(limit: 2)
        var names: [String] = []
        for _ in 0..<3 {
            let found = try #require(page(net.send(0, clients[0], .findRooms(query))))
            names += found.names
            query.after = found.next
        }
        #expect(names.sorted() == ["a", "b", "c", "x", "y", "z"] && query.after == nil)
        #expect(page(net.send(0, clients[0], .findRooms(RoomQuery(name: "y"))))?.names == ["y"])
    }

    @Test("a connection gets its lists and lookups in the order of its requests")
    func order() {
        var net = NodeNet.closed(1)
        let ann = net.connectUser("ann", write: ["*"])
        create(["a", "b", "c"], ann, &net)
        let reader = net.connectUser("ben", read: ["room*:"])
        let queries = [RoomQuery(limit: 1), RoomQuery(limit: 2), RoomQuery(name: "c"), RoomQuery()]
        for query in queries { net.step(1, .request(reader, .chat(.findRooms(query)))) }
        net.run(100)
        let answers = net.received(1, reader).map { page([$0])?.names }
        #expect(answers == [["a"], ["a", "b"], ["c"], ["a", "b", "c"]])
    }

    @Test("queries and cursors survive JSON")
    func json() throws {
        let reader = JSONReader()
        let cursor = RoomCursor().description
        for query in [RoomQuery(name: "tea"), RoomQuery(isGlobal: false, after: cursor, limit: 9)] {
            var text: [UInt8] = []
            ChatJSON.encode(ChatRequest.findRooms(query), into: &text)
            #expect(
                ChatJSON.request(parsing: text, with: reader) == .success(.chat(.findRooms(query))))
        }
        var reach = Reach(available: [ClusterName("node1")])
        reach.next = cursor
        var sent = Reach()
        sent.next = cursor
        for (reply, expected) in [
            (ChatReply.roomsPage([], next: cursor), ChatReply.roomsPage([], next: cursor)),
            (.globalRoomsList([], sent), .globalRoomsList([], reach)),
        ] {
            var text: [UInt8] = []
            ChatJSON.encode(.chat(reply), in: ChatJSON.Cluster(node: NodeID(1)), into: &text)
            #expect(try ChatJSON.message(parsing: text, with: reader) == .chat(expected))
        }
    }

    @Test("one caller cannot exhaust the room limit, even with concurrent requests to all nodes")
    func roomLimit() throws {
        var net = NodeNet.closed { $0.limits.roomLimit = 40 }
        let greedy = (1...3).map { net.connectUser("ann", at: $0, write: ["room*:"]) }
        for round in 0..<12 {
            for number in 0..<60 {
                let request = ChatRequest.createRoom(
                    name: "room \(round).\(number)", creator: "ann", description: "")
                net.step(UInt32(number % 3 + 1), .request(greedy[number % 3], .chat(request)))
            }
            net.run(50)
        }
        #expect((36...38).contains(net[1].state.rooms.table.count))
        #expect(net.received(1, greedy[0]).last == .chat(.createFailed(.roomLimit)))
        #expect(net[2].servicePools.first { $0.name == "rooms" }?.caller == "web/ann")
        let ben = net.connectUser("ben", write: ["room*:"])
        create(["quiet"], as: "ben", ben, &net)
        let quiet = try #require(net[1].state.rooms.room(named: "quiet"))
        let restored = try ReplicatedState(snapshotChunks: net[1].state.snapshotChunks())
        #expect(restored == net[1].state && restored.rooms.countByOwner["web/ben"] == 1)
        _ = net.send(1, ben, .deleteRoom(room: quiet, user: "ben"))
        #expect(net[1].state.rooms.countByOwner["web/ben"] == 0)
    }

    @Test("a room can be deleted when the state is full")
    func deletionWhenFull() {
        var net = NodeNet.ready { if $0.id == NodeID(2) { $0.limits.stateBytes = 1 } }
        let room = net.createRoom(1, net.connectClient(1), "tea")
        _ = net.send(2, net.connectClient(2), .deleteRoom(room: room, user: "ann"))
        #expect(net[2].state.room(room) == nil)
    }

    @Test("a join whose limit skips messages after `since` reports the gap")
    func sinceWithLimit() {
        var net = NodeNet.ready(1)
        let (ann, room) = net.connectToNewRoom(1)
        for number in 1...6 { _ = net.send(1, ann, sendMessage(room, "ann", "\(number)")) }
        for (since, isComplete) in [(1 as UInt64?, false), (4, true), (nil, true)] {
            let join = ChatRequest.joinRoom(room: room, user: "ben", since: since, limit: 2)
            guard case .chat(.joined(let reply))? = net.send(1, net.connectClient(1), join).first
            else {
                Issue.record("the join failed")
                continue
            }
            #expect(reply.historyFrom == 5 && reply.historyComplete == isComplete)
        }
    }
}
