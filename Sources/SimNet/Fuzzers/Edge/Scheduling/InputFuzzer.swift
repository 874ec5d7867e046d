/// Runs an event loop around `InputScheduler`, and checks how long its clients wait.
///
/// - Every input is parsed once, after the earlier ones of its caller and size.
/// - The loop returns to its other duties after 25 ms of parsing.
/// - However many connections a caller has, it delays another's input by two turns.
/// - While others need the node, a caller's expensive inputs take only its share of the time.
/// - Nobody else is held back, and the loop neither oversleeps nor spins.
struct InputFuzzer {
    private struct Input {
        let connection: ConnectionID
        let caller: Int
        let isLarge: Bool
        let cost: Interval
        var isClosed = false
        /// The callers of the waiting inputs that went first while this one was due.
        var overtakers: [Int] = []

        func isOrdered(with other: Input) -> Bool {
            caller == other.caller && isLarge == other.isLarge
        }
    }

    private struct Caller {
        let name: String?
        var activeAt = Instant.zero
        /// Its last expensive input that was parsed while its share applied.
        var expense = (at: Instant.zero, cost: Interval.zero)
    }

    private var prng: Prng
    private var scheduler: InputScheduler
    /// In percent; 0 for no limit.
    private let share: Int64
    private let lendsSpareWork: Bool
    private var callers = ["eve", "ann", "ben", nil].map { Caller(name: $0) }
    /// Oldest first.
    private var waiting: [Input] = []
    private var now = Instant.zero + .seconds(10)
    private var iterationStart = Instant.zero
    private var inputCount: UInt32 = 0

    private static let maxPause = Interval.milliseconds(500)

    private init(_ seeded: Prng) {
        prng = seeded
        var limits = NodeLimits.production
        limits.callerWork = prng.oneOf([0, 1, 20, 100])
        limits.lendsSpareWork = prng.oneIn(2)
        let access: AccessMode = prng.oneIn(5) ? prng.oneOf([.open, .watch]) : .closed
        scheduler = InputScheduler(limits: limits, access: access)
        share = access == .closed ? Int64(limits.callerWork) : 0
        lendsSpareWork = limits.lendsSpareWork
    }

    static func run(_ prng: Prng) throws(Violation) {
        var fuzzer = InputFuzzer(prng)
        for _ in 0..<20 {
            try fuzzer.poll()
            try fuzzer.sleep(atMost: .milliseconds(fuzzer.prng.oneOf([0, 1, 30, 2_000])))
        }
        for _ in 0...2 * fuzzer.waiting.count { try fuzzer.sleep(atMost: .seconds(60)) }
        try require(fuzzer.waiting.isEmpty, "\(fuzzer.waiting) are never parsed")
        try expect(fuzzer.scheduler.deadline, nil, "the deadline of an idle loop")
    }

    private var isBusy: Bool { now - iterationStart >= .milliseconds(25) }

    /// From this time on, nothing that its caller has done justifies a wait.
    private func dueAt(_ input: Input) -> Instant {
        input.isLarge ? callers[input.caller].expense.at + Self.maxPause : .zero
    }

    private mutating func poll() throws(Violation) {
        iterationStart = now
        for _ in 0..<prng.oneOf([0, 1, 1, 3, 12]) {
            inputCount += 1
            let input = Input(
                connection: ConnectionID(slot: inputCount, generation: 1),
                caller: prng.oneIn(2) ? 0 : prng.int(in: callers.indices), isLarge: prng.oneIn(2),
                cost: .microseconds(prng.oneOf([10, 1_000, 5_000, 30_000])))
            let mayWait =
                isBusy || dueAt(input) > now || waiting.contains { $0.isOrdered(with: input) }
            waiting.append(input)
            let turn = scheduler.submit(
                input.connection, of: callers[input.caller].name,
                bytes: input.isLarge ? 64 << 10 : 1_000, at: now)
            try require(turn != nil || mayWait, "\(input) waits without a reason")
            if let turn { try parse(turn) }
        }
        for index in waiting.indices where prng.oneIn(16) { waiting[index].isClosed = true }
        scheduler.endIteration()
    }

    private mutating func sleep(atMost interval: Interval) throws(Violation) {
        let deadline = scheduler.deadline ?? .distantFuture
        for input in waiting {
            try require(deadline <= max(now, dueAt(input)), "the loop sleeps while \(input) waits")
        }
        now = max(now, min(deadline, now + interval))
        // Other timers wake the loop too.
        guard deadline <= now || prng.oneIn(4) else { return }
        iterationStart = now
        while let turn = scheduler.next(at: now) {
            try countOvertaking(by: turn.connection)
            try parse(turn)
        }
        try require(isBusy || scheduler.deadline ?? .distantFuture > now, "the loop spins")
        scheduler.endIteration()
    }

    private mutating func countOvertaking(by connection: ConnectionID) throws(Violation) {
        guard let caller = waiting.first(where: { $0.connection == connection })?.caller else {
            return
        }
        for (index, input) in waiting.enumerated()
        where input.connection != connection && dueAt(input) <= now
            && !waiting[..<index].contains(where: { $0.isOrdered(with: input) })
        {
            try require(
                input.overtakers.count { $0 == caller } < 2, "caller \(caller) starves \(input)")
            waiting[index].overtakers.append(caller)
        }
    }

    private mutating func parse(_ turn: InputScheduler.Turn) throws(Violation) {
        guard let index = waiting.firstIndex(where: { $0.connection == turn.connection }) else {
            throw Violation(EdgeFuzzer.name, "\(turn.connection) gets a turn without input")
        }
        let input = waiting.remove(at: index)
        try require(
            !waiting[..<index].contains { $0.isOrdered(with: input) },
            "\(input) overtakes an earlier input of its caller")
        try require(!isBusy, "an iteration still parses after \(now - iterationStart)")
        let name = callers[input.caller].name
        let expense = callers[input.caller].expense
        try require(
            dueAt(input) <= now || expense.cost * 100 <= (now - expense.at) * share,
            "\(input) exceeds a share of \(share) % after \(expense)")
        if name != nil { callers[input.caller].activeAt = now }
        guard !input.isClosed else { return }
        let isAlone = callers.allSatisfy { $0.name == name || now - $0.activeAt >= .seconds(1) }
        if share > 0, input.isLarge, input.cost >= .milliseconds(5), !(lendsSpareWork && isAlone) {
            callers[input.caller].expense = (now, input.cost)
        }
        // The thread is sometimes preempted, which is not the caller's fault.
        now = now + input.cost + .milliseconds(prng.oneIn(10) ? 20 : 0)
        scheduler.finish(turn, cpuTime: turn.isCharged ? input.cost : nil, at: now)
    }
}
