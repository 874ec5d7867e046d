import Protocols

/// Keeps the node's explanations of errors until the replies that report them.
///
/// Most replies follow at once. A bulk's comes when its other operations are done.
struct PendingExplanations {
    private var waiting: [ConnectionID: [Explanation]] = [:]

    mutating func add(_ explanation: Explanation) {
        waiting[explanation.connection, default: []].append(explanation)
    }

    mutating func forget(_ connection: ConnectionID) {
        if !waiting.isEmpty { waiting[connection] = nil }
    }

    /// The causes of the errors in a reply, by their position in its bulk; 0 for other requests.
    mutating func take(for reply: ServerMessage, to connection: ConnectionID) -> [Int: FailureCause]
    {
        guard !waiting.isEmpty, var explanations = waiting.removeValue(forKey: connection) else {
            return [:]
        }
        // A bulk may still fail as a whole, for another reason than its first operation.
        if let error = reply.reportedError {
            explanations.removeAll { $0.position != 0 || $0.error != error }
        }
        return Dictionary(explanations.map { ($0.position, $0.cause) }) { $1 }
    }
}
