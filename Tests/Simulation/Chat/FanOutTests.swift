import Protocols
import Testing

@testable import ParleyChatAgent

extension FanOut {
    /// The places of the connections that are behind.
    fileprivate var places: [Behind] { behind.map(\.value) }
}

@Suite("Fan-out: who receives what happens in a room")
struct FanOutTests {
    let room = UniqueID(high: 1, low: 1)
    let other = UniqueID(high: 1, low: 2)
    let a = ConnectionID(slot: 1, generation: 0)
    let b = ConnectionID(slot: 2, generation: 0)

    /// Both connections live in the room after message 3.
    func live() -> FanOut {
        var fanOut = FanOut()
        for connection in [b, a] {
            fanOut.subscribe(connection, to: room, from: 4, .zero)
            fanOut.advance(fanOut.places[0], to: 4, last: 3, .zero)
        }
        return fanOut
    }

    @Test("a connection that joined is behind until it has the history, then live")
    func catchUp() {
        var fanOut = FanOut()
        fanOut.subscribe(a, to: room, from: 1, .zero)
        #expect(fanOut.places == [.init(connection: a, room: room, next: 1)])
        #expect(fanOut.receivers(of: 4, in: room) == [])
        fanOut.advance(fanOut.places[0], to: 4, last: 4, .zero)
        let later = Instant.zero + FanOut.batchPause
        #expect(
            fanOut.places == [.init(connection: a, room: room, next: 4, notBefore: later)])
        fanOut.advance(fanOut.places[0], to: 5, last: 4, .zero)
        #expect(fanOut.places == [])
        #expect(fanOut.receivers(of: 5, in: room) == [a])
    }

    @Test("receivers ascend and each gets a message once")
    func receivers() {
        var fanOut = live()
        #expect(fanOut.receivers(of: 4, in: room) == [a, b])
        #expect(fanOut.receivers(in: room) == [a, b])
        #expect(fanOut.receivers(of: 1, in: other) == [])
    }

    @Test("a jump of the state throws every live connection behind where it stood (planted 51)")
    func fallBehind() {
        var fanOut = live()
        _ = fanOut.receivers(of: 4, in: room)
        fanOut.fallBehind()
        #expect(fanOut.receivers(of: 9, in: room) == [])
        #expect(
            fanOut.places == [
                .init(connection: a, room: room, next: 5),
                .init(connection: b, room: room, next: 5),
            ])
    }

    @Test("a connection that leaves gets nothing more of the room")
    func unsubscribe() {
        var fanOut = live()
        fanOut.unsubscribe(a, from: room)
        #expect(fanOut.receivers(of: 4, in: room) == [b])
        fanOut.unsubscribe(b, from: room)
        #expect(fanOut.rooms.count == 0)
    }

    @Test("joining again begins anew and is not doubled")
    func rejoin() {
        var fanOut = live()
        fanOut.subscribe(a, to: room, from: 2, .zero)
        #expect(fanOut.receivers(of: 4, in: room) == [b])
        fanOut.subscribe(a, to: room, from: 3, .zero)
        #expect(fanOut.places == [.init(connection: a, room: room, next: 3)])
    }

    @Test("a closed connection is gone from all rooms, and says whether it may be a member")
    func close() {
        var fanOut = live()
        fanOut.subscribe(a, to: other, from: 1, .zero)
        fanOut.expectMembership(of: a)
        let answers = [fanOut.close(a), fanOut.close(a), fanOut.close(b)]
        #expect(answers == [true, false, false])
        #expect(fanOut.places == [] && fanOut.rooms.count == 0 && fanOut.members.count == 0)
    }

    @Test("many who join at once get the history in several steps")
    func crowd() {
        var net = NodeNet.ready(1)
        let ann = net.connectClient(1)
        let tea = net.createRoom(1, ann, "tea")
        _ = net.ask(1, ann, .joinRoom(room: tea, user: "ann", since: nil))
        for number in 1...128 { net.step(1, .request(ann, .chat(say(tea, "ann", "\(number)")))) }
        net.run(50)
        let clients = (0..<40).map { _ in net.connectClient(1) }
        for (number, client) in clients.enumerated() {
            let join = ChatRequest.joinRoom(room: tea, user: "user \(number)", since: nil)
            net.step(1, .request(client, .chat(join)))
        }
        net.run(100)
        // Besides the history, each client is told of members that join.
        #expect(net.mostEffects <= FanOut.tickCount + 2 * FanOut.batchCount)
        #expect(clients.allSatisfy { net.sequences(1, $0) == Array(1...128) })
        #expect(!net.hasSpun)
    }

    @Test("who had a batch stands behind those who wait for theirs")
    func turns() {
        var fanOut = FanOut()
        for connection in [a, b] { fanOut.subscribe(connection, to: room, from: 1, .zero) }
        let first = fanOut.nextReader(.zero)
        #expect(first?.connection == a)
        fanOut.advance(first!, to: 3, last: 9, .zero)
        let later = Instant.zero + .seconds(1)
        #expect(fanOut.nextReader(later)?.connection == b)
        #expect(fanOut.nextReader(later)?.connection == a)
        // Neither connection has taken its messages.
        #expect(fanOut.nextReader(later) == nil)
        fanOut.wake(b)
        #expect(fanOut.nextReader(later)?.connection == b)
    }

    @Test("a batch for a connection that is gone changes nothing")
    func gone() {
        var fanOut = FanOut()
        fanOut.subscribe(a, to: room, from: 1, .zero)
        let place = fanOut.places[0]
        _ = fanOut.close(a)
        let before = fanOut
        fanOut.advance(place, to: 5, last: 4, .zero)
        #expect(fanOut == before)
    }
}
