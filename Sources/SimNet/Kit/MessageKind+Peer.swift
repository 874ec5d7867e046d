extension MessageKind {
    /// True for a message of this kind.
    package func matches(_ message: PeerMessage) -> Bool {
        guard case .raft(let message) = message else { return false }
        return self == .any || self == MessageKind.kind(of: message)
    }
}
