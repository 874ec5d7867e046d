/// The tokens with which other clusters call a closed host, and what they must and must not achieve.
package enum PeerTokens {
    /// No peer may read "market". The erratic peer may not write to "harbour", and read nothing else.
    package static func token(of peer: ClusterName) -> Access {
        let isErratic = peer == ErraticPeer.name
        let write = ["peer*:", "room:garden"] + (isErratic ? [] : ["room*:h", "room*:last words"])
        return Access(
            issuer: "peers", user: peer.text, expires: WallTime(milliseconds: .max),
            write: write.compactMap { Scope($0) }, read: [Scope("room:harbour")].compactMap { $0 })
    }

    static func allows(_ peer: ClusterName, _ room: String, isWrite: Bool = false) -> Bool {
        token(of: peer).allows(Permission("room", room, isWrite: isWrite))
    }

    /// A closed host has guests only in rooms that their cluster may read, and under qualified names.
    static func checkGuests(of room: Room, in state: ReplicatedState) throws(Violation) {
        for (peer, cluster) in state.clusters.table {
            for guest in state.services.chat.guests(of: room.id, from: peer) {
                guard allows(peer, room.name),
                    cluster.grant == nil || guest.hasSuffix("@\(peer.text)")
                else { throw Violation("sharing", "\(guest) of \(peer) is in \(room.name)") }
            }
        }
    }

    /// The erratic peer's messages are only in rooms to which it may write.
    static func check(_ message: ChatMessage, in room: Room) throws(Violation) {
        guard message.content.hasPrefix("dune-"),
            !allows(ErraticPeer.name, room.name, isWrite: true)
        else { return }
        throw Violation("sharing", "\(message.user) has written to \(room.name)")
    }

    /// A list has no room that no peer may read.
    static func check(_ answer: FederationAnswer, to peer: ClusterName) throws(Violation) {
        guard case .hostedRooms(let rooms) = answer,
            let room = rooms.first(where: { !allows(peer, $0.name) })
        else { return }
        throw Violation("sharing", "other clusters are told of the room \(room.name)")
    }
}

extension ChatMessage {
    /// What all clusters agree on: data stays with the host, and names may be qualified or shortened.
    var shared: ChatMessage {
        func ownName(_ name: String) -> String {
            String(
                decoding: name.utf8.prefix(200).prefix { $0 != UInt8(ascii: "@") }, as: UTF8.self)
        }
        var message = withoutData
        message.user = ownName(user)
        message.changedBy = changedBy.map(ownName)
        return message
    }
}
