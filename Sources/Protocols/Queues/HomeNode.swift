extension NodeID {
    /// The home node of a named object, such as a queue, by rendezvous hashing.
    ///
    /// Each member has a weight for the name, and the greatest weight wins. Every node computes the
    /// same home, and when a member leaves, only its own names move.
    public static func home(of name: String, among members: [NodeID]) -> NodeID? {
        members.max { weight(name, $0) < weight(name, $1) }
    }

    private static func weight(_ name: String, _ member: NodeID) -> UInt64 {
        var digest = Digest()
        digest.combine(name)
        digest.combine(UInt64(member.rawValue))
        return digest.value
    }
}
