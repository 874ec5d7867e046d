/// The indexes of one queue. They are derived from its tables, and are not part of snapshots.
struct QueueIndex: Sendable {
    /// A place in the line for workers. Higher priorities come first, then lower positions.
    private struct Turn: Comparable, Sendable {
        let priority: Int16
        let position: UInt64

        static func < (a: Turn, b: Turn) -> Bool {
            a.priority == b.priority ? a.position < b.position : a.priority > b.priority
        }
    }

    struct Expiry: Comparable, Sendable {
        let time: ClusterTime
        /// The number of a message, consumer or watcher. For a key, the number of the message sent
        /// with it.
        let number: UInt64

        static func < (a: Expiry, b: Expiry) -> Bool { (a.time, a.number) < (b.time, b.number) }
    }

    /// The ready messages that are not in `fresh`.
    private struct OtherReady {
        var numbers = OrderedMap<UInt64, Nothing>()
        /// By the time since when they are ready.
        var times = OrderedMap<Pair<ClusterTime, UInt64>, Nothing>()
        /// Those that do not wait behind another job of their group.
        var turns = OrderedMap<Turn, UInt64>()
    }

    /// The unfinished jobs that have a name or an absolute time.
    private struct Labeled {
        var names = OrderedMap<Pair<TextKey, UInt64>, Nothing>()
        var times = OrderedMap<Pair<WallTime, UInt64>, Nothing>()
        /// By `JobDetails.predecessor`.
        var successors = OrderedMap<UInt64, UInt64>()
    }

    /// The messages without a group that have been ready since they were sent; the position is the
    /// message's number. Within a priority, the order of delivery, of IDs and of age is the same,
    /// so the most common messages need only this one index.
    private var fresh = OrderedMap<Turn, Nothing>()
    private var other = OtherReady()
    private var labeled: Box<Labeled>?

    private(set) var delayed = OrderedMap<UInt64, Nothing>()
    private(set) var active = OrderedMap<UInt64, Nothing>()
    private(set) var dead = OrderedMap<UInt64, Nothing>()
    /// The numbers of the unfinished messages and the holds, by group and `JobDetails.order`.
    var groups = OrderedMap<Pair<TextKey, UInt64>, UInt64>()
    var expiries = OrderedMap<Expiry, Nothing>()
    /// In-flight messages, consumers and watchers, by the ticket of their command.
    var byTicket = OrderedMap<Pair<Ticket, UInt64>, Nothing>()
    /// The watchers of each message.
    var watchers = OrderedMap<Pair<UInt64, UInt64>, Nothing>()

    var readyCount: Int { fresh.count + other.numbers.count }

    /// True if a message can be delivered, apart from the queue's settings.
    @inline(__always) var hasNext: Bool {
        !fresh.isEmpty || !other.turns.isEmpty
    }

    /// The message to deliver next.
    @inline(__always) var next: UInt64? {
        guard let (turn, number) = other.turns.first else {
            return fresh.first?.key.position
        }
        guard let first = fresh.first?.key, first < turn else { return number }
        return first.position
    }

    /// The first messages in line.
    func next(_ count: Int) -> [UInt64] {
        let turns =
            fresh.prefix(count).map { ($0.key, $0.key.position) }
            + other.turns.prefix(count).map { ($0.key, $0.value) }
        return turns.sorted { $0.0 < $1.0 }.prefix(count).map(\.1)
    }

    /// The first message or hold of a group.
    func first(of group: TextKey) -> UInt64? {
        var members = groups.elements(from: Pair(group, 0))
        return members.next().flatMap { $0.key.first == group ? $0.value : nil }
    }

    /// The unfinished jobs with a name, oldest first.
    func jobs(named name: String) -> [UInt64] {
        labeled?.value.names.secondKeys(of: TextKey(name), from: 0) ?? []
    }

    func successor(of number: UInt64) -> UInt64? { labeled?.value.successors[number] }

    /// The earliest absolute time, and the number of its job.
    @inline(__always) var firstWallTime: Pair<WallTime, UInt64>? {
        labeled?.value.times.first?.key
    }

