/// How many seeds of each subject have run, and how many of them have reached its facts.
package struct SubjectCoverage: Sendable {
    package struct Row: Sendable {
        package let subject: Subject
        package fileprivate(set) var seeds = 0
        /// The steps of nodes in these seeds.
        package fileprivate(set) var events: UInt64 = 0
        /// For each of the subject's facts, the number of seeds that have reached it.
        package fileprivate(set) var reached: [Int]

        /// The facts that too few of the seeds have reached.
        package var missedFacts: [String] {
            zip(subject.facts, reached).filter { $1 * Subject.factsInOneOf < seeds }.map(\.0)
        }
    }

    /// In the order of the table.
    package private(set) var rows = Subject.all.map {
        Row(subject: $0, reached: $0.facts.map { _ in 0 })
    }

    package init() {}

    package mutating func add(_ run: RunResult) {
        // A second subject of faults, which stands between these, may have been overridden.
        let names = [run.options.subjects.first, run.options.subjects.last]
        for index in rows.indices where names.contains(rows[index].subject.name) {
            rows[index].seeds += 1
            rows[index].events += run.statistics.events
            for (position, fact) in rows[index].subject.facts.enumerated()
            where run.statistics.count(of: fact) ?? 0 > 0 {
                rows[index].reached[position] += 1
            }
        }
    }
}

extension Statistics {
    /// How often a run has reached a fact; nil if there is none of that name.
    ///
    /// A fact is a mark, a fault, a checker, or a kind of request, response or error, by its name in
    /// `parley-sim run --stats`. `snapshot:` before a response counts it only if a snapshot has
    /// caused it.
    package func count(of fact: String) -> UInt64? {
        if let mark = Self.markNames.firstIndex(of: fact) { return marks[mark] }
        if let fault = Self.faultNames.firstIndex(of: fact) { return faults[fault] }
        let response = fact.trimmingPrefix("snapshot:")
        let lists =
            response == fact ? [checkers, requests, responses, errors] : [snapshotResponses]
        return lists.joined().first { $0.name == response }?.count
    }

    private static let markNames = Mark.allCases.map { "\($0)" }
    private static let faultNames = Fault.allCases.map { "\($0)" }
}
