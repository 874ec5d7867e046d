// Fetches the room lists of other clusters, for clients' lists and for joins to unknown rooms.
extension Federation {
    /// Requests the rooms of every cluster that is not away. `takeListing` returns the result.
    mutating func list(for requester: Listing.Requester, _ node: inout AgentContext) {
        var listing = Listing(requester: requester, waitingFor: [])
        for peer in node.configuration.federation.peers {
            guard node.state.clusters.table[peer]?.isAway != true else {
                listing.reach.unavailable.append(peer)
                continue
            }
            listing.waitingFor.append(peer)
            // Concurrent requests share one call.
            guard peerStatuses[peer]?.isListing == false else { continue }
            peerStatuses.update(peer) { $0.isListing = true }
            call(peer, .hostedRooms, for: .list, &node)
        }
        listings.append(listing)
    }

    mutating func onListed(_ result: CallResult, of peer: ClusterName, _ node: inout AgentContext) {
        peerStatuses.update(peer) { $0.isListing = false }
        var rooms: [HostedRoom]?
        if case .answered(.hostedRooms(let listed)) = result {
            // Ignore rooms that are known to have a different host.
            let hostedByPeer = listed.filter { room in
                node.state.room(room.id).map { $0.host == peer } ?? true
            }
            rooms = hostedByPeer.map { room in
                var room = room
                room.host = peer
                return room
            }
            remember(rooms ?? [], of: peer)
        }
        for index in listings.indices where listings[index].waitingFor.contains(peer) {
            listings[index].waitingFor.removeAll { $0 == peer }
            if let rooms {
                listings[index].rooms.append(rooms)
                listings[index].reach.available.append(peer)
            } else {
                listings[index].reach.unavailable.append(peer)
            }
        }
    }

    /// Removes and returns a listing for which every cluster has answered or failed.
    mutating func takeListing() -> Listing? {
        guard let index = listings.firstIndex(where: { $0.waitingFor.isEmpty }) else { return nil }
        var listing = listings.remove(at: index)
        listing.reach.available.sort()
        listing.reach.unavailable.sort()
        return listing
    }
}
