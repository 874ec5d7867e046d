/// Sources turn the events of rooms, and finished uploads, into jobs.
///
/// A source that may not send a job notes a gap for the room instead. While it has gaps, it skips the
/// events of all rooms. So no event overtakes a gap, and busy rooms cannot keep the queue full.
///
/// ```
/// events   a1 b1 | a2 a3 b2 | a4        the queue is full between the bars
/// jobs     a1 b1              gap(a, from 2) gap(b, from 2) a4
/// ```
///
/// Sources stop at 85% of the state's limit. With closed access, one may go on while its creator's
/// data and its sources' jobs take only a small share. Below that, a burst causes gaps if its jobs
/// would take more than about a sixth of the free memory; see `Admission.sourceAllowance`.
///
/// A source misses the deletion of a room during a gap if it had another prefix at that time. A
/// mute or ban that changes nothing is no event.
///
/// Changes `sources` and `lastNumber`, and sends jobs to the sources' queues.
extension Queues {
    /// How many gaps an event may send to make way for its job. The leader sends the rest.
    private static let maxGapsPerEvent = 4
    private static let maxGapsPerRun = 100
    /// A shorter queue needs no allowance, so that a burst causes no gaps in unrelated sources.
    private static let shortQueueLength = 10
    /// A source with more gaps forgets the rooms that were both created and deleted during theirs.
    /// So its gaps are bounded by the number of rooms that exist at one time.
    static let maxShortLivedRooms = 10_000

    // MARK: Commands

    mutating func putSource(
        _ key: SourceKey, _ definition: SourceDefinition, creator: ScheduleCreator?,
        moderated: [String]?, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        let old = sources.all[key]
        guard old?.isCovered(by: moderated) ?? true else { return .notModerator }
        guard old != nil || sources.hasRoom(for: creator) else { return .tooMany }
        if old.map({ TextKey($0.definition.rooms) }) != TextKey(definition.rooms) {
            guard let overlap = sources.overlap(under: definition.rooms, excluding: key, &entry),
                overlap < Self.maxSourcesPerRoom
            else { return .tooMany }
        }
        var source = old ?? JobSource(id: key.second.text, definition: definition)
        source.definition = definition
        source.creator = creator
        if source.status == .suspended { source.status = .active }
        if old == nil { change(key.first, &entry, &work) { queue, _, _ in queue.sourceCount += 1 } }
        sources.set(key, source)
        entry.work += 2 * Work.item
        return .source(source)
    }

    mutating func deleteSource(
        _ key: SourceKey, moderated: [String]?, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        guard let source = sources.all[key] else { return .notFound }
        guard source.isCovered(by: moderated) else { return .notModerator }
        sources.set(key, nil)
        if sources.all.isEmpty { sources.allowance = nil }
        change(key.first, &entry, &work) { queue, _, _ in queue.sourceCount -= 1 }
        entry.work += 2 * Work.item + source.gaps / 32
        return .sourceDeleted
    }

    mutating func runSource(
        _ key: SourceKey, _ status: JobSource.Status, _ entry: inout AppliedEntry,
        _ work: inout QueueWork
    ) -> QueueAnswer {
        guard var source = sources.all[key] else { return .stale }
        source.status = status
        let count = min(Self.maxGapsPerRun, entry.limits.queueWorkPerEntry)
        sendGaps(upTo: count, of: key, &source, &entry, &work)
        sources.saveProgress(key, source)
        return .ran(job: nil)
    }

    /// True if the source is active, and neither its queue nor the cluster is full.
    public func maySend(_ source: JobSource, to queue: TextKey) -> Bool {
        let length = table.read(queue) { $0.messages.count } ?? 0
        return source.status == .active && length < source.definition.limit
            && (sources.allowance != 0 || length < Self.shortQueueLength)
    }

    package func isAtLimit(_ source: JobSource, of queue: TextKey) -> Bool {
        table.read(queue) { $0.messages.count } ?? 0 >= source.definition.limit
    }

