// The lists of rooms and the histories that a host sends to other clusters.
extension Federation {
    /// The approximate maximum size of a room list or a room's history, as XML.
    private static let maximumHostedBytes = 12 << 20
    private static let xmlPerMessage = 700
    /// The answer to a join with `since` ends after this many bytes of content.
    private static let maximumCatchUpBytes = 256 << 10

    /// True if the answer to a join needs messages that are evicted.
    func awaitsHistory(for held: HeldAnswer, _ node: inout AgentContext) -> Bool {
        guard case (.join(_, let room, _, _), .success) = (held.pending.operation, held.result),
            let caller = held.pending.caller, let history = node.state.room(room)?.history
        else { return false }
        let since = held.pending.since
        var needed = node.state.rooms.blocks(
            of: room, in: sequences(after: since, in: history, node), isForward: since != nil,
            maxBytes: since == nil ? Self.maximumHostedBytes : Self.maximumCatchUpBytes)
        if let revision = held.pending.revision {
            let changed = history.sequences(changedAfter: revision, limit: RoomChanges.maximumCount)
            needed += node.state.rooms.blocks(of: room, holding: changed).filter {
                !needed.contains($0)
            }
        }
        return node.awaits(needed, for: .call(caller))
    }

    /// The messages that the answer to a join has at most. A legacy system sends no `since`.
    private func sequences(after since: UInt64?, in history: History, _ node: AgentContext)
        -> Range<UInt64>
    {
        let all = history.firstSequence..<history.lastSequence + 1
        guard let since else { return all.suffix(Self.maximumHostedBytes / Self.xmlPerMessage) }
        var missed = (min(since, history.lastSequence) + 1..<all.upperBound).clamped(to: all)
        // A new mirror would pass a whole history through its log, and keep only this many.
        if since == 0 { missed = missed.suffix(StateLimits().historyCount) }
        return missed.prefix(max(1, node.configuration.limits.joinHistory))
    }

    func joined(_ id: UniqueID, since: UInt64?, revision: UInt64?, _ node: AgentContext)
        -> FederationAnswer
    {
        guard let room = node.state.room(id) else { return .refused(.roomNotFound) }
        var hosted = hosted(room, node)
        if since != nil { hosted.lastSequence = room.history.lastSequence }
        let wanted = sequences(after: since, in: room.history, node)
        let messages =
            since == nil ? newest(of: wanted, in: room.history) : page(of: wanted, in: room.history)
        if let since, let revision {
            let last = messages.last?.sequence ?? since
            hosted.changes = changes(after: revision, upTo: last, in: room.history)
        }
        return .joined(hosted, members: node.state.members(of: id), messages: messages.map(\.plain))
    }

    /// The first messages, as many as fit in one answer. The cluster requests the rest with another
    /// join.
    private func page(of sequences: Range<UInt64>, in history: History) -> [ChatMessage] {
        var bytes = 0
        return history.lazyMessages(sequences).prefix { message in
            defer { bytes += message.content.utf8.count }
            return bytes < Federation.maximumCatchUpBytes
        }
    }

    /// The newest messages that fit in one answer, for a legacy system. It asks only once, and its
    /// clients display a message only after all earlier ones.
    private func newest(of sequences: Range<UInt64>, in history: History) -> [ChatMessage] {
        var bytes = 0
        let fitting: [ChatMessage] = history.lazyMessages(sequences.reversed()).prefix { message in
            bytes += Self.xmlPerMessage + 2 * message.content.utf8.count
            return bytes <= Federation.maximumHostedBytes
        }
        return fitting.reversed().map(\.withoutEpoch)
    }

    /// The visible rooms hosted here, as many as fit in one answer.
    func hostedRooms(_ visibility: RoomVisibility, _ node: AgentContext) -> [HostedRoom] {
        var bytes = 0
        var rooms: [HostedRoom] = []
        for id in node.state.hostedRooms {
            guard let room = node.state.sharedRoom(id) else { continue }
            guard visibility.includes(room.name) else { continue }
            // In the worst case, a byte is escaped as `&amp;`.
            bytes += 700 + 5 * (room.name.utf8.count + room.description.utf8.count)
            guard bytes <= Federation.maximumHostedBytes else { break }
            rooms.append(hosted(room, node))
        }
        return rooms
    }

    private func hosted(_ room: Room, _ node: AgentContext) -> HostedRoom {
        HostedRoom(
            id: room.id, name: room.name, description: room.description,
            creator: GuestNames(node)?.exported(room.creator, to: nil) ?? room.creator,
            memberCount: room.memberCount, host: node.configuration.federation.name)
    }
}
