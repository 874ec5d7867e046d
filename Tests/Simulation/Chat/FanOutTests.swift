import Protocols
import Testing

@testable import ParleyChatAgent
@testable import SimulationSupport

extension FanOut {
    /// The history cursors of the connections that are behind.
    fileprivate var cursors: [HistoryCursor] { behind.map(\.value) }
}

@Suite("Fan-out of room events")
struct FanOutTests {
    let room = UniqueID(high: 1, low: 1)
    let other = UniqueID(high: 1, low: 2)
    let a = ConnectionID(slot: 1, generation: 0)
    let b = ConnectionID(slot: 2, generation: 0)

    /// Both connections are live in the room and have received message 3.
    func live() -> FanOut {
        var fanOut = FanOut()
        for connection in [b, a] {
            fanOut.subscribe(connection, to: room, from: 4, .zero)
            fanOut.advance(fanOut.cursors[0], to: 4, last: 3, .zero)
        }
        return fanOut
    }

    @Test("a connection that joined is behind until it has the history, then live")
    func catchUp() {
        var fanOut = FanOut()
        fanOut.subscribe(a, to: room, from: 1, .zero)
        #expect(fanOut.cursors == [.init(connection: a, room: room, next: 1)])
        #expect(fanOut.receivers(of: 4, in: room) == [])
        fanOut.advance(fanOut.cursors[0], to: 4, last: 4, .zero)
        let later = Instant.zero + FanOut.batchPause
        #expect(
            fanOut.cursors == [.init(connection: a, room: room, next: 4, notBefore: later)])
        fanOut.advance(fanOut.cursors[0], to: 5, last: 4, .zero)
        #expect(fanOut.cursors == [])
        #expect(fanOut.receivers(of: 5, in: room) == [a])
    }

    @Test("receivers are sorted, and each gets a message once")
    func receivers() {
        var fanOut = live()
        #expect(fanOut.receivers(of: 4, in: room) == [a, b])
        #expect(fanOut.receivers(in: room) == [a, b])
        #expect(fanOut.receivers(of: 1, in: other) == [])
    }

    @Test("installing a snapshot puts live connections behind at their cursor (planted 51)")
    func fallBehind() {
        var fanOut = live()
        _ = fanOut.receivers(of: 4, in: room)
        fanOut.fallBehind()
        #expect(fanOut.receivers(of: 9, in: room) == [])
        #expect(
            fanOut.cursors == [
                .init(connection: a, room: room, next: 5),
                .init(connection: b, room: room, next: 5),
            ])
    }

    @Test("a connection that unsubscribes receives nothing more from the room")
    func unsubscribe() {
        var fanOut = live()
        fanOut.unsubscribe(a, from: room)
        #expect(fanOut.receivers(of: 4, in: room) == [b])
        fanOut.unsubscribe(b, from: room)
        #expect(fanOut.rooms.count == 0)
    }

    @Test("joining again resets the cursor and does not subscribe twice")
    func rejoin() {
        var fanOut = live()
        fanOut.subscribe(a, to: room, from: 2, .zero)
        #expect(fanOut.receivers(of: 4, in: room) == [b])
        fanOut.subscribe(a, to: room, from: 3, .zero)
        #expect(fanOut.cursors == [.init(connection: a, room: room, next: 3)])
    }

    @Test("closing a connection unsubscribes it and reports whether it may have memberships")
    func close() {
        var fanOut = live()
        fanOut.subscribe(a, to: other, from: 1, .zero)
        fanOut.expectMembership(of: a)
        let answers = [fanOut.close(a), fanOut.close(a), fanOut.close(b)]
        #expect(answers == [true, false, false])
        #expect(fanOut.cursors == [] && fanOut.rooms.count == 0 && fanOut.members.count == 0)
    }

    @Test("when many clients join at once, their histories are spread over several steps")
    func crowd() {
        var net = NodeNet.ready(1)
        let (ann, tea) = net.connectToNewRoom(1)
        for number in 1...128 {
            net.step(1, .request(ann, .chat(sendMessage(tea, "ann", "\(number)"))))
        }
        net.run(50)
        let clients = (0..<40).map { _ in net.connectClient(1) }
        for (number, client) in clients.enumerated() {
            let join = ChatRequest.joinRoom(room: tea, user: "user \(number)", since: nil)
            net.step(1, .request(client, .chat(join)))
        }
        net.run(100)
        // Besides the history, each client is notified of the users who join.
        let limits = NodeLimits()
        #expect(net.maxEffectsPerStep <= limits.historyPerTick + 2 * limits.historyBatch)
        #expect(clients.allSatisfy { net.sequences(1, $0) == Array(1...128) })
        #expect(!net.hasSpun)
    }

    @Test("connections take turns to receive history batches")
    func turns() {
        var fanOut = FanOut()
        for connection in [a, b] { fanOut.subscribe(connection, to: room, from: 1, .zero) }
        let first = fanOut.nextReader(.zero)
        #expect(first?.connection == a)
        fanOut.advance(first!, to: 3, last: 9, .zero)
        let later = Instant.zero + .seconds(1)
        #expect(fanOut.nextReader(later)?.connection == b)
        #expect(fanOut.nextReader(later)?.connection == a)
        // Both cursors have been dequeued, and neither has been advanced or woken since.
        #expect(fanOut.nextReader(later) == nil)
        fanOut.wake(b)
        #expect(fanOut.nextReader(later)?.connection == b)
    }

    @Test("a batch for a closed connection changes nothing")
    func gone() {
        var fanOut = FanOut()
        fanOut.subscribe(a, to: room, from: 1, .zero)
        let cursor = fanOut.cursors[0]
        _ = fanOut.close(a)
        let before = fanOut
        fanOut.advance(cursor, to: 5, last: 4, .zero)
        #expect(fanOut == before)
    }
}