    // MARK: Events

    public var followsRooms: Bool { !sources.all.isEmpty }

    /// The memory and the work count toward the author of the change.
    public mutating func react(to event: RoomChange, _ entry: inout AppliedEntry) {
        var work = QueueWork(lastNumber: lastNumber, entry)
        for key in sources.matching(event.roomName, work: &entry.work) {
            guard var source = sources.all[key] else { continue }
            let bytes = entry.isMetered ? byteCount : 0
            handle(event, by: key, &source, &entry, &work)
            sources.saveProgress(key, source)
            guard entry.isMetered else { continue }
            entry.meter(
                byteCount - bytes, of: Self.number, keys: [key.first],
                sourceCreator: source.creator?.caller)
        }
        lastNumber = work.lastNumber
    }

    private mutating func handle(
        _ event: RoomChange, by key: SourceKey, _ source: inout JobSource,
        _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) {
        let isSelected = source.definition.events.contains(event.kind)
        let startsOrEndsRoom = event.kind == .roomCreated || event.kind == .roomDeleted
        guard isSelected || startsOrEndsRoom && source.gaps > 0 else { return }
        entry.recordChange(of: ServiceKey(Self.number, key.first))
        guard isSelected else { return skip(event, isSelected: false, by: key, &source, &entry) }
        if let creator = source.creator,
            entry.isRevoked?(creator.issuer, creator.user, creator.issued) == true
        {
            source.status = .suspended
        }
        sendGaps(upTo: Self.maxGapsPerEvent, of: key, &source, &entry, &work)
        guard source.gaps == 0, maySend(source, to: key.first) else {
            return skip(event, isSelected: true, by: key, &source, &entry)
        }
        send(source.data(of: event), about: event.room, to: key.first, &source, &entry, &work)
    }

    private mutating func skip(
        _ event: RoomChange, isSelected: Bool, by key: SourceKey, _ source: inout JobSource,
        _ entry: inout AppliedEntry
    ) {
        entry.work += Work.item
        var gap = sources.gaps(of: key)[event.room] ?? RoomGap(before: event)
        if isSelected {
            gap.add(event)
            source.skipped &+= 1
        }
        gap.isRoomDeleted = event.kind == .roomDeleted
        let isShortLived = gap.isRoomNew && source.gaps > Self.maxShortLivedRooms
        let isForgotten = gap.isRoomDeleted && (gap.skipped == 0 || isShortLived)
        source.gaps = sources.setGap(isForgotten ? nil : gap, in: event.room, of: key)
    }

    private mutating func sendGaps(
        upTo count: Int, of key: SourceKey, _ source: inout JobSource, _ entry: inout AppliedEntry,
        _ work: inout QueueWork
    ) {
        for _ in 0..<count {
            guard source.gaps > 0, maySend(source, to: key.first),
                let (room, gap) = sources.gap(of: key, after: source.lastGap)
            else { return }
            entry.work += Work.item
            source.gaps = sources.setGap(nil, in: room, of: key)
            source.lastGap = room
            guard gap.skipped > 0 else { continue }
            send(source.data(of: gap, in: room), about: room, to: key.first, &source, &entry, &work)
        }
    }

    private mutating func send(
        _ data: [UInt8], about room: UniqueID, to name: TextKey, _ source: inout JobSource,
        _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) {
        let group = room == RoomChange.noRoom ? "" : room.description
        let message = source.definition.message(data, group: group)
        change(name, &entry, &work) { queue, entry, work in
            _ = queue.send(message, origin: nil, &entry, &work)
            queue.deliver(&entry, &work)
        }
        source.jobs &+= 1
        if sources.allowance != 0 { sources.allowance? -= 1 }
        entry.work += entry.replays(.cheapSourceJobs) ? Work.operation + Work.item : Work.sourceJob
    }
}
