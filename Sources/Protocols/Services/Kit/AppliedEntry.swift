/// The context of the log entry being applied: its inputs to services, and what they produce
/// besides their answer.
public struct AppliedEntry: Sendable {
    public let index: LogIndex
    /// The entry's cluster time.
    public let stamp: ClusterTime
    /// The downtime that was counted so far.
    package var downtime = Interval.zero
    package var numbering: Numbering
    /// The cluster version. The result of an entry may only change with this version: all nodes
    /// must reach the same state during a rolling upgrade and when they replay the log.
    public let version: UInt32
    /// The voting members.
    public internal(set) var members: [Member] = []
    /// Identifies the command.
    public package(set) var ticket: Ticket
    /// The caller whose token authorized the command; see `Command.caller`.
    public package(set) var caller: String?
    /// See `Command.isJobWork`. Results do not depend on it.
    package var isJobWork = false
    public let limits: StateLimits
    public package(set) var effects = EntryEffects()
    /// The rare paths that were taken.
    public package(set) var marks = MarkSet()
    /// Answers to commands that were waiting.
    package var settled: [Settled] = []
    /// Keys that the entry may have changed, for watchers. Services add the keys that expire.
    package var changed: [ServiceKey] = []
    /// The entry has removed personal data, which the nodes must purge from their disks.
    package var hasErased = false
    /// Whether to record `stateChanges` for the `StateLedger`. Results do not depend on it.
    package var isMetered = false
    package var stateChanges: [StateChange] = []
    /// The `Work` done so far, including what was rolled back. A service adds to it in each loop
    /// whose length depends on the state or on the command.
    public var work = 0
    /// The part of `work` that callers pay for.
    package var charges: [Work.Charge] = []
    /// The commands that must be proposed again, because the entry's work was spent.
    package var unfinished: [Ticket] = []
    /// The calls of `stops(if:)` that returned true, numbered from 0 among all its calls.
    package private(set) var earlyStops: [Int] = []
    private var stopPointCount = 0
    /// The changes that chat and images have made and the other services have not seen yet.
    package var roomChanges: [RoomChange] = []
    /// False if no service reacts to every message. Chat then reports only deleted rooms.
    package var reportsAllRoomChanges = false
    /// Whether a token is revoked, for a service that acts on a caller's behalf long after its
    /// request. Set only during `Service.react`, and only if anybody is revoked.
    package var isRevoked: (@Sendable (_ issuer: String, _ user: String?, WallTime?) -> Bool)?

    package init(
        index: LogIndex, stamp: ClusterTime, numbering: Numbering = Numbering(), version: UInt32,
        members: [Member] = [], ticket: Ticket, caller: String? = nil, limits: StateLimits
    ) {
        self.index = index
        self.stamp = stamp
        self.numbering = numbering
        self.version = version
        self.members = members
        self.ticket = ticket
        self.caller = caller
        self.limits = limits
    }

    package struct Settled: Sendable {
        package let ticket: Ticket
        package let answer: [UInt8]
    }

    /// The entry's time for a service that `countsDowntime`.
    public var calendarTime: ClusterTime { stamp + downtime }

    /// The next value of a counter, such as a version.
    ///
    /// A restored cluster starts above the values of its predecessors, so a value issued after the
    /// backup was taken is never mistaken for a current one.
    public func nextNumber(after last: UInt64) -> UInt64 { max(last, numbering.floor) + 1 }

    /// Advances a counter and returns its new value.
    public func increment(_ last: inout UInt64) -> UInt64 {
        last = nextNumber(after: last)
        return last
    }

    /// A fencing token, greater than those of all earlier entries. It distinguishes the current
    /// holder of a lock from previous ones.
    public var fence: UInt64 { numbering.position(at: index) }

    /// The ID of the session that this entry opens. It is the fence, because a client may
    /// still use a session that was opened after the backup from which the cluster was restored.
    package var newSession: SessionID {
        SessionID(replays(.sessionIDsWithoutEpoch) ? index.rawValue : fence)
    }

    /// Encodes the answer to the current command.
    public mutating func reply(_ answer: some Writable, isSuccess: Bool) -> ServiceReply {
        let start = effects.answers.bytes.count
        answer.write(to: &effects.answers)
        return .done(start..<effects.answers.bytes.count, isSuccess: isSuccess)
    }

