// Fetches the room lists of other clusters, for clients' lists and for joins to unknown rooms.
extension Federation {
    /// Requests the rooms of every cluster that is not away. `takeListing` returns the result.
    mutating func list(for asker: Listing.Asker, _ node: inout NodeCore) {
        var listing = Listing(asker: asker, waitingFor: [])
        for peer in node.configuration.federation.peers {
            guard node.state.clusters.table[peer]?.isAway != true else {
                listing.reach.unavailable.append(peer)
                continue
            }
            listing.waitingFor.append(peer)
            // Concurrent requests share one call.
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
            // Ignore rooms that are known to have a different host.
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

    /// Removes and returns a listing for which every cluster has answered or failed.
    mutating func takeListing() -> Listing? {
        guard let place = listings.firstIndex(where: { $0.waitingFor.isEmpty }) else { return nil }
        var listing = listings.remove(at: place)
        listing.reach.available.sort()
        listing.reach.unavailable.sort()
        return listing
    }
}
