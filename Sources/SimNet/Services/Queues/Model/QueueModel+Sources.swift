// Sources, as in docs/building/Sources.md.
extension QueueModel {
    package struct Source: Sendable {
        var progress: JobSource
        /// The events that each room has had since the source began to skip it, and whether the
        /// source had selected each of them.
        var gaps = SortedMap<UniqueID, [(event: RoomChange, isSelected: Bool)]>()
        /// The rooms get their gap jobs in turns.
        var lastGap = UniqueID.minimum

        /// What a lookup shows. Only the encoding gives access to its last field.
        var view: JobSource {
            var view = progress
            view.gaps = gaps.count
            let head = view.encoded().dropLast(UniqueID.minimum.encoded().count)
            return (try? JobSource(decoding: head + lastGap.encoded())) ?? view
        }

        func matches(_ name: String) -> Bool {
            name.utf8.starts(with: progress.definition.rooms.utf8)
        }

        func mayBeChanged(by moderated: [String]?) -> Bool {
            progress.definition.events.allSatisfy { kind in
                let name = kind == .image ? JobSource.allImages : progress.definition.rooms
                return moderated?.contains {
                    kind == .image ? $0 == name : name.utf8.starts(with: $0.utf8)
                } ?? true
            }
        }

        /// A gap job must say whether its room still exists, so events that are not selected count
        /// too.
        fileprivate mutating func skip(_ event: RoomChange, isSelected: Bool) {
            let events = (gaps[event.room] ?? []) + [(event, isSelected)]
            let isMoot = event.kind == .roomDeleted && !events.contains { $0.isSelected }
            gaps[event.room] = isMoot ? nil : events
            if isSelected { progress.skipped += 1 }
        }
    }

    package var hasSources: Bool { queues.values.contains { !$0.sources.isEmpty } }

    private var sources: [(queue: TextKey, id: TextKey, source: Source)] {
        queues.flatMap { name, queue in queue.sources.map { (name, $0.key, $0.value) } }
    }

    /// Why a source cannot get this prefix, if at all. At most 16 may match one room.
    func refusal(
        ofSource id: TextKey, in name: TextKey, rooms: String, moderated: [String]?,
        _ entry: inout ModelEntry
    ) -> QueueAnswer? {
        if let old = queues[name]?.sources[id] {
            guard old.mayBeChanged(by: moderated) else { return .notModerator }
            if old.progress.definition.rooms.hasSameBytes(rooms) { return nil }
        }
        let longer = sources.map(\.source.progress.definition.rooms).filter {
            $0.utf8.starts(with: rooms.utf8) && !$0.hasSameBytes(rooms)
        }
        if entry.choices.isWorkSpent(), !longer.isEmpty { return .tooMany }
        let others = sources.filter { ($0.queue, $0.id) != (name, id) }
        let isFull = ([rooms] + longer).contains { room in
            others.count { $0.source.matches(room) } >= 16
        }
        return isFull ? .tooMany : nil
    }

    /// Passes an event to its sources, those with the longest prefix first. Returns their queues.
    package mutating func react(
        to event: RoomChange, _ revocations: RevocationModel, _ entry: inout ModelEntry
    ) -> [TextKey] {
        let matching = sources.filter { $0.source.matches(event.roomName) }
            .map { (-$0.source.progress.definition.rooms.utf8.count, $0.queue, $0.id) }
        var budget = entry.limits.queueWorkPerEntry
        for (_, name, id) in matching.sorted(by: <) {
            change(name, &entry) { step in
                step.budget = budget
                step.handle(event, by: id, revocations)
                budget = step.budget
            }
        }
        return matching.map(\.1)
    }
}

extension QueueStep {
    mutating func putSource(
        _ id: String, _ definition: SourceDefinition, _ creator: ScheduleCreator?
    ) -> JobSource {
        let old = queue.sources[TextKey(id)]
        movesTimers = old == nil
        var source = old ?? QueueModel.Source(progress: JobSource(id: id, definition: definition))
        source.progress.definition = definition
        source.progress.creator = creator
        if source.progress.status == .suspended { source.progress.status = .active }
        queue.sources[TextKey(id)] = source
        return source.view
    }

    mutating func deleteSource(_ id: TextKey, _ moderated: [String]?) -> ExpectedOutcome<
        QueueAnswer
    > {
        movesTimers = false
        guard let source = queue.sources[id] else { return .refused(.notFound) }
        guard source.mayBeChanged(by: moderated) else { return .refused(.notModerator) }
        queue.sources[id] = nil
        movesTimers = true
        return .done(.sourceDeleted)
    }

