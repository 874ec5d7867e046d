/// A simulated machine: its process, clocks and disk.
package struct HostState: Sendable {
    /// Whether the node is running, and whether it can be started.
    package enum Status: Equatable, Sendable {
        /// The node runs; it may be paused.
        case up
        /// The node crashed or stopped; a restart may be scheduled.
        case down
        /// The node never starts again: its directory is damaged, or the cluster does not accept it.
        case lost
    }

    /// A random number that is drawn once for the host.
    package let identity: UInt64
    package var clock: HostClock
    package var disk = Disk()
    /// How often the machine has lost power.
    package internal(set) var powerLosses: UInt64 = 0

    package var status = Status.down
    /// Counts starts and stops. Events of an earlier epoch are dropped.
    package var processEpoch: UInt32 = 0
    /// Events that arrived while the node was paused or busy, oldest first.
    var inbox: [Scheduled] = []
    /// The number of events at the start of `inbox` that were already handled.
    var inboxHandled = 0
    /// The node handles no event before this time.
    package var busyUntil: Int64 = 0
    /// How long each step takes, in nanoseconds; 0 unless a fault slows the node down.
    package var stepCost: Int64 = 0
    /// The index in the plan of the fault that set `stepCost`.
    var slowedBy = 0
    var isWakeScheduled = false
    /// A crash that waits for a certain step.
    package var ambush: Ambush?

    /// The node's next deadline.
    package var deadline: Instant?
    /// The deadline for which a tick is scheduled, on the host's clock.
    var scheduledTick = Instant.distantFuture
    /// Distinguishes the scheduled tick from outdated ones.
    package var tickEpoch: UInt32 = 0
    /// The last reading of the monotonic clock, which never goes back.
    package var lastNow = Instant.zero

    /// How many times longer than usual writes take.
    package var diskFactor: Int64 = 1
    /// The index in the plan of the fault that set `diskFactor`.
    var diskSlowedBy = 0
    /// No write completes before this time.
    package var diskStalledUntil: Int64 = 0

    /// The host belongs to the healthy majority ("core"), which must serve in the final phase.
    package var isCore = true
    /// The node is not started again.
    package var staysDown = false
    /// How long the node stays down after the next crash; nil if only a planned `restart` starts it
    /// again.
    package var downtime: Interval?
    /// The next start crashes during recovery.
    var stumble: Stumble?

    /// Random stream for the lateness of ticks.
    package var tickStream: Prng
    /// Random stream for the duration of writes.
    var writeStream: Prng
    /// Random stream for the details of faults. Planned faults reseed it from their salt.
    package var faultStream: Prng

    init(_ number: Int, maxDrift: Int64, seed: UInt64) {
        var prng = Stream.host(number).prng(seed)
        let drift = maxDrift > 0 ? Int64(prng.int(in: -Int(maxDrift)..<Int(maxDrift) + 1)) : 0
        clock = HostClock(
            drift: drift, offset: Int64(prng.below(1 << 50)),
            wallOffset: 1_750_000_000_000_000_000 + Int64(prng.below(10_000_000_000)))
        identity = prng.next()
        downtime = .seconds(1)
        tickStream = Stream.ticks(number).prng(seed)
        writeStream = Stream.disk(number).prng(seed)
        faultStream = Stream.faultDetails(number).prng(seed)
    }
}

/// A crash during the recovery of a directory.
struct Stumble: Sendable {
    var loss: Loss
    var downtime: Interval
}

/// A crash that waits for a step of a certain kind, because crashes do the most harm around a few
/// rare kinds of steps.
package struct Ambush: Sendable {
    package var kind: StepKind
    /// How many such steps to skip first.
    var remaining: Int
    /// The effects that the node still performs before it dies.
    var last: LastEffects
    /// What the disk loses.
    var loss: Loss
}

/// The effects that a process still performs before it dies in the middle of a step.
package struct SurvivingEffects: Sendable {
    let which: LastEffects
    /// For `.all`, only this many of them, in the order of the outbox.
    let count: Int

    /// True if the effect at this position of the outbox is performed.
    package func includes(_ position: Int, isWrite: Bool) -> Bool {
        switch which {
        case .all, .drawn: position < count
        case .said: !isWrite
        case .wrote: isWrite
        }
    }
}
