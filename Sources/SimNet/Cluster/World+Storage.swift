// How the writes of a node reach its disk: group commit, snapshots and disk faults.
extension World {
    // MARK: The log

    /// Queues a log write. One batch is written and synced at a time, while later writes
    /// accumulate.
    ///
    /// A batch holds the writes of one iteration of the node's event loop. It accepts writes until
    /// the iteration ends, and none of them reaches the disk before that.
    package mutating func persist(_ write: LogWrite, _ token: PersistToken, _ host: Int) {
        closeBatch(host, ifIterationEndsBefore: now)
        hostCheckers[host].compaction.willWrite(
            to: hosts[host].storage.logEnd?.segment, after: hosts[host].highestWritten)
        hosts[host].recordWrite(write)
        hosts[host].storage.queued.append(write)
        hosts[host].storage.queuedToken = token.sequence
        if !hosts[host].storage.isLogBusy { beginLogWrite(host) }
    }

    private mutating func beginLogWrite(_ host: Int) {
        let delay = environment.diskDelay(host)
        hosts[host].storage.isLogBusy = true
        hosts[host].storage.isBatchOpen = true
        // The low bits of the delay serve as another random number.
        switch delay & 3 {
        case 0: hosts[host].storage.iterationEnd = now - 1
        case 1: hosts[host].storage.iterationEnd = now
        default: hosts[host].storage.iterationEnd = now + min(delay / 4, World.maxIteration)
        }
        push(.logWritten, at: now + delay, host: host, epoch: environment.hosts[host].processEpoch)
    }

    /// The longest event loop iteration in which writes accumulate, in nanoseconds.
    private static var maxIteration: Int64 { 200_000 }

    /// Closes the open batch if its loop iteration is over. Its file operations are then in
    /// progress.
    private mutating func closeBatch(_ host: Int, ifIterationEndsBefore time: Int64 = .max) {
        guard hosts[host].storage.isBatchOpen, hosts[host].storage.iterationEnd < time,
            !hosts[host].storage.queued.isEmpty
        else { return }
        hosts[host].storage.closeBatch()
    }

    /// The log write in progress completes or fails.
    mutating func onLogWritten(_ host: Int, _ event: Scheduled) {
        guard environment.isWriteDue(event) else { return }
        closeBatch(host)
        if let fault = hosts[host].nextWriteFault {
            hosts[host].nextWriteFault = nil
            if failWrite(host, fault) { return }
        }
        if !options.failingSteps.isEmpty, interruptsLogWrite(host) { return }
        hosts[host].storage.logOperations = write(hosts[host].storage.logOperations, for: event)
        guard hosts[host].storage.logOperations.isEmpty, finishLog(host) else { return }
        hosts[host].storage.isLogBusy = false
        beginBackgroundJob(host)
        let token = UInt32(truncatingIfNeeded: hosts[host].storage.logToken)
        arrive(.persisted, host, payload: token)
        guard environment.hosts[host].status == .up, !hosts[host].storage.isLogBusy else { return }
        if !hosts[host].storage.queued.isEmpty { beginLogWrite(host) }
    }

    /// Applies a fault to a write; true if the node stops because of it.
    private mutating func failWrite(_ host: Int, _ fault: Fault) -> Bool {
        switch fault {
        case .syncFailed, .diskFull:
            // The driver never retries a failed write: the process stops, and restarts when the
            // disk works again.
            note {
                "\($0.hosts[host].id) stops: \(fault == .diskFull ? "disk full" : "sync failed")"
            }
            statistics.count(fault)
            crashAndRestart(host, fault == .syncFailed ? .power : .nothing)
            return true
        case .writeMisdirected:
            misdirectWrite(host)
            return false
        default: preconditionFailure("\(fault) is not a write fault")
        }
    }

    /// The bytes of the last append overwrite older ones of the log, and zeros take their place.
    private mutating func misdirectWrite(_ host: Int) {
        guard mayDamage(host), let target = verifiedFile(host, logOnly: true) else { return }
        let operations = hosts[host].storage.logOperations
        guard
            let position = operations.lastIndex(where: {
                if case .append = $0 { true } else { false }
            }),
            case .append(let name, let bytes) = operations[position]
        else { return }
        var prng = environment.hosts[host].faultStream
        let isCorrupted = environment.hosts[host].disk.misdirect(
            bytes, onto: target.name, below: target.limit, from: &prng)
        environment.hosts[host].faultStream = prng
        guard isCorrupted else { return }
        hosts[host].isDamaged = true
        statistics.count(.writeMisdirected)
        note { "\($0.hosts[host].id): a write of \(name) lands in \(target.name)" }
        hosts[host].storage.logOperations[position] = .append(
            name, [UInt8](repeating: 0, count: bytes.count))
    }