    mutating func runSource(_ id: TextKey, _ status: JobSource.Status) -> ExpectedOutcome<
        QueueAnswer
    > {
        movesTimers = false
        guard var source = queue.sources[id] else { return .refused(.stale) }
        source.progress.status = status
        sendGaps(upTo: min(100, entry.limits.queueWorkPerEntry), of: &source)
        queue.sources[id] = source
        return .done(.ran(job: nil))
    }

    /// No event overtakes a gap, not even that of another room.
    fileprivate mutating func handle(
        _ event: RoomChange, by id: TextKey, _ revocations: RevocationModel
    ) {
        movesTimers = false
        guard var source = queue.sources[id] else { return }
        defer { queue.sources[id] = source }
        guard source.progress.definition.events.contains(event.kind) else {
            if [.roomCreated, .roomDeleted].contains(event.kind), !source.gaps.isEmpty {
                source.skip(event, isSelected: false)
            }
            return
        }
        if source.progress.creator.map(revocations.covers) == true {
            source.progress.status = .suspended
        }
        sendGaps(upTo: 4, of: &source)
        guard source.gaps.isEmpty, maySend(source) else {
            return source.skip(event, isSelected: true)
        }
        send(event, from: &source)
    }

    private func maySend(_ source: QueueModel.Source) -> Bool {
        source.progress.status == .active && queue.length < source.progress.definition.limit
            && (sourceAllowance != 0 || queue.length < 10)
    }

    /// A gap job names the earliest message to read again, and the revision before the gap.
    private mutating func sendGaps(upTo count: Int, of source: inout QueueModel.Source) {
        for _ in 0..<min(count, source.gaps.count) where maySend(source) {
            let room = source.gaps.keys.first { $0 > source.lastGap } ?? source.gaps.keys[0]
            let events = source.gaps[room] ?? []
            source.gaps[room] = nil
            source.lastGap = room
            let affected = events.filter(\.isSelected).map {
                $0.event.sequence + ([.message, .edited, .deleted].contains($0.event.kind) ? 0 : 1)
            }
            guard var start = events.first?.event, let sequence = affected.min() else { continue }
            start.sequence = sequence
            if start.kind == .edited || start.kind == .deleted { start.revision -= 1 }
            send(
                start, gap: (affected.count, events.last?.event.kind == .roomDeleted), from: &source
            )
        }
    }

    private mutating func send(
        _ event: RoomChange, gap: (skipped: Int, isDeleted: Bool)? = nil,
        from source: inout QueueModel.Source
    ) {
        let room = event.kind == .image ? nil : event.room.description
        let body = JSONWriter.object {
            $0.field("kind", gap == nil ? event.kind.name : "gap")
            $0.field("source", source.progress.id)
            $0.field("room_id", room)
            $0.field("sequence_number", event.sequence)
            $0.field("revision", event.revision)
            if let gap {
                $0.field("skipped", gap.skipped)
                $0.field("room_deleted", gap.isDeleted)
            }
            $0.field("room_name", room == nil ? nil : event.roomName)
            $0.field("username", gap == nil && event.upload == nil ? event.user : nil)
            if gap == nil, let initiator = event.changedBy { $0.field("changed_by", initiator) }
            if gap == nil, let restriction = event.restriction {
                $0.field("restriction", restriction.name)
                $0.field("at", restriction.at)
                $0.field("until", restriction.until)
                $0.field("reason", restriction.reason.isEmpty ? nil : restriction.reason)
            }
            if gap == nil, let upload = event.upload {
                $0.field("image_id", upload.id)
                $0.field("length", upload.length)
                $0.field("name", upload.name)
                $0.field("owner", upload.owner)
            }
        }
        let definition = source.progress.definition
        var job = NewMessage(body)
        job.priority = definition.priority
        job.attempts = definition.attempts
        job.options = definition.options
        job.options.group = room ?? ""
        _ = send(job, origin: nil)
        deliver()
        source.progress.jobs += 1
        sourceAllowance = sourceAllowance.map { max($0, 1) - 1 }
        movesTimers = true
    }
}

/// The revoked callers, whose sources skip events.
package struct RevocationModel: Sendable {
    /// The latest issue time that is revoked, by issuer or caller.
    package private(set) var revoked = SortedMap<TextKey, WallTime>()

    package init() {}

    package mutating func apply(_ command: RevocationCommand, to name: TextKey) {
        switch command {
        case .revoke: revoked[name] = WallTime(milliseconds: .max)
        case .revokeIssued(let time): revoked[name] = max(revoked[name] ?? time, time)
        case .allow: revoked[name] = nil
        }
    }

    func covers(_ creator: ScheduleCreator) -> Bool {
        [creator.issuer, creator.caller].compactMap { revoked[TextKey($0)] }
            .contains { creator.issued ?? $0 <= $0 }
    }
}
