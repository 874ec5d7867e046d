import ProgramKit
import Protocols

/// The options of `parley-bench jobs`.
struct JobsOptions: BenchOptions {
    var jobs = Queues.maxLength

    static let usage = """
        Usage: parley-bench jobs [--jobs N]

        Times the state machine of a queue with N jobs and with a tenth of them, in
        nanoseconds per operation, and prints the ratio. The jobs are in groups of ten,
        or one group with a tenth of them is ahead of all others.

          --jobs N   the larger size (default 1000000)
        """

    static var table: [BenchOption<Self>] {
        [.number("--jobs", \.jobs, in: 10_000...Queues.maxLength)]
    }
}

/// Shows how the cost of receiving, looking up and listing jobs grows with the size of a queue.
enum JobsBench {
    static func run(_ options: JobsOptions) -> Bool {
        let small = options.jobs / 10
        let large = options.jobs
        let table = ResultTable(["nanoseconds": -46, "a tenth": 10, "all": 10, "ratio": 8])
        for isSkewed in [false, true] {
            let shape = isSkewed ? "one group ahead" : "groups of ten"
            let times = [small, large].map { measure(jobs: $0, isSkewed: isSkewed) }
            for (few, many) in zip(times[0], times[1]) {
                table.printRow([
                    "\(shape): \(few.name) ", fixed(few.time, 0), fixed(many.time, 0),
                    fixed(many.time / few.time, 2),
                ])
            }
        }
        return true
    }

    private static func measure(jobs: Int, isSkewed: Bool) -> [(name: String, time: Double)] {
        var fixture = Fixture(jobs: jobs, isSkewed: isSkewed)
        var prng = Prng(seed: 1)
        var times = [("look up", median { fixture.query(.job(1 + prng.below(fixture.lastID))) })]
        for state in [JobState.ready, .delayed, .active, .dead, .done] {
            let time = median {
                // Start early enough for a full page.
                let after = prng.below(fixture.lastID / (state == .ready ? 2 : 10))
                fixture.query(.jobs(state, after: after, limit: 10))
            }
            times.append(("list 10 that are \(state)", time))
        }
        let cycle = median {
            let receipt = fixture.receive()
            fixture.apply(.acknowledge([receipt]))
            fixture.send()
        }
        return times + [("receive, ack and send", cycle)]
    }

    /// The median time of an operation, over rounds of 100.
    private static func median(_ operation: () -> Void) -> Double {
        let times = (0..<51).map { _ in
            let start = monotonicNanoseconds()
            for _ in 0..<100 { operation() }
            return Double(monotonicNanoseconds() - start) / 100
        }
        return times.sorted()[times.count / 2]
    }

    /// One queue, in which 1% of the jobs are in each state other than ready.
    private struct Fixture {
        private var queues = Queues()
        private var index: UInt64 = 0
        private var sent = 0
        private let jobs: Int
        private let isSkewed: Bool
        var lastID: UInt64 { UInt64(jobs) }

        init(jobs: Int, isSkewed: Bool) {
            self.jobs = jobs
            self.isSkewed = isSkewed
            for _ in 0..<jobs { send() }
            for _ in 0..<jobs / 100 {
                apply(.acknowledge([receive()]))
                apply(.fail(receive(), JobFailure(isFinal: true)))
                apply(.giveBack(receive(), delay: .seconds(60)))
                _ = receive()
            }
        }

        mutating func send() {
            var message = NewMessage(Array(#"{"file":"cat.png"}"#.utf8))
            message.options.keep = .seconds(60)
            message.options.group =
                isSkewed && sent < jobs / 10 ? "large" : "customer-\(sent / 10)"
            sent += 1
            apply(.send(message))
        }

        mutating func receive() -> QueueReceipt {
            guard case .done(.received(let found))? = apply(.receive(ReceiveOptions())) else {
                preconditionFailure("a job must be ready")
            }
            return found[0].receipt
        }

        @discardableResult
        mutating func apply(_ command: QueueCommand) -> Reply<QueueAnswer>? {
            index += 1
            var entry = AppliedEntry(
                index: LogIndex(index), stamp: .zero + .microseconds(Int64(index)),
                version: NodeConfiguration.newestVersion,
                ticket: Ticket(session: SessionID(1), sequence: index), limits: StateLimits())
            return try? queues.apply(command, to: "jobs", &entry)
        }

        func query(_ query: QueueQuery) {
            Micro.blackHole(queues.answer(query, of: "jobs", at: .zero).encoded().count)
        }
    }
}
