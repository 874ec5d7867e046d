// Messages that are published without joining take part in the same order as all others. This file
// tracks their requests.
extension FanOutChecker {
    mutating func invoked(_ request: ServiceMessage, as operation: OperationID) {
        var hasPublications = false
        for command in request.operations.flatMap({ $0.batch?.commands ?? [$0] }) {
            if let room = command.deletedRoom { deletionRequested(room) }
            guard let (room, name) = command.publication else { continue }
            // The cluster remembers an ID from the first attempt on.
            if submitted[name] == nil { submit(name, to: room) }
            hasPublications = true
        }
        if hasPublications { publications[operation] = request }
    }

    /// `answer` is nil if the request had no effect.
    mutating func returned(_ answer: ServiceMessage?, of operation: OperationID) throws(Violation) {
        guard let request = publications.removeValue(forKey: operation) else { return }
        for (index, part) in request.operations.enumerated() {
            let result = answer.flatMap { $0.bulkResults.map { $0[index].message } ?? $0 }
            guard let batch = part.batch else {
                try conclude(part, result, operation.client)
                continue
            }
            if case .done(let answers)? = result?.batchAnswer {
                for (command, answer) in zip(batch.commands, answers) {
                    try conclude(command, answer, operation.client)
                }
            } else if batch.key == nil {
                // With a key, a delayed attempt could still succeed.
                for command in batch.commands { try conclude(command, nil, operation.client) }
            }
        }
    }

    private mutating func conclude(
        _ command: ServiceMessage, _ answer: ServiceMessage?, _ client: ClientID
    ) throws(Violation) {
        guard let (room, name) = command.publication else { return }
        guard case .published(let id, let sequence, _)? = answer?.roomAnswer else {
            try observed(client, .refused(room: room, clientMessageID: name), at: now)
            return submitted[name] = nil
        }
        try observed(
            client, .acknowledged(room: room, clientMessageID: name, id: id, sequence: sequence),
            at: now)
    }
}

extension ServiceMessage {
    /// The room and the name of the message, if this command publishes one.
    fileprivate var publication: (room: UniqueID, name: String)? {
        guard case .publish(let draft)? = roomCommand?.action else { return nil }
        return UniqueID(key).map { ($0, FanOutChecker.clientMessageID(in: draft.content)) }
    }

    /// The room that this command deletes, if any.
    var deletedRoom: UniqueID? { roomCommand?.action == .deleteRoom ? UniqueID(key) : nil }
}

extension ChatMessage {
    /// False if the text was edited or deleted. Another cluster gets no revision with a message,
    /// so simulated clients begin the text of an edit with a bracket, as in "[deleted]".
    var hasOriginalText: Bool { content.utf8.first != UInt8(ascii: "[") }

    /// True if both can be states of the same message.
    package func isVersion(of other: ChatMessage) -> Bool {
        if revision > 0, revision == other.revision { return self == other }
        return id == other.id && sequence == other.sequence && at == other.at
            && userText == other.userText
            && (contentText == other.contentText || !hasOriginalText || !other.hasOriginalText)
    }
}