    /// Answers a waiting command.
    public mutating func settle(_ ticket: Ticket, _ answer: some Wire) {
        let bytes = answer.encoded()
        work += Work.lateAnswer + Work.copying(bytes.count)
        settled.append(Settled(ticket: ticket, answer: bytes))
    }

    /// Reports a change to the other services. It is not computed unless one may need it.
    @inline(__always)
    package mutating func report(_ kind: RoomChange.Kind, _ change: () -> RoomChange?) {
        guard reportsAllRoomChanges || kind == .roomDeleted, !replays(kind.silencingRule),
            let change = change()
        else { return }
        roomChanges.append(change)
    }

    /// Charges the caller for a command whose effects begin at `position`.
    package mutating func charge(_ work: Int, effectsFrom position: Int) {
        guard let caller else { return }
        if charges.last?.effects.upperBound != position
            || TextKey.compare(bytesOf: charges[charges.count - 1].caller, caller) != 0
        {
            charges.append(Work.Charge(caller: caller, effects: position..<position))
        }
        let last = charges.count - 1
        charges[last].effects = charges[last].effects.lowerBound..<effects.list.count
        if work > Work.ordinary { charges[last].work += work }
    }

    /// If true, whatever can wait must be left to a later entry.
    public var isWorkSpent: Bool { work >= limits.workPerEntry && !replays(.unslicedWork) }

    /// Marks a point at which the entry may stop early or has forgotten something, and returns
    /// `condition`.
    ///
    /// Parley does not promise where an entry stops. The simulator's reference model therefore
    /// passes the same points in the same order, and reads the decisions from `earlyStops`.
    @inline(__always)
    package mutating func stops(if condition: Bool) -> Bool {
        if condition { earlyStops.append(stopPointCount) }
        stopPointCount += 1
        return condition
    }

    package mutating func stopsIfWorkIsSpent() -> Bool { stops(if: isWorkSpent) }
}

extension AppliedEntry {
    /// Up to this many keys, searching for a duplicate is faster than sorting.
    private static var maxSearchedKeys: Int { 64 }

    package mutating func recordChange(of service: UInt8, _ key: String) {
        recordChange(of: ServiceKey(service, TextKey(key)))
    }

    @inline(__always)
    package mutating func recordChange(of key: ServiceKey) {
        let start = changed.count > Self.maxSearchedKeys ? changed.count - 1 : 0
        for index in start..<changed.count where changed[index].key.hasSamePrefix(as: key.key) {
            if changed[index] == key { return }
        }
        if changed.isEmpty { changed.reserveCapacity(16) }
        changed.append(key)
    }

    /// Has each key once, however many commands touch it.
    package var changedKeys: [ServiceKey] {
        guard changed.count > Self.maxSearchedKeys else { return changed }
        return changed.sorted().reduce(into: []) { if $0.last != $1 { $0.append($1) } }
    }

    /// Records a change in the size of the state, if the entry is metered.
    package mutating func meter(
        _ bytes: Int, of service: UInt8, keys: @autoclosure () -> [TextKey],
        isTransient: @autoclosure () -> Bool = false, sourceCreator: String? = nil
    ) {
        guard isMetered, bytes != 0 else { return }
        stateChanges.append(
            StateChange(
                service: service, keys: keys(), bytes: bytes, isTransient: isTransient(),
                caller: caller ?? sourceCreator, sourceCreator: sourceCreator, isJobWork: isJobWork)
        )
    }
}

/// A change in the size of the state, made by one entry under one key.
package struct StateChange: Equatable, Sendable {
    package let service: UInt8
    /// The keys that the change may belong to; empty if the service does not report them.
    package let keys: [TextKey]
    /// Negative if memory was freed.
    package let bytes: Int
    /// The memory is released without a command, as for an idempotency key or a waiting request.
    package var isTransient = false
    /// The caller of the command that made the change.
    package var caller: String?
    /// Set for the jobs of a source.
    package var sourceCreator: String?
    package var isJobWork = false
}

extension StateChange {
    package init(freeing bytes: Int, of service: UInt8, key: TextKey?) {
        self.init(service: service, keys: key.map { [$0] } ?? [], bytes: -bytes)
    }
}
