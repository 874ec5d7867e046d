import Protocols
import TestTiers
import Testing

@testable import ParleyChat
@testable import ParleyChatAgent
@testable import ParleyNode
@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Guests after the host has lost track of them")
struct GuestTests {
    /// Ann has a room in cluster a, and Bob has joined it through cluster b.
    private func ready(
        memberLimit: Int = 0, legacy: [Int] = []
    ) -> (net: FederationNet, room: UniqueID, ann: ConnectionID, bob: ConnectionID) {
        var net = FederationNet.ready([1, 1], legacy: legacy) {
            $0.limits.memberLimit = memberLimit
        }
        let (room, ann, bob) = net.shareRoom()
        return (net, room, ann, bob)
    }

    @Test("a guest whose room filled up during a partition is closed and cannot rejoin", .long)
    func roomFilled() {
        var (net, tea, ann, bob) = ready(memberLimit: 2)
        net.lostCalls = [(0, 1), (1, 0)]
        net.run(70_000)
        #expect(net.state(0).members(of: tea) == ["ann"])
        _ = net.send(0, ann, .joinRoom(room: tea, user: "cat", since: nil))
        net.heal()
        net.run(70_000)
        #expect(net.nets[1].received(1, bob).last == .closed(.serviceRestart))
        #expect(net.state(1).room(tea) == nil)
        let again = net.client(1)
        #expect(
            net.send(1, again, .joinRoom(room: tea, user: "bob", since: nil), for: 500)
                == [.chat(.joinFailed(room: tea, .unavailable))])
    }

    @Test("a delayed copy of a join that a full room refused leaves no guest behind")
    func delayedRefusedJoin() {
        var (net, tea, ann, bob) = ready(memberLimit: 2)
        // Without a mirror, only the host knows that the room is full.
        _ = net.send(1, bob, .leaveRoom(room: tea, user: "bob"), for: 500)
        _ = net.send(0, ann, .joinRoom(room: tea, user: "dan", since: nil), for: 500)
        let cat = net.client(1)
        let answers = net.send(1, cat, .joinRoom(room: tea, user: "cat", since: nil), for: 500)
        #expect(answers == [.chat(.joinFailed(room: tea, .unavailable))])
        let join = net.calls.last {
            if case .joinRoom(_, "cat", _) = $0.call { true } else { false }
        }
        guard let join, join.3.number != nil else {
            Issue.record("the join has no outbox number")
            return
        }
        _ = net.send(0, ann, .leaveRoom(room: tea, user: "ann"))
        net.nets[0].call(1, ConnectionID(slot: 1 << 20, generation: 10_000), join.call, join.3)
        net.deliverCalls()
        net.run(500)
        #expect(net.state(0).members(of: tea) == ["dan"])
    }

    @Test(
        "a member event from before a cluster was away does not undo its new list of members", .long
    )
    func delayedMemberEvent() throws {
        var (net, tea, ann, _) = ready()
        net.lostCalls = [(0, 1), (1, 0)]
        _ = net.send(0, ann, .joinRoom(room: tea, user: "dan", since: nil), for: 500)
        let event = try #require(
            net.calls.last { if case .memberEventBroadcast = $0.call { true } else { false } })
        net.run(70_000)
        _ = net.send(0, ann, .leaveRoom(room: tea, user: "dan"))
        net.lostCalls = [(1, 0)]
        net.run(35_000)
        // Bob rejoins, and no newer call of the host arrives before the delayed one.
        net.lostCalls = [(0, 1)]
        for _ in 0..<70 where net.state(0).members(of: tea) == ["ann"] { net.run(500) }
        net.run(500)
        #expect(net.state(0).members(of: tea) == ["ann", "bob"])
        net.nets[1].call(1, ConnectionID(slot: 1 << 20, generation: 10_000), event.call, event.3)
        net.run(500)
        net.heal()
        net.run(70_000)
        #expect(net.state(1).members(of: tea) == ["ann", "bob"])
    }

    @Test("a client whose join reveals a deletion is notified, and stays connected")
    func roomGone() {
        var (net, tea, ann, bob) = ready()
        // Cluster b does not learn of the deletion.
        net.lostCalls = [(0, 1)]
        _ = net.send(0, ann, .deleteRoom(room: tea, user: "ann"), for: 6_000)
        #expect(net.state(0).room(tea) == nil)
        #expect(
            net.send(1, bob, .joinRoom(room: tea, user: "ben", since: nil), for: 500) == [
                .chat(.joinFailed(room: tea, .roomNotFound)),
                .chat(.roomDeleted(room: tea, name: "tea")),
            ])
    }

    @Test(
        "a late duplicate of an old member event does not change a newer mirror",
        arguments: [false, true])
    func lateCopy(isMirrorGone: Bool) {
        var (net, tea, _, bob) = ready()
        let cat = net.client(0)
        _ = net.send(0, cat, .joinRoom(room: tea, user: "cat", since: nil))
        // Cluster b learns that Cat left either while it has a mirror or after dropping it.
        let leave = ChatRequest.leaveRoom(room: tea, user: "bob")
        if isMirrorGone {
            net.lostCalls = [(1, 0)]
            _ = net.send(1, bob, leave)
        }
        _ = net.send(0, cat, .leaveRoom(room: tea, user: "cat"))
        net.heal()
        if !isMirrorGone { _ = net.send(1, bob, leave) }
        net.run(10_000)
        let broadcast = net.calls.last {
            if case .memberEventBroadcast(tea, let event) = $0.call {
                event.user == "cat" && event.kind == .left
            } else {
                false
            }
        }
        guard let broadcast else {
            Issue.record("cluster b was not told that cat has left")
            return
        }
        // She rejoins while cluster b has no user in the room, so b is not notified.
        _ = net.send(0, cat, .joinRoom(room: tea, user: "cat", since: nil))
        // No newer event may arrive before the duplicate.
        net.lostCalls = [(0, 1)]
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil))
        #expect(net.state(1).members(of: tea) == ["ann", "bob", "cat"])
        net.nets[1].call(1, ConnectionID(slot: 1 << 21, generation: 1), broadcast.call, broadcast.3)
        net.deliverCalls()
        net.run(50)
        #expect(net.state(1).members(of: tea) == ["ann", "bob", "cat"])
    }

    @Test(
        "sending a message rejoins a guest whom the host removed for inactivity",
        arguments: [[], [0]])
    func idleGuest(legacy: [Int]) {
        var (net, tea, ann, bob) = ready(legacy: legacy)
        let idle = FederationCall.memberDisconnected(
            room: tea, user: "bob", from: net.names[1], reason: .inactive)
        net.nets[0].call(1, ConnectionID(slot: 1 << 21, generation: 1), idle)
        net.deliverCalls()
        net.run(50)
        #expect(net.state(0).members(of: tea) == ["ann"])
        let answers = net.send(1, bob, sendMessage(tea, "bob", "hello", key: "k"), for: 2_000)
        #expect(
            answers.contains {
                if case .chat(.messageSent(tea, _, 1, _, "k")) = $0 { true } else { false }
            })
        #expect(net.state(0).members(of: tea) == ["ann", "bob"])
        let received = net.received(0, ann).compactMap {
            if case .newMessage(_, let message) = $0 { message.content } else { nil }
        }
        #expect(received == ["hello"])
    }

    @Test("rejoins for a returning cluster may exceed the outbox limit")
    func manyComeBack() {
        var driver = StateDriver()
        let session = driver.openNode()
        driver.setClusterVersion(7)
        let host = ClusterName("b")
        let creation = RoomCreation(
            id: roomID(1), name: "tea", creator: "ann", description: "", admin: NodeID(0),
            at: wall(1))
        driver.state.rooms.insert(Room(creation, creationIndex: .zero, host: host))
        let count = StateLimits().outboxItems + 9
        for number in 1...UInt32(count) {
            let member = MemberConnection(session: session, connection: connection(number))
            driver.state.rooms.addMembership(
                TextKey("user \(number)"), at: Rooms.MembershipKey(member, roomID(1)))
        }
        for (number, isAway) in [(1, true), (2, false)] as [(UInt64, Bool)] {
            driver.run(session, number, .chat(.federation(.setAway(host, isAway, at: wall(2)))))
        }
        #expect(driver.state.clusters.table[host]?.isAway == false)
        #expect(driver.state.clusters.table[host]?.outbox.items.count == count)
    }

    @Test("a possibly delivered message has an unknown outcome even if its retry is refused")
    func refusedRetry() {
        var (net, tea, ann, bob) = ready()
        net.broken = [(1, 0)]
        _ = net.send(1, bob, sendMessage(tea, "bob", "one"))
        net.broken = []
        #expect(net.state(0).lastSequence(in: tea) == 1)
        _ = net.send(0, ann, .deleteRoom(room: tea, user: "ann"), for: 3_000)
        let answers = net.received(1, bob).filter {
            if case .messageFailed = $0 { true } else { false }
        }
        #expect(answers == [.messageFailed(room: tea, clientMessageID: nil, .outcomeUnknown)])
    }

    @Test(
        "joining a legacy room with an oversized history fails after a few attempts")
    func oversizedHistory() {
        var (net, _, ann, _) = ready(legacy: [0])
        net.oversizedJoins = [(1, 0)]
        let cat = net.client(1)
        let long = net.nets[0].createRoom(1, ann, "long")
        _ = net.send(1, cat, .joinRoom(room: long, user: "cat", since: nil), for: 30_000)
        let joins = net.calls.count {
            if case .joinRoom(long, _, _) = $0.call { true } else { false }
        }
        #expect((2...20).contains(joins))
        #expect(net.received(1, cat).contains { if case .joinFailed = $0 { true } else { false } })
    }

    @Test("a legacy guest sees a restored host's messages numbered from 1")
    func legacyGuestOfRestoredHost() {
        var net = FederationNet.ready([1, 1], legacy: [1])
        let ann = net.client(0)
        let tea = net.nets[0].createRoom(1, ann, "tea")
        _ = net.send(0, ann, .joinRoom(room: tea, user: "ann", since: nil))
        _ = net.send(0, ann, sendMessage(tea, "ann", "one"))
        let old = net.state(0)
        net.nets[0].restore(old)
        net.run(5_000)
        let bob = net.client(1)
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil), for: 500)
        _ = net.send(1, bob, sendMessage(tea, "bob", "two"), for: 500)
        let received = net.received(1, bob)
        let numbers = received.compactMap { reply -> UInt64? in
            if case .newMessage(_, let message) = reply { message.sequence } else { nil }
        }
        #expect(numbers == [1, 2])
        #expect(
            received.contains { if case .messageSent(_, _, 2, _, _) = $0 { true } else { false } })
        let epoch = net.state(0).epoch
        #expect(epoch > 0 && net.state(0).lastSequence(in: tea) == epoch << 40 + 2)
    }

    @Test("a client with two pending joins stays joined when a snapshot brings the answer")
    func twoJoinsInSnapshot() {
        var net = FederationNet.ready([1, 1])
        let (tea, _, bob) = net.shareRoom()
        var node = net.nets[1][1]
        let join = ChatCommand.join(
            room: tea, user: "bob", connection: bob, at: WallTime(milliseconds: 0))
        let waiting = Federation.WaitingJoin(
            pending: ChatAgent.PendingChange(connection: bob, command: join),
            deadline: net.now + .seconds(5))
        node.agents.chat.federation.joins = [waiting, waiting]
        var out = Outbox<NodeEffect>()
        node.base.begin(net.now, &out)
        node.base.withContext { node.agents.chat.answerJoinsInState(&$0) }
        node.base.end(&out)
        let answers = out.effects.count {
            if case .reply(bob, .chat(.joined)) = $0 { true } else { false }
        }
        #expect(answers == 2)
        #expect(node.agents.chat.federation.joins == [])
        #expect(node.agents.chat.pendingCommands.isEmpty, "the node takes the client out")
    }
}
