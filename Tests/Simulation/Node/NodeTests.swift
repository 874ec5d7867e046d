import Protocols
import TestTiers
import Testing

@testable import ParleyNode
@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Node: starting a cluster")
struct NodeStartTests {
    @Test("a cluster bootstraps once all nodes are connected, with the same first entry")
    func bootstrap() {
        var net = NodeNet(3)
        net.connect(1, 2)
        net.run(3_000)
        #expect(net.notes[0] == [.waitingForMembers([node(3)])])
        #expect(net[1].missingMembers == [node(3)] && net[1].cluster == nil)
        #expect(net[1].raft.deadline == nil)
        net.connect(1, 3)
        net.connect(2, 3)
        net.run(4_000)
        let founders = (1...3).map {
            Member(id: node($0), incarnation: Incarnation(UInt64($0) * 11))
        }
        let cluster = ClusterID(founders: founders)
        for id in UInt32(1)...3 {
            #expect(net[id].cluster == cluster)
            #expect(net.notes[Int(id) - 1].contains(.bootstrapped(cluster)))
            #expect(net[id].state.founders == founders)
            #expect(net[id].raft.log.entry(at: index(1)) == net[1].raft.log.entry(at: index(1)))
        }
        #expect(net.leaders.count == 1 && !net.hasSpun)
        #expect(net.marks.contains(.bootstrapped))
    }

    @Test("a single node forms a cluster")
    func alone() {
        var net = NodeNet(1)
        net.run(2_000)
        #expect(net[1].isReady && net.leaders == [1])
        let client = net.connectClient(1)
        #expect(
            net.send(1, client, write("k", [1], as: nil)) == [
                .reply(.registerWritten(key: "k", version: 1))
            ])
    }

    @Test("a node with images does not bootstrap, which would delete them", arguments: [1, 3])
    func images(count: UInt32) {
        var net = NodeNet(count) { $0.hasImages = $0.id == node(1) }
        net.connectAll()
        net.run(4_000)
        #expect(net[1].halted == .hasImages && net[1].cluster == nil)
        #expect(!net.hasEffectsAfterHalt)
    }

    @Test("every node opens its own session once there is a leader")
    func sessions() {
        let net = NodeNet.ready()
        for id in UInt32(1)...3 {
            #expect(net[id].isReady)
            #expect(net[id].base.session == net[1].state.nodeSession(of: node(id)))
        }
    }

    @Test("a wiped node does not take part under its old ID (planted 32)")
    func wiped() {
        var net = NodeNet.ready()
        let wiped = net.followers[0]
        net.restart(wiped, incarnation: 999, isBlank: true)
        #expect(net[wiped].halted == .renamed(node(wiped).nextDirectory))
        #expect(net[wiped].deadline == nil)
        #expect(net.disks[Int(wiped) - 1] == DurableState())
        for id in UInt32(1)...3 where id != wiped {
            #expect(!net[id].connectedMembers.contains(node(wiped)))
        }
        let client = net.connectClient(net.leader)
        #expect(
            net.send(net.leader, client, write("k", [1], as: nil)) == [
                .reply(.registerWritten(key: "k", version: 1))
            ])
    }

    @Test("a founder that crashed before its first write recognizes itself and joins")
    func founderRejoins() {
        var net = NodeNet(3)
        net.cuts = [(1, 3), (2, 3)]
        net.connectAll()
        net.run(3_000)
        #expect(net[1].isReady && net[3].missingMembers == [node(1), node(2)])
        net.heal()
        net.restart(3, isBlank: true)
        net.run(3_000)
        #expect(net[3].cluster == net[1].cluster && net[3].isReady)
        #expect(net[3].state.rollingDigest == net[1].state.rollingDigest)
    }

    @Test("a restarted node replays its log without sending anything to clients")
    func restart() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let (client, room) = net.connectToNewRoom(id)
        _ = net.send(id, client, sendMessage(room, "ann", "hello"))
        let before = net.received(id, client).count
        let session = net[id].base.session
        net.restart(id)
        net.run(3_000)
        #expect(net.received(id, client).count == before)
        #expect(net[id].state.rollingDigest == net[net.leader].state.rollingDigest)
        // The session of the new boot ended the old session and its memberships.
        #expect(net[id].base.session != session && net[id].isReady)
        #expect(net[id].state.members(of: room) == [])
    }

    @Test(
        "a member with a stalled or lagging disk still takes snapshots",
        arguments: [false, true])
    func slowDisk(isLagging: Bool) {
        var net = NodeNet.ready { $0.limits.snapshotLogBytes = 2_000 }
        let (leader, slow) = (net.leader, net.followers[0])
        let client = net.connectClient(leader)
        let before = net[slow].raft.snapshot?.point.index ?? .zero
        net.slowDisk = slow
        for value in UInt8(0)..<120 {
            _ = net.send(leader, client, write("k", [value], as: nil), for: 5)
            if isLagging { net.finishWrites(except: 2) }
        }
        #expect(net[slow].state.register("k").version == 120)
        #expect(net[slow].raft.durableIndex < net[slow].state.applied.index)
        if !isLagging { net.finishWrites() }
        #expect(net[slow].raft.snapshot?.point.index ?? .zero > before)
    }

    @Test("the machine's uptime does not age the leases in a restarted node's snapshot")
    func clockAfterRestart() throws {
        let net = NodeNet.ready()
        let start = Instant.zero + .seconds(86_400)
        let node = try Node(net[1].configuration, durable: net.disks[0], now: start)
        let time = node.base.clusterTime(at: start + .seconds(1))
        #expect(time == node.state.stamp + .seconds(1))
    }

    @Test("a node refuses a directory of another incarnation, but not another member list")
    func refusals() {
        let net = NodeNet.ready()
        func refusal(_ configuration: NodeConfiguration) -> StartRefusal? {
            do throws(StartRefusal) {
                _ = try Node(configuration, durable: net.disks[0], now: .zero)
                return nil
            } catch {
                return error
            }
        }
        func configuration(_ members: [NodeID], _ incarnation: UInt64) -> NodeConfiguration {
            NodeConfiguration(
                id: node(1), members: members, incarnation: Incarnation(incarnation),
                boot: Boot(2), seed: 1)
        }
        let three = [node(1), node(2), node(3)]
        #expect(refusal(configuration(three, 11)) == nil)
        #expect(refusal(configuration(three, 12)) == .foreignDirectory)
        // The log decides who the members are, not the configuration.
        #expect(refusal(configuration([node(1), node(2)], 11)) == nil)
    }

    @Test("a replica that diverged from the leader halts and emits nothing further")
    func diverged() {
        var net = NodeNet.ready { $0.limits.checkpointEntries = 4 }
        let id = net.followers[0]
        let client = net.connectClient(id)
        net.nodes[Int(id) - 1].base.state.rollingDigest ^= 1
        for value in UInt8(0)..<8 {
            net.step(id, .request(client, .readRegister(key: "k")))
            _ = net.send(id, client, write("k", [value], as: nil), for: 200)
        }
        guard case .diverged(let at)? = net[id].halted else {
            preconditionFailure("not halted")
        }
        #expect(at.rawValue % 4 == 0 && net[id].deadline == nil && !net.hasEffectsAfterHalt)
        let received = net.received(id, client).count
        net.step(id, .request(client, .readRegister(key: "k")))
        net.run(500)
        #expect(net.received(id, client).count == received)
        for other in UInt32(1)...3 where other != id { #expect(net[other].halted == nil) }
    }
}

