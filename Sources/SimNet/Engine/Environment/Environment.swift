/// The simulated surroundings of a group of processes: hosts with their clocks and disks, the links
/// between them, a plan of faults, and the queue of events.
///
/// ## Overview
/// An environment knows nothing about the processes. A `Driver` holds it, steps the processes, and
/// turns their effects into events. Events carry their payloads as slots of the driver's pools.
///
/// The plan says which faults are injected when. Every other choice, such as the delay or loss of a
/// message, is drawn from the random stream of one host, link or disk. So a run can be repeated
/// exactly, and a change to one part leaves the others alone.
package struct Environment: Sendable {
    package enum Phase: Equatable, Sendable {
        /// Faults can hit any host.
        case chaos
        /// The faults have stopped for the hosts of the healthy majority.
        case settling
        /// The run is over.
        case finished
    }

    /// The seed of all random choices.
    package let seed: UInt64
    package let options: FaultOptions
    /// The faults, each with its time.
    package var plan: Plan
    /// Virtual nanoseconds since the start.
    package var now: Int64 = 0
    package var phase = Phase.chaos
    /// How the run ended; nil before it has.
    package var verdict: Verdict?
    package var statistics = Statistics()
    package var schedule = Schedule()
    package var hosts: [HostState]
    package var network: Network

    /// The seed of the random streams; differs from `seed` after `reseed`.
    package private(set) var streamSeed: UInt64
    /// The random stream of each direction, by `network.path`.
    package var pathStreams: [Prng] = []
    /// The random stream of each pair of hosts, by `network.link`.
    var linkStreams: [Prng] = []
    /// The number of planned faults that have been injected.
    package internal(set) var injectedFaults = 0
    /// Distinguishes the faults of this plan from those of the plan before a branch.
    package var planEpoch: UInt32 = 0
    /// Counts how often all cuts were ended at once.
    var cutEpoch: UInt32 = 0
    private var stallDetector = StallDetector()
    private let layout = PassedByAddress()

    /// Creates an environment whose hosts are down and whose queue is empty.
    package init(seed: UInt64, options: FaultOptions, plan: Plan) {
        precondition((1...15).contains(options.nodes), "a cluster has 1 to 15 nodes")
        self.seed = seed
        self.options = options
        self.plan = plan
        streamSeed = seed
        hosts = (0..<options.nodes).map { HostState($0, maxDrift: options.clockDrift, seed: seed) }
        network = Network(options)
        seedNetwork()
    }

    // MARK: Events

    /// Removes the next event from the queue and advances the time to it; nil when the run is over.
    package mutating func nextEvent() -> Scheduled? {
        guard verdict == nil, let event = schedule.pop() else { return nil }
        now = event.time
        if stallDetector.isStalled(at: now) { failAsEndless(at: event) }
        return event
    }

    /// Ends a run whose time hardly advances.
    private mutating func failAsEndless(at event: Scheduled) {
        phase = .finished
        verdict = .violated(
            Violation(
                "endless",
                "\(StallDetector.windowSize) events in less than \(StallDetector.minDuration.milliseconds) ms of virtual time; "
                    + "the last one is \(event.kind) at host \(event.host)"))
    }

    /// Schedules an event `delay` from now.
    package mutating func push(
        _ kind: ScheduledKind, after delay: Interval = .zero, host: Int = 0, other: Int = 0,
        payload: UInt32 = 0, epoch: UInt32 = 0
    ) {
        push(
            kind, at: now + delay.nanoseconds, host: host, other: other, payload: payload,
            epoch: epoch)
    }

    /// Schedules an event at a virtual time.
    package mutating func push(
        _ kind: ScheduledKind, at time: Int64, host: Int = 0, other: Int = 0,
        payload: UInt32 = 0, epoch: UInt32 = 0
    ) {
        schedule.push(
            Scheduled(
                time: time, kind: kind, host: UInt8(truncatingIfNeeded: host),
                other: UInt16(truncatingIfNeeded: other), payload: payload, epoch: epoch))
    }

    /// Virtual time in seconds, with microsecond precision.
    package static func timeText(_ now: Int64) -> String {
        let digits = String(now / 1_000 % 1_000_000)
        let zeros = String(repeating: "0", count: 6 - digits.utf8.count)
        return "\(now / 1_000_000_000).\(zeros)\(digits)"
    }

    // MARK: Random streams

    /// Switches to other random streams: another future of the same past.
    package mutating func reseed(_ future: UInt64) {
        streamSeed = seed ^ future &* 0x9FB2_1C65_1E98_DF25
        for host in hosts.indices {
            hosts[host].tickStream = Stream.ticks(host).prng(streamSeed)
            hosts[host].writeStream = Stream.disk(host).prng(streamSeed)
            hosts[host].faultStream = Stream.faultDetails(host).prng(streamSeed)
        }
        seedNetwork()
    }

    private mutating func seedNetwork() {
        // A pair has the same number in clusters of any size, so that removing a node does not
        // change the other streams.
        let count = hosts.count
        let pairs = (0..<count * count).map { $0 / count * 16 + $0 % count }
        pathStreams = pairs.map { Stream.path($0).prng(streamSeed) }
        linkStreams = pairs.map { Stream.link($0).prng(streamSeed) }
    }
}
