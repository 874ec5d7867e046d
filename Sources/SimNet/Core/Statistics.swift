/// How a run ended.
public enum Verdict: Equatable, Sendable {
    /// No checker fired, and the core served its clients and converged.
    case held
    /// A checker found a violation.
    case violated(Violation)
    /// The faults had stopped and a majority was healthy and connected, but it did not serve in
    /// time.
    case stuck(String)
}

/// Counts of one run, or of many together.
public struct Statistics: Equatable, Sendable {
    /// Steps of nodes.
    public var events: UInt64 = 0
    /// Faults that took effect, indexed by the fault's raw value.
    public var faults = [UInt64](repeating: 0, count: Fault.allCases.count)
    /// Steps that took a rare path, indexed by the mark's raw value.
    public var marks = [UInt64](repeating: 0, count: Mark.allCases.count)
    /// Comparisons that each checker made, in the order of the checkers.
    public var checkers: [Count] = []

    package init() {}

    /// A checker's name and how many comparisons it made.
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

    /// The names of all marks, faults and checkers whose count is zero.
    public var unhit: [(name: String, missing: [String])] {
        [
            ("marks", Mark.allCases.filter { marks[Int($0.rawValue)] == 0 }.map { "\($0)" }),
            ("faults", Fault.allCases.filter { faults[Int($0.rawValue)] == 0 }.map { "\($0)" }),
            ("checkers", checkers.filter { $0.count == 0 }.map(\.name)),
        ]
    }

    public mutating func add(_ other: Statistics) {
        events += other.events
        for index in faults.indices { faults[index] += other.faults[index] }
        for index in marks.indices { marks[index] += other.marks[index] }
        for count in other.checkers {
            if let index = checkers.firstIndex(where: { $0.name == count.name }) {
                checkers[index].count += count.count
            } else {
                checkers.append(count)
            }
        }
    }
}
