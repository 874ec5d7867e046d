/// A backup that a node is sending.
struct RunningBackup: Sendable {
    let pin: BackupPin
    /// The payload of its events: 0 for the periodic backup, 1 for one that begins during it.
    let slot: UInt32
    /// The node when the backup began. The array has one element, and keeps `Host` small.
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
        let slot = event.payload
        guard let position = hosts[host].storage.backups.firstIndex(where: { $0.slot == slot })
        else {
            if !beginBackup(host, slot: slot), slot == 0 { scheduleBackup(host) }
            return
        }
        var backup = hosts[host].storage.backups[position]
        if let block = read(&backup, host) {
            backup.waits += 1
            hosts[host].storage.backups[position] = backup
            onUnreadable([block], host)
            perform([.deliver(.blocks(.missing([block], ticket: 0)))], host)
            if backup.waits < 20 {
                return push(
                    .backup, after: .milliseconds(250), host: host, payload: slot,
                    epoch: event.epoch)
            }
        } else if backup.writer?.source.hasFailed == false {
            restoreAndCompare(backup)
        } else if !hosts[host].isDamaged {
            fail(World.backup, "\(hosts[host].id) cuts a backup short without waiting for a repair")
        }
        note { "\($0.hosts[host].id) ends a backup" }
        hosts[host].storage.backups.remove(at: position)
        perform(hosts[host].storage.writer?.release(backup.pin) ?? [], host)
        hosts[host].storage.needsPackCheck = true
        if slot == 0 { scheduleBackup(host) }
    }

    /// Returns false if the node cannot send one now.
    private mutating func beginBackup(_ host: Int, slot: UInt32) -> Bool {
        let node = nodes[host]
        let snapshot = node.raft.snapshot?.point.index
        let applied = node.state.applied.index
        guard phase == .chaos, node.isReady, applied >= snapshot ?? .zero,
            let index = hosts[host].storage.writer?.files,
            let pin = hosts[host].storage.writer?.pin(snapshot: snapshot, through: applied)
        else { return false }
        note { "\($0.hosts[host].id) begins a backup" }
        let erased = hosts[host].storage.inspection.samples.filter { $0.erasedAt != nil }
        hosts[host].storage.backups.append(
            RunningBackup(
                pin: pin, slot: slot, node: [node], index: index, erasedTexts: erased.map(\.text)))
        // What a backup pins is not part of any budget.
        if options.disks.areSmall { hosts[host].hasLostSpace = true }
        let longest = Interval.milliseconds(backupStream.pick([10, 1_000, 8_000, 30_000]))
        let time =
            backupStream.interval(from: .milliseconds(1), to: longest / options.load.pace)
            * options.load.stretch
        let end = min(now + time.nanoseconds, (options.duration - options.settling).nanoseconds)
        let epoch = environment.hosts[host].processEpoch
        push(.backup, at: max(end, now), host: host, payload: slot, epoch: epoch)
        if hosts[host].storage.backups.count == 1, slot == 0, end > now,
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
            let read = hosts[host].storage.writer?.files.packs.read([name])
            guard let copy = read?.perform(on: files).blocks.first else { return name }
            running.plan?.source.resume(with: copy)
            running.writer?.source.resume(with: copy)
        }
    }

    /// A backup has the announced length, what the node had applied, and nothing that it had erased.
    private mutating func restoreAndCompare(_ backup: RunningBackup) {
        func require(_ condition: Bool, _ problem: @autoclosure () -> String) {
            if !condition {
                fail(World.backup, "a backup of \(backup.node[0].configuration.id) \(problem())")
            }
        }
        let expected = checkers.blocks.loaded(backup.node[0].state)
        var reader = BackupReader(
            store: MemoryBlockStore(), limits: expected.limits,
            checkpointEntries: options.limits.checkpointEntries)
        require(backup.bytes.count == backup.writer?.length, "has another length than announced")
        require(!backup.erasedTexts.contains(where: backup.bytes.includes), "has an erased text")
        do {
            let split = backupStream.int(in: 0..<backup.bytes.count + 1)
            try reader.add(Array(backup.bytes[..<split]))
            try reader.add(Array(backup.bytes[split...]))
            var state = try reader.state()
            guard state.services.loadAll(reader.store.read) else {
                return require(false, "lacks a block")
            }
            var cleaned = expected
            _ = cleaned.removeErasedData()
            require(
                state.snapshotChunks() == cleaned.snapshotChunks(),
                "restores another state than the node had")
            if let defect = state.payloadDefect(comparedWith: expected) { require(false, defect) }
        } catch {
            require(false, "\(error)")
        }
    }
}

extension ReplicatedState {
    /// The blocks of a backup have the payloads of the original's jobs, and otherwise only zeros.
    fileprivate func payloadDefect(comparedWith original: ReplicatedState) -> String? {
        guard let queues = services.state(of: Queues.self),
            let originalQueues = original.services.state(of: Queues.self)
        else { return nil }
        for (number, _) in original.services.payloads.blocks {
            let users = original.services.jobs(inBlock: number)
            var used = 0
            for job in users?.all ?? [] {
                let answer = queues.answer(.job(job), of: users?.key ?? "", at: stamp)
                guard case .job(let view, _) = answer,
                    answer == originalQueues.answer(.job(job), of: users?.key ?? "", at: stamp)
                else { return "has changed job \(job)" }
                if users?.bodies.contains(job) == true { used += view.body?.count ?? 0 }
                if users?.results.contains(job) == true { used += view.result?.count ?? 0 }
            }
            let length = services.payloads.length(of: number)
            let span = PayloadSpan(block: number, offset: 0, length: length)
            let bytes = length > 0 ? services.payloads[span] ?? [] : []
            if bytes.count(where: { $0 != 0 }) > used {
                return "has removed jobs in block \(number)"
            }
        }
        return nil
    }
}
