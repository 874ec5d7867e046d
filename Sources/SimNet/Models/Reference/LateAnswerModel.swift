/// The answers to commands that had to wait. The state keeps them for a while, within limits, for a
/// node that skips the entry by installing a snapshot.
struct LateAnswerModel: Sendable {
    struct Item: Sendable {
        let commandID: CommandID
        let answer: [UInt8]
        let byteCount: Int
        let expiresAt: ClusterTime

        fileprivate var order: (ClusterTime, SessionID, UInt64) {
            (expiresAt, commandID.session, commandID.sequence)
        }
    }

    /// In order of expiry.
    private(set) var items: [Item] = []

    var byteCount: Int { items.reduce(0) { $0 + $1.byteCount } }

    /// The memory that is charged for a command while it waits, and for its answer in addition.
    static func byteCount(ofWaitFor key: String) -> Int { 112 + key.utf8.count }

    mutating func keep(_ answer: [UInt8], to commandID: CommandID, key: String, _ entry: ModelEntry)
    {
        guard answer.count <= entry.limits.lateAnswerBytes,
            !entry.version.supports(.callers) || byteCount < entry.limits.lateAnswerTotalBytes
        else { return }
        let item = Item(
            commandID: commandID, answer: answer,
            byteCount: Self.byteCount(ofWaitFor: key) + answer.count,
            expiresAt: entry.stamp + entry.limits.lateAnswerLife)
        items.insert(item, at: items.lastIndex { $0.order < item.order }.map { $0 + 1 } ?? 0)
    }

    /// Each entry removes at most two.
    mutating func expire(at stamp: ClusterTime) {
        for _ in 0..<2 where items.first.map({ $0.expiresAt <= stamp }) ?? false {
            items.removeFirst()
        }
    }

    mutating func remove(where matches: (CommandID) -> Bool) {
        items.removeAll { matches($0.commandID) }
    }
}
