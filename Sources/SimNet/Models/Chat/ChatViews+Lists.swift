// Lists of rooms, as in "Find rooms" of docs/WebSocket.md. No simulated list reaches 1 MB.
extension ChatViews {
    /// The last rooms on a page.
    struct PageEnd: Equatable, Sendable {
        /// The entry that created the last room of this cluster.
        var created = LogIndex.zero
        /// The greatest ID among the rooms of other clusters.
        var foreign = UniqueID.minimum
    }

    func isList(
        _ reply: ChatReply, _ query: RoomQuery, _ pending: Request, _ position: Int,
        _ step: ChatStep, _ cursors: inout [String: PageEnd]
    ) -> Bool {
        var reach = Reach()
        let rooms: [RoomSummary]
        switch reply {
        case .roomsList(let list): rooms = list
        case .roomsPage(let list, let next): (rooms, reach.next) = (list, next)
        case .globalRoomsList(let list, let given): (rooms, reach) = (list, given)
        default: return false
        }
        if !pending.hasTwin,
            connections[position].requests.contains(where: { $0.serial == pending.follows })
        {
            return false
        }
        guard isValid(reach, query, pending, step) else { return false }
        // The order within the rooms of other clusters is their hosts' choice.
        let local = rooms.prefix { if case .node = $0.admin { true } else { false } }
        let sorted = Array(local) + rooms.dropFirst(local.count).sorted { $0.id < $1.id }
        let start = query.after.flatMap { cursors[$0] } ?? PageEnd()
        // A lookup by name does not wait for the end of the step.
        let indexes = query.name == nil ? [step.after] : [step.after, step.learned(step.before)]
        for foreign in calls.first?.possibleListings(of: reach.available) ?? [[]] {
            for index in indexes {
                let page = step.list(
                    query, after: start, foreign, connections[position].access, at: index)
                guard page.rooms == sorted, (page.end != nil) == (reach.next != nil),
                    !query.isGlobal || reach.total ?? rooms.count == page.total
                else { continue }
                guard let next = reach.next else { return true }
                defer { cursors[next] = page.end }
                return cursors[next] ?? page.end == page.end
            }
        }
        return false
    }

    /// A list is outdated only if no leader could confirm it, and otherwise covers every peer.
    private func isValid(
        _ reach: Reach, _ query: RoomQuery, _ pending: Request, _ step: ChatStep
    ) -> Bool {
        if reach.isOld { return pending.wasUnavailable || step.mayAbandon(since: pending.since) }
        guard query.isGlobal else { return true }
        let peers = step.federation.peers
        return reach.available == peers.filter { !reach.unavailable.contains($0) }
            && reach.unavailable == peers.filter { !reach.available.contains($0) }
            && reach.unavailable.allSatisfy { calls[0].hasFailedToList($0, step) }
    }

}
