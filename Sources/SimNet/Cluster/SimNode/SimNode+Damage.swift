// How faults damage the log and the other files that recovery verifies. `World.mayDamage` decides
// whether they may.
// Changes the host's disk and its last write, draws from its fault stream, and records the damage.
extension SimNode {
    /// Picks a random file, with the length up to which recovery must detect damage to it.
    func verifiedFile(logOnly: Bool, in environment: inout Environment) -> (
        name: String, limit: Int
    )? {
        guard let writer = storage.writer else { return nil }
        let guarded = storage.guardedEnd(of: writer)
        var files: [(String, Int)] = []
        var newestSnapshot: (name: String, index: LogIndex)?
        for name in environment.hosts[host].disk.listing {
            switch DataFile(name: name) {
            case .log(let segment):
                if segment < guarded.segment {
                    // The write in progress may be about to cut off its fill.
                    files.append((name, storage.pendingLength(of: name) ?? .max))
                } else if segment == guarded.segment, guarded.offset > 0 {
                    files.append((name, guarded.offset))
                }
            case .snapshot(let index):
                if index >= newestSnapshot?.index ?? .zero { newestSnapshot = (name, index) }
            case .identity: if !logOnly { files.append((name, .max)) }
            case .syncMark, .blocks, .temporary, .other: break
            }
        }
        if !logOnly, let newestSnapshot {
            // The newest snapshot is one file among many segments, but as important as all of them.
            if environment.hosts[host].faultStream.chance(1, in: 3) {
                return (newestSnapshot.name, .max)
            }
            files.append((newestSnapshot.name, .max))
        }
        guard !files.isEmpty else { return nil }
        return files[environment.hosts[host].faultStream.int(in: 0..<files.count)]
    }

    /// The bytes of the last write overwrite older ones of the log, instead of reaching their place.
    /// Returns the two files; nil if nothing was damaged.
    mutating func misdirectWrite(in environment: inout Environment) -> (meant: String, hit: String)?
    {
        guard let target = verifiedFile(logOnly: true, in: &environment) else { return nil }
        let operations = storage.logOperations
        guard let position = operations.lastIndex(where: { $0.written != nil }),
            let (name, bytes) = operations[position].written
        else { return nil }
        var prng = environment.hosts[host].faultStream
        let isCorrupted = environment.hosts[host].disk.misdirect(
            bytes, onto: target.name, below: target.limit, from: &prng)
        environment.hosts[host].faultStream = prng
        guard isCorrupted else { return nil }
        markDamaged()
        storage.loseOperation(at: position)
        return (name, target.name)
    }

    /// Flips a bit in the last synced part of the log, while the node is down; false if there is none.
    ///
    /// After a crash this looks like a torn write, because no later batch confirms the sync. In a
    /// cleanly closed log the seal confirms it, so recovery must detect the damage.
    mutating func rotTail(in environment: inout Environment) -> Bool {
        guard let writer = storage.writer else { return false }
        let synced = max(writer.durable, storage.syncedEnds.last ?? writer.durable)
        let guarded = storage.guardedEnd(of: writer)
        var prng = environment.hosts[host].faultStream
        let isCorrupted =
            storage.isClosed
            ? environment.hosts[host].disk.rot(
                DataFile.logName(guarded.segment), below: guarded.offset, from: &prng)
            : environment.hosts[host].disk.rot(
                DataFile.logName(synced.segment),
                start: max(guarded.segment == synced.segment ? guarded.offset : 0, 1),
                below: synced.offset, from: &prng)
        environment.hosts[host].faultStream = prng
        if isCorrupted { markTailRotten() }
        return isCorrupted
    }
}