    mutating func set(_ message: borrowing QueuedMessage, _ number: UInt64, isPresent: Bool) {
        let mark: Nothing? = isPresent ? Nothing() : nil
        switch message.state {
        case .ready where !message.hasDetails || message.group == nil:
            fresh[Turn(priority: message.priority, position: number)] = mark
        case .ready: setReady(message, number, since: message.sentAt, isPresent: isPresent)
        case .requeued(let start): setReady(message, number, since: start, isPresent: isPresent)
        case .delayed(let end):
            expiries[Expiry(time: end, number: number)] = mark
            delayed[number] = mark
        case .inFlight(_, let ticket, let end):
            expiries[Expiry(time: end, number: number)] = mark
            byTicket[Pair(ticket, number)] = mark
            active[number] = mark
        case .dead:
            dead[number] = mark
            return
        case .done(let end):
            expiries[Expiry(time: end, number: number)] = mark
            return
        }
        guard message.hasDetails else { return }
        if let group = message.group {
            groups[Pair(group, message.details.order)] = isPresent ? number : nil
        }
        let name = message.name
        let time = message.at
        guard !name.isEmpty || time != nil else { return }
        let predecessor = message.details.predecessor
        let isEmpty = labeled.update(default: Labeled()) { labeled in
            if let predecessor { labeled.successors[predecessor] = isPresent ? number : nil }
            if !name.isEmpty { labeled.names[Pair(TextKey(name), number)] = mark }
            if let time { labeled.times[Pair(time, number)] = mark }
            return labeled.names.isEmpty && labeled.times.isEmpty
        }
        if isEmpty { labeled = nil }
    }

    private mutating func setReady(
        _ message: borrowing QueuedMessage, _ number: UInt64, since start: ClusterTime,
        isPresent: Bool
    ) {
        other.numbers[number] = isPresent ? Nothing() : nil
        other.times[Pair(start, number)] = isPresent ? Nothing() : nil
        guard let position = message.group == nil ? number : message.details.turn else { return }
        other.turns[Turn(priority: message.priority, position: position)] = isPresent ? number : nil
    }

    // MARK: Queries

    /// The first `count` ready messages from number `first` on, in order of their numbers.
    func ready(from first: UInt64, count: Int) -> [UInt64] {
        var numbers = other.numbers.elements(from: first).prefix(count).map(\.key)
        for priority in Queues.priorities {
            let start = Turn(priority: Int16(priority), position: first)
            for (turn, _) in fresh.elements(from: start).prefix(count) {
                guard turn.priority == start.priority else { break }
                numbers.append(turn.position)
            }
        }
        return Array(numbers.sorted().prefix(count))
    }

    /// Since when the message that has been ready the longest has been ready.
    func readySince(sentAt: (UInt64) -> ClusterTime?) -> ClusterTime? {
        var oldest = other.times.first?.key.first
        var first = fresh.first?.key
        while let turn = first {
            oldest = earliest(oldest, sentAt(turn.position))
            var lower = fresh.elements(from: Turn(priority: turn.priority - 1, position: 0))
            first = lower.next()?.key
        }
        return oldest
    }
}

// MARK: - Simulation

extension QueueIndex {
    /// The invariants of the line for workers.
    func checkInvariants(_ check: inout Invariants, messages: MessageTable) {
        checkLabels(&check, messages: messages)
        var ready = 0
        var inLine = 0
        for (number, message) in messages {
            var since = message.sentAt
            switch message.state {
            case .ready: break
            case .requeued(let start): since = start
            case .delayed, .inFlight, .dead, .done: continue
            }
            ready += 1
            if fresh.contains(Turn(priority: message.priority, position: number)) {
                check(
                    "a fresh message has no group and was always ready",
                    message.group == nil && message.state == .ready)
                continue
            }
            check(
                "a ready message is indexed by number and age",
                other.numbers.contains(number) && other.times.contains(Pair(since, number)))
            guard let turn = message.group == nil ? number : message.details.turn else { continue }
            check(
                "a ready message with a turn is in line",
                other.turns[Turn(priority: message.priority, position: turn)] == number)
            inLine += 1
        }
        check("no other message is in line", other.turns.count == inLine)
        check(
            "no other message counts as ready",
            readyCount == ready && other.times.count == other.numbers.count)
    }

    private func checkLabels(_ check: inout Invariants, messages: MessageTable) {
        var expected = Labeled()
        for (number, message) in messages where message.jobState != .dead {
            if let time = message.at {
                check("only a delayed job has an absolute time", message.jobState == .delayed)
                expected.times[Pair(time, number)] = Nothing()
            }
            guard !message.name.isEmpty else { continue }
            check("a job has at most one successor", jobs(named: message.name).count <= 2)
            if let other = message.details.predecessor { expected.successors[other] = number }
            expected.names[Pair(TextKey(message.name), number)] = Nothing()
        }
        let actual = labeled?.value ?? Labeled()
        check(
            "exactly the unfinished jobs are indexed by name and time",
            actual.names == expected.names && actual.times == expected.times
                && actual.successors == expected.successors)
    }

    mutating func shrinkBlocks(to length: Int) {
        fresh.shrinkBlocks(to: length)
        other.numbers.shrinkBlocks(to: length)
        other.times.shrinkBlocks(to: length)
        other.turns.shrinkBlocks(to: length)
        delayed.shrinkBlocks(to: length)
        active.shrinkBlocks(to: length)
        dead.shrinkBlocks(to: length)
        groups.shrinkBlocks(to: length)
        expiries.shrinkBlocks(to: length)
        byTicket.shrinkBlocks(to: length)
        watchers.shrinkBlocks(to: length)
    }
}
