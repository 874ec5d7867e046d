/// A backup that a node is sending.
struct RunningBackup: Sendable {
    let pin: BackupPin
    /// The node, the index of its files and their names when the backup began. The array has one
    /// element, and keeps `Host` small.
    let node: [Node]
    let index: FileIndex
    let files: [String]
    let log: RaftLog

    var snapshot: LogIndex { node[0].raft.snapshot?.point.index ?? .zero }
}

// Backups take from a millisecond to half a minute. Each reads all of its bytes at its end, when the
// node has had the most time to remove them. It is then restored, and compared with the node's state.
extension World {
    /// The name in reports.
    static let backup = "backup"

    mutating func scheduleBackup(_ host: Int) {
        guard options.disks.backupPeriod > .zero, phase == .chaos else { return }
        let delay = backupStream.interval(from: .zero, to: options.disks.backupPeriod * 2)
        push(.backup, after: delay, host: host, epoch: environment.hosts[host].processEpoch)
    }

    mutating func onBackup(_ host: Int, _ event: Scheduled) {
        guard environment.isWriteDue(event) else { return }
        guard let backup = hosts[host].storage.backup else { return beginBackup(host) }
        check(backup, host)
        note { "\($0.hosts[host].id) ends a backup" }
        hosts[host].storage.backup = nil
        perform(hosts[host].storage.writer?.release(backup.pin) ?? [], host)
        hosts[host].storage.needsPackCheck = true
        scheduleBackup(host)
    }

    private mutating func beginBackup(_ host: Int) {
        let node = nodes[host]
        let (snapshot, applied) = (node.raft.snapshot?.point.index, node.state.applied.index)
        guard phase == .chaos, node.isReady, applied >= snapshot ?? .zero,
            let index = hosts[host].storage.writer?.files,
            let pin = hosts[host].storage.writer?.pin(snapshot: snapshot, through: applied)
        else { return scheduleBackup(host) }
        note { "\($0.hosts[host].id) begins a backup" }
        hosts[host].storage.backup = RunningBackup(
            pin: pin, node: [node], index: index, files: index.fileNames,
            log: checkers.writtenLog(of: hosts[host].id))
        // What a backup pins is not part of any budget.
        if options.disks.areSmall { hosts[host].hasLostSpace = true }
        let longest = Interval.milliseconds(backupStream.pick([10, 1_000, 8_000, 30_000]))
        let time = backupStream.interval(from: .milliseconds(1), to: longest) * options.load.stretch
        let end = min(now + time.nanoseconds, (options.duration - options.settling).nanoseconds)
        push(.backup, at: max(end, now), host: host, epoch: environment.hosts[host].processEpoch)
    }

    /// A backup has the announced length, and exactly what the node had applied. Only damage may
    /// interrupt it.
    private mutating func check(_ running: RunningBackup, _ host: Int) {
        let (id, node) = (hosts[host].id, running.node[0])
        let backup = node.backup(running.index, in: DiskFiles(disk: environment.hosts[host].disk))
        var (sections, bytes) = (backup.sections, [UInt8]())
        while let section = sections.next() { bytes += section }
        guard !sections.hasFailed else {
            if hosts[host].isDamaged || !hosts[host].packs.struck.isEmpty { return }
            return fail(World.backup, "\(id) cuts a backup short, although nothing is damaged")
        }
        let name = DataFile.snapshotName(running.snapshot)
        let expected = DurableState(
            snapshot: try? Snapshot(
                decoding: environment.hosts[host].disk.read(name) ?? [], file: name,
                incarnation: hosts[host].incarnation),
            entries: (0..<node.state.applied.index - running.snapshot).compactMap {
                running.log.entry(at: running.snapshot.next + $0)
            })
        var (found, complete) = (Backup(), Backup(expected))
        for name in complete.blockNames { try? checkers.blocks[name].map { try complete.add($0) } }
        guard
            (try? found.add(sections: bytes)) == nil || found != complete
                || bytes.count != backup.length,
            !hosts[host].isDamaged
        else { return }
        fail(World.backup, "\(id) reads a wrong backup from its disk")
    }
}
