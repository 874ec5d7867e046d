import Protocols
import SimNet
import Testing

@testable import SimChat

/// The checker accepts a client that has all changes, and rejects one that lacks some.
@Suite struct ConversationCheckerTests {
    private let room = UniqueID(high: 1, low: 1)

    private func message(_ sequence: UInt64, revision: UInt64 = 0) -> ChatMessage {
        var message = ChatMessage(
            id: UniqueID(high: 2, low: sequence), sequence: sequence, user: "ann",
            content: "text \(revision)", at: WallTime(milliseconds: 0))
        message.revision = revision
        return message
    }

    private func page(_ messages: ChatMessage...) -> RoomUpdate {
        .page(
            HistoryPage(
                messages: messages, hasMore: false, firstSequence: 1, lastSequence: 2, revision: 2))
    }

    /// True if the checker accepts these updates for a client that has received two messages.
    private func accepts(_ updates: RoomUpdate...) -> Bool {
        var checker = ConversationChecker()
        let start: [Observation] = [
            .followed(room: room, .resumed(requested: nil, revision: 0)),
            .received(room: room, message(1)), .received(room: room, message(2)),
        ]
        return (start + updates.map { .followed(room: room, $0) }).allSatisfy {
            (try? checker.observed(ClientID(0), $0)) != nil
        }
    }

    @Test("a client may lag behind a page, but not skip a change")
    func skippedChanges() {
        let (first, second) = (message(1, revision: 1), message(2, revision: 2))
        #expect(accepts(page(first, second)))
        #expect(accepts(.changed(first), .changed(second), page(first, second)))
        #expect(!accepts(.changed(second), page(first, second)))
    }

    @Test("revisions ascend, and a rejoin continues from the requested one")
    func revisions() {
        #expect(!accepts(.changed(message(2, revision: 2)), .changed(message(1, revision: 1))))
        #expect(accepts(.resumed(requested: 0, revision: 0)))
        #expect(!accepts(.resumed(requested: 0, revision: 2)))
    }
}
