/// The space on a simulated node's disk: what its driver measures and keeps in reserve, and what
/// another program takes. Every write of the node to its data directory passes through here.
struct SimSpace: Sendable {
    /// Another program that fills a disk, and keeps taking what the node frees.
    struct Filler: Sendable {
        let until: Int64
        /// It also gets the ballast, as one that runs as root does.
        let takesBallast: Bool
    }

    static var measurementPeriod: Interval { .milliseconds(250) }

    private let host: Int
    /// See `Options.managesSpace`.
    private let isManaged: Bool
    private let isSmall: Bool
    private(set) var filler: Filler?

    private var keeper = SpaceKeeper()
    private var markSyncer = MarkSyncer()
    /// The newest measurement, until the node gets it.
    private var usage: DiskUsage?
    /// The size of the node's next snapshot, once it has replayed its log.
    private var snapshotBytes: Int?
    private var bytesUntilMeasurement = 0
    /// The event of the write that waits for space. All other writes wait behind it.
    private(set) var blockedWrite: ScheduledKind?

    init(host: Int, _ options: Options) {
        self.host = host
        isManaged = options.managesSpace
        isSmall = options.disks.areSmall
    }

    /// Forgets all that the last process knew.
    mutating func forgetProcess() {
        keeper = SpaceKeeper()
        markSyncer = MarkSyncer()
        usage = nil
        snapshotBytes = nil
        bytesUntilMeasurement = 0
        blockedWrite = nil
    }

    /// A roomy disk is measured less often than a real one, because no decision depends on it.
    var isShort: Bool { isSmall || filler != nil }

    // MARK: Writing

    /// Performs operations until one finds no space, and returns the rest.
    mutating func write(
        _ operations: [FileOperation], isStarting: Bool = false, in environment: inout Environment,
        _ costs: inout CostMeter?
    ) -> [FileOperation] {
        for (position, operation) in operations.enumerated() {
            if isManaged {
                guard environment.hosts[host].disk.makeSpace(for: operation, isStarting: isStarting)
                else { return Array(operations[position...]) }
                keeper.record(operation)
                markSyncer.record(operation)
            }
            environment.hosts[host].disk.perform(operation)
            costs?.record(operation, at: environment.now)
            switch operation {
            case .append(_, let bytes), .write(_, _, let bytes):
                bytesUntilMeasurement -= bytes.count
            case .syncDirectory where isShort: bytesUntilMeasurement = 0
            default: break
            }
        }
        return []
    }

    /// False if the write that this event completes must wait behind another.
    func admits(_ event: ScheduledKind) -> Bool { blockedWrite ?? event == event }

    /// Like `write`, for the write that this event completes. If anything remains, it blocks others.
    mutating func write(
        _ operations: [FileOperation], for event: ScheduledKind, in environment: inout Environment,
        _ costs: inout CostMeter?
    ) -> [FileOperation] {
        let rest = write(operations, in: &environment, &costs)
        blockedWrite = rest.isEmpty ? nil : event
        return rest
    }

    // MARK: Measuring

    /// Measures after a write that has found no space, or once enough has been written.
    mutating func measureIfDue(in environment: inout Environment) {
        if blockedWrite != nil || bytesUntilMeasurement <= 0 { measure(.changed, in: &environment) }
    }

    mutating func measure(_ reason: MeasurementReason, in environment: inout Environment) {
        guard isManaged else { return }
        if reason == .periodic, blockedWrite == nil {
            for operation in markSyncer.tick() { environment.hosts[host].disk.perform(operation) }
        }
        usage = keeper.measure(
            &environment.hosts[host].disk, blockedWrite == nil ? reason : .blocked,
            snapshotBytes: snapshotBytes)
        bytesUntilMeasurement = usage?.measurementBytes ?? .max
        environment.push(.storageResult, host: host, epoch: environment.hosts[host].processEpoch)
    }

    /// The measurement that the node has not got yet.
    mutating func takeUsage() -> DiskUsage? { exchange(&usage, with: nil) }

    mutating func expectSnapshot(of bytes: Int) { snapshotBytes = bytes }

    // MARK: Other programs

    /// Starts a program that fills the disk; without a time, until the faults stop.
    mutating func startFiller(for time: Interval?, in environment: inout Environment) {
        filler = Filler(
            until: time.map { environment.now + $0.nanoseconds } ?? .max,
            takesBallast: environment.hosts[host].faultStream.chance(1, in: 3))
    }

    /// Lets that program take what is free, or end and give everything back.
    mutating func runFiller(in environment: inout Environment) {
        guard let filler else { return }
        guard environment.now < filler.until, environment.phase == .chaos else {
            self.filler = nil
            return environment.hosts[host].disk.foreignBytes = 0
        }
        if filler.takesBallast { environment.hosts[host].disk.ballastBytes = 0 }
        environment.hosts[host].disk.foreignBytes += environment.hosts[host].disk.freeBytes
    }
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
        while !hasSpace(for: operation), let bytes = operation.written?.bytes {
            let kept = min(SpaceKeeper.startBytes, capacity / 256)
            guard
                SpaceKeeper.release(
                    bytes.count, from: &self, isStarting: isStarting, startBytes: kept)
            else { return false }
        }
        return true
    }
}
