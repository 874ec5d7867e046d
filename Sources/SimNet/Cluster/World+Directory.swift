// Checks on the files of a data directory, after each recovery and compaction.
extension World {
    // MARK: Recovery

    /// Checks a directory whose recovery has just completed.
    mutating func checkRecovery(_ recovered: RecoveryResult, _ host: Int) {
        let id = hosts[host].id
        var segments: [UInt64] = []
        for name in environment.hosts[host].disk.listing {
            switch DataFile(name: name) {
            case .temporary: fail(World.leftovers, "\(id) starts and keeps \(name)")
            case .log(let number): segments.append(number)
            case .identity, .snapshot, .syncMark, .blocks, .other: break
            }
        }
        if let first = segments.min(), segments.max() != first + UInt64(segments.count - 1) {
            fail(World.leftovers, "\(id) starts and keeps segments before a gap: \(segments)")
        }
        checkPacks(host, of: recovered.writer, snapshot: recovered.durable.snapshot)
        let powerLosses = environment.hosts[host].powerLosses
        if recovered.durable.mayLackTail, hosts[host].powerLossesAtCleanStart == powerLosses,
            !hosts[host].isDamaged, hosts[host].restoredFrom == nil
        {
            fail("directory", "\(id) doubts its log, although only its process has crashed")
        }
        hosts[host].powerLossesAtCleanStart = recovered.durable.mayLackTail ? nil : powerLosses
        if probe == nil, recovered.boot > Boot(1), stepFailures.prng.chance(1, in: 2) {
            checkDamageIsNoticed(recovered, host)
        }
    }

    /// What happens to one file of a copy of the directory.
    private enum FileDamage: CaseIterable {
        case unreadable
        case missing
        case bitFlipped
        case shortened
        case extended
        /// It has the content of another file of the directory.
        case swapped
        /// It has the content of another node's file.
        case foreign
        /// The identity file is that of the previous boot.
        case outdated
    }

    /// Damages a copy of the directory. Recovery must refuse it, or find the same log.
    private mutating func checkDamageIsNoticed(_ recovered: RecoveryResult, _ host: Int) {
        let disk = environment.hosts[host].disk
        let damage = FileDamage.allCases[stepFailures.prng.int(in: 0..<FileDamage.allCases.count)]
        let lastSegment = DataFile.logName(recovered.writer.end.segment)
        let snapshot = recovered.durable.snapshot.map { DataFile.snapshotName($0.point.index) }
        let any = disk.listing[stepFailures.prng.int(in: 0..<disk.listing.count)]
        let name =
            damage == .outdated
            ? DataFile.identityName
            : [any, any, lastSegment, snapshot ?? any][stepFailures.prng.int(in: 0..<4)]
        let content = damaged(name, by: damage, recovered, host)
        guard content != disk.read(name) else { return }
        let found = try? DataDirectory.recover(
            names: disk.listing.filter { damage != .missing || $0 != name }, node: hosts[host].id,
            machine: MachineBoot(environment.hosts[host].powerLosses)
        ) { $0 == name ? content : disk.read($0) }
        guard let found = found?.durable else { return }
        // Everything that holds data has a checksum, and only the end of the log may be torn.
        let isVerified =
            name == DataFile.identityName || name == snapshot
            || name.hasPrefix("log-") && name != lastSegment
        let durable = recovered.durable
        guard
            isVerified && damage != .missing || found.hardState != durable.hardState
                || found.end != durable.end
                || !found.entries.suffix(durable.entries.count).elementsEqual(durable.entries)
        else { return }
        fail("directory", "\(hosts[host].id) would start although \(name) is \(damage)")
    }

    private mutating func damaged(
        _ name: String, by damage: FileDamage, _ recovered: RecoveryResult, _ host: Int
    ) -> [UInt8]? {
        let disk = environment.hosts[host].disk
        guard var bytes = disk.read(name), !bytes.isEmpty else { return nil }
        // Half of the damage is in the header.
        let span = stepFailures.prng.chance(1, in: 2) ? min(bytes.count, 128) : bytes.count
        let offset = stepFailures.prng.int(in: 0..<span)
        switch damage {
        case .unreadable, .missing: return nil
        case .bitFlipped: bytes[offset] ^= 1 << UInt8(stepFailures.prng.int(in: 0..<8))
        case .shortened: bytes.removeLast(bytes.count - offset)
        case .extended: bytes += bytes.suffix(offset + 1)
        case .swapped: return disk.read(disk.listing[offset % disk.listing.count])
        case .foreign: return environment.hosts[(host + 1) % hosts.count].disk.read(name)
        case .outdated:
            var identity = recovered.identity
            identity.boot = Boot(identity.boot.rawValue - 1)
            return identity.encoded()
        }
        return bytes
    }

    /// Damages the node's last batch in a copy of a directory that was closed cleanly. Recovery must
    /// not mistake that for a torn write. The writer is not asked which bytes it has guarded.
    mutating func checkLastBatchIsGuarded(_ host: Int) {
        let disk = environment.hosts[host].disk
        guard !hosts[host].isDamaged, let (file, batch) = hosts[host].storage.lastBatch,
            var bytes = disk.read(file),
            let start = bytes.indices.last(where: { bytes[$0...].starts(with: batch) })
        else { return }
        bytes[start + batch.count - 1] ^= 1
        var isRead = false
        let found = try? DataDirectory.recover(
            names: disk.listing, node: hosts[host].id,
            machine: MachineBoot(environment.hosts[host].powerLosses + 1)
        ) { name in
            if name == file { isRead = true }
            return name == file ? bytes : disk.read(name)
        }
        guard isRead, found != nil else { return }
        fail(
            "directory",
            "\(hosts[host].id) would start after a clean stop although \(file) is damaged")
    }

    // MARK: Compaction

    /// A compaction must remove all snapshots but the newest and those that are `kept`, and the
    /// segments that `index` covers.
    mutating func checkCompaction(through index: LogIndex, keeping kept: [LogIndex], _ host: Int) {
        var excused: [String] = []
        for job in hosts[host].storage.backgroundJobs where job.kind == .removal {
            for case .delete(let name) in job { excused.append(name) }
        }
        let names = environment.hosts[host].disk.listing.filter { !excused.contains($0) }
        let snapshots = names.filter { $0.hasPrefix("snapshot-") && !$0.hasSuffix(".tmp") }.sorted()
        if !snapshots.dropLast().allSatisfy(kept.map(DataFile.snapshotName).contains) {
            fail(World.leftovers, "\(hosts[host].id) compacts its log and keeps \(snapshots)")
        }
        // An installed snapshot is compacted before the write that starts the next segment.
        if let closed = hosts[host].storage.closed, closed.highest <= index,
            nodes[host].base.raft.log.start.index < nodes[host].base.state.applied.index,
            nodes[host].base.raft.snapshot?.point.index ?? .zero > closed.highest,
            case let name = DataFile.logName(closed.segment), names.contains(name)
        {
            fail(World.leftovers, "\(hosts[host].id) purges its log and keeps \(name)")
        }
        guard let needed = hosts[host].storage.segmentBounds.last(where: { $0.bound <= index }),
            case let covered = DataFile.logName(needed.segment - 1), names.contains(covered)
        else { return }
        fail(
            World.leftovers,
            "\(hosts[host].id) compacts its log through \(index.rawValue) and keeps \(covered)")
    }
}

extension DurableState {
    /// The last entry of the log, or of the snapshot if no entry follows it.
    fileprivate var end: SnapshotPoint {
        entries.last.map { SnapshotPoint(index: $0.index, term: $0.term) } ?? snapshot?.point
            ?? .zero
    }
}
