import ProgramKit

/// The options of `parley-bench micro`.
struct MicroOptions: BenchOptions {
    var filter = ""
    var rounds = 100
    var isJSON = false

    static let usage = """
        Usage: parley-bench micro [--filter TEXT] [--rounds N] [--json]

        Times codecs and state machines, in nanoseconds per operation. Prints the median
        and the 99th percentile of the rounds.

          --filter TEXT   only the rows whose name contains the text
          --rounds N      rounds per row, after a warm-up (default 100)
          --json          one JSON object instead of the table
        """

    static var table: [BenchOption<Self>] {
        [
            .string("--filter", \.filter),
            .number("--rounds", \.rounds, in: 3...100_000),
            .flag("--json", \.isJSON),
        ]
    }
}

/// Microbenchmarks of codecs and state machines, in nanoseconds per operation.
enum Micro {
    /// One benchmark. `round` performs `operations` operations and returns the elapsed nanoseconds.
    struct Row {
        let name: String
        let operations: Int
        let round: () -> Int64
    }

    struct Result {
        let name: String
        let median: Double
        let p99: Double
    }

    static func run(_ options: MicroOptions) throws(UsageError) -> Bool {
        let filter = options.filter
        let table =
            options.isJSON ? nil : ResultTable(["nanoseconds": -46, "median": 10, "p99": 10])
        var results: [Result] = []
        for factory in factories {
            for row in factory() where filter.isEmpty || row.name.contains(filter) {
                let result = measure(row, options.rounds)
                results.append(result)
                table?.printRow([result.name + " ", fixed(result.median, 1), fixed(result.p99, 1)])
            }
        }
        guard !results.isEmpty else { throw UsageError("no row has \(filter) in its name") }
        if options.isJSON { printResult(of: "micro", json(results)) }
        return true
    }

    private static func measure(_ row: Row, _ rounds: Int) -> Result {
        for _ in 0..<max(3, rounds / 10) { _ = row.round() }
        var times: [Double] = []
        for _ in 0..<rounds { times.append(Double(row.round()) / Double(row.operations)) }
        times.sort()
        let last = times.count - 1
        return Result(
            name: row.name, median: times[last / 2], p99: times[min(last, last * 99 / 100)])
    }

    private static func json(_ results: [Result]) -> JSONFields {
        let rows: [JSONFields] = results.map {
            [
                "name": $0.name, "median": JSONLiteral($0.median, decimals: 1),
                "p99": JSONLiteral($0.p99, decimals: 1),
            ]
        }
        return ["unit": "ns", "results": rows]
    }

    /// A benchmark without per-round setup. `body` must return a value that depends on all of its
    /// work, so that the optimizer cannot remove any.
    static func simple(
        _ name: String, _ operations: Int = 2000, _ body: @escaping () -> Int
    ) -> Row {
        Row(name: name, operations: operations) {
            var sum = 0
            let start = monotonicNanoseconds()
            for _ in 0..<operations { sum &+= body() }
            let end = monotonicNanoseconds()
            blackHole(sum)
            return end - start
        }
    }

    /// Keeps the optimizer from discarding a value.
    @inline(never)
    static func blackHole(_ value: Int) {
        if value == .min { Output.error("") }
    }

    private static var factories: [() -> [Row]] {
        MicroCodecs.factories + MicroMachines.factories + MicroNode.factories
    }
}
