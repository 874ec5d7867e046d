import Foundation

/// Buffers a room's unread messages, and tracks where the next join starts.
///
/// When full, it drops all further messages. They stay in the room's history, so a join with
/// `since` refetches them once the program has caught up.
struct Inbox {
    private static let capacity = 1_000

    private var messages: ArraySlice<Parley.Message> = []
    /// The sequence number and epoch of the last buffered message.
    private var since: Int?
    private var epoch: Int?
    /// Only for the first join.
    private var history: Int?
    private var hasGap = false
    private(set) var isSkipping = false

    init(since: Int?, epoch: Int?, history: Int?) {
        (self.since, self.epoch, self.history) = (since, epoch, history)
    }

    var isEmpty: Bool { messages.isEmpty }
    var isFull: Bool { messages.count >= Self.capacity }

    /// The fields of `join_room` that say where to start.
    var position: [String: JSON] {
        let fields = ["since": since, "epoch": since == nil ? nil : epoch, "limit": history]
        return fields.compactMapValues { $0.map(JSON.int) }
    }

    mutating func onJoined(_ answer: ChatEvent.Fields) {
        let (first, newEpoch) = (answer.historyFrom ?? 1, answer.epoch ?? 0)
        if let since, first - 1 != since || newEpoch != epoch ?? newEpoch { hasGap = true }
        if answer.historyComplete == false { hasGap = true }
        (since, epoch, history, isSkipping) = (first - 1, newEpoch, nil, false)
    }

    mutating func onMessage(_ fields: ChatEvent.Fields) {
        guard let sequence = fields.sequenceNumber, let since else { return }
        let newEpoch = fields.epoch ?? 0
        if newEpoch == epoch, sequence <= since { return }
        if isFull { isSkipping = true }
        if isSkipping { return }
        messages.append(
            Parley.Message(
                id: fields.messageId ?? "", username: fields.username ?? "",
                content: fields.content ?? "", sequence: sequence, epoch: newEpoch,
                timestamp: Date(rfc3339: fields.timestamp) ?? .distantPast,
                gap: hasGap || sequence - 1 != since || newEpoch != epoch))
        (self.since, epoch, hasGap) = (sequence, newEpoch, false)
    }

    mutating func take() -> Parley.Message? { messages.popFirst() }
}
