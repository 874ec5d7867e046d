/// The links between the hosts: which are open, how long messages take, and which paths are cut.
///
/// It knows nothing about nodes. The environment asks it when a message arrives, if at all.
@usableFromInline
package struct Network: Sendable {
    /// One direction between two hosts.
    @usableFromInline
    package struct Path: Sendable {
        /// How many faults cut it; nothing gets through while there are any.
        package var cuts = 0
        package var isCut: Bool {
            get { cuts > 0 }
            set { cuts = newValue ? max(cuts, 1) : 0 }
        }
        /// Messages sent before this time arrive only after it.
        package var cloggedUntil: Int64 = 0
        /// No message arrives before this time, so that messages keep their order.
        package var earliestArrival: Int64 = 0
        /// When the current link was opened. Not even a reordered message arrives earlier.
        package var openedAt: Int64 = 0
        /// Random faults are off.
        package var isQuiet = false
        /// In byte mode, bytes that wait for the next flush.
        package var outgoing: [UInt8] = []
        /// In byte mode, received bytes that do not form a complete frame yet.
        package var incoming: [UInt8] = []
        /// An event that sends `outgoing` is scheduled.
        package var isFlushScheduled = false
        /// `outgoing` contains a message that is sent only once per link.
        package var hasOncePerLinkMessage = false
        /// The epoch of the link that the sending host considers open; 0 if none.
        package var knownEpoch: UInt32 = 0
        /// The epoch of a closed link whose last messages may still arrive; 0 if none.
        package var lingeringEpoch: UInt32 = 0
    }

    /// Both directions between two hosts.
    @usableFromInline
    package struct Link: Sendable {
        package var isUp = false
        /// Counts openings and closings. Messages of an earlier epoch are lost.
        package var epoch: UInt32 = 0
        /// An attempt to open it is scheduled.
        package var isConnectScheduled = false
    }

    /// The longest delay of an echo, which is a duplicate that arrives long after the original.
    package static let maxEchoDelay = Interval.seconds(10)

    package enum Outcome {
        case lost
        case arrives(Int64)
        case arrivesTwice(Int64, Int64)
    }

    @usableFromInline package var paths: [Path]
    @usableFromInline package var links: [Link]
    @usableFromInline package let count: Int
    private let options: FaultOptions
    private let base: Int64
    private let spread: UInt64

    /// Creates a network of closed links between `options.nodes` hosts.
    init(_ options: FaultOptions) {
        count = options.nodes
        self.options = options
        base = max(1, options.latency.nanoseconds)
        spread = UInt64(max(1, options.jitter.nanoseconds))
        paths = Array(repeating: Path(), count: count * count)
        links = Array(repeating: Link(), count: count * count)
    }

    /// The index of a direction in `paths`.
    @inlinable
    package func path(_ from: Int, _ to: Int) -> Int { from * count + to }

    /// The index of a pair in `links`, the same both ways.
    @inlinable
    package func link(_ a: Int, _ b: Int) -> Int { min(a, b) * count + max(a, b) }

    @inlinable
    package func between(_ a: Int, _ b: Int) -> Link { links[link(a, b)] }

    @inlinable
    package mutating func update<Result>(
        _ from: Int, _ to: Int, _ body: (inout Path) -> Result
    ) -> Result {
        body(&paths[path(from, to)])
    }

    /// True if messages get through in both directions.
    func isUncut(_ a: Int, _ b: Int) -> Bool {
        !paths[path(a, b)].isCut && !paths[path(b, a)].isCut
    }

    /// Opens a link. Each end learns of it at its own time and receives nothing before.
    mutating func open(_ a: Int, _ b: Int, learnsA: Int64, learnsB: Int64) {
        links[link(a, b)].isUp = true
        links[link(a, b)].epoch &+= 1
        reset(path(a, b), earliestArrival: learnsB)
        reset(path(b, a), earliestArrival: learnsA)
    }

    /// Closes a link. Messages in flight are lost, unless the path lingers.
    mutating func close(_ a: Int, _ b: Int) {
        links[link(a, b)].isUp = false
        links[link(a, b)].epoch &+= 1
    }

    /// True if a host still receives what the other end sent in this epoch of their link: it knows
    /// of the link, and the link is open or its last messages are in the host's kernel.
    func canReceive(_ host: Int, _ other: Int, _ epoch: UInt32) -> Bool {
        guard paths[path(host, other)].knownEpoch == epoch else { return false }
        return between(host, other).epoch == epoch
            || paths[path(other, host)].lingeringEpoch == epoch
    }

    /// True if a host can send to another one: their link is open, and the host knows it.
    func canSend(_ host: Int, _ other: Int) -> Bool {
        let link = between(host, other)
        return link.isUp && paths[path(host, other)].knownEpoch == link.epoch
    }

    /// Forgets the links of a crashed process and the messages that waited for it.
    mutating func forget(_ host: Int) {
        for other in 0..<count where other != host {
            paths[path(host, other)].knownEpoch = 0
            paths[path(other, host)].lingeringEpoch = 0
        }
    }

    private mutating func reset(_ path: Int, earliestArrival: Int64) {
        paths[path].earliestArrival = earliestArrival
        paths[path].openedAt = earliestArrival
        paths[path].outgoing = []
        paths[path].incoming = []
        paths[path].isFlushScheduled = false
        paths[path].hasOncePerLinkMessage = false
    }

    /// Decides when a message sent now arrives, and counts the faults that hit it.
    ///
    /// Rare kinds of messages are delayed, duplicated and reordered more often. There are thousands
    /// of appends for each vote, so with equal chances a fault would hardly ever hit a vote.
    mutating func send(
        _ from: Int, _ to: Int, isRare: Bool = false, at now: Int64, from prng: inout Prng,
        counts: inout Statistics
    ) -> Outcome {
        let number = path(from, to)
        if paths[number].isCut { return .lost }
        let bits = prng.next()
        var arrival = now + base + Int64(((bits >> 48) &* spread) >> 16)
        var duplicateArrival: Int64?
        var overtakes = false
        if !paths[number].isQuiet {
            if bits & 0xFFFF < options.lossChance {
                counts.count(.messageLost)
                return .lost
            }
            if bits >> 16 & 0xFFFF < boostIfRare(options.duplicateChance, isRare) {
                counts.count(.messageDuplicated)
                duplicateArrival = arrival + Int64(prng.below(spread * 8 + 1_000_000))
            }
            if bits >> 32 & 0xFFFF < boostIfRare(options.lateChance, isRare) {
                counts.count(.messageLate)
                arrival += Int64(prng.below(UInt64(options.lateness.nanoseconds)))
            }
            if options.echoChance > 0,
                prng.next() & 0xFFFF < boostIfRare(options.echoChance, isRare)
            {
                counts.count(.messageEchoed)
                // From milliseconds to seconds, so that the echo may meet another leader, term or snapshot.
                let age = options.maxEchoDelay / (1 << Int64(prng.below(11)))
                duplicateArrival = arrival + prng.interval(from: age / 2, to: age).nanoseconds
            }
            overtakes =
                options.reorderChance > 0
                && prng.next() & 0xFFFF < boostIfRare(options.reorderChance, isRare)
        }
        arrival = max(arrival, paths[number].cloggedUntil)
        if overtakes, arrival < paths[number].earliestArrival {
            counts.count(.messageReordered)
            arrival = max(arrival, paths[number].openedAt)
        } else {
            arrival = max(arrival, paths[number].earliestArrival)
            paths[number].earliestArrival = arrival
        }
        if let duplicateArrival {
            return .arrivesTwice(arrival, max(duplicateArrival, paths[number].openedAt))
        }
        return .arrives(arrival)
    }

    private func boostIfRare(_ chance: UInt64, _ isRare: Bool) -> UInt64 {
        isRare ? max(chance, min(chance * 16, 1 << 14)) : chance
    }

    /// In byte mode, decides when bytes sent now arrive, preserving their order; nil if they are
    /// lost.
    mutating func sendBytes(
        _ from: Int, _ to: Int, at now: Int64, from prng: inout Prng, counts: inout Statistics
    ) -> Int64? {
        let number = path(from, to)
        if paths[number].isCut { return nil }
        var arrival = now + base + Int64(prng.below(spread))
        if !paths[number].isQuiet, prng.next() & 0xFFFF < options.lateChance {
            counts.count(.messageLate)
            arrival += Int64(prng.below(UInt64(options.lateness.nanoseconds)))
        }
        arrival = max(arrival, paths[number].cloggedUntil, paths[number].earliestArrival)
        paths[number].earliestArrival = arrival
        return arrival
    }
}
