import ProgramKit
import Protocols

/// The options of `parley-bench steps`.
struct StepsOptions: BenchOptions {
    var states: [String] = []
    var row = ""
    var size: Int?
    var limit: Int?

    static let usage = """
        Usage: parley-bench steps [STATE...] [--row NAME] [--size N] [--limit MS]

        Builds the worst state for each command and query, at the usual size and at ten times that,
        and prints the longest step of a node in milliseconds of CPU time: for the request alone, in
        a batch, in a batch that fails at its end, in a bulk, and in a bulk of such failing batches.
        The last column is the work counted for the request alone, divided by its CPU time.
        A full run fails if a command or query has no row.

          STATE        only the states whose names begin with this, such as lock or queue-jobs
          --row NAME   only the rows whose names begin with this
          --size N     build each state once, with N items
          --limit MS   fail if a step takes longer
        """

    static var table: [BenchOption<Self>] {
        [
            .string("--row", \.row), .number("--size", \.size, in: 4...1_000_000),
            .number("--limit", \.limit, in: 1...1_000_000),
        ]
    }

    mutating func addOperand(_ argument: String) throws(UsageError) {
        guard StepState.all.contains(where: { $0.name.hasPrefix(argument) }) else {
            throw .unknown(argument)
        }
        states.append(argument)
    }
}

/// Finds the longest step that each command and query can cause.
///
/// It runs one node, without snapshots or I/O. A faster processor raises the ratio of the counted
/// work to the CPU time. These rows are expected to be far from its median:
///
/// - Disconnections, and the expiry of sessions, watches and history: no request causes them, so
///   nobody is charged.
/// - Catching up on a room's history, and calls of federated clusters: they have their own limits.
/// - Revocations: only operators send them, and they are never delayed.
/// - Single commands among thousands of uploads or sources: the time includes periodic scans.
/// - The first write to a huge lock, queue, room or image: the rows share their state, so that
///   write copies it.
/// - Waiting for a lock, purging dead letters, defining a source, waking watchers, expiring values,
///   and long lists: each item counts a whole microsecond or two, which overcharges them.
enum StepsBench {
    /// Combinations are shortened to about this much work, which shows whether they are sliced.
    private static let maxNanoseconds: Int64 = 200_000_000
    /// The size limit of a request.
    private static let maxBytes = EdgeLimits().maximumMessageBytes

    static func run(_ options: StepsOptions) throws -> Bool {
        let table = ResultTable([
            "milliseconds": -44, "size": 8, "alone": 8, "batch": 8, "failing": 8, "bulk": 8,
            "nested": 8, "charge": 8,
        ])
        var coverage = StepCoverage()
        var isValid = true
        var expensive: [(name: String, ratio: Double)] = []
        var worst = (time: Int64(0), name: "")
        for state in StepState.all
        where options.states.isEmpty || options.states.contains(where: state.name.hasPrefix) {
            for size in options.size.map({ [$0] }) ?? [state.size, 10 * state.size] {
                var base = TimedNode()
                for row in state.build(&base, size) where row.name.hasPrefix(options.row) {
                    let name = "\(state.name): \(row.name)"
                    var timed = row.freesState ? TimedNode() : base
                    if row.freesState { _ = state.build(&timed, size) }
                    timed.measure(row.perform)
                    if timed.hasFailed, !row.isFailureExpected {
                        Output.error("\(name) got \(timed.record.reply as Any)")
                        isValid = false
                    }
                    coverage.record(timed, after: base.node.base.state.applied.index)
                    let combined = row.message.map { combine($0, upTo: size, in: base) }
                    let times = [timed.record.longest] + (combined ?? [nil, nil, nil, nil])
                    let ratio =
                        Double(timed.record.work) * 1_000 / Double(max(timed.record.total, 1))
                    if timed.record.total >= 1_000_000 {
                        expensive.append(("\(name), \(size)", ratio))
                    }
                    table.printRow(
                        [name, "\(size)"] + times.map { $0.map { milliseconds($0, 1) } ?? "-" } + [
                            rounded(ratio)
                        ])
                    for case let time? in times where time > worst.time { worst = (time, name) }
                }
            }
        }
        guard !worst.name.isEmpty else { throw BenchFailure("no row begins with \(options.row)") }
        if options.states.isEmpty, options.row.isEmpty, !coverage.missing.isEmpty {
            throw BenchFailure("no row for these types and tags: \(coverage.missing.sorted())")
        }
        reportOutliers(expensive)
        Output.line("The longest step took \(milliseconds(worst.time, 1)) ms (\(worst.name)).")
        return isValid && options.limit.map { worst.time <= $0 * 1_000_000 } ?? true
    }