@Suite("Node: chat")
struct NodeChatTests {
    @Test("create, join, send, history and leave, as two clients see them")
    func conversation() {
        var net = NodeNet.ready()
        let (a, b) = (net.followers[0], net.leader)
        let ann = net.connectClient(a)
        let bob = net.connectClient(b)
        let createdAt = net.wall
        let room = net.createRoom(a, ann, "tea")
        func summary(_ count: Int, last: UInt64 = 0) -> RoomSummary {
            var summary = RoomSummary(
                id: room, name: "tea", description: "", creator: "ann", memberCount: count,
                admin: .node(node(a)))
            summary.details = RoomDetails(lastSequence: last)
            return summary
        }
        #expect(
            net.received(a, ann) == [
                .chat(.roomCreated(summary(0), createdAt: createdAt, members: []))
            ])
        #expect(
            net.send(a, ann, .joinRoom(room: room, user: "ann", since: nil)) == [
                .chat(
                    .joined(
                        JoinReply(
                            room: summary(1), members: ["ann"], historyFrom: 1,
                            historyComplete: true)))
            ])
        let sentAt = net.wall
        let answers = net.send(a, ann, sendMessage(room, "ann", "hello", key: "m1"))
        guard case .chat(.messageSent(_, let id, _, _, _))? = answers.first else {
            preconditionFailure("\(answers)")
        }
        let hello = ChatMessage(id: id, sequence: 1, user: "ann", content: "hello", at: sentAt)
        #expect(
            answers == [
                .chat(
                    .messageSent(room: room, id: id, sequence: 1, at: sentAt, clientMessageID: "m1")
                ), .chat(.newMessage(room: room, hello)),
            ])
        let joinedAt = net.wall
        #expect(
            net.send(b, bob, .joinRoom(room: room, user: "bob", since: nil)) == [
                .chat(
                    .joined(
                        JoinReply(
                            room: summary(2, last: 1), members: ["ann", "bob"], historyFrom: 1,
                            historyComplete: true))),
                .chat(.newMessage(room: room, hello)),
            ])
        #expect(
            net.received(a, ann).last
                == .chat(.memberJoined(room: room, user: "bob", memberCount: 2, at: joinedAt)))
        let leftAt = net.wall
        #expect(
            net.send(a, ann, .leaveRoom(room: room, user: "ann")) == [
                .chat(.left(room: room, user: "ann"))
            ])
        #expect(
            net.received(b, bob).last
                == .chat(
                    .memberLeft(
                        room: room, user: "ann", memberCount: 1, reason: .requested, at: leftAt)))
        _ = net.send(b, bob, sendMessage(room, "bob", "gone?"))
        #expect(net.sequences(b, bob) == [1, 2] && net.sequences(a, ann) == [1])
    }

    @Test("a resend with the same client message ID gets the same answer and is not redelivered")
    func resend() {
        var net = NodeNet.ready()
        let (a, b) = (net.followers[0], net.followers[1])
        let (ann, room) = net.connectToNewRoom(a)
        let first = net.send(a, ann, sendMessage(room, "ann", "hello", key: "m1"))[0]
        let again = net.connectClient(b)
        _ = net.send(b, again, .joinRoom(room: room, user: "ann", since: 1))
        #expect(net.send(b, again, sendMessage(room, "ann", "hello", key: "m1")) == [first])
        #expect(net.sequences(a, ann) == [1] && net.sequences(b, again) == [])
    }

    @Test("invalid requests are refused and have no effect")
    func refusals() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let client = net.connectClient(id)
        let room = UniqueID(high: 1, low: 1)
        let long = String(repeating: "x", count: 5_001)
        func failed(_ error: RequestError) -> [NodeNet.Received] {
            [.chat(.messageFailed(room: room, clientMessageID: nil, error))]
        }
        #expect(net.send(id, client, sendMessage(room, "ann", "")) == failed(.invalidContent))
        #expect(net.send(id, client, sendMessage(room, "ann", long)) == failed(.invalidContent))
        #expect(net.send(id, client, sendMessage(room, "", "x")) == failed(.invalidRequest))
        #expect(net.send(id, client, sendMessage(room, "ann", "x")) == failed(.roomNotFound))
        #expect(
            net.send(id, client, .joinRoom(room: room, user: "ann", since: nil)) == [
                .chat(.joinFailed(room: room, .roomNotFound))
            ])
        let tea = net.createRoom(id, client, "tea")
        #expect(
            net.send(id, client, sendMessage(tea, "ann", "x")) == [
                .chat(.messageFailed(room: tea, clientMessageID: nil, .notMember))
            ])
        #expect(
            net.send(id, client, .createRoom(name: "tea", creator: "b", description: "")) == [
                .chat(.createFailed(.nameTaken, room: tea))
            ])
        #expect(
            net.send(id, client, .leaveRoom(room: tea, user: "ann")) == [
                .chat(.left(room: tea, user: "ann"))
            ])
    }

    @Test("a client that does not read is dropped with 1013, and its membership ends")
    func slowReader() {
        var net = NodeNet.ready { $0.limits.clientBacklog = 1_000 }
        let (a, b) = (net.followers[0], net.leader)
        let (slow, other) = (net.connectClient(a), net.connectClient(b))
        let room = net.createRoom(b, other, "tea")
        _ = net.send(b, other, .joinRoom(room: room, user: "bob", since: nil))
        _ = net.send(a, slow, .joinRoom(room: room, user: "ann", since: nil))
        net.step(a, .backlog(slow, bytes: 1_000))
        #expect(net[a].backlog(of: slow) == 1_000)
        let droppedAt = net.wall
        net.step(a, .backlog(slow, bytes: 1_001))
        #expect(net.received(a, slow).last == .closed(.tooSlow) && CloseReason.tooSlow.code == 1013)
        #expect(net.notes[Int(a) - 1].contains(.slowClientDropped(slow, bytes: 1_001)))
        net.run(50)
        #expect(
            net.received(b, other).last
                == .chat(
                    .memberLeft(
                        room: room, user: "ann", memberCount: 1, reason: .disconnected,
                        at: droppedAt)))
        #expect(net.marks.contains(.slowReaderDropped))
    }

    @Test("a long history is sent in bounded batches, driven only by ticks", .long)
    func longHistory() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let (client, room) = net.connectToNewRoom(id)
        for _ in 0..<1_000 { net.step(id, .request(client, .chat(sendMessage(room, "ann", "x")))) }
        net.run(200)
        let late = net.connectClient(id)
        _ = net.send(id, late, .joinRoom(room: room, user: "late", since: 0), for: 60)
        #expect(net.sequences(id, late) == Array(1...1_000))
        #expect(!net.hasSpun)
    }

    @Test("a client with a backlog waits for its history without causing extra ticks")
    func backlogHoldsHistory() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let (client, room) = net.connectToNewRoom(id)
        for _ in 0..<300 { net.step(id, .request(client, .chat(sendMessage(room, "ann", "x")))) }
        net.run(200)
        let late = net.connectClient(id)
        net.step(id, .backlog(late, bytes: 10))
        _ = net.send(id, late, .joinRoom(room: room, user: "late", since: 0))
        #expect(net.sequences(id, late) == [])
        let before = net.ticks
        net.run(1_000, by: 1)
        #expect(net.ticks - before < 300)
        net.step(id, .backlog(late, bytes: 0))
        net.run(50, by: 1)
        #expect(net.sequences(id, late) == Array(1...300))
        #expect(net.marks.contains(.rejoinSince))
    }

    @Test("after a restore, a client that saw lost messages receives the whole history")
    func restored() {
        var net = NodeNet.ready(1)
        let (client, room) = net.connectToNewRoom(1)
        for text in ["one", "two"] {
            _ = net.send(1, client, sendMessage(room, "ann", text, key: text))
        }
        let old = net[1].state
        _ = net.send(1, client, sendMessage(room, "ann", "lost"))
        net.restore(old)
        net.run(4_000)

        let back = net.connectClient(1)
        let answer = net.send(1, back, .joinRoom(room: room, user: "ann", since: 3)).first
        guard case .chat(.joined(let reply))? = answer else {
            Issue.record("\(String(describing: answer))")
            return
        }
        #expect(reply.historyComplete)
        _ = net.send(1, back, sendMessage(room, "ann", "new"))
        let base = History.sequence(of: 0, in: net[1].state.epoch)
        #expect(base > 0)
        #expect(net.sequences(1, back) == (1...3).map { base + $0 })
        // A client that is unaware of epochs refers to the current one.
        let guide = net.connectClient(1)
        let two = History.sequence(of: 2, in: History.currentEpoch)
        _ = net.send(1, guide, .joinRoom(room: room, user: "bob", since: two))
        #expect(net.sequences(1, guide) == [base + 3])
        // Retries of old messages are still recognized.
        _ = net.send(1, back, sendMessage(room, "ann", "two", key: "two"))
        #expect(net[1].state.lastSequence(in: room) == base + 3)
    }

    /// A node whose client stays in a room while the node misses messages and then gets a snapshot.
    private func afterSnapshot(historyCount: Int) -> (NodeNet, UInt32, ConnectionID, UniqueID) {
        var net = NodeNet.ready {
            $0.raft.trailingBytes = 0
            $0.limits.snapshotLogBytes = 2_000
            $0.state.historyCount = historyCount
            $0.state.historyBlockBytes = 256
        }
        let (away, leader) = (net.followers[0], net.leader)
        let (ann, bob) = (net.connectClient(away), net.connectClient(leader))
        let room = net.createRoom(leader, bob, "tea")
        _ = net.send(away, ann, .joinRoom(room: room, user: "ann", since: nil))
        _ = net.send(leader, bob, .joinRoom(room: room, user: "bob", since: nil))
        _ = net.send(leader, bob, sendMessage(room, "bob", "before"))
        net.isolate(away)
        for _ in 0..<60 { _ = net.send(leader, bob, sendMessage(room, "bob", "missed"), for: 10) }
        net.heal()
        net.run(3_000)
        return (net, away, ann, room)
    }

    @Test("clients of a follower that installs a snapshot get the skipped messages (planted 51)")
    func snapshotCatchUp() {
        var (net, away, ann, room) = afterSnapshot(historyCount: 10_000)
        #expect(
            net.notes[Int(away) - 1].contains {
                if case .snapshotInstalled = $0 { true } else { false }
            })
        #expect(net.sequences(away, ann) == Array(1...61))
        _ = net.send(away, ann, sendMessage(room, "ann", "after"))
        #expect(net.sequences(away, ann) == Array(1...62))
        #expect(!net.received(away, ann).contains(.closed(.serviceRestart)))
        #expect(net.marks.contains(.fanOutCaughtUp))
    }

    @Test("clients whose missed messages were trimmed are closed with 1012, never given a gap")
    func snapshotGap() {
        let (net, away, ann, _) = afterSnapshot(historyCount: 10)
        #expect(net.sequences(away, ann) == [1])
        #expect(net.received(away, ann).last == .closed(.serviceRestart))
        #expect(CloseReason.serviceRestart.code == 1012)
        #expect(net.marks.contains(.fanOutGapClosed))
    }

    @Test("a node keeps serving while it encodes or restores a snapshot incrementally", .long)
    func snapshotInParts() throws {
        var net = NodeNet.ready {
            $0.raft.trailingBytes = 0
            $0.limits.snapshotLogBytes = 2_000
            $0.limits.snapshotPartBytes = 50
            $0.limits.checkpointEntries = 1
        }
        let (away, leader) = (net.followers[0], net.leader)
        let bob = net.connectClient(leader)
        let room = net.createRoom(leader, bob, "tea")
        _ = net.send(leader, bob, .joinRoom(room: room, user: "bob", since: nil))
        for number in 0..<40 { _ = net.createRoom(leader, bob, "room \(number)") }
        var (taking, restoring) = (0, 0)
        for number in 0..<200 {
            if number == 10 { net.isolate(away) }
            if number == 150 { net.heal() }
            let answers = net.send(leader, bob, write("k\(number % 40)", [1], as: nil), for: 10)
            #expect(answers.count == 1)
            if net[leader].base.storage.encoder != nil { taking += 1 }
            if net[away].base.restoration.isSome { restoring += 1 }
            guard let taken = net[leader].raft.snapshot else { continue }
            let state = try ReplicatedState(snapshotChunks: taken.chunks, checkpointEntries: 1)
            #expect(state.applied == taken.point)
            if let digest = net[leader].state.digest(at: taken.point.index) {
                #expect(state.rollingDigest == digest)
            }
        }
        #expect(taking > 20 && net.marks.contains(.encodedInParts))
        #expect(restoring > 2 && net.marks.contains(.restoredInParts))
        net.run(3_000)
        #expect(net[away].state == net[leader].state)
    }

    @Test("a snapshot from the leader cancels the encoding of an older one")
    func abandonedSnapshot() {
        var net = NodeNet.ready {
            $0.limits.snapshotLogBytes = 4_000
            $0.limits.snapshotPartBytes = 1
        }
        let (away, leader) = (net.followers[0], net.leader)
        let bob = net.connectClient(leader)
        for number in 0..<40 where net[away].base.storage.encoder == nil {
            _ = net.createRoom(leader, bob, "room \(number)")
        }
        let taking = net[away].base.storage.encoder?.point
        #expect(taking != nil)
        net.isolate(away)
        _ = net.send(leader, bob, write("k", [1], as: nil), for: 10)
        let state = net[leader].state
        let chunks = state.snapshotChunks()
        for (number, bytes) in chunks.enumerated() {
            let part = SnapshotChunk(
                point: state.applied, number: number, count: chunks.count, bytes: bytes)
            let message = RaftMessage(
                group: .main, term: net[leader].raft.term, body: .snapshotChunk(part))
            net.step(away, .peer(node(leader), .raft(message)))
        }
        #expect(net[away].base.storage.encoder == nil)
        net.run(1_000)
        #expect(net[away].state.applied == state.applied)
        #expect(net[away].raft.snapshot?.point == state.applied)
    }

    @Test("a snapshot is labeled with the last entry applied to its state (planted 22)")
    func snapshotLabel() throws {
        let (net, away, _, _) = afterSnapshot(historyCount: 10_000)
        for id in UInt32(1)...3 {
            let taken = try #require(net[id].raft.snapshot)
            let state = try ReplicatedState(snapshotChunks: taken.chunks)
            #expect(state.applied == taken.point)
            #expect(net.disks[Int(id) - 1].snapshot == taken)
        }
        #expect(net[away].state.rollingDigest == net[net.leader].state.rollingDigest)
    }
}
