/// Matches a scenario's rule against a message between nodes. Only Raft messages match, even for `any`.
extension MessageKind {
    package func matches(_ message: PeerMessage) -> Bool {
        guard case .raft(let message) = message else { return false }
        return self == .any || self == MessageKind.kind(of: message)
    }
}
