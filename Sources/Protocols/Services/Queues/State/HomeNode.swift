// Assigns names to members so that all nodes agree without messages. Keeps no state.

extension NodeID {
    /// The home node of a named object, such as a queue, by rendezvous hashing.
    ///
    /// Each member has a weight for the name, and the greatest weight wins. Every node computes the
    /// same home, and when a member leaves, only its own names move.
    public static func home(of name: String, among members: [NodeID]) -> NodeID? {
        var ofName = Digest()
        ofName.combine(name)
        let weight = { [ofName] (member: NodeID) -> UInt64 in
            var digest = ofName
            digest.combine(UInt64(member.rawValue))
            return digest.value
        }
        return members.max { weight($0) < weight($1) }
    }
}
