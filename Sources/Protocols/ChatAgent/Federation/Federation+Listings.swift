// The rooms of other clusters, for lists and for joins to rooms that this cluster does not know.
extension Federation {
    /// Asks all clusters that are not away for their rooms. `takeListing` gives the result.
    mutating func list(for asker: Listing.Asker, _ node: inout NodeCore) {
        var listing = Listing(asker: asker, waitingFor: [])
        for peer in node.configuration.federation.peers {
            guard node.state.clusters.table[peer]?.isAway != true else {
                listing.reach.unavailable.append(peer)
                continue
            }
            listing.waitingFor.append(peer)
            // One call serves all that ask meanwhile.
            guard standings[peer]?.isListing == false else { continue }
            standings.update(peer) { $0.isListing = true }
            call(peer, .hostedRooms, for: .list, &node)
        }
        listings.append(listing)
    }

    mutating func onListed(
        _ result: CallResult, of peer: ClusterName, _ node: inout NodeCore
    ) {
        standings.update(peer) { $0.isListing = false }
        var rooms: [HostedRoom]?
        if case .answered(.hostedRooms(let listed)) = result {
            // A cluster may speak only for its own rooms.
            let own = listed.filter { room in
                node.state.room(room.id).map { $0.host == peer } ?? true
            }
            rooms = own.map { room in
                var room = room
                room.host = peer
                return room
            }
            remember(rooms ?? [], of: peer)
        }
        for place in listings.indices where listings[place].waitingFor.contains(peer) {
            listings[place].waitingFor.removeAll { $0 == peer }
            if let rooms {
                listings[place].rooms.append(rooms)
                listings[place].reach.available.append(peer)
            } else {
                listings[place].reach.unavailable.append(peer)
            }
        }
    }

    /// Takes out a listing for which every cluster has answered or failed.
    mutating func takeListing() -> Listing? {
        guard let place = listings.firstIndex(where: { $0.waitingFor.isEmpty }) else { return nil }
        var listing = listings.remove(at: place)
        listing.reach.available.sort()
        listing.reach.unavailable.sort()
        return listing
    }
}
