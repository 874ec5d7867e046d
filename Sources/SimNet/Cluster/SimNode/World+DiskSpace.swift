// Disks are measured and can fill up. A write that finds no space waits for it.
// Changes the hosts' disks and `SimStorage.space`, schedules measurements and steps the node with
// them. May fail the run.
extension World {

    // MARK: Writing

    /// Tries the write that `event` completes. If anything remains, returns false, and the event comes
    /// again.
    mutating func completeWrite(_ event: Scheduled) -> Bool {
        let host = Int(event.host)
        if simNodes[host].storage.space.admits(event.kind) {
            if !simNodes[host].storage.write(for: event.kind, in: &environment, &costs) {
                onLackOfSpace(host)
            }
            simNodes[host].storage.space.measureIfDue(in: &environment)
        }
        let isComplete =
            event.kind == .logWritten
            ? simNodes[host].storage.logOperations.isEmpty
            : simNodes[host].storage.backgroundOperations.isEmpty
        if isComplete { return true }
        push(event.kind, after: SimSpace.measurementPeriod, host: host, epoch: event.epoch)
        return false
    }

    /// Performs the operations of a start. If they do not fit, the process exits and is started again.
    mutating func writeAtStart(_ operations: [FileOperation], _ host: Int) -> Bool {
        runOtherProgram(host)
        let rest = simNodes[host].storage.space.write(
            operations, isStarting: true, in: &environment, &costs)
        guard !rest.isEmpty else { return true }
        onLackOfSpace(host)
        push(.restart, after: .seconds(1), host: host)
        return false
    }

    /// A node must prevent this, even if the data outgrows its disk, unless another program or a backup
    /// took the space.
    private mutating func onLackOfSpace(_ host: Int) {
        note { "\($0.simNodes[host].id) waits for space" }
        guard hostCheckers[host].space.hasLostSpace else {
            return fail(
                DiskSpaceChecker.name,
                "\(simNodes[host].id) runs out of space: \(describeDisk(host))")
        }
        if isOperatorAddingSpace { enlargeDisk(host) }
    }

    // MARK: Measuring

    /// Sends a node that has just started its first events, as `LiveNode` does.
    mutating func beginMeasuring(_ host: Int, compactedThrough: LogIndex) {
        let epoch = environment.hosts[host].processEpoch
        push(.measureDisk, after: SimSpace.measurementPeriod, host: host, epoch: epoch)
        simNodes[host].storage.space.measure(.periodic, in: &environment)
        step(host, .storage(.compacted(through: compactedThrough)))
        sendDiskUsage(host)
    }

    mutating func onMeasureDisk(_ host: Int, _ event: Scheduled) {
        guard environment.isWriteDue(event) else { return }
        runOtherProgram(host)
        // In the end even the largest request must fit, but more space would hide a stalled chore.
        let isLate =
            progress.stalledTime(at: Instant(nanoseconds: now)) > options.stallPeriod / 8
            && coreHosts.allSatisfy { hostCheckers[$0].chores.isEmpty }
        let mustDrain = options.load.pipelines > 0
        if isOperatorAddingSpace, !mustDrain,
            percentNeeded(host) > (isLate ? 30 : DiskSpaceChecker.fittingPercent)
        {
            enlargeDisk(host)
        }
        simNodes[host].storage.space.measure(.periodic, in: &environment)
        let period = SimSpace.measurementPeriod * (simNodes[host].storage.space.isShort ? 1 : 4)
        push(
            .measureDisk, after: period * min(options.load.stretch, 4), host: host,
            epoch: event.epoch)
        inspectStorage(host)
    }

    /// The newest measurement precedes all other reports of the disk.
    mutating func sendDiskUsage(_ host: Int) {
        guard let usage = simNodes[host].storage.space.takeUsage() else { return }
        step(host, .diskUsage(usage))
        simNodes[host].storage.fillAhead(bytes: nodes[host].logFillBytes)
        if options.disks.areSmall { checkFullIsTrue(usage, host) }
        guard let bytes = nodes[host].expectedSnapshotBytes else { return }
        simNodes[host].storage.space.expectSnapshot(of: bytes)
    }

    // MARK: Other programs

    mutating func fillDisk(_ host: Int, for time: Interval?) {
        guard phase == .chaos else { return }
        statistics.count(.diskFull)
        note { "another program fills the disk of \($0.simNodes[host].id)" }
        simNodes[host].storage.space.startFiller(for: time, in: &environment)
        hostCheckers[host].space.spaceTaken()
        runOtherProgram(host)
    }

    /// Takes what is free on all disks. The ballast must then suffice for deleting.
    ///
    /// It covers only the state that a node has applied, and only one snapshot. So all nodes must be
    /// current, and see the full disk while they can still abandon a snapshot.
    mutating func fillAllDisks() {
        let isIdle = simNodes.indices.allSatisfy {
            environment.hosts[$0].isCore && isHealthy($0)
                && simNodes[$0].storage.space.filler == nil
                && nodes[$0].base.state.applied.index == checkers.lastCommitted
                && nodes[$0].base.raft.canTakeSnapshot
                && simNodes[$0].storage.backgroundJobs.isEmpty
        }
        guard isIdle else { return }
        note { _ in "another program fills all disks" }
        for host in simNodes.indices {
            simNodes[host].storage.space.measure(.periodic, in: &environment)
            environment.hosts[host].disk.foreignBytes += environment.hosts[host].disk.freeBytes
            simNodes[host].storage.space.measure(.periodic, in: &environment)
        }
    }

    private mutating func runOtherProgram(_ host: Int) {
        if isOperatorAddingSpace { environment.hosts[host].disk.foreignBytes = 0 }
        simNodes[host].storage.space.runFiller(in: &environment)
    }

    // MARK: The operator

    /// Most clients never delete, but must be served in the end. Those that do delete go first.
    private var isOperatorAddingSpace: Bool {
        phase != .chaos && now >= options.duration.nanoseconds
    }

    private mutating func enlargeDisk(_ host: Int) {
        guard environment.hosts[host].disk.capacity < DiskOptions.roomyBytes else { return }
        note { "the operator enlarges the disk of \($0.simNodes[host].id)" }
        environment.hosts[host].disk.capacity += options.disks.capacity / 4
    }

}
