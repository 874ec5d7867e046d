// What an edit or a deletion has replaced must not be in later snapshots. It changes nothing.
extension RoomModel {
    /// A replaced text or JSON value that a snapshot of the state still has. Only the most recent
    /// ones are searched for.
    package func erasedText(in state: ReplicatedState) -> String? {
        var erased = replaced.suffix(12).flatMap(\.payloads)
        guard !erased.isEmpty else { return nil }
        // An edit may keep a part, and a client may send a message again.
        for record in records {
            guard let history = record.state(at: index)?.history else { continue }
            for sequence in history.first..<history.last + 1 {
                let kept = record.message(sequence, at: index)?.payloads ?? []
                erased.removeAll(where: kept.contains)
            }
        }
        let snapshot = Array(state.snapshotChunks().joined())
        // With its length, content differs from the client message ID that it starts with.
        let found = erased.first { snapshot.contains(subsequence: $0.encoded()) }
        return found.map { String(decoding: $0, as: UTF8.self) }
    }
}

extension ChatMessage {
    /// The content and the data, unless they are so short that they could occur by chance.
    fileprivate var payloads: [[UInt8]] {
        isDeleted ? [] : [Array(content.utf8), data ?? []].filter { $0.count >= 6 }
    }
}

extension [UInt8] {
    func contains(subsequence other: [UInt8]) -> Bool {
        indices.contains { self[$0] == other[0] && self[$0...].starts(with: other) }
    }
}
