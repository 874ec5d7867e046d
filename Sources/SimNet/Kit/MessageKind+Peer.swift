extension MessageKind {
    package func matches(_ message: PeerMessage) -> Bool {
        guard case .raft(let message) = message else { return false }
        return self == .any || self == MessageKind.kind(of: message)
    }
}
