import Protocols
import Testing

@testable import ParleyChat
@testable import ParleyNode
@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Rooms are deleted in all clusters or in none")
struct DeletionTests {
    private func room(_ net: inout FederationNet, _ client: ConnectionID) -> UniqueID {
        let answers = net.send(
            0, client, .createRoom(name: "tea", creator: "ann", description: ""))
        guard case .chat(.roomCreated(let room, _, _))? = answers.first else {
            preconditionFailure("\(answers)")
        }
        return room.id
    }

    private func begun(_ answers: [NodeNet.Received]) -> UniqueID? {
        for case .chat(.deletionBegun(_, let transaction?, _)) in answers { return transaction }
        return nil
    }

    @Test("an unfederated cluster deletes at once and notifies requester and members in order")
    func alone() throws {
        var net = NodeNet.ready(3)
        let ann = net.connectClient(1)
        let tea = net.createRoom(1, ann, "tea")
        let bob = net.connectClient(2)
        _ = net.send(2, bob, .joinRoom(room: tea, user: "bob", since: nil))
        _ = net.send(2, bob, sendMessage(tea, "bob", "hi"))
        func refused(_ error: RequestError) -> [NodeNet.Received] {
            [.chat(.deletionFailed(room: tea, transaction: nil, error, reason: nil))]
        }
        #expect(net.send(2, bob, .deleteRoom(room: tea, user: "bob")) == refused(.unauthorized))
        let answers = net.send(1, ann, .deleteRoom(room: tea, user: "ann"))
        let transaction = try #require(begun(answers))
        #expect(
            answers == [
                .chat(.deletionBegun(room: tea, transaction: transaction, initiator: nil)),
                .chat(.deletionDone(room: tea, transaction: transaction)),
            ])
        #expect(
            Array(net.received(2, bob).suffix(2)) == [
                .chat(.deletionBegun(room: tea, transaction: nil, initiator: "ann")),
                .chat(.roomDeleted(room: tea, name: "tea")),
            ])
        #expect(net.send(1, ann, .deleteRoom(room: tea, user: "ann")) == refused(.roomNotFound))
        #expect(
            net.send(2, bob, sendMessage(tea, "bob", "x"))
                == [.chat(.messageFailed(room: tea, clientMessageID: nil, .roomNotFound))])
        // The name is free again, and the state's size is as before.
        let empty = NodeNet.ready(3)[1].state.rooms.byteCount
        #expect(net[1].state.rooms.byteCount == empty)
        #expect(net.createRoom(3, net.connectClient(3), "tea") != tea)
        #expect(net.marks.contains(.deletionCommitted))
    }

    @Test("a deletion that outlasts its timeout is reported in progress, and completes once")
    func outlastsTimeout() throws {
        var net = NodeNet.ready(3)
        // The node knows the leader, but its messages to the leader are lost.
        let node = net.followers[0]
        let ann = net.connectClient(node)
        let tea = net.createRoom(node, ann, "tea")
        net.cuts = [(node, net.leader)]
        net.step(node, .request(ann, .chat(.deleteRoom(room: tea, user: "ann"))))
        let answers = net.send(node, ann, sendMessage(tea, "ann", "x"), for: 5_500)
        let transaction = try #require(begun(answers))
        #expect(
            answers == [
                .chat(.deletionBegun(room: tea, transaction: transaction, initiator: nil)),
                // Other requests still time out.
                .chat(.messageFailed(room: tea, clientMessageID: nil, .outcomeUnknown)),
            ])
        let before = net.received(node, ann).count
        net.heal()
        net.run(3_000)
        #expect(
            Array(net.received(node, ann)[before...])
                == [.chat(.deletionDone(room: tea, transaction: transaction))])
        #expect(net[node].state.room(tea) == nil)
    }

    @Test("a deletion that was never proposed times out and has no effect")
    func neverProposed() {
        var net = NodeNet.ready(3)
        let node = net.followers[0]
        let ann = net.connectClient(node)
        let tea = net.createRoom(node, ann, "tea")
        net.isolate(node)
        net.run(3_000)
        #expect(
            net.send(node, ann, .deleteRoom(room: tea, user: "ann"), for: 6_000)
                == [
                    .chat(
                        .deletionFailed(room: tea, transaction: nil, .unavailable, reason: nil))
                ])
        net.heal()
        net.run(5_000)
        #expect(net[node].state.room(tea) != nil)
    }

    @Test("a federated deletion commits when all clusters vote ready, and notifies guests")
    func committed() {
        var net = FederationNet.ready([3, 1, 1])
        let ann = net.client(0)
        let tea = room(&net, ann)
        let bob = net.client(1)
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil))
        #expect(
            net.send(1, bob, .deleteRoom(room: tea, user: "ann"))
                == [
                    .chat(
                        .deletionFailed(room: tea, transaction: nil, .invalidState, reason: nil))
                ])
        _ = net.send(0, ann, .deleteRoom(room: tea, user: "ann"), for: 300)
        guard case .deletionDone? = net.received(0, ann).last else {
            Issue.record("\(net.received(0, ann))")
            return
        }
        #expect(net.received(1, bob).last == .roomDeleted(room: tea, name: "tea"))
        for cluster in 0..<3 { #expect(net.state(cluster).room(tea) == nil) }
        let prepares = net.calls.filter {
            if case .prepareDeletion = $0.call { true } else { false }
        }
        #expect(prepares.map(\.to).sorted() == [1, 2])
        #expect(net.marks.contains(.deletionPrepared))
        // All outboxes drain.
        net.run(2_000)
        for cluster in 0..<3 {
            #expect(net.state(cluster).clusters.table.allSatisfy { $0.value.outbox.items.isEmpty })
        }
    }

    @Test("one vote to abort keeps the room everywhere")
    func aborted() {
        var net = FederationNet.ready([1, 1])
        let ann = net.client(0)
        let tea = room(&net, ann)
        // Make cluster b the host of a room with the same ID, so that it votes to abort.
        net.nets[1].step(1, .wallClock(net.nets[1].wall))
        let bob = net.client(1)
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil))
        var state = net.nets[1].nodes[0].state
        state.rooms.table.update(tea) { room in
            room = Room(
                RoomCreation(
                    id: tea, name: "tea", creator: "", description: "", admin: NodeID(1),
                    at: WallTime(milliseconds: 0)), creationIndex: .zero)
        }
        net.nets[1].nodes[0].base.state = state
        let answers = net.send(0, ann, .deleteRoom(room: tea, user: "ann"), for: 300)
        guard case .chat(.deletionFailed(tea, _?, .deletionFailed, let reason?))? = answers.last
        else {
            Issue.record("\(answers)")
            return
        }
        #expect(reason == "b voted against it: Another node hosts the room")
        #expect(net.state(0).room(tea) != nil)
        #expect(net.state(0).rooms.deletions.isEmpty)
        #expect(net.marks.contains(.deletionAborted))
    }

    @Test("an unreachable cluster delays a deletion by five seconds, but does not block it")
    func withoutVote() {
        var net = FederationNet.ready([1, 1])
        let ann = net.client(0)
        let tea = room(&net, ann)
        let bob = net.client(1)
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil))
        net.lostCalls = [(0, 1), (1, 0)]
        _ = net.send(0, ann, .deleteRoom(room: tea, user: "ann"), for: 4_500)
        #expect(net.state(0).room(tea) != nil)
        #expect(
            net.send(0, ann, .deleteRoom(room: tea, user: "ann"), for: 20)
                == [
                    .chat(
                        .deletionFailed(room: tea, transaction: nil, .invalidState, reason: nil))
                ])
        net.run(700)
        #expect(net.state(0).room(tea) == nil)
        #expect(net.marks.contains(.deletionWithoutVote))
        #expect(
            net.nets[0].notes[0].contains(
                .deletionDecided(room: tea, isCommitted: true, without: [net.names[1]])))
        // The other cluster learns of the deletion when it is reachable again.
        #expect(net.state(1).room(tea) != nil)
        net.heal()
        net.run(10_000)
        #expect(net.state(1).room(tea) == nil)
        #expect(net.received(1, bob).last == .roomDeleted(room: tea, name: "tea"))
    }

    @Test("a cluster already marked as away does not delay a deletion")
    func awayAlready() {
        var net = FederationNet.ready([1, 1])
        let ann = net.client(0)
        let tea = room(&net, ann)
        net.lostCalls = [(0, 1), (1, 0)]
        net.run(70_000)
        #expect(net.state(0).clusters.table[net.names[1]]?.isAway == true)
        let answers = net.send(0, ann, .deleteRoom(room: tea, user: "ann"), for: 50)
        guard case .chat(.deletionDone(tea, _))? = answers.last else {
            Issue.record("\(answers)")
            return
        }
    }

    @Test("a crash of either side leaves no cluster in doubt")
    func crashes() {
        for crashed in [0, 1] {
            var net = FederationNet.ready([1, 1])
            let ann = net.client(0)
            let tea = room(&net, ann)
            let bob = net.client(1)
            _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil))
            net.lostAnswers = [(0, 1)]
            _ = net.send(0, ann, .deleteRoom(room: tea, user: "ann"), for: 200)
            #expect(net.state(1).room(tea)?.prepared != nil)
            #expect(net.state(0).rooms.deletions.count == 1)
            net.nets[crashed].restart(1)
            net.heal()
            net.run(20_000)
            for cluster in 0..<2 { #expect(net.state(cluster).room(tea) == nil) }
        }
    }
}
