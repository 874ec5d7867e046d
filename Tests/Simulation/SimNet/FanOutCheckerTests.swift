import Protocols
import SimNet
import Testing

private let room = UniqueID(high: 1, low: 1)

private func message(_ sequence: UInt64, _ name: String, id: UInt64? = nil) -> ChatMessage {
    ChatMessage(
        id: UniqueID(high: 9, low: id ?? sequence), sequence: sequence, user: "ann",
        content: name + " hello", at: WallTime(milliseconds: 1))
}

private func joined(
    from first: UInt64, complete: Bool = true, since: UInt64? = nil
) -> Observation {
    .joined(room: room, historyFrom: first, historyComplete: complete, since: since)
}

private func submitted(_ name: String) -> Observation {
    .submitted(room: room, clientMessageID: name)
}

private func received(_ sequence: UInt64, _ name: String, id: UInt64? = nil) -> Observation {
    .received(room: room, message(sequence, name, id: id))
}

private func acknowledged(_ sequence: UInt64, _ name: String, id: UInt64? = nil) -> Observation {
    .acknowledged(
        room: room, clientMessageID: name, id: UniqueID(high: 9, low: id ?? sequence),
        sequence: sequence)
}

/// True if the checker accepts what the clients saw, in this order.
private func passes(_ history: [(Int, Observation)]) -> Bool {
    var chat = FanOutChecker()
    do {
        for (client, observation) in history {
            try chat.observed(ClientID(client), observation, at: .zero)
        }
        return true
    } catch {
        return false
    }
}

private let opening: [(Int, Observation)] = [
    (0, joined(from: 1)), (1, joined(from: 1)), (0, submitted("a")), (0, submitted("b")),
    (1, submitted("c")),
]

@Suite("The chat checker")
struct FanOutCheckerTests {
    @Test("a single order seen by all clients, across a reconnect, is not a violation")
    func goodHistory() {
        #expect(
            passes(
                opening + [
                    (0, received(1, "a")), (0, acknowledged(1, "a")), (1, received(1, "a")),
                    (0, received(2, "c")), (1, .detached), (1, joined(from: 2, since: 1)),
                    (1, received(2, "c")), (1, acknowledged(2, "c")), (0, received(3, "b")),
                    (1, received(3, "b")), (0, acknowledged(3, "b")), (0, acknowledged(3, "b")),
                ]))
    }

    @Test("a gap, a duplicate and a reordering are detected")
    func brokenSequences() {
        #expect(!passes(opening + [(0, received(2, "a"))]))
        #expect(!passes(opening + [(0, received(1, "a")), (0, received(1, "a"))]))
        #expect(!passes(opening + [(0, received(1, "a")), (0, received(3, "b"))]))
        #expect(
            !passes(
                opening + [(0, received(1, "a")), (0, received(2, "b")), (0, received(1, "a"))]))
    }

    @Test("two clients that see different orders are detected")
    func twoOrders() {
        #expect(!passes(opening + [(0, received(1, "a")), (1, received(1, "b"))]))
        #expect(!passes(opening + [(0, received(1, "a")), (1, received(1, "a", id: 8))]))
    }

    @Test("a message with two sequence numbers is detected")
    func oneMessageTwice() {
        #expect(!passes(opening + [(0, received(1, "a")), (0, received(2, "a"))]))
        #expect(!passes(opening + [(0, received(1, "a")), (0, acknowledged(2, "a"))]))
        #expect(!passes(opening + [(0, acknowledged(1, "a")), (0, acknowledged(2, "a"))]))
    }

    @Test("an acknowledged sequence number that is reused for another message is detected")
    func reusedNumber() {
        #expect(!passes(opening + [(0, acknowledged(1, "a")), (1, received(1, "b"))]))
        #expect(!passes(opening + [(0, acknowledged(1, "a")), (0, acknowledged(1, "b"))]))
        #expect(!passes(opening + [(0, acknowledged(1, "a", id: 5)), (1, received(1, "a"))]))
    }

    @Test("a rejoin that skips messages after `since` is detected, unless the node reports it")
    func skippedOnRejoin() {
        let start = opening + [(0, received(1, "a")), (0, .detached)]
        #expect(!passes(start + [(0, joined(from: 3, since: 1))]))
        #expect(!passes(start + [(0, joined(from: 1, since: 1))]))
        #expect(passes(start + [(0, joined(from: 3, complete: false, since: 1))]))
        #expect(!passes(start + [(0, joined(from: 2, complete: false, since: 1))]))
    }

    @Test("refusing a message that is already in the room is detected")
    func refusedButStored() {
        let refused = Observation.refused(room: room, clientMessageID: "a")
        #expect(!passes(opening + [(1, received(1, "a")), (0, refused)]))
        #expect(passes(opening + [(0, refused), (1, received(1, "a"))]))
    }

    @Test("a message to a client that has not joined, or has detached, is detected")
    func receivedOutside() {
        #expect(!passes([(0, submitted("a")), (0, received(1, "a"))]))
        #expect(!passes(opening + [(0, .detached), (0, received(1, "a"))]))
    }

    @Test("receiving or acknowledging a message that nobody submitted is detected")
    func unsent() {
        #expect(!passes(opening + [(0, received(1, "z"))]))
        #expect(!passes(opening + [(0, acknowledged(1, "z"))]))
    }

    @Test("a history that lost an acknowledged message is detected, but a trimmed one is not")
    func lostAtTheEnd() throws {
        var chat = FanOutChecker()
        for (client, observation) in opening
            + [(0, received(1, "a")), (0, received(2, "b")), (0, acknowledged(2, "b"))]
        {
            try chat.observed(ClientID(client), observation, at: .zero)
        }
        func isKept(_ kept: RetainedHistory?) -> Bool {
            (try? chat.compare(of: NodeID(1)) { _ in kept }) != nil
        }
        #expect(isKept(RetainedHistory(first: 1, messages: [message(1, "a"), message(2, "b")])))
        #expect(isKept(RetainedHistory(first: 2, messages: [message(2, "b")])))
        #expect(isKept(RetainedHistory(first: 3, messages: [])))
        #expect(!isKept(RetainedHistory(first: 1, messages: [message(1, "a")])))
        #expect(!isKept(RetainedHistory(first: 1, messages: [message(1, "a"), message(2, "c")])))
        #expect(!isKept(RetainedHistory(first: 1, messages: [message(1, "b"), message(2, "b")])))
        #expect(!isKept(nil))
    }
}
