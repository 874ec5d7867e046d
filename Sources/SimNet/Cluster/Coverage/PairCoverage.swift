/// In how many runs each kind of request has met each circumstance.
///
/// There is a row for each kind, such as `queue.send`, and one for each of its options, such as
/// `queue.send+delay`.
package struct PairCoverage: Equatable, Sendable {
    private var runs: [String: [Circumstance: Int]] = [:]
    /// The rows of the fields that were unset at least once. The other fields are not options.
    private var options: Set<String> = []

    package init() {}

    /// All pairs, including those that never occurred, ordered by row.
    package var pairs: [(row: String, circumstance: Circumstance, runs: Int)] {
        options.union(PairOperation.kinds).sorted().flatMap { row in
            Circumstance.allCases.filter { $0.applies(toService: row.prefix { $0 != "." }) }
                .map { (row, $0, runs[row]?[$0] ?? 0) }
        }
    }

    /// Records an operation of a single run.
    mutating func record(_ operation: PairOperation, _ circumstances: Set<Circumstance>) {
        var rows = [operation.kind]
        for (name, isSet) in operation.fields {
            let row = operation.kind + "+" + name
            if isSet { rows.append(row) } else { options.insert(row) }
        }
        let met = Circumstance.allCases.filter { circumstances.contains($0) }.map { ($0, 1) }
        for row in rows { runs[row, default: [:]].merge(met, uniquingKeysWith: max) }
    }

    mutating func add(_ other: PairCoverage) {
        runs.merge(other.runs) { $0.merging($1, uniquingKeysWith: +) }
        options.formUnion(other.options)
    }
}
