/// The current state of a message that was edited or deleted.
struct MessageChange: Wire {
    /// The room's revision after this change.
    let revision: UInt64
    /// Empty if the message is deleted.
    let content: String
    let data: [UInt8]?
    /// Nil if the message is deleted.
    let editedAt: WallTime?

    /// Estimated memory use.
    var byteCount: Int { 96 + content.utf8.count + (data?.count ?? 0) }

    func apply(to message: inout ChatMessage) {
        message.content = editedAt == nil ? ChatMessage.deletedContent : content
        message.data = data
        message.revision = revision
        message.editedAt = editedAt
        message.isDeleted = editedAt == nil
    }

    func write(to writer: inout ByteWriter) {
        writer.write(fields: revision, content, data, editedAt)
    }
}

extension MessageChange {
    init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            revision: try reader.read(), content: try reader.read(), data: try reader.read(),
            editedAt: try reader.read())
    }
}

/// The latest changes of messages under `OldRule.editsInMemory`, indexed by number and
/// by revision. The blocks have these messages without their text.
///
/// The numbers have no epoch, so a restore from a backup does not affect them.
struct MessageChanges: Equatable, Sendable {
    private(set) var byNumber = OrderedMap<UInt64, MessageChange>()
    /// The number of the message whose latest change has this revision.
    private(set) var byRevision = OrderedMap<UInt64, UInt64>()

    /// Returns by how many bytes the changes have grown.
    mutating func set(_ change: MessageChange, of number: UInt64) -> Int {
        let previous = byNumber[number]
        if let previous { byRevision[previous.revision] = nil }
        byNumber[number] = change
        byRevision[change.revision] = number
        return change.byteCount - (previous?.byteCount ?? 0)
    }

    func byteCount(of numbers: Range<UInt64>) -> Int {
        changes(of: numbers).reduce(0) { $0 + $1.value.byteCount }
    }

    mutating func remove(numbers: Range<UInt64>) {
        for (number, change) in changes(of: numbers) {
            byNumber[number] = nil
            byRevision[change.revision] = nil
        }
    }

    private func changes(of numbers: Range<UInt64>) -> [(key: UInt64, value: MessageChange)] {
        byNumber.elements(from: numbers.lowerBound).prefix { $0.key < numbers.upperBound }
    }

    /// Brings consecutive messages up to date.
    func apply(to messages: inout [ChatMessage]) {
        guard !byNumber.isEmpty, let sequence = messages.first?.sequence else { return }
        let first = History.numberInEpoch(of: sequence)
        for (number, change) in byNumber.elements(from: first) {
            guard number - first < UInt64(messages.count) else { return }
            change.apply(to: &messages[Int(number - first)])
        }
    }
}
