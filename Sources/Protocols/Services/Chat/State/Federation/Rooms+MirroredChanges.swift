// Edits, deletions and dropped messages in mirrors.
//
// A mirror has its host's revisions. Messages arrive with their current text but no revision, and
// changes only in the answer to a join, in order. So the revision of a mirror's history says which
// changes it has, whatever calls were lost.

extension Rooms {
    /// True if the host of this mirror has changed or dropped messages that it still has.
    package func lags(behind progress: RoomProgress, of host: ClusterName) -> Bool {
        table.read(progress.room) { room in
            room.host == host
                && (room.history.revision < progress.revision
                    || room.history.count > 0
                        && room.history.firstSequence < progress.firstSequence)
        } == true
    }

    /// Applies the changes in a host's answer. Returns true if another join would bring more.
    mutating func receive(_ changes: RoomChanges, in id: UniqueID, _ entry: inout AppliedEntry)
        -> Bool
    {
        guard entry.version.supports(.mirroredChanges), changes.isValid else { return false }
        if change(id, { $0.history.drop(before: changes.firstSequence) }) == true {
            countErasure(entry)
        }
        guard
            let (known, last) = table.read(id, { ($0.history.revision, $0.history.lastSequence) }),
            table.read(id, { $0.history.spansEpochs }) == false
        else { return false }
        // The history has been replaced since the join was sent.
        guard changes.after <= known else { return true }
        guard changes.messages.allSatisfy({ $0.sequence <= last }) else { return false }
        for message in changes.messages { replace(with: message, in: id, &entry) }
        change(id) { $0.history.advance(to: changes.through) }
        return known < changes.through && changes.through < changes.revision
    }

    private mutating func replace(
        with changed: ChatMessage, in id: UniqueID, _ entry: inout AppliedEntry
    ) {
        let stored = table.read(id) {
            changed.revision > $0.history.revision ? $0.history[changed.sequence] : nil
        }
        guard let old = stored ?? nil, old.id == changed.id else { return }
        var new = old
        MessageChange(
            revision: changed.revision, content: changed.content, data: nil,
            editedAt: changed.editedAt
        ).apply(to: &new)
        new.changedBy = changed.changedBy
        guard History.fits(new) else { return }
        change(id) { $0.history.replace(old, with: new, at: entry.stamp, limits: entry.limits) }
        entry.work += old.decodingWork + Work.copying(entry.limits.historyBlockBytes) / 4
        entry.work += table.read(id) { $0.fanOutWork } ?? 0
        countErasure(entry)
        entry.emit(.messageChanged(room: id, new))
    }
}

extension History {
    /// Only a faulty host causes this. The index of revisions cannot name such messages.
    fileprivate var spansEpochs: Bool {
        count > 0 && History.epoch(of: firstSequence) != History.epoch(of: lastSequence)
    }
}

extension Chat {
    /// Queues a join for each of these mirrors, whose answer brings the changes. One in flight does
    /// not count, because its answer may be older than they are.
    mutating func refresh(_ mirrors: [UniqueID], _ entry: inout AppliedEntry) {
        entry.work += mirrors.count * Work.item
        for room in mirrors {
            guard let host = rooms.table.read(room, { $0.host }) ?? nil,
                let user = rooms.anyLocalUser(in: room),
                clusters.table.read(host, { $0.isAway || $0.outbox.hasUnsentJoin(user, room) })
                    == false
            else { continue }
            clusters.push(.join(room: room, user: user, requester: nil), to: host)
        }
    }
}
