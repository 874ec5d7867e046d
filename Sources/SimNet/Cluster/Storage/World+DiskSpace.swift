/// What the driver of a running node knows about the space on its disk.
struct HostSpace: Sendable {
    var keeper = SpaceKeeper()
    /// The newest measurement, until the node gets it.
    var usage: DiskUsage?
    /// The size of the node's next snapshot, once it has replayed its log.
    var snapshotBytes: Int?
    var bytesUntilMeasurement = 0
    /// The event of the write that waits for space. All other writes wait behind it.
    var blockedWrite: ScheduledKind?
}

/// Another program that fills a disk, and keeps taking what the node frees.
struct DiskFiller: Sendable {
    var until: Int64
    /// It also gets the ballast, as one that runs as root does.
    var takesBallast: Bool
}

extension Disk: Volume {
    package var space: (capacity: Int, free: Int, unused: Int)? {
        let free = min(freeBytes, DiskUsage.maxBytes)
        return (min(capacity, DiskUsage.maxBytes), free, free)
    }
    package var isRoot: Bool { false }
    package var names: [String]? { listing }
    package var bytesToFree: Int { 0 }

    package func size(of name: String) -> (length: Int, allocated: Int)? {
        read(name).map { ($0.count, allocatedBytes(of: name) ?? 0) }
    }

    package mutating func resizeBallast(to bytes: Int) -> Bool {
        guard bytes - ballastBytes <= freeBytes else { return false }
        ballastBytes = bytes
        return true
    }

    package func preallocate(_ range: Range<Int>, of name: String) {}

    /// Releases as much ballast as the operation needs; false if that is not enough.
    fileprivate mutating func makeSpace(for operation: FileOperation, isStarting: Bool) -> Bool {
        while !hasSpace(for: operation), case .append(_, let bytes) = operation {
            let kept = min(SpaceKeeper.startBytes, capacity / 256)
            guard
                SpaceKeeper.release(
                    bytes.count, from: &self, isStarting: isStarting, startBytes: kept)
            else { return false }
        }
        return true
    }
}

// Disks are measured and can fill up. A write that finds no space waits for it.
extension World {
    private static var measurementPeriod: Interval { .milliseconds(250) }

    // MARK: Writing

    /// Performs operations until one finds no space, and returns the rest.
    mutating func write(_ operations: [FileOperation], _ host: Int, isStarting: Bool = false)
        -> [FileOperation]
    {
        for (position, operation) in operations.enumerated() {
            if options.managesSpace {
                guard environment.hosts[host].disk.makeSpace(for: operation, isStarting: isStarting)
                else { return Array(operations[position...]) }
                hosts[host].storage.space.keeper.record(operation)
            }
            environment.hosts[host].disk.perform(operation)
            costs?.record(operation, at: environment.now)
            switch operation {
            case .append(_, let bytes):
                hosts[host].storage.space.bytesUntilMeasurement -= bytes.count
            case .syncDirectory where isShortOfSpace(host):
                hosts[host].storage.space.bytesUntilMeasurement = 0
            default: break
            }
        }
        return []
    }

    /// Like `write`, for the write that `event` completes. If anything remains, the event comes again.
    mutating func write(_ operations: [FileOperation], for event: Scheduled) -> [FileOperation] {
        let host = Int(event.host)
        var rest = operations
        if hosts[host].storage.space.blockedWrite ?? event.kind == event.kind {
            rest = write(operations, host)
            hosts[host].storage.space.blockedWrite = rest.isEmpty ? nil : event.kind
            if !rest.isEmpty { onLackOfSpace(host) }
            if !rest.isEmpty || hosts[host].storage.space.bytesUntilMeasurement <= 0 {
                measure(host, .changed)
            }
        }
        if !rest.isEmpty {
            push(event.kind, after: Self.measurementPeriod, host: host, epoch: event.epoch)
        }
        return rest
    }

    /// Performs the operations of a start. If they do not fit, the process exits and is started again.
    mutating func writeAtStart(_ operations: [FileOperation], _ host: Int) -> Bool {
        runOtherProgram(host)
        guard !write(operations, host, isStarting: true).isEmpty else { return true }
        onLackOfSpace(host)
        push(.restart, after: .seconds(1), host: host)
        return false
    }

    /// A node must prevent this, even if the data outgrows its disk, unless another program or a backup
    /// took the space.
    private mutating func onLackOfSpace(_ host: Int) {
        note { "\($0.hosts[host].id) waits for space" }
        guard hostCheckers[host].space.hasLostSpace else {
            return fail(
                DiskSpaceChecker.name, "\(hosts[host].id) runs out of space: \(describeDisk(host))")
        }
        if isOperatorAddingSpace { enlargeDisk(host) }
    }

