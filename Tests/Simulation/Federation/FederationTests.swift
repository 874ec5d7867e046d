import Protocols
import TestTiers
import Testing

@testable import ParleyChat
@testable import ParleyChatAgent
@testable import ParleyNode
@testable import SimulationSupport

@Suite("Federated rooms")
struct FederationTests {
    private func room(_ net: inout FederationNet, _ client: ConnectionID) -> UniqueID {
        let answers = net.send(
            0, client, .createRoom(name: "tea", creator: "ann", description: "hot"))
        guard case .chat(.roomCreated(let room, _, _))? = answers.first else {
            preconditionFailure("\(answers)")
        }
        return room.id
    }

    /// A connection for calls that the test makes on behalf of a cluster.
    private func caller(_ number: UInt32) -> ConnectionID {
        ConnectionID(slot: 1 << 21, generation: number)
    }

    private func joined(_ answers: [NodeNet.Received]) -> JoinReply? {
        for case .chat(.joined(let reply)) in answers { return reply }
        return nil
    }

    private func texts(_ messages: [ChatReply]) -> [String] {
        messages.compactMap {
            if case .newMessage(_, let message) = $0 {
                "\(message.sequence) \(message.user): \(message.content)"
            } else {
                nil
            }
        }
    }

    private func events(_ messages: [ChatReply]) -> [String] {
        messages.compactMap {
            switch $0 {
            case .memberJoined(_, let user, let count, _): "+\(user) \(count)"
            case .memberLeft(_, let user, let count, let reason, _): "-\(user) \(count) \(reason)"
            default: nil
            }
        }
    }

