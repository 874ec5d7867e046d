import Protocols
import SimNet
import TestTiers
import Testing

@testable import ParleyChatAgent
@testable import ParleyNode
@testable import SimWorld
@testable import SimulationSupport

@Suite("Node: idle members")
struct PresenceTests {
    private static func net() -> NodeNet {
        NodeNet.ready {
            $0.limits.inactivityTimeout = .seconds(2)
            $0.limits.cleanupInterval = .seconds(1)
        }
    }

    private static func left(
        _ room: UniqueID, _ user: String, _ count: Int, _ reason: LeaveReason
    ) -> (ChatReply) -> Bool {
        { message in
            guard case .memberLeft(room, user, count, reason, _) = message else { return false }
            return true
        }
    }

    private static func chatReplies(_ received: [NodeNet.Received]) -> [ChatReply] {
        received.compactMap { if case .chat(let message) = $0 { message } else { nil } }
    }

    @Test("an idle user is removed from its rooms, is notified once, and stays connected")
    func idleMember() throws {
        var net = Self.net()
        let (a, b) = (net.followers[0], net.followers[1])
        let (ann, bob) = (net.connectClient(a), net.connectClient(b))
        let tea = net.createRoom(a, ann, "tea")
        _ = net.send(a, ann, .joinRoom(room: tea, user: "ann", since: nil))
        _ = net.send(b, bob, .joinRoom(room: tea, user: "bob", since: nil))
        let (before, bobBefore) = (net.received(a, ann).count, net.received(b, bob).count)
        // Bob sends messages, and Ann is silent.
        for round in 0..<5 { _ = net.send(b, bob, sendMessage(tea, "bob", "\(round)"), for: 1_000) }
        let isRemoval = Self.left(tea, "ann", 1, .inactive)
        let annReceived = Self.chatReplies(Array(net.received(a, ann)[before...]))
        let bobReceived = Self.chatReplies(Array(net.received(b, bob)[bobBefore...]))
        #expect(
            annReceived.filter(isRemoval).count == 1 && bobReceived.filter(isRemoval).count == 1)
        #expect(annReceived.last.map(isRemoval) == true, "nothing may follow the removal")
        #expect(net[a].state.members(of: tea) == ["bob"])
        #expect(net[a].base.clients.isOpen(ann) && net[a].agents.chat.fanOut.subscribedRooms == [])
        #expect(net.marks.contains(.idleMemberRemoved))
        #expect(
            net.send(a, ann, sendMessage(tea, "ann", "hello?", key: "k")) == [
                .chat(.messageFailed(room: tea, clientMessageID: "k", .notMember))
            ])
        // She can rejoin, and misses nothing.
        _ = net.send(a, ann, .joinRoom(room: tea, user: "ann", since: 0))
        #expect(net[b].state.members(of: tea) == ["ann", "bob"])
        #expect(net.sequences(a, ann).suffix(5) == [1, 2, 3, 4, 5])
    }

    @Test("any request counts as activity, and so does waiting for its outcome")
    func activity() {
        var net = Self.net()
        let id = net.followers[0]
        let (client, room) = net.connectToNewRoom(id)
        for _ in 0..<4 { _ = net.send(id, client, .listRooms, for: 1_500) }
        #expect(net[id].state.members(of: room) == ["ann"])
        // The isolated node waits for the message's outcome longer than the inactivity timeout.
        net.step(id, .request(client, .chat(sendMessage(room, "ann", "still here"))))
        net.isolate(id)
        net.run(4_000)
        #expect(!net.marks.contains(.idleMemberRemoved))
    }

    @Test("a timeout of zero removes nobody")
    func never() {
        var net = NodeNet.ready { $0.limits.cleanupInterval = .milliseconds(250) }
        let (_, room) = net.connectToNewRoom(1)
        net.run(20_000)
        #expect(net[1].state.members(of: room) == ["ann"])
    }

    @Test("a pending removal blocks room requests, and takes effect once")
    func requestsDuringRemoval() {
        var net = Self.net()
        let id = net.followers[0]
        let (client, room) = net.connectToNewRoom(id)
        net.cuts.append((id, net.leader))
        net.run(3_400)
        #expect(net.marks.contains(.idleMemberRemoved))
        let before = net.received(id, client).count
        #expect(
            net.send(id, client, .joinRoom(room: room, user: "ann", since: nil)).first
                == .chat(.joinFailed(room: room, .unavailable)))
        #expect(
            net.send(id, client, .leaveRoom(room: room, user: "ann")).first
                == .chat(.leaveFailed(room: room, .unavailable)))
        net.heal()
        net.run(3_000)
        let received = Self.chatReplies(Array(net.received(id, client)[before...]))
        #expect(received.filter(Self.left(room, "ann", 0, .inactive)).count == 1)
        #expect(net[id].state.members(of: room) == [])
    }

    @Test(
        "a client that disconnects while its join is pending does not stay a member",
        arguments: [false, true])
    func disconnectDuringJoin(isJoinLost: Bool) {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let client = net.connectClient(id)
        let room = net.createRoom(id, client, "tea")
        // The node then proposes the join again, after the client has gone.
        if isJoinLost { net.cuts.append((id, net.leader)) }
        net.step(id, .request(client, .chat(.joinRoom(room: room, user: "ann", since: nil))))
        net.tickDue()
        net.heal()
        net.step(id, .disconnected(client))
        net.run(2_000)
        #expect(net[id].state.members(of: room) == [])
    }

    @Test("removing one of a user's two connections notifies only that connection")
    func oneOfTwo() {
        var net = Self.net()
        let (idle, busy, witness) = (
            net.connectClient(1), net.connectClient(2), net.connectClient(3)
        )
        let room = net.createRoom(1, idle, "tea")
        _ = net.send(1, idle, .joinRoom(room: room, user: "ann", since: nil))
        _ = net.send(2, busy, .joinRoom(room: room, user: "ann", since: nil))
        _ = net.send(3, witness, .joinRoom(room: room, user: "eve", since: nil))
        for _ in 0..<5 {
            _ = net.send(2, busy, sendMessage(room, "ann", "."), for: 500)
            _ = net.send(3, witness, .listRooms, for: 500)
        }
        let isRemoval = Self.left(room, "ann", 2, .inactive)
        #expect(Self.chatReplies(net.received(1, idle)).filter(isRemoval).count == 1)
        #expect(Self.chatReplies(net.received(2, busy)).filter(isRemoval).isEmpty)
        #expect(Self.chatReplies(net.received(3, witness)).filter(isRemoval).isEmpty)
        #expect(net[3].state.members(of: room) == ["ann", "eve"])
    }

    @Test(
        "a connection whose leave commits after its timeout is closed, even if idle by then",
        arguments: [false, true])
    func lateLeave(isIdle: Bool) {
        var net = isIdle ? Self.net() : NodeNet.ready()
        let id = net.followers[0]
        let (ann, bob) = (net.connectClient(id), net.connectClient(net.leader))
        let room = net.createRoom(id, ann, "tea")
        _ = net.send(id, ann, .joinRoom(room: room, user: "ann", since: nil))
        _ = net.send(net.leader, bob, .joinRoom(room: room, user: "bob", since: nil))
        // The leave commits, but the request times out before her node learns of that.
        net.cuts.append((net.leader, id))
        #expect(
            net.send(id, ann, .leaveRoom(room: room, user: "ann"), for: 6_000)
                == [.chat(.leaveFailed(room: room, .outcomeUnknown))])
        // By then, the node is trying to remove her for inactivity.
        if isIdle { net.run(3_500) }
        net.heal()
        net.run(2_000)
        #expect(net.received(id, ann).last == .closed(.serviceRestart))
        #expect(net.marks.contains(.lateLeaveClosed))
    }

    @Test("an idle user gets no leave event for a room that was deleted meanwhile")
    func removedFromDeletedRoom() {
        var net = Self.net()
        let id = net.followers[0]
        let (ann, bob) = (net.connectClient(id), net.connectClient(net.leader))
        let room = net.createRoom(id, ann, "tea")
        _ = net.send(id, ann, .joinRoom(room: room, user: "ann", since: nil))
        // The node proposes the removal, but the deletion commits first.
        net.cuts.append((id, net.leader))
        net.run(3_400)
        _ = net.send(net.leader, bob, .deleteRoom(room: room, user: "ann"))
        let before = net.received(id, ann).count
        net.heal()
        net.run(3_000)
        let received = Self.chatReplies(Array(net.received(id, ann)[before...]))
        #expect(!received.contains(where: Self.left(room, "ann", 0, .inactive)))
    }

    @Test("proposals are held back so that the oldest pending one stays in the session's window")
    func heldBack() {
        var net = NodeNet.ready { $0.state.outcomesPerSession = 4 }
        let id = net.followers[0]
        let (ann, bob) = (net.connectClient(id), net.connectClient(id))
        let room = net.createRoom(id, ann, "tea")
        _ = net.send(id, ann, .joinRoom(room: room, user: "ann", since: nil))
        // The first proposal, which ends the membership, is lost; later ones are not.
        net.step(id, .disconnected(ann))
        net.inFlight.removeAll { $0.from == id }
        for _ in 0..<8 { net.step(id, .request(bob, .openSession)) }
        #expect(net.marks.contains(.proposalHeldBack))
        net.run(4_000)
        let answers = net.received(id, bob).filter {
            if case .reply(.sessionOpened) = $0 { true } else { false }
        }
        #expect(answers.count == 8)
        #expect(net[id].state.members(of: room) == [])
        #expect(net[id].pendingCount == 0)
    }

    @Test("the lowest live node takes over a dead node's rooms, and its users are removed")
    func takeover() {
        var net = NodeNet.ready()
        let (ann, bob) = (net.connectClient(1), net.connectClient(3))
        let tea = net.createRoom(1, ann, "tea")
        let own = net.createRoom(3, bob, "own")
        _ = net.send(1, ann, .joinRoom(room: tea, user: "ann", since: nil))
        _ = net.send(3, bob, .joinRoom(room: tea, user: "bob", since: nil))
        func rooms(_ id: UInt32) -> [UniqueID] {
            let client = net.connectClient(id)
            guard case .chat(.roomsList(let rooms))? = net.send(id, client, .listRooms).first
            else { return [] }
            return rooms.map(\.id)
        }
        #expect(rooms(1) == [tea] && rooms(2) == [] && rooms(3) == [own])
        net.isolate(1)
        net.run(20_000)
        #expect(rooms(2) == [tea] && rooms(3) == [own])
        #expect(net[3].state.summary(of: tea)?.admin == .node(node(2)))
        #expect(net.notes[1].filter { $0 == .roomsTakenOver(from: node(1), count: 1) }.count == 1)
        #expect(!net.notes[2].contains(.roomsTakenOver(from: node(1), count: 1)))
        let gone = Self.chatReplies(net.received(3, bob)).filter(
            Self.left(tea, "ann", 1, .nodeUnreachable))
        #expect(gone.count == 1)
        // The room returns to its node when the partition heals.
        net.heal()
        net.run(3_000)
        #expect(rooms(1) == [tea] && rooms(2) == [])
    }

    // MARK: The checker

    private static let room = UniqueID(high: 1, low: 2)
    private static let client = ConnectionID(slot: 3, generation: 1)

    private static func member(_ checker: inout PresenceChecker) throws {
        let reply = JoinReply(
            room: RoomSummary(
                id: room, name: "tea", description: "", memberCount: 1,
                admin: .node(NodeID(1))),
            members: ["ann"], historyFrom: 1, historyComplete: true)
        try checker.stepped(
            NodeID(1), [.reply(client, .chat(.joined(reply)))], timeout: .seconds(2),
            at: .zero + .seconds(10))
    }

    private static let removal = NodeEffect.reply(
        client,
        .chat(
            .memberLeft(
                room: room, user: "ann", memberCount: 0, reason: .inactive,
                at: WallTime(milliseconds: 0))))

    @Test("the checker detects a user who is removed too early")
    func tooEarly() throws {
        var checker = PresenceChecker(drift: 0)
        try Self.member(&checker)
        #expect(throws: Violation.self) {
            try checker.stepped(
                NodeID(1), [Self.removal], timeout: .seconds(2),
                at: .zero + .milliseconds(11_999))
        }
    }

    @Test("the checker detects a user who is removed twice")
    func twice() throws {
        var checker = PresenceChecker(drift: 0)
        try Self.member(&checker)
        let late = Instant.zero + .seconds(12)
        try checker.stepped(NodeID(1), [Self.removal], timeout: .seconds(2), at: late)
        #expect(throws: Violation.self) {
            try checker.stepped(NodeID(1), [Self.removal], timeout: .seconds(2), at: late)
        }
    }

    @Test("the checker detects a delivery to a connection that is no longer a member")
    func notUnsubscribed() throws {
        var checker = PresenceChecker(drift: 0)
        try Self.member(&checker)
        let message = ServerMessage.chat(
            .newMessage(
                room: Self.room,
                ChatMessage(
                    id: Self.room, sequence: 1, user: "bob", content: "x",
                    at: WallTime(milliseconds: 0))))
        let late = Instant.zero + .seconds(12)
        try checker.stepped(
            NodeID(1), [.deliver([Self.client], message), Self.removal], timeout: .seconds(2),
            at: late)
        #expect(throws: Violation.self) {
            try checker.stepped(
                NodeID(1), [.deliver([Self.client], message)], timeout: .seconds(2), at: late)
        }
    }
}

@Suite("Presence: room members at the end of a run")
struct PresenceEndTests {
    @Test("a run ends with every user in their room; an extra or missing one is detected", .long)
    func hour() throws {
        // An isolated node could still list former clients.
        var scenario = Scenario(seed: 1, mix: .hour, duration: .seconds(30))
        scenario.plan.finalPhase = FinalPhase()
        var world = scenario.world(codecs: nil)
        #expect(world.run().verdict == .held)
        #expect(world.clients.count == 200)
        let core = world.simNodes.indices.filter { world.environment.hosts[$0].isCore }.map {
            world.nodes[$0]
        }
        var checker = PresenceChecker(drift: 0)
        try checker.finished(world.clients.flatMap(\.memberships), core)
        #expect(checker.exercised == core[0].state.rooms.table.count * core.count)
        // The members of a room that no client is in must be gone too.
        #expect(throws: Violation.self) { try checker.finished([], core) }
        #expect(throws: Violation.self) {
            try checker.finished(world.clients.dropFirst().flatMap(\.memberships), core)
        }
        #expect(throws: Violation.self) {
            let young = World(seed: 1, mix: .hour)
            try checker.finished(world.clients.flatMap(\.memberships), young.nodes)
        }
    }
}