    // MARK: Background jobs

    /// Saves a snapshot. Snapshots are written concurrently with the log, one at a time.
    package mutating func save(_ snapshot: Snapshot, _ token: PersistToken, _ host: Int) {
        let raft = nodes[host].base.raft
        if snapshot.point.index > raft.commitIndex, raft.log.lastIndex >= snapshot.point.index {
            moments.snapshotsOverSuffix += 1
            moments.host = host
        }
        perform(hosts[host].storage.writer?.plan(saving: snapshot, token) ?? [], host)
    }

    /// Jobs run concurrently with log writes, so a crash may leave any of the files that they remove.
    mutating func enqueue(_ job: StorageJob, _ host: Int) {
        hosts[host].storage.backgroundJobs.append(job)
        beginBackgroundJob(host)
    }

    private mutating func beginBackgroundJob(_ host: Int) {
        guard !hosts[host].storage.isBackgroundBusy,
            let job = hosts[host].storage.backgroundJobs.first
        else { return }
        // The log write in progress may replace a file that this job removes, so it must complete
        // first. Later writes need not.
        if job.kind == .removal, !hosts[host].storage.logOperations.isEmpty { return }
        hosts[host].storage.isBackgroundBusy = true
        hosts[host].storage.backgroundOperations = Array(job)
        var delay = environment.diskDelay(host)
        if case .saved(let snapshot, _) = job.completion, snapshot.stored == nil {
            delay += Int64(snapshot.size) * 2
        }
        push(
            .snapshotWritten, at: now + delay, host: host,
            epoch: environment.hosts[host].processEpoch)
    }

    mutating func onSnapshotWritten(_ host: Int, _ event: Scheduled) {
        guard environment.isWriteDue(event) else { return }
        if !options.failingSteps.isEmpty, interruptsBackgroundJob(host) { return }
        let rest = write(hosts[host].storage.backgroundOperations, for: event)
        hosts[host].storage.backgroundOperations = rest
        guard rest.isEmpty else { return }
        tryPowerFailure(after: hosts[host].storage.backgroundJobs[0], host)
        finishBackgroundJob(host)
        if hosts[host].storage.backgroundJobs.isEmpty { checkPacksAfterCompaction(host) }
    }

    /// Continues after a job whose operations are all performed.
    private mutating func finishBackgroundJob(_ host: Int) {
        hosts[host].storage.isBackgroundBusy = false
        let job = hosts[host].storage.backgroundJobs.removeFirst()
        hostCheckers[host].blocks.finished(job)
        perform(hosts[host].storage.writer?.finished(job.completion) ?? [], host)
        beginBackgroundJob(host)
    }

    /// Closes the directory cleanly: all writes complete, without being reported to the node, and
    /// the log is sealed. A write that finds no space ends this early.
    mutating func closeStorage(_ host: Int) {
        guard beginClosing(host), finishLog(host) else { return }
        beginBackgroundJob(host)
        while hosts[host].storage.isBackgroundBusy {
            let operations = exchange(&hosts[host].storage.backgroundOperations, with: [])
            guard write(operations, host).isEmpty else { return }
            finishBackgroundJob(host)
        }
        if let seal = hosts[host].storage.writer?.seal(), !seal.isEmpty,
            let writer = hosts[host].storage.writer
        {
            hosts[host].storage.logOperations = seal + writer.syncOperations
            hosts[host].storage.logEnd = writer.end
            guard finishLog(host) else { return }
        }
        hosts[host].storage.isClosed = true
        if probe == nil {
            report(DirectoryChecker.checkIsGuarded(hosts[host].storage.lastBatch, directory(host)))
        }
    }

    /// Begins to close the directory: the log write in progress completes, and all queued writes
    /// form the next batch. Returns false if the disk is full.
    @discardableResult
    mutating func beginClosing(_ host: Int) -> Bool {
        closeBatch(host)
        guard finishLog(host) else { return false }
        hosts[host].storage.isBatchOpen = true
        closeBatch(host)
        return true
    }

    /// Completes the log write in progress; false if the disk is full.
    private mutating func finishLog(_ host: Int) -> Bool {
        let operations = exchange(&hosts[host].storage.logOperations, with: [])
        guard write(operations, host).isEmpty else { return false }
        let last = hosts[host].storage.syncedEnds.last
        guard let end = hosts[host].storage.logEnd, end != last else { return true }
        hosts[host].storage.writer?.synced(through: end)
        hosts[host].storage.syncedEnds = (last, end)
        return true
    }

