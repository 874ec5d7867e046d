import Protocols
import Testing

@testable import SimulationSupport

@Suite("Node: requests and their outcomes")
struct NodeRequestTests {
    // MARK: Timeouts

    @Test("a timeout is reported as unavailable, or as outcome unknown if it was proposed")
    func timeouts() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let client = net.connectClient(id)
        net.isolate(id)
        net.step(id, .request(client, write("k", [1], as: nil)))
        net.run(3_000)
        #expect(net[id].raft.leader == nil)
        net.step(id, .request(client, write("k", [2], as: nil)))
        net.step(id, .request(client, .chat(.discoverRooms)))
        // The node itself adds a probe of its link to the leader, and a bid to coordinate images.
        #expect(net[id].pendingCount == 5)
        net.run(5_000)
        // Without a leader, the node lists the rooms from its local state.
        var known = Reach()
        known.isOld = true
        #expect(
            net.received(id, client) == [
                .reply(.registerFailed(key: "k", .outcomeUnknown)),
                .reply(.registerFailed(key: "k", .unavailable)),
                .chat(.globalRoomsList([], known)),
            ])
        #expect(!net[id].base.requests.isWaiting(client) && !net.hasSpun)
        #expect(net.marks.contains(.requestTimedOut))
    }

    @Test("a proposal lost in forwarding is retried and applied once")
    func retried() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let client = net.connectClient(id)
        net.isolate(id)
        net.step(id, .request(client, write("k", [1], as: nil)))
        net.run(100)
        net.heal()
        net.run(1_500)
        #expect(net.received(id, client) == [.reply(.registerWritten(key: "k", version: 1))])
        #expect(net[id].state.register("k") == RegisterValue(value: [1], version: 1))
        #expect(net.marks.contains(.proposalRetried))
    }

    @Test("a request that a snapshot may include is not reported as unavailable")
    func forgottenProposal() throws {
        var net = NodeNet.ready {
            $0.raft.trailingBytes = 0
            $0.limits.snapshotLogBytes = 2_000
        }
        let (id, leader) = (net.followers[0], net.leader)
        let (client, other) = (net.connectClient(id), net.connectClient(leader))
        // The leader receives the proposal, but the node no longer receives anything from the
        // leader.
        net.cuts.append((leader, id))
        net.step(id, .request(client, write("k", [1], as: nil)))
        net.deliver()
        net.run(100)
        #expect(net[leader].state.register("k").version == 1)
        net.cuts.append((id, leader))
        net.cuts += [(1, 2), (2, 1), (1, 3), (3, 1), (2, 3), (3, 2)].filter {
            $0.0 == id || $0.1 == id
        }
        for value in UInt8(0)..<40 {
            _ = net.send(leader, other, write("o", [value], as: nil), for: 10)
        }
        net.heal()
        // The link recovers only for the snapshot, and breaks again before the node retries its
        // requests.
        var limit = 2_000
        while net[id].state.register("k").version == 0, limit > 0 {
            limit -= 1
            if net.inFlight.isEmpty {
                net.now = net.now + .milliseconds(5)
                net.tickDue()
            } else {
                let envelope = net.inFlight.removeFirst()
                net.step(envelope.to, .peer(node(envelope.from), envelope.message))
            }
        }
        #expect(net[id].state.register("k").version == 1)
        net.inFlight = []
        net.isolate(id)
        net.run(6_000)
        let answers = net.received(id, client)
        #expect(
            answers == [.reply(.registerWritten(key: "k", version: 1))]
                || answers == [.reply(.registerFailed(key: "k", .outcomeUnknown))])
    }

    @Test("pending requests are limited by count and by bytes")
    func overload() {
        var net = NodeNet.ready {
            $0.limits.pendingRequests = 2
            $0.limits.pendingBytes = 2_000
        }
        let id = net.followers[0]
        let client = net.connectClient(id)
        net.isolate(id)
        let before = net.received(id, client).count
        for _ in 0..<2 { net.step(id, .request(client, .chat(.discoverRooms))) }
        net.step(id, .request(client, .chat(.discoverRooms)))
        #expect(net.received(id, client)[before...] == [.reply(.failed(.overloaded))])
        net.heal()
        net.run(1_500)
        net.isolate(id)
        net.step(id, .request(client, write("k", [UInt8](repeating: 0, count: 2_000), as: nil)))
        net.step(id, .request(client, .chat(.discoverRooms)))
        #expect(net.received(id, client).last == .reply(.failed(.overloaded)))
        #expect(net.marks.contains(.overloadRefused))
    }

    @Test("a state over its budget refuses writes that grow it, and still answers reads")
    func stateFull() {
        var net = NodeNet.ready { $0.limits.stateBytes = 1 }
        let id = net.followers[0]
        let client = net.connectClient(id)
        #expect(
            net.send(id, client, write("k", [1], as: nil)) == [
                .reply(.registerFailed(key: "k", .stateFull))
            ])
        #expect(
            net.send(id, client, .readRegister(key: "k")) == [
                .reply(.registerValue(key: "k", RegisterValue()))
            ])
        #expect(net.marks.contains(.stateLimitHit))
    }

    @Test("while the state is full, users can rejoin and retries get their original answer")
    func stateFullLater() {
        var net = NodeNet.ready(1) { $0.limits.stateBytes = 200_000 }
        let client = net.connectClient(1)
        let room = net.createRoom(1, client, "tea")
        let join = ClientRequest.chat(.joinRoom(room: room, user: "ann", since: nil))
        _ = net.send(1, client, join)
        let message = ClientRequest.chat(sendMessage(room, "ann", "hello", key: "k"))
        let sent = net.send(1, client, message)
        for number in 0..<5 {
            _ = net.send(
                1, client, write("k\(number)", [UInt8](repeating: 1, count: 50_000), as: nil))
        }
        #expect(net[1].state.byteCount > 200_000)
        let next = net.connectClient(1)
        let answers = net.send(1, next, join)
        #expect(answers.contains { if case .chat(.joined) = $0 { true } else { false } })
        #expect(
            net.send(1, next, message)
                == sent.filter { if case .chat(.messageSent) = $0 { true } else { false } })
        #expect(
            net.send(1, next, .chat(sendMessage(room, "ann", "more")))
                == [.chat(.messageFailed(room: room, clientMessageID: nil, .stateFull))])
        for (id, expected) in [("k", nil), ("new", RequestError.stateFull)] {
            let draft = MessageDraft(content: "hello", clientMessageID: id)
            let post = ServiceMessage.room("\(room)", RoomCommand(.publish(draft), by: "ann"))
            guard case .reply(let reply)? = net.send(1, next, .service(post, request: nil)).last
            else {
                Issue.record("no reply")
                return
            }
            #expect(reply.reportedError == expected)
        }
    }

    // MARK: Reads

    @Test("a room list requested right after a leave is answered after the leave")
    func listAfterLeave() {
        var net = NodeNet.ready(1)
        let (client, room) = net.connectToNewRoom(1)
        let before = net.received(1, client).count
        // A leave waits for the disk, a read does not.
        net.slowDisk = 1
        net.step(1, .request(client, .chat(.leaveRoom(room: room, user: "ann"))))
        net.step(1, .request(client, .chat(.discoverRooms)))
        net.run(50)
        #expect(net.received(1, client).count == before)
        net.finishWrites()
        net.run(50)
        let received = net.received(1, client)[before...]
        let left = received.firstIndex(of: .chat(.left(room: room, user: "ann")))
        guard let left, case .chat(.globalRoomsList(let rooms, _))? = received.last else {
            Issue.record("\(received)")
            return
        }
        #expect(left < received.endIndex - 1 && rooms.map(\.memberCount) == [0])
    }

    @Test("a list on any node includes what another node acknowledged earlier (linearizable)")
    func lists() {
        var net = NodeNet.ready()
        let clients = (UInt32(1)...3).map { net.connectClient($0) }
        for round in 0..<6 {
            let id = UInt32(round % 3) + 1
            let reader = UInt32((round + 1) % 3) + 1
            let room = net.createRoom(id, clients[Int(id) - 1], "room \(round)")
            let answers = net.send(reader, clients[Int(reader) - 1], .discoverRooms)
            guard case .chat(.globalRoomsList(let rooms, _))? = answers.first else {
                preconditionFailure("\(answers)")
            }
            #expect(rooms.count == round + 1 && rooms.contains { $0.id == room })
            let own = net.send(id, clients[Int(id) - 1], .listRooms)
            guard case .chat(.roomsList(let administered))? = own.first else {
                preconditionFailure("\(own)")
            }
            #expect(administered.count == round / 3 + 1)
            #expect(administered.allSatisfy { $0.admin == .node(node(id)) })
        }
    }

    @Test("a deposed leader does not answer reads (planted 31)")
    func staleLeader() {
        var net = NodeNet.ready()
        let old = net.leader
        let reader = net.connectClient(old)
        net.isolate(old)
        net.step(old, .request(reader, .readRegister(key: "k")))
        net.run(3_000)
        let new = net.leader
        #expect(new != old)
        let writer = net.connectClient(new)
        #expect(
            net.send(new, writer, write("k", [7], as: nil)) == [
                .reply(.registerWritten(key: "k", version: 1))
            ])
        #expect(net.received(old, reader) == [])
        net.heal()
        net.run(1_500)
        #expect(
            net.received(old, reader) == [
                .reply(.registerValue(key: "k", RegisterValue(value: [7], version: 1)))
            ])
    }

    @Test("a node bounds the age of its state, and reports no age until it has caught up")
    func copyAge() throws {
        var net = NodeNet.ready()
        let (id, leader) = (net.followers[0], net.leader)
        func age(_ id: UInt32) -> Interval? { net[id].copyAge(at: net.now) }
        let client = net.connectClient(leader)
        for id in UInt32(1)...3 { #expect(try #require(age(id)) < .seconds(1)) }
        // The disk hangs, but messages from the leader still arrive.
        net.slowDisk = id
        for value in UInt8(1)...10 {
            _ = net.send(leader, client, write("k", [value], as: nil), for: 1_000)
        }
        #expect(net[id].raft.leader == node(leader) && net[id].state.register("k").version < 10)
        #expect(try #require(age(id)) > .seconds(5))
        net.finishWrites()
        net.run(2_000)
        #expect(net[id].state.register("k").version == 10)
        #expect(try #require(age(id)) < .seconds(1))

        net.isolate(id)
        net.restart(id)
        net.run(1_000)
        #expect(age(id) == nil)
        net.heal()
        for other in UInt32(1)...3 where other != id { net.connect(id, other) }
        net.run(3_000)
        #expect(try #require(age(id)) < .seconds(1))
    }

    // MARK: Exactly once

    @Test("a write that the client numbers is applied once, whichever node gets the retries")
    func exactlyOnce() {
        var net = NodeNet.ready()
        let (a, b) = (net.followers[0], net.leader)
        let (first, second) = (net.connectClient(a), net.connectClient(b))
        let session = net.openSession(a, first)
        let request = RequestNumbering(session: session, sequence: 1, acknowledgedBelow: 1)
        let cas = write("k", [5], expecting: 0, as: request)
        let written = [NodeNet.Received.reply(.registerWritten(key: "k", version: 1))]
        #expect(net.send(a, first, cas) == written)
        #expect(net.send(b, second, cas) == written)
        #expect(net.send(b, second, cas) == written)
        #expect(net[a].state.register("k") == RegisterValue(value: [5], version: 1))
        let next = RequestNumbering(session: session, sequence: 2, acknowledgedBelow: 2)
        #expect(
            net.send(b, second, write("k", [6], expecting: 0, as: next)) == [
                .reply(.registerMismatch(key: "k", RegisterValue(value: [5], version: 1)))
            ])
        #expect(net.send(b, second, cas) == [.reply(.registerFailed(key: "k", .outcomeUnknown))])
    }

    @Test("a request in an expired session is refused and never executed")
    func expiredSession() {
        var net = NodeNet.ready { $0.state.clientSessionLife = .seconds(1) }
        let id = net.followers[0]
        let client = net.connectClient(id)
        let session = net.openSession(id, client)
        net.run(2_500)
        let request = RequestNumbering(session: session, sequence: 1, acknowledgedBelow: 1)
        #expect(
            net.send(id, client, write("k", [1], as: request)) == [
                .reply(.registerFailed(key: "k", .sessionExpired))
            ])
        #expect(net[id].state.register("k").version == 0)
    }

    @Test("a client cannot use a node's own session")
    func foreignSession() throws {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let client = net.connectClient(id)
        for owner in UInt32(1)...3 {
            let session = try #require(net[owner].base.session)
            let request = RequestNumbering(
                session: session, sequence: 1_000, acknowledgedBelow: .max)
            #expect(
                net.send(id, client, write("k", [1], as: request)) == [
                    .reply(.registerFailed(key: "k", .sessionExpired))
                ])
        }
        for owner in UInt32(1)...3 {
            let other = net.connectClient(owner)
            #expect(
                net.send(owner, other, write("k\(owner)", [1], as: nil)) == [
                    .reply(.registerWritten(key: "k\(owner)", version: 1))
                ])
        }
    }

    @Test("a request in an unknown session does not block other requests")
    func unknownSession() {
        var net = NodeNet.ready { $0.state.outcomesPerSession = 4 }
        let id = net.followers[0]
        let client = net.connectClient(id)
        let unknown = RequestNumbering(
            session: SessionID(1 << 16), sequence: 1, acknowledgedBelow: 1)
        net.step(id, .request(client, write("x", [1], as: unknown)))
        for value in UInt8(1)...8 {
            #expect(
                net.send(id, client, write("k", [value], as: nil)) == [
                    .reply(.registerWritten(key: "k", version: UInt64(value)))
                ])
        }
    }

    @Test("a session of a cluster that was restored later has expired")
    func sessionOfLaterCluster() {
        var net = NodeNet.ready()
        let client = net.connectClient(1)
        let later = RequestNumbering(session: SessionID(1 << 51), sequence: 1, acknowledgedBelow: 1)
        #expect(
            net.send(1, client, write("k", [1], as: later)) == [
                .reply(.registerFailed(key: "k", .sessionExpired))
            ])
    }

    // MARK: Node sessions

    @Test("a node whose clients number their own requests keeps its own session")
    func numberedTraffic() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let client = net.connectClient(id)
        let session = net.openSession(id, client)
        let own = net[id].base.session
        for sequence in UInt64(1)...25 {
            let request = RequestNumbering(
                session: session, sequence: sequence, acknowledgedBelow: sequence)
            #expect(
                net.send(id, client, write("k", [1], as: request), for: 1_000) == [
                    .reply(.registerWritten(key: "k", version: sequence))
                ])
        }
        #expect(net[id].base.session == own)
    }

    @Test("an idle node keeps its session; a partitioned node loses it and its clients")
    func nodeSession() {
        var net = NodeNet.ready()
        let (id, leader) = (net.followers[0], net.leader)
        let (ann, bob) = (net.connectClient(id), net.connectClient(leader))
        let room = net.createRoom(leader, bob, "tea")
        _ = net.send(id, ann, .joinRoom(room: room, user: "ann", since: nil))
        _ = net.send(leader, bob, .joinRoom(room: room, user: "bob", since: nil))
        let session = net[id].base.session
        net.run(20_000)
        #expect(net[id].base.session == session)
        net.isolate(id)
        net.run(20_000)
        guard
            case .chat(.memberLeft(_, let user, 1, .nodeUnreachable, _))? =
                net.received(leader, bob).last
        else { preconditionFailure("\(net.received(leader, bob))") }
        #expect(user == "ann")
        net.heal()
        net.run(3_000)
        #expect(net.received(id, ann).last == .closed(.serviceRestart))
        #expect(net[id].base.session != session && net[id].isReady)
    }

    @Test("a client that disconnects while there is no leader is removed from its rooms")
    func disconnectedWithoutLeader() {
        var net = NodeNet.ready()
        let (id, leader) = (net.followers[0], net.leader)
        let (ann, bob) = (net.connectClient(id), net.connectClient(leader))
        let room = net.createRoom(leader, bob, "tea")
        _ = net.send(id, ann, .joinRoom(room: room, user: "ann", since: nil))
        net.isolate(id)
        net.run(1_500)
        net.step(id, .disconnected(ann))
        net.run(7_000)
        net.heal()
        net.run(3_000)
        #expect(net[leader].state.members(of: room) == [])
        #expect(!net.hasSpun)
    }

    @Test("a join that commits after its client disconnected is undone")
    func lateJoin() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let ann = net.connectClient(id)
        let room = net.createRoom(id, ann, "tea")
        net.step(id, .request(ann, .chat(.joinRoom(room: room, user: "ann", since: nil))))
        net.step(id, .disconnected(ann))
        net.run(3_000)
        #expect(net[id].state.members(of: room) == [])
        #expect(net[id].pendingCount == 0)
    }

    // MARK: Leadership transfer

    @Test("a transfer request makes the leader send timeoutNow, and is ignored by followers")
    func transferRequest() {
        let net = NodeNet.ready()
        let (old, other) = (net.leader, net.followers[1])
        let timeoutNow = NodeEffect.send(
            node(other),
            .raft(RaftMessage(group: .main, term: net[old].raft.term, body: .timeoutNow)))
        func effects(_ id: UInt32, _ target: NodeID?) -> [NodeEffect] {
            var node = net[id]
            var out = Outbox<NodeEffect>()
            node.step(.transfer(target), at: net.now, into: &out)
            return out.effects
        }
        #expect(effects(old, node(other)) == [timeoutNow])
        #expect(effects(old, nil).count == 1)
        #expect(effects(old, node(old)) == [])
        #expect(effects(old, node(9)) == [])
        #expect(effects(other, node(old)) == [])
        #expect(effects(other, nil) == [])
    }

    @Test("leadership moves to the named node without affecting the old leader's clients")
    func transfer() {
        var net = NodeNet.ready()
        let (old, new) = (net.leader, net.followers[1])
        let (ann, room) = net.connectToNewRoom(old)
        net.step(old, .transfer(node(new)))
        let answers = net.send(old, ann, sendMessage(room, "ann", "still here"), for: 2_000)
        #expect(net.leaders == [new])
        #expect(answers.count == 2 && net.sequences(old, ann) == [1])
        #expect(net[old].halted == nil && net[old].isReady)
    }

    @Test("after a failed transfer the leader stays and accepts writes again (planted 35)")
    func failedTransfer() {
        var net = NodeNet.ready()
        let (old, target) = (net.leader, net.followers[0])
        let ann = net.connectClient(old)
        net.isolate(target)
        net.step(old, .transfer(node(target)))
        #expect(net.send(old, ann, .createRoom(name: "tea", creator: "ann", description: "")) == [])
        net.run(3_000)
        guard case .chat(.roomCreated)? = net.received(old, ann).first else {
            Issue.record("writes did not resume: \(net.received(old, ann))")
            return
        }
        #expect(net.leader == old)
    }
}
