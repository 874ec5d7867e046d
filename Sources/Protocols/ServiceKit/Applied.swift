/// The entry that is being applied: what services learn of it, and what they have to say besides
/// their answer.
public struct Applied: Sendable {
    /// Where it stands in the log.
    public let index: LogIndex
    /// Its cluster time.
    public let stamp: ClusterTime
    /// How often the cluster was founded anew from a backup.
    public let epoch: UInt64
    /// The version that the cluster speaks. What an entry does may change with that alone: while members are
    /// updated, and when a log is read again, all must come to one state.
    public let version: UInt32
    /// The voting members.
    public internal(set) var members: [Member] = []
    /// Names the command.
    public package(set) var ticket: Ticket
    /// Whose token asked for the command; see `Command.caller`.
    public package(set) var caller: String?
    /// Bounds of the state.
    public let limits: StateLimits
    /// What the node learns, in order; those of earlier entries may stand before.
    public package(set) var effects: [StateEffect]
    /// Where those of this entry begin.
    package let firstEffect: Int
    /// The rare paths that were taken.
    public package(set) var marks = MarkSet()
    /// The answers to commands that have waited.
    package var settled: [Settled] = []
    /// What the entry may have changed, for clients that watch it. Services add what ends by itself.
    package var changed: [ServiceKey] = []
    /// The node wants to know who makes the state grow; see `StateLedger`. Results do not depend on it.
    package var isMetered = false
    package var stateChanges: [StateChange] = []

    package init(
        index: LogIndex, stamp: ClusterTime, epoch: UInt64, version: UInt32, members: [Member] = [],
        ticket: Ticket, caller: String? = nil, limits: StateLimits, effects: [StateEffect],
        firstEffect: Int, marks: MarkSet = MarkSet(), settled: [Settled] = [],
        changed: [ServiceKey] = [], isMetered: Bool = false, stateChanges: [StateChange] = []
    ) {
        self.index = index
        self.stamp = stamp
        self.epoch = epoch
        self.version = version
        self.members = members
        self.ticket = ticket
        self.caller = caller
        self.limits = limits
        self.effects = effects
        self.firstEffect = firstEffect
        self.marks = marks
        self.settled = settled
        self.changed = changed
        self.isMetered = isMetered
        self.stateChanges = stateChanges
    }

    package struct Settled: Sendable {
        package let ticket: Ticket
        package let answer: [UInt8]
    }

    /// The number after `last` for something that counts up, such as a version.
    ///
    /// A later epoch begins far above all that an earlier one can have given, so that nothing from a
    /// lost future is ever taken for good.
    public func number(after last: UInt64) -> UInt64 { max(last + 1, epoch << 40 + 1) }

    /// Goes on to the number after `last`.
    package func count(_ last: inout UInt64) -> UInt64 {
        last = number(after: last)
        return last
    }

    /// A number greater than all that earlier entries gave: the token by which others tell the
    /// present holder of a lock from earlier ones.
    public var fence: UInt64 { epoch << 40 + index.rawValue }

    /// The session that the entry opens. A client may still use one that was opened after the backup from
    /// which the cluster began anew: no other session gets its number.
    package var newSession: SessionID { SessionID(version >= 7 ? fence : index.rawValue) }

    /// Answers a command that has waited.
    public mutating func settle(_ ticket: Ticket, _ answer: some Wire) {
        settled.append(Settled(ticket: ticket, answer: answer.encoded()))
    }
}

extension Applied {
    /// Notes by how many bytes the state has changed, if the node keeps a ledger.
    package mutating func meter(
        _ bytes: Int, of service: UInt8, keys: @autoclosure () -> [TextKey],
        isTransient: @autoclosure () -> Bool = false
    ) {
        guard isMetered, bytes != 0 else { return }
        stateChanges.append(
            StateChange(service: service, keys: keys(), bytes: bytes, isTransient: isTransient()))
    }
}

/// By how many bytes an entry changed the state under one key.
package struct StateChange: Equatable, Sendable {
    package let service: UInt8
    /// The keys that the change may belong to; none if the service does not say.
    package let keys: [TextKey]
    /// Negative if memory was freed.
    package let bytes: Int
    /// The memory is freed again without a command: an idempotency key, or a request that waits.
    package var isTransient = false
}
