// Moves the blocks of histories between memory and packs. None of this changes the replicated
// content. Mirrors stay in memory: their host chooses the numbers, so those cannot name a block.

extension Rooms {
    // MARK: Finding

    /// The stored blocks of a room that hold these messages.
    package func blocks(of room: UniqueID, holding sequences: some Sequence<UInt64>)
        -> [BlockReference]
    {
        guard blockSizes.stored > 0, let history = table.read(room, { $0.history }) else {
            return []
        }
        var found: [BlockReference] = []
        for sequence in sequences where history.contains(sequence) {
            let reference = history.blocks[history.blockIndex(of: sequence)].reference(in: room)
            if let reference, !found.contains(reference) { found.append(reference) }
        }
        return found
    }

    /// About how many rooms and blocks one call of `blocks(from:)` visits.
    private static let sliceCount = 4_096

    /// The next slice of the stored blocks of all rooms.
    package func blocks(from position: inout BlockSweep) -> (
        blocks: [BlockReference], isLast: Bool
    ) {
        var found = [BlockReference]()
        var visited = 0
        for (room, _) in table.elements(from: position.room) {
            if room != position.room {
                position.room = room
                position.sequence = 0
            }
            while true {
                guard visited < Self.sliceCount else { return (found, false) }
                let blocks = self.blocks(
                    of: room, in: position.sequence ..< .max, maxBytes: 1 << 28)
                visited += 1 + blocks.count
                found += blocks
                guard let last = blocks.last, last.number > position.sequence else { break }
                position.sequence = last.number
            }
        }
        return (found, true)
    }

    /// The stored blocks that hold at least `maxBytes` of these messages, from the given end.
    package func blocks(
        of room: UniqueID, in range: Range<UInt64>, isForward: Bool = true, maxBytes: Int
    ) -> [BlockReference] {
        guard blockSizes.stored > 0, let history = table.read(room, { $0.history }) else {
            return []
        }
        let range = range.clamped(to: history.firstSequence..<history.lastSequence + 1)
        guard let last = range.last else { return [] }
        let low = history.blockIndex(of: range.lowerBound)
        let high = history.blockIndex(of: last)
        var found = [BlockReference]()
        var bytes = 0
        for step in 0...high - low {
            let block = history.blocks[isForward ? low + step : high - step]
            if let reference = block.reference(in: room) { found.append(reference) }
            // The range may begin at the far end of the first block.
            if step > 0 { bytes += block.length }
            if bytes >= maxBytes { break }
        }
        return found
    }

    /// The stored blocks that a page may need.
    package func blocks(of room: UniqueID, for page: HistoryRange) -> [BlockReference] {
        guard page.isValid, let range = table.read(room, { $0.history.sequences(of: page) }) else {
            return []
        }
        return blocks(
            of: room, in: range, isForward: page.after != nil, maxBytes: HistoryPage.maximumBytes)
    }

    /// The stored blocks that the answer to a query may read.
    package func blocks(readBy query: ChatQuery, of key: String) -> [BlockReference] {
        func holding(_ sequences: (History) -> [UInt64]) -> [BlockReference] {
            guard let room = UniqueID(key), let history = table.read(room, { $0.history }) else {
                return []
            }
            return blocks(of: room, holding: sequences(history))
        }
        switch query.subject {
        case .history(let range): return UniqueID(key).map { blocks(of: $0, for: range) } ?? []
        case .message(let number): return holding { [$0.resolving(number)] }
        case .changes(let revision, let limit):
            return holding { $0.changed(after: revision, limit: limit).sequences }
        case .inbox(let prefix, let paging, let visibility):
            guard blockSizes.stored > 0 else { return [] }
            let page = inboxPage(prefix, paging, visibility, of: query.requester.user)
            return page?.positions.flatMap { blocks(readByInboxEntryOf: $0.room) } ?? []
        case .rooms, .room, .members, .users, .signal, .roster, .badge: return []
        }
    }

    /// The stored blocks with a room's last message and its last readable one.
    package func blocks(readByInboxEntryOf room: UniqueID) -> [BlockReference] {
        guard table.read(room, { $0.history.blockSizes.stored > 0 }) == true,
            let history = table.read(room, { $0.history })
        else { return [] }
        let shown = [history.lastSequence, history.lastReadableSequence ?? history.lastSequence]
        return blocks(of: room, holding: shown.filter { history.isStored($0) })
    }