    // MARK: Measuring

    /// Sends a node that has just started its first events, as `LiveNode` does.
    mutating func beginMeasuring(_ host: Int, compactedThrough: LogIndex) {
        let epoch = environment.hosts[host].processEpoch
        push(.measureDisk, after: Self.measurementPeriod, host: host, epoch: epoch)
        measure(host, .periodic)
        step(host, .storage(.compacted(through: compactedThrough)))
        sendDiskUsage(host)
    }

    /// A roomy disk is measured less often than a real one, because no decision depends on it.
    private func isShortOfSpace(_ host: Int) -> Bool {
        options.disks.areSmall || hosts[host].filler != nil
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
        measure(host, .periodic)
        let period = Self.measurementPeriod * (isShortOfSpace(host) ? 1 : 4)
        push(
            .measureDisk, after: period * min(options.load.stretch, 4), host: host,
            epoch: event.epoch)
        inspectStorage(host)
    }

    private mutating func measure(_ host: Int, _ reason: MeasurementReason) {
        guard options.managesSpace else { return }
        let bytes = hosts[host].storage.space.snapshotBytes
        let reason = hosts[host].storage.space.blockedWrite == nil ? reason : .blocked
        let usage = hosts[host].storage.space.keeper.measure(
            &environment.hosts[host].disk, reason, snapshotBytes: bytes)
        hosts[host].storage.space.usage = usage
        hosts[host].storage.space.bytesUntilMeasurement = usage?.measurementBytes ?? .max
        push(.storageResult, host: host, epoch: environment.hosts[host].processEpoch)
    }

    /// The newest measurement precedes all other reports of the disk.
    mutating func sendDiskUsage(_ host: Int) {
        guard let usage = exchange(&hosts[host].storage.space.usage, with: nil) else { return }
        step(host, .diskUsage(usage))
        if options.disks.areSmall { checkFullIsTrue(usage, host) }
        guard let bytes = nodes[host].expectedSnapshotBytes else { return }
        hosts[host].storage.space.snapshotBytes = bytes
    }

    // MARK: Other programs

    mutating func fillDisk(_ host: Int, for time: Interval?) {
        guard phase == .chaos else { return }
        statistics.count(.diskFull)
        note { "another program fills the disk of \($0.hosts[host].id)" }
        hosts[host].filler = DiskFiller(
            until: time.map { now + $0.nanoseconds } ?? .max,
            takesBallast: environment.hosts[host].faultStream.chance(1, in: 3))
        hostCheckers[host].space.spaceTaken()
        runOtherProgram(host)
    }

    /// Takes what is free on all disks. The ballast must then suffice for deleting.
    ///
    /// It covers only the state that a node has applied, and only one snapshot. So all nodes must be
    /// current, and see the full disk while they can still abandon a snapshot.
    mutating func fillAllDisks() {
        let isIdle = hosts.indices.allSatisfy {
            environment.hosts[$0].isCore && isHealthy($0) && hosts[$0].filler == nil
                && nodes[$0].base.state.applied.index == checkers.lastCommitted
                && nodes[$0].base.raft.canTakeSnapshot && hosts[$0].storage.backgroundJobs.isEmpty
        }
        guard isIdle else { return }
        note { _ in "another program fills all disks" }
        for host in hosts.indices {
            measure(host, .periodic)
            environment.hosts[host].disk.foreignBytes += environment.hosts[host].disk.freeBytes
            measure(host, .periodic)
        }
    }

    private mutating func runOtherProgram(_ host: Int) {
        if isOperatorAddingSpace { environment.hosts[host].disk.foreignBytes = 0 }
        guard let filler = hosts[host].filler else { return }
        guard now < filler.until, phase == .chaos else {
            hosts[host].filler = nil
            return environment.hosts[host].disk.foreignBytes = 0
        }
        if filler.takesBallast { environment.hosts[host].disk.ballastBytes = 0 }
        environment.hosts[host].disk.foreignBytes += environment.hosts[host].disk.freeBytes
    }

    // MARK: The operator

    /// Most clients never delete, but must be served in the end. Those that do delete go first.
    private var isOperatorAddingSpace: Bool {
        phase != .chaos && now >= options.duration.nanoseconds
    }

    private mutating func enlargeDisk(_ host: Int) {
        guard environment.hosts[host].disk.capacity < DiskOptions.roomyBytes else { return }
        note { "the operator enlarges the disk of \($0.hosts[host].id)" }
        environment.hosts[host].disk.capacity += options.disks.capacity / 4
    }

}
