// Brings edits, deletions and dropped messages to mirrors.
//
// Each heartbeat of a host's leader says how far the rooms with guests have changed. A mirror that is
// behind joins again, and the answer has what it lacks. So a lost call costs only time.
extension Federation {
    /// The most rooms in one heartbeat, which keeps it far below the size limit of a call.
    private static let roomsPerHeartbeat = 500

    // MARK: As the host

    /// Asks for an early heartbeat to the clusters that mirror the room.
    mutating func onMessageChanged(in room: UniqueID, _ node: AgentContext) {
        guard isLeading, isActive else { return }
        for peer in node.state.services.chat.guests(of: room) {
            peerStatuses.update(peer) { $0.hasChanges = true }
        }
    }

    /// The next rooms to report to a peer; nil if none of them has changed.
    mutating func nextProgress(for peer: ClusterName, _ node: AgentContext) -> [RoomProgress]? {
        guard isLeading, let start = peerStatuses[peer]?.nextRoom else { return nil }
        var rooms = node.state.services.chat.rooms(
            visitedBy: peer, from: start, limit: Self.roomsPerHeartbeat + 1)
        let next = rooms.count > Self.roomsPerHeartbeat ? rooms.removeLast() : UniqueID.minimum
        peerStatuses.update(peer) { status in
            if start == .minimum { status.hasChanges = false }
            status.nextRoom = next
            status.reportAt = node.now + node.configuration.federation.retryPause
        }
        var changed: [RoomProgress] = []
        for room in rooms where isShared(room: room, with: peer, node) {
            guard let history = node.state.room(room)?.history,
                history.revision > 0 || history.firstSequence > 1
            else { continue }
            changed.append(
                RoomProgress(
                    room: room, revision: history.revision, firstSequence: history.firstSequence))
        }
        return changed.isEmpty ? nil : changed
    }

    /// The changes after a revision, for a mirror that has the messages up to `last`. They end before
    /// the first one of a later message, which the mirror would have to skip.
    func changes(after revision: UInt64, upTo last: UInt64, in history: History) -> RoomChanges {
        let wanted = history.sequences(changedAfter: revision, limit: RoomChanges.maximumCount)
        let messages = history.lazyMessages(wanted.prefix { $0 <= last }).map { $0.withoutData }
        let isComplete = messages.count == wanted.count && wanted.count < RoomChanges.maximumCount
        return RoomChanges(
            after: revision,
            through: isComplete ? history.revision : messages.last?.revision ?? revision,
            revision: history.revision, firstSequence: history.firstSequence, messages: messages)
    }

    // MARK: As a cluster with a mirror

    /// Refreshes the mirrors that a heartbeat of their host shows to be behind.
    mutating func onProgress(
        _ rooms: [RoomProgress], of host: ClusterName, _ node: inout AgentContext
    ) {
        guard node.state.effectiveVersion.supports(.mirroredChanges) else { return }
        let behind = rooms.prefix(Self.roomsPerHeartbeat).filter {
            node.state.rooms.lags(behind: $0, of: host)
        }
        if !behind.isEmpty { submit(.refresh(behind.map(\.room)), &node) }
    }
}