    /// The stored blocks that applying a command may read: that of a message which it changes, or
    /// of which it is a retry.
    package func blocks(readBy command: ChatCommand, of key: String) -> [BlockReference] {
        func original(of new: MessageDraft, by user: String, in room: UniqueID) -> [BlockReference]
        {
            guard let sequence = self.original(of: new, by: user, in: room) else { return [] }
            // A message in the tail needs no copy. Nobody may have checked that one is left, because
            // a retry can be proposed before its original is applied.
            return blocks(of: room, holding: [sequence]).filter {
                sequences(in: $0)?.contains(sequence) == true
            }
        }
        switch command {
        case .send(let new), .federation(.send(_, let new)):
            return original(of: new.draft, by: new.user, in: new.room)
        case .room(let command):
            guard let room = UniqueID(key) else { return [] }
            switch command.action {
            case .publish(let draft):
                return original(of: draft, by: command.requester.user ?? "", in: room)
            case .edit(let number, _), .deleteMessage(let number):
                return blocks(of: room, changedWith: number)
            case .create, .deleteRoom, .markRead, .addUser, .removeUser, .setRole, .setClosed,
                .update, .subscribe, .unsubscribe, .restrict:
                return []
            }
        case .createRoom, .join, .leave, .disconnect, .deleteRoom, .decideDeletion,
            .setHistoryLimits, .federation, .joinAsModerator:
            return []
        }
    }

    /// The stored block that an edit or deletion needs. For a message that the same entry may append
    /// first, that is the last one, because it may split.
    package func blocks(of room: UniqueID, changedWith number: UInt64) -> [BlockReference] {
        let sequence = table.read(room) {
            min($0.history.resolving(number), $0.history.lastSequence)
        }
        return sequence.map { blocks(of: room, holding: [$0]) } ?? []
    }

    /// All stored blocks. Takes time linear in the state.
    package var storedBlocks: [BlockReference] {
        table.flatMap { id, room in room.history.blocks.compactMap { $0.reference(in: id) } }
    }

    /// False also for a block that has changed or is gone.
    package func isEvicted(_ reference: BlockReference) -> Bool {
        guard let block = block(reference.owner, reference.number) else { return false }
        return block.stored == reference.name && block.evictedCount > 0
    }

    // MARK: Damage

    /// The messages in a copy; nil if the block has changed or is gone.
    package func sequences(in reference: BlockReference) -> Range<UInt64>? {
        guard let block = block(reference.owner, reference.number), block.stored == reference.name
        else { return nil }
        return block.firstSequence..<block.firstSequence + UInt64(block.storedCount)
    }

    /// Makes any member's copy from this node's block, which must be loaded. Nil if it has changed.
    package func copy(of reference: BlockReference) -> DataBlock? {
        guard case .history(let room) = reference.owner else { return nil }
        return block(reference.owner, reference.number)?.copy(named: reference.name, in: room)
    }

    /// The stored block that `giveUp` reads, if this node's copy extends beyond the range.
    package func blocks(readByGivingUp range: Range<UInt64>, in room: UniqueID) -> [BlockReference]
    {
        blocks(of: room, holding: range.prefix(1)).filter {
            $0.number == range.lowerBound && sequences(in: $0)?.contains(range.upperBound) == true
        }
    }

    /// Replaces the first messages of a block with lost ones, and returns their number. Unlike the
    /// other changes here, all members must apply it.
    package mutating func giveUp(
        _ range: Range<UInt64>, in room: UniqueID, _ entry: inout AppliedEntry
    ) -> Int {
        let isLost = change(room) {
            $0.host == nil && $0.history.giveUp(range, in: room, limits: entry.limits)
        }
        guard isLost == true else { return 0 }
        change(room) { $0.history.markUnreadable(range, entry) }
        entry.work += range.count
        notifyInboxes(of: room, &entry)
        // Nobody can delete these messages any more, so what is left of them must leave the disks.
        countErasure(entry)
        return range.count
    }

