/// A backup that a node is sending.
struct RunningBackup: Sendable {
    let pin: BackupPin
    /// The payload of its events: 0 for the periodic backup, 1 for one that begins during it.
    let slot: UInt32
    /// The node when the backup began. The array has one element, and keeps `SimNode` small.
    let node: [Node]
    /// Its files at that time.
    let index: FileIndex
    /// The texts that the node had erased by then.
    let erasedTexts: [[UInt8]]
    /// Nil until the first byte is read.
    var plan: BackupPlan?
    /// Nil until the plan is finished.
    var writer: BackupWriter?
    var bytes: [UInt8] = []
    /// How often it has waited for the repair of a block.
    var waits = 0

    /// The indexes at which the node has written or named the blocks of its state.
    var uses: ClosedRange<LogIndex> {
        (node[0].raft.snapshot?.point.index ?? .zero)...node[0].state.applied.index
    }
}

// Backups take from a millisecond to half a minute. Each reads all of its bytes at its end, when the
// node has had the most time to remove them. It is then restored, and compared with the node's state.
// Changes the host's `backups` and storage pins, draws from `backupStream`, and reports unreadable
// blocks to the node. May fail the run.
extension World {

    mutating func scheduleBackup(_ host: Int) {
        guard options.disks.backupPeriod > .zero, phase == .chaos else { return }
        let delay = backupStream.interval(from: .zero, to: options.disks.backupPeriod * 2)
        push(.backup, after: delay, host: host, epoch: environment.hosts[host].processEpoch)
    }

    mutating func onBackup(_ host: Int, _ event: Scheduled) {
        guard environment.isWriteDue(event) else { return }
        let slot = event.payload
        guard let position = simNodes[host].backups.firstIndex(where: { $0.slot == slot })
        else {
            if !beginBackup(host, slot: slot), slot == 0 { scheduleBackup(host) }
            return
        }
        var backup = simNodes[host].backups[position]
        if let block = read(&backup, host) {
            backup.waits += 1
            simNodes[host].backups[position] = backup
            onUnreadable([block], host)
            perform([.deliver(.blocks(.missing([block], ticket: 0)))], host)
            if backup.waits < 20 {
                return push(
                    .backup, after: .milliseconds(250), host: host, payload: slot,
                    epoch: event.epoch)
            }
        } else if backup.writer?.source.hasFailed == false {
            let split = backupStream.int(in: 0..<backup.bytes.count + 1)
            report(
                BackupChecker.check(
                    backup.bytes, announcedLength: backup.writer?.length, split: split,
                    of: backup.node[0].configuration.id,
                    expected: checkers.blocks.loaded(backup.node[0].state),
                    erasedTexts: backup.erasedTexts,
                    checkpointEntries: options.limits.checkpointEntries))
        } else if !simNodes[host].isDamaged {
            fail(
                BackupChecker.name,
                "\(simNodes[host].id) cuts a backup short without waiting for a repair")
        }
        note { "\($0.simNodes[host].id) ends a backup" }
        simNodes[host].backups.remove(at: position)
        perform(simNodes[host].storage.release(backup.pin), host)
        hostCheckers[host].blocks.backupEnded()
        if slot == 0 { scheduleBackup(host) }
    }

    /// Returns false if the node cannot send one now.
    private mutating func beginBackup(_ host: Int, slot: UInt32) -> Bool {
        let node = nodes[host]
        let snapshot = node.raft.snapshot?.point.index
        let applied = node.state.applied.index
        guard phase == .chaos, node.isReady, applied >= snapshot ?? .zero,
            let index = simNodes[host].storage.writer?.files,
            let pin = simNodes[host].storage.pin(snapshot: snapshot, through: applied)
        else { return false }
        note { "\($0.simNodes[host].id) begins a backup" }
        let erased = hostCheckers[host].erasure.erasedTexts
        simNodes[host].backups.append(
            RunningBackup(
                pin: pin, slot: slot, node: [node], index: index, erasedTexts: erased))
        // What a backup pins is not part of any budget.
        if options.disks.areSmall { hostCheckers[host].space.spaceTaken() }
        let longest = Interval.milliseconds(backupStream.pick([10, 1_000, 8_000, 30_000]))
        let time =
            backupStream.interval(from: .milliseconds(1), to: longest / options.load.pace)
            * options.load.stretch
        let end = min(now + time.nanoseconds, (options.duration - options.settling).nanoseconds)
        let epoch = environment.hosts[host].processEpoch
        push(.backup, at: max(end, now), host: host, payload: slot, epoch: epoch)
        if simNodes[host].backups.count == 1, slot == 0, end > now,
            backupStream.chance(1, in: 3)
        {
            let start = backupStream.interval(from: .zero, to: Interval(nanoseconds: end - now - 1))
            push(.backup, after: start, host: host, payload: 1, epoch: epoch)
        }
        return true
    }

    /// Reads as far as possible. Returns the block that the backup must wait for, if any.
    private func read(_ running: inout RunningBackup, _ host: Int) -> BlockName? {
        let files = DiskFiles(disk: environment.hosts[host].disk)
        if running.plan == nil {
            let source = BackupSource(running.index, in: files)
            running.plan = BackupPlan(running.node[0].state, source: source)
        }
        while true {
            if running.writer == nil { running.writer = running.plan?.finish() }
            while let section = running.writer?.next() { running.bytes += section }
            guard let name = (running.writer?.source ?? running.plan?.source)?.awaitedBlock else {
                return nil
            }
            // Only the current index has the blocks that were repaired meanwhile.
            let read = simNodes[host].storage.writer?.files.packs.read([name])
            guard let copy = read?.perform(on: files).blocks.first else { return name }
            running.plan?.source.resume(with: copy)
            running.writer?.source.resume(with: copy)
        }
    }

}
