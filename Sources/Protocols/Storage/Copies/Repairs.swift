/// The blocks, or the pieces of images, that a node lacks, and its search for copies of them.
///
/// ```
/// added ──► a round asks one member after the other ──► removed once a copy has arrived
///                    │   ▲
///                    ▼   │ in laps
///                   failed ──► unrecoverable, if every member lacks it
/// ```
///
/// The owner begins rounds, sends the requests and stores the copies. A `Location` tells it where an
/// item belongs. An answer counts only while its sender stays connected, because a member may return
/// with its files restored.
package struct Repairs<Name: Comparable & Sendable, Location: Equatable & Sendable>: Equatable,
    Sendable
{
    package struct Request: Equatable, Sendable {
        package let id: UInt64
        package let source: NodeID
        package let names: [Name]
    }

    /// An item that a round has not found.
    package struct Failure: Equatable, Sendable {
        package let name: Name
        /// True only the first time that every member lacks it.
        package let hasBecomeUnrecoverable: Bool
    }

    private struct Record: Equatable, Sendable {
        var location: Location
        var status = RepairFailures<Name>.Status()
        var laterCount = 0
        var hasFailed = false
        var wasUnrecoverable = false
    }

    private struct Round: Equatable, Sendable {
        var names: [Name]
        /// The first is being asked, or is next.
        var sources: [NodeID]
        var request: UInt64?
        var deadline = Instant.distantFuture
    }

    private enum Retry: Equatable, Sendable {
        case none
        case requested
        case running
    }

    private var records = OrderedMap<Name, Record>()
    /// The items that wait for their first round. They go before the lap.
    private var untried = OrderedMap<Name, Nothing>()
    private var rounds: [Round] = []
    private var lastRequest: UInt64 = 0
    /// The member that has last sent a copy is asked first.
    private var preferredSource: NodeID?
    /// Where the lap over all records continues; nil between two laps.
    private var cursor: Name?
    /// Zero if the next lap is due at once.
    private var lapAt = Instant.zero
    /// How many records the pause until then accounts for.
    private var itemsAtLapStart = 0
    /// How many laps have begun since anything gave hope that another one could succeed.
    private var vainLaps = 0
    private var retry = Retry.none
    /// The items that have had a round in vain.
    package private(set) var failures = RepairFailures<Name>()

    private static var pausePerItem: Interval { .milliseconds(50) }

    package init() {}

    // MARK: Items

    package var count: Int { records.count }
    package var failedCount: Int { failures.count }
    package subscript(name: Name) -> Location? { records.read(name) { $0.location } }
    package func contains(_ name: Name) -> Bool { records.contains(name) }

    /// Forgets what was known about the item.
    package mutating func add(_ name: Name, at location: Location) {
        remove(name)
        records[name] = Record(location: location)
        untried[name] = Nothing()
    }

    /// A copy exists, but cannot be stored now. The next lap asks again.
    package mutating func postpone(_ name: Name) {
        guard let location = self[name] else { return }
        remove(name)
        records[name] = Record(location: location)
        vainLaps = 0
    }

    package mutating func update(_ name: Name, _ change: (inout Location) -> Void) {
        records.update(name) { change(&$0.location) }
    }

    /// Sets how an item counts in `failures`. By default, it is damage and nothing waits behind it.
    package mutating func classify(_ name: Name, isDamage: Bool, laterCount: Int) {
        changeRecord(of: name) {
            $0.status.isDamage = isDamage
            $0.laterCount = laterCount
        }
    }

    /// Keeps `failures` in step with the record.
    private mutating func changeRecord(of name: Name, _ change: (inout Record) -> Void) {
        guard let old = records[name] else { return }
        var new = old
        change(&new)
        guard new != old else { return }
        records[name] = new
        if old.hasFailed { failures.remove(name, old.status) }
        if new.hasFailed { failures.add(name, new.status, laterCount: new.laterCount) }
    }

    package mutating func remove(_ name: Name) {
        guard let record = records.removeValue(forKey: name) else { return }
        if record.hasFailed { failures.remove(name, record.status) }
        untried[name] = nil
        for index in rounds.indices { rounds[index].names.removeAll { $0 == name } }
        rounds.removeAll { $0.names.isEmpty }
    }

    // MARK: Rounds

    /// The items that members are being asked for.
    package var namesInRounds: [Name] { rounds.flatMap(\.names) }
    /// True if another round is due at once.
    package var hasDueNames: Bool { !untried.isEmpty || cursor != nil }

    /// The items for the next round; none if no round is due.
    ///
    /// - Parameter select: Returns the first name, and any that follow it.
    package mutating func takeDueNames(
        limit: Int, at now: Instant, select: ([Name]) -> [Name] = { $0 }
    ) -> [Name] {
        guard untried.isEmpty else { return select(untried.prefix(limit).map(\.key)) }
        if cursor == nil, isLapDue(at: now), let first = records.first?.key {
            cursor = first
            // What nobody has must not keep the disks busy.
            let pause = Interval.milliseconds(500) + Self.pausePerItem * Int64(records.count)
            lapAt = now + pause * (1 << Int64(min(vainLaps, 4)))
            itemsAtLapStart = records.count
            vainLaps += 1
            retry = retry == .requested ? .running : .none
        }
        guard let start = cursor else { return [] }
        let busy = namesInRounds
        let rest = records.elements(from: start).lazy.map(\.key).filter { !busy.contains($0) }
        let candidates = Array(rest.prefix(limit + 1))
        let names = select(Array(candidates.prefix(limit)))
        cursor = candidates.dropFirst(names.count).first
        return names
    }

    /// The items that were added since the last lap lengthen the pause too.
    private func isLapDue(at now: Instant) -> Bool {
        let added = max(0, records.count - itemsAtLapStart)
        return lapAt == .zero || lapAt + Self.pausePerItem * Int64(added) <= now
    }

    /// - Parameter first: These sources are asked before the others, and this node before them all.
    package mutating func beginRound(
        _ names: [Name], among holders: CopyHolders, first: [NodeID] = []
    ) {
        var sources = holders.reachable
        if let index = preferredSource.flatMap(sources.firstIndex) {
            sources.swapAt(0, index)
        }
        let own = holders.reachable.suffix(1).filter(first.contains)
        let others = sources.filter { !own.contains($0) }
        sources = own + others.filter(first.contains) + others.filter { !first.contains($0) }
        for name in names { untried[name] = nil }
        rounds.append(Round(names: names, sources: sources))
    }

    /// The next request to send. One that has timed out counts as answered.
    package mutating func nextRequest(at now: Instant, timeout: Interval) -> Request? {
        for round in rounds where round.deadline <= now {
            if let id = round.request { onReply(to: id, from: round.sources[0]) }
        }
        guard let index = rounds.firstIndex(where: { $0.request == nil && !$0.sources.isEmpty })
        else { return nil }
        lastRequest += 1
        rounds[index].request = lastRequest
        rounds[index].deadline = now + timeout
        return Request(
            id: lastRequest, source: rounds[index].sources[0], names: rounds[index].names)
    }

    /// The request for this item that the member has yet to answer.
    package func request(for name: Name, to source: NodeID) -> UInt64? {
        rounds.first { $0.sources.first == source && $0.names.contains(name) }?.request
    }

    /// A late reply still tells what its sender lacks: a failing disk may be slower than the timeout.
    package mutating func onReply(to id: UInt64?, from source: NodeID, lacks: [Name] = []) {
        if let id,
            let index = rounds.firstIndex(where: { $0.request == id && $0.sources[0] == source })
        {
            for name in rounds[index].names where !lacks.contains(name) {
                changeRecord(of: name) { $0.status.lackedBy.removeAll { $0 == source } }
                vainLaps = 0
            }
            rounds[index].sources.removeFirst()
            rounds[index].request = nil
            rounds[index].deadline = .distantFuture
        }
        for name in lacks where !isLacked(name, by: source) {
            changeRecord(of: name) { $0.status.lackedBy = ($0.status.lackedBy + [source]).sorted() }
        }
    }

    package mutating func prefer(_ source: NodeID) { preferredSource = source }

    /// Ends the rounds that have asked all their sources.
    package mutating func endRounds(among holders: CopyHolders) -> [Failure] {
        let names = rounds.filter(\.sources.isEmpty).flatMap(\.names)
        rounds.removeAll(where: \.sources.isEmpty)
        return names.compactMap { name in
            guard let record = records[name] else { return nil }
            let isNew = !record.wasUnrecoverable && record.status.isLacked(byAll: holders.all)
            changeRecord(of: name) {
                $0.hasFailed = true
                if isNew { $0.wasUnrecoverable = true }
            }
            return Failure(name: name, hasBecomeUnrecoverable: isNew)
        }
    }

    /// Must follow the start and the end of a link. The peer is then asked again.
    package mutating func forgetReplies(of peer: NodeID) {
        guard !records.isEmpty else { return }
        for name in records.compactMap({ $1.status.lackedBy.contains(peer) ? $0 : nil }) {
            changeRecord(of: name) { $0.status.lackedBy.removeAll { $0 == peer } }
        }
        for index in rounds.indices
        where rounds[index].request != nil && rounds[index].sources[0] == peer {
            rounds[index].deadline = .zero
        }
        lapAt = .zero
        vainLaps = 0
    }

    /// Begins the next lap without a pause, because an operator may have restored a file.
    package mutating func retryAll() {
        lapAt = .zero
        vainLaps = 0
        retry = failedCount > 0 ? .requested : .none
    }

    /// True until that lap has ended, so that the earlier answers may be outdated.
    package var isRetrying: Bool {
        failedCount > 0
            && (retry == .requested || retry == .running && (cursor != nil || !rounds.isEmpty))
    }

    // MARK: Reports

    /// True if all members that were connected have been asked in vain.
    package func hasFailed(_ name: Name) -> Bool { records.read(name) { $0.hasFailed } ?? false }

    package func isLacked(_ name: Name, by member: NodeID) -> Bool {
        records.read(name) { $0.status.lackedBy.contains(member) } ?? false
    }

    /// The members that may still have a copy. Without any, the item is unrecoverable.
    package func possibleHolders(of name: Name, among holders: CopyHolders) -> [NodeID] {
        holders.all.filter { !isLacked(name, by: $0) }
    }

    /// True if waiting is pointless: all connected members, which are a majority, lack the item.
    package func isUnavailable(_ name: Name, among holders: CopyHolders) -> Bool {
        let lackedBy = records.read(name) { $0.status.lackedBy } ?? []
        return lackedBy.count > holders.voterCount / 2
            && holders.reachable.allSatisfy(lackedBy.contains)
    }

    package func names(limit: Int = .max) -> [Name] { records.prefix(limit).map(\.key) }

    package func checkInvariants(_ check: inout Invariants) {
        failures.checkInvariants(&check)
        check("the failed repairs add up", failedCount == records.count { $0.value.hasFailed })
        for (name, record) in records where record.hasFailed {
            check(
                "a failed repair is in its group",
                failures.laterCount(of: name, record.status) == record.laterCount)
        }
        let busy = namesInRounds
        check("only recorded items are searched for", busy.allSatisfy(records.contains))
        check("an item is in one round", busy.allSatisfy { name in busy.count { $0 == name } == 1 })
        check(
            "an untried item is recorded, and in no round",
            untried.allSatisfy { records.contains($0.key) && !busy.contains($0.key) })
    }
}