    private func block(_ owner: BlockReference.Owner, _ sequence: UInt64) -> HistoryBlock? {
        guard case .history(let room) = owner else { return nil }
        let block = table.read(room) { room in
            room.history.contains(sequence)
                ? room.history.blocks[room.history.blockIndex(of: sequence)] : nil
        }
        return block ?? nil
    }

    // MARK: Moving

    package mutating func load(_ block: DataBlock, into reference: BlockReference) {
        update(reference.owner, reference.number) { $0.load(block) }
    }

    /// The copy must be durable.
    package mutating func evict(_ reference: BlockReference) {
        update(reference.owner, reference.number) { $0.evict(reference.name) }
    }

    /// Makes the rooms independent of packs. Returns false if `read` lacks a block.
    package mutating func loadAll(_ read: (BlockName) -> DataBlock?) -> Bool {
        for reference in storedBlocks {
            if isEvicted(reference), let block = read(reference.name) {
                load(block, into: reference)
            }
            update(reference.owner, reference.number) { $0.forgetCopy() }
        }
        return blockSizes.stored == 0
    }

    private mutating func update(
        _ owner: BlockReference.Owner, _ sequence: UInt64, _ body: (inout HistoryBlock) -> Void
    ) {
        guard case .history(let room) = owner else { return }
        change(room) { room in
            guard room.history.contains(sequence) else { return }
            room.history.update(room.history.blockIndex(of: sequence), body)
        }
    }

    /// Visits the next rooms, and gives a copy to about `maxBytes` of the blocks that are cold.
    ///
    /// - Parameter isCold: Gets the time of a block's last message or edit, and whether it is closed.
    package mutating func sweep(
        _ sweep: inout BlockSweep, maxBytes: Int, isCold: (ClusterTime, Bool) -> Bool
    ) -> BlockSweep.Found {
        var found = BlockSweep.Found()
        var unstored: [(room: UniqueID, sequence: UInt64)] = []
        // In units of about 10 ns.
        var work = 0
        var bytes = 0
        let start = sweep
        sweep.room = .minimum
        sweep.sequence = 0
        walk: for (id, room) in table.elements(from: start.room) {
            let blocks = room.blockSizes.resident > 0 ? room.history.blocks : []
            let first = id == start.room ? room.history.blockIndex(of: start.sequence) : 0
            let isOnlyLast = blocks.last?.bytes.count == room.blockSizes.resident
            for block in blocks.dropFirst(max(first, isOnlyLast ? blocks.count - 1 : 0)) {
                guard work < 50_000, bytes < max(maxBytes, 1) else {
                    sweep.room = id
                    sweep.sequence = block.firstSequence
                    found.isLast = false
                    break walk
                }
                work += 2
                let isClosed = block.endSequence <= room.history.lastSequence
                guard !block.bytes.isEmpty,
                    isCold(max(block.lastStamp, block.lastEdit.time), isClosed)
                else { continue }
                work += 100
                let reference = block.reference(in: id)
                let tail = block.tailLength
                let isShort = !isClosed && tail < block.length / 8
                if isShort { found.shortTailBytes += tail }
                let isDue = reference == nil || tail > 0 && start.tails >= (isShort ? .all : .long)
                if isDue, maxBytes > 0 {
                    bytes += block.length
                    if let reference, block.evictedCount > 0 {
                        found.split.append(reference)
                    } else {
                        unstored.append((id, block.firstSequence))
                    }
                } else if let reference, block.evictedCount == 0 {
                    found.evictable.append(reference)
                }
            }
            work += 20
            if work > 100_000 {
                sweep.room = id
                sweep.sequence = .max
                found.isLast = false
                break
            }
        }
        for (room, sequence) in unstored {
            update(.history(room: room), sequence) { block in
                let copy = block.store(in: room)
                let reference = BlockReference(
                    .history(room: room), number: sequence, name: copy.name)
                found.written.append((reference, copy))
            }
        }
        return found
    }
}

extension HistoryBlock {
    fileprivate func reference(in room: UniqueID) -> BlockReference? {
        stored.map { BlockReference(.history(room: room), number: firstSequence, name: $0) }
    }
}