    @Test("clients of two clusters share a room, with one message order and member events")
    func conversation() throws {
        var net = FederationNet.ready([1, 3])
        let ann = net.client(0)
        let tea = room(&net, ann)
        _ = net.send(0, ann, .joinRoom(room: tea, user: "ann", since: nil))
        _ = net.send(0, ann, sendMessage(tea, "ann", "before"))
        let bob = net.client(1, node: 2)

        let found = net.send(1, bob, .discoverRooms, node: 2)
        let foreign = RoomSummary(
            id: tea, name: "tea", description: "hot", creator: "ann", memberCount: 1,
            admin: .cluster(net.names[0]))
        #expect(
            found == [
                .chat(.globalRoomsList([foreign], Reach(available: [net.names[0]])))
            ])
        let reply = try #require(
            joined(net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil), node: 2)))
        #expect(reply.members == ["ann", "bob"])
        #expect(reply.room.admin == .cluster(net.names[0]))
        let sent = net.send(1, bob, sendMessage(tea, "bob", "hello", key: "k"), node: 2)
        #expect(
            sent.contains {
                if case .chat(.messageSent(tea, _, 2, _, "k")) = $0 { true } else { false }
            })
        _ = net.send(0, ann, sendMessage(tea, "ann", "welcome"))
        _ = net.send(1, bob, .leaveRoom(room: tea, user: "bob"), node: 2)

        let expected = ["1 ann: before", "2 bob: hello", "3 ann: welcome"]
        #expect(texts(net.received(0, ann)) == expected)
        #expect(texts(net.received(1, bob, node: 2)) == expected)
        #expect(events(net.received(0, ann)) == ["+bob 2", "-bob 1 requested"])
        #expect(events(net.received(1, bob, node: 2)) == [])
        // When its last user leaves, the mirror is dropped and deliveries to its cluster stop.
        #expect(net.state(1).room(tea) == nil)
        #expect(net.state(0).services.chat.guests(of: tea) == [])
        #expect(net.marks.contains(.joinForeignAsked))
    }

    @Test("with three single-node clusters, every event is delivered exactly once")
    func three() {
        var net = FederationNet.ready([1, 1, 1])
        let (tea, ann, bob) = net.shareRoom()
        let cat = net.client(2)
        _ = net.send(2, cat, .joinRoom(room: tea, user: "cat", since: nil))
        _ = net.send(2, cat, sendMessage(tea, "cat", "hi"))
        net.nets[2].step(1, .disconnected(cat))
        net.deliverCalls()
        net.run(200)
        #expect(events(net.received(0, ann)) == ["+bob 2", "+cat 3", "-cat 2 disconnected"])
        #expect(events(net.received(1, bob)) == ["+cat 3", "-cat 2 disconnected"])
        #expect(texts(net.received(1, bob)) == ["1 cat: hi"])
        #expect(net.state(0).members(of: tea) == ["ann", "bob"])
        #expect(net.state(1).members(of: tea) == ["ann", "bob"])
    }

    @Test("an unknown room is not found, or unavailable if a peer cluster is unreachable")
    func unknownRooms() {
        var net = FederationNet.ready([1, 1])
        let bob = net.client(1)
        let nowhere = UniqueID(high: 1, low: 1)
        #expect(
            net.send(1, bob, .joinRoom(room: nowhere, user: "bob", since: nil))
                == [.chat(.joinFailed(room: nowhere, .roomNotFound))])
        net.cut(0, 1)
        #expect(
            net.send(1, bob, .joinRoom(room: nowhere, user: "bob", since: nil))
                == [.chat(.joinFailed(room: nowhere, .unavailable, away: net.names[0]))])
        #expect(
            net.send(1, bob, sendMessage(nowhere, "bob", "x"))
                == [
                    .chat(
                        .messageFailed(room: nowhere, clientMessageID: nil, .roomNotFound))
                ])
    }

    @Test("a cluster at its pending-request limit still serves calls from the peer it awaits")
    func waitingForEachOther() {
        var net = FederationNet.ready([1, 1]) { $0.limits.pendingRequests = 1 }
        let (ann, bob) = (net.client(0), net.client(1))
        let tea = net.nets[0].createRoom(1, ann, "tea")
        let milk = net.nets[1].createRoom(1, bob, "milk")
        net.lostCalls = [(0, 1)]
        #expect(net.send(0, ann, .joinRoom(room: milk, user: "ann", since: nil)) == [])
        #expect(
            joined(net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil)))?.members
                == ["bob"])
    }

    @Test("a call whose answer is lost is retried and deduplicated")
    func lostAnswers() {
        var net = FederationNet.ready([1, 1])
        let (tea, ann, bob) = net.shareRoom()
        net.lostAnswers = [(0, 1), (1, 0)]
        _ = net.send(0, ann, sendMessage(tea, "ann", "one"))
        net.run(3_000)
        net.lostAnswers = []
        net.run(7_000)
        _ = net.send(0, ann, sendMessage(tea, "ann", "two"))
        net.lostAnswers = [(1, 0)]
        let before = net.received(1, bob).count
        _ = net.send(1, bob, sendMessage(tea, "bob", "three", key: "k"), for: 1_000)
        net.lostAnswers = []
        net.run(10_000)
        #expect(texts(net.received(1, bob)) == ["1 ann: one", "2 ann: two", "3 bob: three"])
        let answers = net.received(1, bob, since: before).filter {
            switch $0 {
            case .messageSent, .messageFailed: true
            default: false
            }
        }
        // The request timed out before the answer arrived. Its outcome is unknown; a retry is safe.
        #expect(answers == [.messageFailed(room: tea, clientMessageID: "k", .outcomeUnknown)])
        let again = net.send(1, bob, sendMessage(tea, "bob", "three", key: "k"))
        #expect(
            again.contains {
                if case .chat(.messageSent(tea, _, 3, _, "k")) = $0 { true } else { false }
            })
        #expect(net.state(0).lastSequence(in: tea) == 3)
        #expect(net.marks.contains(.federationRetried))
        #expect(net.marks.contains(.federationCallTimedOut))
    }

    @Test(
        "a cluster that misses two heartbeats is away: its users leave, and return with it", .long)
    func failure() {
        var net = FederationNet.ready([1, 1])
        let (tea, ann, bob) = net.shareRoom()
        net.lostCalls = [(0, 1), (1, 0)]
        net.run(70_000)
        #expect(events(net.received(0, ann)) == ["+bob 2", "-bob 1 nodeUnreachable"])
        #expect(net.state(0).clusters.table[net.names[1]]?.isAway == true)
        #expect(net.marks.contains(.clusterFailed))
        _ = net.send(0, ann, sendMessage(tea, "ann", "missed"))
        let refused = net.send(1, bob, sendMessage(tea, "bob", "x", key: "k"))
        #expect(
            refused == [
                .chat(
                    .messageFailed(
                        room: tea, clientMessageID: "k", .unavailable, away: net.names[0]))
            ])
        // Requests to a cluster that is known to be away fail at once, with its name.
        let eve = net.client(1)
        #expect(
            net.send(1, eve, .joinRoom(room: tea, user: "eve", since: nil), for: 20)
                == [.chat(.joinFailed(room: tea, .unavailable, away: net.names[0]))])
        net.heal()
        net.run(70_000)
        #expect(net.marks.contains(.clusterReturned))
        #expect(texts(net.received(1, bob)) == ["1 ann: missed"])
        #expect(events(net.received(0, ann)) == ["+bob 2", "-bob 1 nodeUnreachable", "+bob 2"])
        #expect(net.state(0).members(of: tea) == ["ann", "bob"])
        _ = net.send(1, bob, sendMessage(tea, "bob", "back"))
        #expect(texts(net.received(0, ann)) == ["1 ann: missed", "2 bob: back"])
    }

    @Test("one missed heartbeat does not make a cluster away")
    func oneMiss() {
        var net = FederationNet.ready([1, 1]) { $0.federation.heartbeatInterval = .seconds(2) }
        net.cut(0, 1)
        net.run(2_000)
        #expect(!net.marks.contains(.clusterFailed))
        net.run(2_000)
        #expect(net.marks.contains(.clusterFailed))
    }

    @Test("the users of a cluster that is no longer a peer are removed")
    func formerPeer() {
        final class Peers { var areLeftOut = false }
        let peers = Peers()
        var net = FederationNet.ready([1, 1]) {
            if peers.areLeftOut { $0.federation.peers = [] }
        }
        let tea = net.shareRoom().room
        #expect(net.state(0).members(of: tea) == ["ann", "bob"])
        peers.areLeftOut = true
        net.nets[0].restart(1)
        net.run(3_000)
        #expect(!net.state(0).members(of: tea).contains("bob"))
    }

    @Test("users that the host removed in a one-way partition are rejoined", .long)
    func oneSidedFailure() {
        var net = FederationNet.ready([1, 1])
        let (tea, ann, bob) = net.shareRoom()
        // The host's calls are lost, but the guest cluster's calls arrive.
        net.lostCalls = [(0, 1)]
        net.run(66_000)
        #expect(net.state(0).members(of: tea) == ["ann"])
        let answers = net.send(1, bob, sendMessage(tea, "bob", "hello?", key: "k"), for: 1_500)
        #expect(
            answers.contains {
                if case .chat(.messageSent(tea, _, 1, _, "k")) = $0 { true } else { false }
            })
        #expect(net.marks.contains(.federationRejoined))
        net.heal()
        net.run(40_000)
        #expect(net.state(0).members(of: tea) == ["ann", "bob"])
        _ = net.send(0, ann, sendMessage(tea, "ann", "there you are"))
        #expect(texts(net.received(1, bob)) == ["1 bob: hello?", "2 ann: there you are"])
    }

    @Test("a message that arrives after a gap triggers a fetch of the missing ones")
    func gap() {
        var net = FederationNet.ready([1, 1], legacy: [0])
        let (tea, ann, bob) = net.shareRoom()
        net.lostCalls = [(0, 1)]
        for text in ["one", "two"] { _ = net.send(0, ann, sendMessage(tea, "ann", text)) }
        let second = net.state(0).lastMessages(in: tea, limit: 1)[0]
        // A legacy host does not deliver in order.
        net.nets[1].call(1, caller(1), .messageBroadcast(room: tea, second))
        net.deliverCalls()
        net.run(500)
        #expect(net.marks.contains(.federationGap))
        #expect(texts(net.received(1, bob)) == ["1 ann: one", "2 ann: two"])
        net.heal()
        net.run(10_000)
        #expect(texts(net.received(1, bob)) == ["1 ann: one", "2 ann: two"])
    }

    @Test("broadcasts with impossible sequence numbers are ignored")
    func numbers() {
        var net = FederationNet.ready([1, 1], legacy: [0])
        let (tea, ann, bob) = net.shareRoom()
        for (index, sequence) in [0, .max, UInt64.max - 1, 1 << 63].enumerated() {
            let message = ChatMessage(
                id: UniqueID(high: 9, low: sequence), sequence: sequence, user: "eve",
                content: "x", at: WallTime(milliseconds: 1))
            let call = FederationCall.messageBroadcast(room: tea, message)
            net.nets[1].call(1, caller(UInt32(index)), call)
            net.deliverCalls()
            net.run(50)
        }
        _ = net.send(0, ann, sendMessage(tea, "ann", "one"))
        #expect(texts(net.received(1, bob)) == ["1 ann: one"])
    }

    @Test("a mirror is reset when a host restored from a backup reuses sequence numbers")
    func restoredHost() {
        var net = FederationNet.ready([1, 1], legacy: [0])
        let (tea, ann, bob) = net.shareRoom()
        _ = net.send(0, ann, sendMessage(tea, "ann", "one"))
        // Messages that the host broadcast and then lost in the restore.
        for number in 2...3 as ClosedRange<UInt64> {
            let lost = ChatMessage(
                id: UniqueID(high: 9, low: number), sequence: number, user: "eve", content: "lost",
                at: WallTime(milliseconds: 1))
            net.nets[1].call(1, caller(UInt32(number)), .messageBroadcast(room: tea, lost))
            net.deliverCalls()
            net.run(50)
        }
        #expect(net.state(1).lastSequence(in: tea) == 3)
        _ = net.send(0, ann, sendMessage(tea, "ann", "two"), for: 1_000)
        // Bob is disconnected, and receives the new messages after he rejoins.
        #expect(net.nets[1].received(1, bob).last == .closed(.serviceRestart))
        let again = net.client(1)
        _ = net.send(1, again, .joinRoom(room: tea, user: "bob", since: 3), for: 500)
        _ = net.send(0, ann, sendMessage(tea, "ann", "three"), for: 500)
        #expect(texts(net.received(1, again)) == ["3 ann: three"])
        #expect(
            net.state(1).lastMessages(in: tea, limit: 9)
                == net.state(0).lastMessages(in: tea, limit: 9))
    }

    @Test("pending member events survive when a cluster rejoins the room twice")
    func rejoinsTwice() {
        var net = FederationNet.ready([1, 1])
        let (ann, cat) = (net.client(0), net.client(0))
        let tea = room(&net, ann)
        for (client, user) in [(ann, "ann"), (cat, "cat")] {
            _ = net.send(0, client, .joinRoom(room: tea, user: user, since: nil))
        }
        let bob = net.client(1)
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil))
        // Cat leaves and rejoins while the events for cluster b are delayed.
        net.lostCalls = [(0, 1)]
        _ = net.send(0, cat, .leaveRoom(room: tea, user: "cat"))
        _ = net.send(0, cat, .joinRoom(room: tea, user: "cat", since: nil))
        for _ in 0..<2 {
            _ = net.send(1, bob, .leaveRoom(room: tea, user: "bob"), for: 300)
            _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil), for: 300)
        }
        let queued = net.state(0).clusters.table[ClusterName("b")]?.outbox.items.compactMap {
            item in
            if case .memberEvent(_, let event) = item.value { event } else { nil }
        }
        #expect(queued?.last { $0.user == "cat" }?.kind == .joined)
    }

    @Test("a join answer too large for one entry drops its oldest messages")
    func longAnswer() {
        let room = HostedRoom(
            id: UniqueID(high: 1, low: 1), name: "tea", description: "", memberCount: 1,
            host: ClusterName("a"))
        let messages = (1...200).map {
            ChatMessage(
                id: UniqueID(high: 2, low: $0), sequence: $0, user: "ann",
                content: String(repeating: "x", count: 50_000), at: WallTime(milliseconds: 1))
        }
        let long = FederationAnswer.joined(room, members: ["ann"], messages: messages)
        guard case .joined(_, _, let kept) = long.truncated(keepsChanges: true) else {
            Issue.record("\(long.truncated(keepsChanges: true))")
            return
        }
        #expect(kept == Array(messages.suffix(83)))
        let crowd = [String](repeating: String(repeating: "x", count: 1 << 20), count: 5)
        let crowded = FederationAnswer.joined(room, members: crowd, messages: [])
        guard case .refused = crowded.truncated(keepsChanges: true)
        else {
            Issue.record("5 MB of members fit")
            return
        }
    }

    @Test("a client's bogus `since` does not corrupt the mirror")
    func bogusSince() {
        var net = FederationNet.ready([1, 1])
        let ann = net.client(0)
        let tea = room(&net, ann)
        _ = net.send(0, ann, .joinRoom(room: tea, user: "ann", since: nil))
        for text in ["one", "two"] { _ = net.send(0, ann, sendMessage(tea, "ann", text)) }
        let eve = net.client(1)
        _ = net.send(1, eve, .joinRoom(room: tea, user: "eve", since: 1 << 40))
        let bob = net.client(1)
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: 1))
        _ = net.send(0, ann, sendMessage(tea, "ann", "three"), for: 500)
        #expect(texts(net.received(1, bob)).last == "3 ann: three")
        #expect(net.state(1).lastSequence(in: tea) == 3)
    }

    @Test("catching up after a long outage takes several answers", .long)
    func catchUp() {
        var net = FederationNet.ready([1, 1])
        let (tea, ann, bob) = net.shareRoom()
        net.lostCalls = [(0, 1), (1, 0)]
        net.run(70_000)
        for number in 1...2_100 {
            net.nets[0].step(1, .request(ann, .chat(sendMessage(tea, "ann", "\(number)"))))
        }
        net.run(500)
        net.heal()
        net.run(70_000)
        #expect(texts(net.received(1, bob)) == (1...2_100).map { "\($0) ann: \($0)" })
    }

    @Test("a heartbeat answered under the wrong cluster name counts as a miss")
    func misnamed() {
        var net = FederationNet.ready([1, 1])
        net.lostCalls = [(0, 1)]
        func heartbeat() -> CallID? {
            net.nets[0][1].agents.chat.federation.calls.first { $0.value.purpose == .heartbeat }?
                .key
        }
        for _ in 0..<70 where heartbeat() == nil { net.run(500) }
        guard let call = heartbeat() else {
            Issue.record("no heartbeat")
            return
        }
        let answer = HeartbeatAnswer(
            name: net.names[0], at: WallTime(milliseconds: 1), understandsContext: true,
            visit: nil)
        net.nets[0].step(1, .called(call, .answered(.heartbeat(answer))))
        #expect(net.nets[0].notes[0].contains(.clusterMisnamed(net.names[1], net.names[0])))
        #expect(net.nets[0][1].agents.chat.federation.peerStatuses[net.names[1]]?.misses == 1)
    }

    @Test("a message forwarded through a follower is safe to retry")
    func followerForwards() {
        var net = FederationNet.ready([1, 3])
        let ann = net.client(0)
        let tea = room(&net, ann)
        let node = net.nets[1].followers[0]
        let bob = net.client(1, node: node)
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil), node: node)
        for _ in 0..<2 {
            let answers = net.send(1, bob, sendMessage(tea, "bob", "once", key: "k"), node: node)
            #expect(
                answers.contains {
                    if case .chat(.messageSent(tea, _, 1, _, "k")) = $0 { true } else { false }
                })
        }
        #expect(net.state(0).lastSequence(in: tea) == 1)
    }

    @Test("only known clusters may join, and only the host may delete a room")
    func unknownClusters() {
        var net = FederationNet.ready([1, 1, 1])
        let ann = net.client(0)
        let tea = room(&net, ann)
        let bob = net.client(1)
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil))
        func call(_ cluster: Int, _ call: FederationCall, _ context: CallContext = CallContext()) {
            net.nets[cluster].call(1, caller(1), call, context)
            net.deliverCalls()
            net.run(200)
        }
        let unknown = ClusterName("nobody")
        call(0, .joinRoom(room: tea, user: "eve", from: unknown))
        #expect(net.state(0).members(of: tea) == ["bob"])
        #expect(!net.state(0).clusters.table.contains(unknown))
        let commit = FederationCall.commitDeletion(
            room: tea, transaction: UniqueID(high: 1, low: 1), name: nil)
        call(1, commit)
        call(1, commit, CallContext(caller: net.names[2]))
        call(0, commit)
        #expect(net.state(0).room(tea) != nil)
        #expect(net.state(1).members(of: tea) == ["bob"])
        call(1, commit, CallContext(caller: net.names[0]))
        #expect(net.state(1).room(tea) == nil)
    }

    @Test("a call that was overtaken by a later one from the same cluster is ignored")
    func overtakenCalls() {
        var net = FederationNet.ready([1, 1])
        let ann = net.client(0)
        let tea = room(&net, ann)
        let bob = net.client(1)
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil))
        _ = net.send(1, bob, .leaveRoom(room: tea, user: "bob"))
        let join = net.calls.first { if case .joinRoom = $0.call { true } else { false } }
        guard let join, join.3.number != nil else {
            Issue.record("the join has no outbox number")
            return
        }
        net.nets[0].call(1, caller(1), join.call, join.3)
        net.deliverCalls()
        net.run(200)
        #expect(net.marks.contains(.federationEcho))
        #expect(net.state(0).members(of: tea) == [])
    }

    @Test(
        "clients of a mirror get the history they asked for, however many answers it takes",
        arguments: [(4, nil), (nil, 3)] as [(UInt64?, UInt64?)])
    func mirrorHistory(since: UInt64?, limit: UInt64?) throws {
        var net = FederationNet.ready([1, 1]) { $0.limits.joinHistory = 2 }
        let ann = net.client(0)
        let tea = room(&net, ann)
        _ = net.send(0, ann, .joinRoom(room: tea, user: "ann", since: nil))
        for number in 1...7 { _ = net.send(0, ann, sendMessage(tea, "ann", "\(number)"), for: 10) }
        let bob = net.client(1)
        let answers = net.send(
            1, bob, .joinRoom(room: tea, user: "bob", since: since, limit: limit), for: 300)
        let reply = try #require(joined(answers))
        #expect(reply.historyFrom == 5 && reply.historyComplete)
        #expect(texts(net.received(1, bob)) == (5...7).map { "\($0) ann: \($0)" })
        let eve = net.client(1)
        _ = net.send(1, eve, .joinRoom(room: tea, user: "eve", since: nil), for: 300)
        #expect(texts(net.received(1, eve)) == (1...7).map { "\($0) ann: \($0)" })
        #expect(events(net.received(0, ann)) == ["+bob 2", "+eve 3"])
    }

    @Test("a legacy guest gets the full history, and its own broadcast before the answer")
    func legacyGuest() {
        var net = FederationNet.ready([1, 1], legacy: [1]) { $0.limits.joinHistory = 2 }
        let ann = net.client(0)
        let tea = room(&net, ann)
        _ = net.send(0, ann, .joinRoom(room: tea, user: "ann", since: nil))
        for number in 1...5 { _ = net.send(0, ann, sendMessage(tea, "ann", "\(number)"), for: 10) }
        /// Returns the host's effects for the other cluster within 20 ms of the call.
        func call(_ id: UInt32, _ call: FederationCall) -> [NodeEffect] {
            net.nets[0].call(1, caller(id), call)
            net.nets[0].run(20)
            return net.nets[0].remoteEffects.map(\.effect)
        }
        let legacy = net.names[1]
        let joinEffects = call(1, .joinRoom(room: tea, user: "old", from: legacy))
        guard case .call(let event, legacy, .memberEventBroadcast(tea, _), _)? = joinEffects.first,
            joinEffects.count == 1
        else {
            Issue.record("no broadcast: \(joinEffects)")
            return
        }
        net.nets[0].remoteEffects = []
        net.nets[0].step(1, .called(event, .answered(.received(true))))
        guard
            case .reply(_, .chat(.answer(.joined(_, _, let messages))))? =
                net.nets[0].remoteEffects.first?.effect
        else {
            Issue.record("not joined")
            return
        }
        #expect(messages.map(\.content) == ["1", "2", "3", "4", "5"])
        for isAccepted in [true, false] {
            net.deliverCalls()
            net.run(2_000)
            let effects = call(
                2, .forwardMessage(room: tea, user: "old", content: "x", from: legacy))
            guard
                case .call(let id, legacy, .messageBroadcast(tea, let message), _)? = effects.first
            else {
                Issue.record("no broadcast: \(effects)")
                return
            }
            #expect(effects.count == 1)
            net.nets[0].remoteEffects = []
            net.nets[0].step(
                1, .called(id, isAccepted ? .answered(.received(true)) : .failed(wasSent: true)))
            #expect(
                net.nets[0].remoteEffects.map(\.effect).contains(
                    .reply(
                        caller(2),
                        .chat(
                            .answer(
                                .forwarded(
                                    id: message.id, sequence: message.sequence, at: message.at))))))
        }
    }

    @Test("a mirror that must skip a gap closes its clients so that they rejoin")
    func jump() {
        var net = FederationNet.ready([1, 1], legacy: [0])
        let (tea, _, bob) = net.shareRoom()
        let messages = (5...6).map { number in
            ChatMessage(
                id: UniqueID(high: 7, low: number), sequence: number, user: "ann",
                content: "late", at: WallTime(milliseconds: 1))
        }
        let hosted = HostedRoom(
            id: tea, name: "tea", description: "", memberCount: 2, host: net.names[0])
        net.lostCalls = [(1, 0)]
        net.nets[1].call(1, caller(1), .messageBroadcast(room: tea, messages[1]))
        net.deliverCalls()
        net.run(20)
        // A legacy host answers a join with only its newest messages.
        let call = net.nets[1][1].agents.chat.federation.calls.first {
            if case .outbox = $0.value.purpose { true } else { false }
        }
        guard let call else {
            Issue.record("no join call was made")
            return
        }
        net.nets[1].step(
            1,
            .called(
                call.key,
                .answered(.joined(hosted, members: ["ann", "bob"], messages: messages))))
        net.run(200)
        #expect(net.marks.contains(.mirrorJumped))
        #expect(net.nets[1].received(1, bob).last == .closed(.serviceRestart))
    }

    @Test("a cluster whose outbox overflows is marked as away")
    func fullOutbox() {
        var state = ReplicatedState()
        let name = ClusterName("b")
        state.clusters.register(name)
        for number in 1...UInt64(StateLimits().outboxItems) {
            state.clusters.push(
                .rollbackDeletion(
                    room: UniqueID(high: 0, low: number), transaction: UniqueID(high: 1, low: 1)),
                to: name)
        }
        var effects: [StateEffect] = []
        func marks() -> MarkSet {
            let entry = Entry(
                index: state.applied.index.next, term: Term(1), stamp: .zero, kind: .noop,
                payload: [])
            return state.apply(entry, into: &effects).marks
        }
        #expect(!marks().contains(.clusterOutboxFull))
        state.clusters.push(
            .rollbackDeletion(
                room: UniqueID(high: 0, low: 0), transaction: UniqueID(high: 1, low: 1)),
            to: name)
        #expect(marks().contains(.clusterOutboxFull))
        #expect(state.clusters.table[name]?.isAway == true)
        #expect(
            state.clusters.table[name]?.outbox.items.count == StateLimits().outboxItems)
    }

    @Test("mirrors, guests and outboxes survive a snapshot")
    func snapshot() throws {
        var net = FederationNet.ready([1, 1])
        let (tea, ann, _) = net.shareRoom()
        net.lostCalls = [(0, 1), (1, 0)]
        _ = net.send(0, ann, sendMessage(tea, "ann", "waits"))
        _ = net.send(0, ann, .deleteRoom(room: tea, user: "ann"))
        for cluster in 0..<2 {
            let state = net.state(cluster)
            let copy = try ReplicatedState(
                snapshotChunks: state.snapshotChunks(), newestVersion: state.newestVersion)
            #expect(copy == state)
            #expect(copy.byteCount == state.byteCount)
            #expect(copy.snapshotChunks() == state.snapshotChunks())
        }
    }
}