    private static func rounded(_ ratio: Double) -> String { "\((ratio * 100).rounded() / 100)" }

    private static func reportOutliers(_ rows: [(name: String, ratio: Double)]) {
        guard !rows.isEmpty else { return }
        let median = rows.map(\.ratio).sorted()[rows.count / 2]
        Output.line(
            "The \(rows.count) rows of at least 1 ms have a median charge of \(rounded(median)).")
        for row in rows where !(median / 4...median * 4).contains(row.ratio) {
            Output.line("  More than four times off: \(row.name) (\(rounded(row.ratio)))")
        }
    }

    /// The longest step of each combination; nil for those that a node does not accept.
    private static func combine(
        _ message: (Int) -> ServiceMessage, upTo size: Int, in base: TimedNode
    ) -> [Int64?] {
        func measure(_ request: ServiceMessage) -> TimedNode {
            var timed = base
            timed.measure { $0.ask(request) }
            return timed
        }
        func repeated(_ message: (Int) -> ServiceMessage, upTo count: Int) -> [ServiceMessage] {
            let fitting = maxBytes / message(0).encoded().count
            return (0..<max(1, min(count, size, fitting, Bulk.maximumCount))).map(message)
        }
        func bulk(_ operations: [ServiceMessage]) -> Int64? {
            let timed = measure(ServiceMessage(Bulk(operations.map { .message($0) })))
            guard case .results(let results)? = timed.lastAnswer?.bulkAnswer else { return nil }
            return results.items[0].error == nil ? timed.record.longest : nil
        }
        let operations = repeated(message, upTo: .max)
        let grants = Services.traits(of: operations[0]).grantsResource
        var commands = Array(operations.prefix(grants ? Bulk.maxGrants : Batch.maximumCount))
        var batch = measure(ServiceMessage(Batch(commands)))
        if case .stopped(let index, _)? = batch.lastAnswer?.batchAnswer {
            commands = Array(commands.prefix(max(1, index)))
            batch = measure(ServiceMessage(Batch(commands)))
        }
        guard batch.lastAnswer != nil else { return [nil, nil, bulk(operations), nil] }
        let failure = ServiceMessage.cache("absent", .remove(ifVersion: nil))
        let failing = ServiceMessage(Batch(commands.prefix(Batch.maximumCount - 1) + [failure]))
        let failed = measure(failing).record
        let batches = Int(maxNanoseconds / max(1, failed.total))
        // If a single batch takes that long, a bulk of them shows nothing new.
        guard batches > 0 else { return [batch.record.longest, failed.longest, nil, nil] }
        return [
            batch.record.longest, failed.longest, bulk(operations),
            bulk(repeated({ _ in failing }, upTo: batches + 1)),
        ]
    }
}

extension TimedNode {
    /// Records the steps of `perform`, and those of the work that it leaves for later.
    fileprivate mutating func measure(_ perform: (inout TimedNode) -> Void) {
        // The first write after a copy duplicates tables that a real node never shares.
        submit(.cache("absent", .remove(ifVersion: nil)))
        record = Record()
        perform(&self)
        run(for: .milliseconds(600))
    }

    /// True if the reply shows that a row did not do what it is meant to measure.
    fileprivate var hasFailed: Bool {
        func isFailure<S: Service>(_ answer: ServiceMessage, of _: S.Type) -> Bool {
            answer.answer(of: S.self).map(S.isSuccess) != true
        }
        if case .serviceFailed? = record.reply { return true }
        guard let answer = lastAnswer else {
            guard let request = record.request else { return false }
            return RequestError.allCases.contains { request.failure($0) == record.reply }
        }
        guard let service = Services.empty.type(of: answer.service) else { return false }
        return (!answer.isQuery || answer.service == Chat.number) && isFailure(answer, of: service)
    }
}