    // MARK: Damage

    /// The file operations of the log and of the background job that a crash interrupts.
    mutating func writesInProgress(_ host: Int, _ loss: Loss) -> [[FileOperation]] {
        // Only a write in progress can be torn.
        closeBatch(host, ifIterationEndsBefore: loss == .torn ? .max : now)
        return [hosts[host].storage.logOperations, hosts[host].storage.backgroundOperations].map {
            Array($0.prefix(while: environment.hosts[host].disk.hasSpace))
        }
    }

    /// Flips a bit in the last synced part of the log, while the node is down.
    ///
    /// After a crash this looks like a torn write, because no later batch confirms the sync. In a
    /// cleanly closed log the seal confirms it, so recovery must detect the damage.
    mutating func rotTail(_ host: Int, _ writer: LogWriter) {
        guard mayDamage(host) else { return }
        let synced = max(writer.durable, hosts[host].storage.syncedEnds.last ?? writer.durable)
        let guarded = hosts[host].storage.guardedEnd(of: writer)
        var prng = environment.hosts[host].faultStream
        let isCorrupted =
            hosts[host].storage.isClosed
            ? environment.hosts[host].disk.rot(
                DataFile.logName(guarded.segment), below: guarded.offset, from: &prng)
            : environment.hosts[host].disk.rot(
                DataFile.logName(synced.segment),
                start: max(guarded.segment == synced.segment ? guarded.offset : 0, 1),
                below: synced.offset, from: &prng)
        environment.hosts[host].faultStream = prng
        guard isCorrupted else { return }
        hosts[host].hasPendingTailRot = false
        hosts[host].isDamaged = true
        statistics.count(.tailRot)
        note { "\($0.hosts[host].id): a bit of what it synced last rots" }
    }

    /// True if a fault may destroy this host's data: a majority has undamaged copies, and every
    /// node has the first membership on disk.
    mutating func mayDamage(_ host: Int) -> Bool {
        updateRecoveredHosts()
        guard phase == .chaos, !hosts[host].isDamaged, !hosts[host].isWiped else { return false }
        let damaged = zip(hosts, environment.hosts).count { host, state in
            host.isDamaged || host.isWiped || state.status == .lost || !host.images.lost.isEmpty
        }
        let others = hosts.indices.count { $0 != host && hosts[$0].packs.needsOtherCopies }
        guard damaged + others + 1 <= (hosts.count - 1) / 2 else { return false }
        return isBootstrapped
            && nodes.allSatisfy { hasMajorityWithout(host, by: $0.raft.quorum.voters) }
    }

    /// A member with a new disk counts as undamaged again once the other nodes see that it has
    /// fetched all images.
    private mutating func updateRecoveredHosts() {
        for host in hosts.indices where !hosts[host].images.lost.isEmpty && !hosts[host].isWiped {
            let others = hosts.indices.filter { $0 != host && environment.hosts[$0].status == .up }
            func applied(_ host: Int) -> LogIndex { nodes[host].base.state.applied.index }
            let latest = others.max { applied($0) < applied($1) }
            guard let latest, nodes[latest].members.contains(hosts[host].id),
                nodes[latest].missingImages.isEmpty
            else { continue }
            hosts[host].images.lost = []
        }
    }

    /// True if a majority of these voters, not counting `host`, has undamaged data.
    private func hasMajorityWithout(_ host: Int, by voters: [NodeID]) -> Bool {
        let undamaged = voters.count { voter in
            let other = Int(voter.number) - 1
            return other != host && hosts[other].id == voter && !hosts[other].isDamaged
                && !hosts[other].isWiped && environment.hosts[other].status != .lost
                && !hosts[other].packs.needsOtherCopies
        }
        return undamaged > voters.count / 2
    }

    /// Picks a random file, with the length up to which recovery must detect damage to it.
    mutating func verifiedFile(_ host: Int, logOnly: Bool) -> (name: String, limit: Int)? {
        guard let writer = hosts[host].storage.writer else { return nil }
        let guarded = hosts[host].storage.guardedEnd(of: writer)
        var files: [(String, Int)] = []
        var newestSnapshot: (name: String, index: LogIndex)?
        for name in environment.hosts[host].disk.listing {
            switch DataFile(name: name) {
            case .log(let segment):
                if segment < guarded.segment {
                    files.append((name, .max))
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
}
