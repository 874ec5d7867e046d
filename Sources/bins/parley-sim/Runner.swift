import SimNet
import Glibc

/// Runs a range of seeds on several threads. The result does not depend on the number of threads.
///
/// Each thread takes the next seed when it finishes one. Results are added up in seed order, and
/// seeds after the first failure count only with `--keep-going`.
final class Runner {
    private let arguments: RunArguments
    private(set) var total = BatchResult()
    private let lock = Lock()
    private var next: UInt64
    private var isStopped = false
    /// The seeds that have started and are not yet in `total`, in order.
    private var started: [UInt64] = []
    /// Results that finished before those of earlier seeds.
    private var pendingResults: [UInt64: RunResult] = [:]
    private let start = seconds()
    /// No seed is started after this time. Nil without `--wall`.
    private let deadline: Double?
    private let statusLine: StatusLine

    init(_ arguments: RunArguments) {
        self.arguments = arguments
        next = arguments.seeds.lowerBound
        deadline = arguments.timeLimit.map { [start] in start + Double($0.milliseconds) / 1_000 }
        statusLine = StatusLine(isLogged: deadline != nil)
    }

    /// Blocks until every thread is done.
    func run(replayCommand: String = "\(program) replay") {
        CrashGuard.install(
            command: replayCommand, options: arguments.settings.options,
            repetition: arguments.settings.repetition)
        Interrupt.installHandler()
        runOnThreads(arguments.jobs) { self.work() }
        statusLine.clear()
    }

    private func work() {
        while let seed = lock.withLock({ takeSeed() }) {
            CrashGuard.setCurrentSeed(seed)
            let result = arguments.settings.run(seed)
            lock.withLock { add(seed, result) }
        }
        CrashGuard.setCurrentSeed(nil)
    }

    private func takeSeed() -> UInt64? {
        while !isStopped, !Interrupt.wasReceived, next < arguments.seeds.upperBound,
            seconds() < deadline ?? .infinity
        {
            defer { next += 1 }
            guard arguments.selects(next) else { continue }
            started.append(next)
            return next
        }
        return nil
    }

    private func add(_ seed: UInt64, _ result: RunResult) {
        pendingResults[seed] = result
        if result.verdict != .held, !arguments.keepGoing { isStopped = true }
        while let first = started.first, let ready = pendingResults.removeValue(forKey: first) {
            started.removeFirst()
            guard arguments.keepGoing || total.failures.isEmpty else { break }
            total.add(ready)
            if ready.verdict != .held, arguments.keepGoing, !arguments.json {
                statusLine.clear()
                printFailure(ready)
            }
        }
        if total.seeds > 0 { statusLine.show(progress()) }
    }

    private func progress() -> String {
        let now = seconds()
        // Skipped seeds count as done.
        let done = Int(next - arguments.seeds.lowerBound) - started.count
        let seedCount = arguments.seeds.count
        let failed = total.failures.count
        let rate = Double(done) / max(now - start, 0.001)
        let remaining = min(
            Double(seedCount - done) / max(rate, 0.001),
            deadline.map { max(0, $0 - now) } ?? .infinity)
        return
            "\(done)\(deadline == nil ? " of \(seedCount)" : "") seeds, \(Int(rate)) per second, "
            + "\(Int(remaining)) s left" + (failed > 0 ? ", \(failed) failed" : "")
    }
}

/// Handles Ctrl-C. The first one lets the running seeds finish, so that a summary can be printed.
/// The second exits at once and lists the running seeds, since one of them may be stuck in a step.
enum Interrupt {
    private nonisolated(unsafe) static var flag: sig_atomic_t = 0
    static var wasReceived: Bool { flag != 0 }

    static func installHandler() {
        signal(SIGINT) { _ in
            Interrupt.flag = 1
            signal(SIGINT) { _ in
                CrashGuard.printRunningSeeds()
                _exit(130)
            }
        }
    }
}
