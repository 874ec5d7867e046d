// Connects a node's `SimStorage` with the events of its disk, with faults, and with the checkers.
// Changes the host's `simNodes` and `hostCheckers` entries, `environment`, `costs` and `moments`.
// May crash the node or fail the run.
extension World {
    // MARK: The log

    mutating func persist(_ write: LogWrite, _ token: PersistToken, _ host: Int) {
        simNodes[host].storage.append(write, token, in: &environment)
        hostCheckers[host].compaction.willWrite(
            to: simNodes[host].storage.logEnd?.segment, after: simNodes[host].highestWritten)
        simNodes[host].recordWrite(write)
    }

    /// The log write in progress completes or fails.
    mutating func onLogWritten(_ host: Int, _ event: Scheduled) {
        guard environment.isWriteDue(event) else { return }
        simNodes[host].storage.closeBatch()
        if let fault = simNodes[host].nextWriteFault.take(), failWrite(host, fault) { return }
        if !options.failingSteps.isEmpty, interruptsLogWrite(host) { return }
        let operations = simNodes[host].storage.logOperations
        guard completeWrite(event) else { return }
        checkLogTail(after: operations, host)
        simNodes[host].storage.endLogWrite(in: &environment)
        let token = UInt32(truncatingIfNeeded: simNodes[host].storage.logToken)
        arrive(.persisted, host, payload: token)
        if environment.hosts[host].status == .up {
            simNodes[host].storage.beginLogWrite(in: &environment)
        }
    }

    // MARK: Background jobs

    /// Saves a snapshot. Snapshots are written concurrently with the log, one at a time.
    mutating func save(_ snapshot: Snapshot, _ token: PersistToken, _ host: Int) {
        let raft = nodes[host].base.raft
        if snapshot.point.index > raft.commitIndex, raft.log.lastIndex >= snapshot.point.index {
            moments.snapshotsOverSuffix += 1
            moments.host = host
        }
        perform(simNodes[host].storage.plan(saving: snapshot, token), host)
    }

    mutating func onSnapshotWritten(_ host: Int, _ event: Scheduled) {
        guard environment.isWriteDue(event) else { return }
        if !options.failingSteps.isEmpty, interruptsBackgroundJob(host) { return }
        guard completeWrite(event) else { return }
        tryPowerFailure(after: simNodes[host].storage.backgroundJobs[0], host)
        finishBackgroundJob(host)
        if simNodes[host].storage.backgroundJobs.isEmpty { checkPacksAfterCompaction(host) }
    }

    /// Continues after a job whose operations are all performed.
    private mutating func finishBackgroundJob(_ host: Int) {
        let (job, work) = simNodes[host].storage.endBackgroundJob()
        hostCheckers[host].blocks.finished(job)
        perform(work, host)
        simNodes[host].storage.beginBackgroundJob(in: &environment)
    }

    // MARK: Closing

    /// See `SimStorage.beginClosing`.
    @discardableResult
    mutating func beginClosing(_ host: Int) -> Bool {
        simNodes[host].storage.beginClosing(in: &environment, &costs)
    }

    /// Closes the directory cleanly: all writes complete, without being reported to the node, and
    /// the log is sealed. A write that finds no space ends this early.
    mutating func closeStorage(_ host: Int) {
        guard beginClosing(host),
            simNodes[host].storage.flushLog(in: &environment, &costs)
        else { return }
        simNodes[host].storage.beginBackgroundJob(in: &environment)
        while simNodes[host].storage.isBackgroundBusy {
            guard simNodes[host].storage.flushBackgroundJob(in: &environment, &costs) else {
                return
            }
            finishBackgroundJob(host)
        }
        guard simNodes[host].storage.seal(in: &environment, &costs), probe == nil else { return }
        report(DirectoryChecker.checkIsGuarded(simNodes[host].storage.lastBatch, directory(host)))
    }
}
