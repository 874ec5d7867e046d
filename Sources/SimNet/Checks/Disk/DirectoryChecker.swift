/// A node starts from a healthy directory, refuses a damaged one, and reads back what it wrote.
///
/// A real fault rarely hits the moment at which a missing sync or checksum would show, so this
/// checker tries faults on copies of the disk.
package struct DirectoryChecker: Sendable {
    package static let name = "directory"
    /// It is odd, because a snapshot and a removal usually alternate.
    private static let jobsPerTrial = 3

    /// The machine's power losses at the last start that found the log complete.
    private var powerLossesAtCleanStart: UInt64?
    /// The completed jobs of this process that have saved a snapshot or removed something.
    private var riskyJobCount = 0

    mutating func forgetProcess() { riskyJobCount = 0 }

    // MARK: Recovery

    /// Checks a directory whose recovery has just completed. `isRolledBack` says that it was once
    /// replaced by an older copy.
    package mutating func checkRecovery(
        _ recovered: RecoveryResult, _ directory: DirectoryView, isRolledBack: Bool
    ) -> [Violation] {
        var found = CompactionChecker.checkStart(directory)
        found += BlockChecker.checkPacks(
            directory, of: recovered.writer, snapshot: recovered.durable.snapshot)
        let powerLosses = directory.powerLosses
        if recovered.durable.mayLackTail, powerLossesAtCleanStart == powerLosses,
            !directory.isDamaged, !isRolledBack
        {
            found.append(
                Violation(
                    Self.name,
                    "\(directory.id) doubts its log, although only its process has crashed"))
        }
        powerLossesAtCleanStart = recovered.durable.mayLackTail ? nil : powerLosses
        return found
    }

    // MARK: Damage to a copy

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
    ///
    /// `foreign` is the disk of another node. The damage is drawn from `prng`.
    package static func checkDamageIsNoticed(
        _ recovered: RecoveryResult, _ directory: DirectoryView, foreign: Disk, _ prng: inout Prng
    ) -> Violation? {
        let disk = directory.disk
        let damage = FileDamage.allCases[prng.int(in: 0..<FileDamage.allCases.count)]
        let lastSegment = DataFile.logName(recovered.writer.end.segment)
        let snapshot = recovered.durable.snapshot.map { DataFile.snapshotName($0.point.index) }
        let any = disk.listing[prng.int(in: 0..<disk.listing.count)]
        let name =
            damage == .outdated
            ? DataFile.identityName
            : [any, any, lastSegment, snapshot ?? any][prng.int(in: 0..<4)]
        let content = damaged(name, by: damage, recovered, disk, foreign: foreign, &prng)
        guard content != disk.read(name) else { return nil }
        let found = try? DataDirectory.recover(
            names: disk.listing.filter { damage != .missing || $0 != name }, node: directory.id,
            machine: MachineBoot(directory.powerLosses)
        ) { $0 == name ? content : disk.read($0) }
        guard let found = found?.durable else { return nil }
        // Everything that holds data has a checksum, and only the end of the log may be torn.
        let isVerified =
            name == DataFile.identityName || name == snapshot
            || name.hasPrefix("log-") && name != lastSegment
        let durable = recovered.durable
        guard
            isVerified && damage != .missing || found.hardState != durable.hardState
                || found.end != durable.end
                || !found.entries.suffix(durable.entries.count).elementsEqual(durable.entries)
        else { return nil }
        return Violation(Self.name, "\(directory.id) would start although \(name) is \(damage)")
    }

    private static func damaged(
        _ name: String, by damage: FileDamage, _ recovered: RecoveryResult, _ disk: Disk,
        foreign: Disk, _ prng: inout Prng
    ) -> [UInt8]? {
        guard var bytes = disk.read(name), !bytes.isEmpty else { return nil }
        // Half of the damage is in the header.
        let span = prng.chance(1, in: 2) ? min(bytes.count, 128) : bytes.count
        let offset = prng.int(in: 0..<span)
        switch damage {
        case .unreadable, .missing: return nil
        case .bitFlipped: bytes[offset] ^= 1 << UInt8(prng.int(in: 0..<8))
        case .shortened: bytes.removeLast(bytes.count - offset)
        case .extended: bytes += bytes.suffix(offset + 1)
        case .swapped: return disk.read(disk.listing[offset % disk.listing.count])
        case .foreign: return foreign.read(name)
        case .outdated:
            var identity = recovered.identity
            identity.boot = Boot(identity.boot.rawValue - 1)
            return identity.encoded()
        }
        return bytes
    }

    /// Damages the node's last batch in a copy of a directory that was closed cleanly. Recovery must
    /// not mistake that for a torn write. The writer is not asked which bytes it has guarded.
    package static func checkIsGuarded(
        _ lastBatch: (file: String, bytes: [UInt8])?, _ directory: DirectoryView
    ) -> Violation? {
        let disk = directory.disk
        guard !directory.isDamaged, let (file, batch) = lastBatch,
            var bytes = disk.read(file),
            let start = bytes.indices.last(where: { bytes[$0...].starts(with: batch) })
        else { return nil }
        bytes[start + batch.count - 1] ^= 1
        var isRead = false
        let found = try? DataDirectory.recover(
            names: disk.listing, node: directory.id,
            machine: MachineBoot(directory.powerLosses + 1)
        ) { name in
            if name == file { isRead = true }
            return name == file ? bytes : disk.read(name)
        }
        guard isRead, found != nil else { return nil }
        return Violation(
            name,
            "\(directory.id) would start after a clean stop although \(file) is damaged")
    }

    /// Repeats a read that has found `content`, with one bit flipped in whatever it reads.
    package static func checkDamageIsNoticed(
        by read: StoredRead, of content: StoredRead.Content, flipping bit: Int, on disk: Disk,
        _ id: NodeID
    ) -> Violation? {
        var files = DiskFiles(disk: disk, hasCache: true)
        files.flippedBit = bit
        guard let damaged = try? read.perform(on: files), damaged != content else { return nil }
        return Violation(name, "\(id) would not notice damage in what it reads")
    }

    // MARK: Power failures

    /// Counts a job that has saved a snapshot or removed files; true if `tryPowerFailure` is due.
    package mutating func isTrialDue() -> Bool {
        riskyJobCount += 1
        return riskyJobCount % Self.jobsPerTrial == 1
    }

    /// Cuts the power of a copy of the disk after such a job.
    package static func tryPowerFailure(
        after job: StorageJob, _ directory: DirectoryView, segmentBytes: Int, _ prng: Prng
    ) -> [Violation] {
        let id = directory.id
        let disk = directory.diskAfterPowerFailure(prng)
        let found: RecoveryResult?
        do throws(RecoveryError) {
            found = try DataDirectory.recover(
                names: disk.listing, node: id, segmentLimit: segmentBytes,
                machine: MachineBoot(directory.powerLosses + 1)
            ) { disk.read($0) }
        } catch {
            return [Violation(name, "\(id) could not start after a power failure now: \(error)")]
        }
        var violations: [Violation] = []
        let snapshot = found?.durable.snapshot
        if case .saved(let saved, _) = job.completion,
            snapshot?.point.index ?? .zero < saved.point.index
        {
            violations.append(
                Violation(name, "a power failure would undo the snapshot that \(id) has saved"))
        }
        guard !directory.packs.isIncomplete, let packs = found?.writer.files.packs,
            let chunks = snapshot?.chunks,
            let names = BlockManifest.names(inChunks: chunks.count, { chunks[$0] })
        else { return violations }
        let present = Set(packs.read(names).perform(on: DiskFiles(disk: disk)).blocks.map(\.name))
        for name in names where !present.contains(name) && !directory.packs.struck.contains(name) {
            violations.append(
                Violation(
                    BlockChecker.name,
                    "\(id) would lack the block \(name) after a power failure now"))
        }
        return violations
    }
}

extension DurableState {
    /// The last entry of the log, or of the snapshot if no entry follows it.
    fileprivate var end: SnapshotPoint {
        entries.last.map { SnapshotPoint(index: $0.index, term: $0.term) } ?? snapshot?.point
            ?? .zero
    }
}
