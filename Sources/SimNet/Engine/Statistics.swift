/// How a run ended.
public enum Verdict: Equatable, Sendable {
    /// No checker fired, and the healthy majority served its clients and converged.
    case held
    /// A checker found a violation.
    case violated(Violation)
    /// The faults had stopped and a majority was healthy and connected, but it made no progress.
    case stuck(String)
}

/// Counts of one run, or of many together.
public struct Statistics: Equatable, Sendable {
    /// Steps of nodes.
    public var events: UInt64 = 0
    /// Commands in the entries that were committed and applied. A batch or a bulk counts as one.
    package var commands: UInt64 = 0
    /// Faults that took effect, indexed by the fault's raw value.
    public var faults = [UInt64](repeating: 0, count: Fault.allCases.count)
    /// Steps that took a rare path, indexed by the mark's raw value.
    public var marks = [UInt64](repeating: 0, count: Mark.allCases.count)
    /// Comparisons that each checker made, in the order of the checkers.
    public var checkers: [Count] = []
    /// Histories that a checker could not decide within its search limit.
    public var undecidedHistories: UInt64 = 0
    /// The requests that nodes received from clients, by kind.
    public var requests: [Count] = []
    /// The responses and events that nodes sent to clients, by kind.
    public var responses: [Count] = []
    /// The errors that nodes reported to clients.
    public var errors: [Count] = []
    /// The events that nodes received, by kind.
    package var nodeEvents: [Count] = []
    /// The part of `responses` that nodes sent in a step that installed a snapshot.
    package var snapshotResponses: [Count] = []
    package var mechanisms: [Mechanism] = []

    package init() {}

    /// Something that is always on in production, with the number of runs to which it applies, in
    /// which it was on, and in which it did something.
    package struct Mechanism: Equatable, Sendable {
        package let name: String
        package var applies, on, acted: Int

        package init(name: String, applies: Int, on: Int, acted: Int) {
            self.name = name
            self.applies = applies
            self.on = on
            self.acted = acted
        }
    }

    /// The name of a checker or a kind of message, and its count.
    public struct Count: Equatable, Sendable {
        public var name: String
        public var count: UInt64

        package init(name: String, count: UInt64) {
            self.name = name
            self.count = count
        }
    }

    package mutating func count(_ fault: Fault) { faults[Int(fault.rawValue)] += 1 }

    /// Counts a rare path that the world itself detected.
    package mutating func count(mark: Mark) { marks[Int(mark.rawValue)] += 1 }

    /// Counts the rare paths of one step.
    package mutating func count(_ marks: MarkSet) {
        for mark in marks { count(mark: mark) }
    }

    /// The names of all marks, faults, checkers and kinds of messages whose count is zero.
    public var unhit: [(name: String, missing: [String])] {
        [
            ("marks", Mark.allCases.filter { marks[Int($0.rawValue)] == 0 }.map { "\($0)" }),
            ("faults", Fault.allCases.filter { faults[Int($0.rawValue)] == 0 }.map { "\($0)" }),
            ("checkers", checkers.filter { $0.count == 0 }.map(\.name)),
            ("requests", requests.filter { $0.count == 0 }.map(\.name)),
            ("responses", responses.filter { $0.count == 0 }.map(\.name)),
            ("errors", errors.filter { $0.count == 0 }.map(\.name)),
            ("inputs", nodeEvents.filter { $0.count == 0 }.map(\.name)),
        ]
    }

    public mutating func add(_ other: Statistics) {
        events += other.events
        commands += other.commands
        for index in faults.indices { faults[index] += other.faults[index] }
        for index in marks.indices { marks[index] += other.marks[index] }
        undecidedHistories += other.undecidedHistories
        checkers.add(other.checkers)
        requests.add(other.requests)
        responses.add(other.responses)
        snapshotResponses.add(other.snapshotResponses)
        errors.add(other.errors)
        nodeEvents.add(other.nodeEvents)
        guard !mechanisms.isEmpty else { return mechanisms = other.mechanisms }
        for (index, row) in other.mechanisms.enumerated() {
            mechanisms[index].applies += row.applies
            mechanisms[index].on += row.on
            mechanisms[index].acted += row.acted
        }
    }
}

extension [Statistics.Count] {
    /// Adds the counts with equal names, which are usually at the same position.
    fileprivate mutating func add(_ others: [Statistics.Count]) {
        for (position, other) in others.enumerated() {
            let isAligned = position < count && self[position].name == other.name
            if let index = isAligned ? position : firstIndex(where: { $0.name == other.name }) {
                self[index].count += other.count
            } else {
                append(other)
            }
        }
    }
}
