import Glibc
import Protocols
import SimNet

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
    /// Results that finished before those of earlier seeds.
    private var waiting: [UInt64: RunResult] = [:]
    private let start = seconds()
    /// No seed is started after this time. Nil without `--wall`.
    private let end: Double?
    private let line: StatusLine

    init(_ arguments: RunArguments) {
        self.arguments = arguments
        next = arguments.seeds.lowerBound
        end = arguments.wall.map { [start] in start + Double($0.milliseconds) / 1_000 }
        line = StatusLine(isLogged: end != nil)
    }

    /// Blocks until every thread is done.
    func run() {
        CrashGuard.arm(command: "\(program) replay", options: arguments.setting.options)
        Interrupt.expect()
        onThreads(arguments.jobs) { self.work() }
        line.clear()
    }

    private func work() {
        while let seed = lock.held({ takeSeed() }) {
            CrashGuard.enter(seed)
            let result = arguments.setting.run(seed)
            lock.held { add(seed, result) }
        }
        CrashGuard.enter(nil)
    }

    private func takeSeed() -> UInt64? {
        guard !isStopped, !Interrupt.hasCome, next < arguments.seeds.upperBound,
            seconds() < end ?? .infinity
        else {
            return nil
        }
        next += 1
        return next - 1
    }

    private func add(_ seed: UInt64, _ result: RunResult) {
        waiting[seed] = result
        if result.verdict != .held, !arguments.keepGoing { isStopped = true }
        while let ready = waiting.removeValue(
            forKey: arguments.seeds.lowerBound + UInt64(total.seeds))
        {
            guard arguments.keepGoing || total.failures.isEmpty else { break }
            total.add(ready)
            if ready.verdict != .held, arguments.keepGoing, !arguments.json {
                line.clear()
                printFailure(ready)
            }
        }
        if total.seeds > 0 { line.show(progress()) }
    }

    private func progress() -> String {
        let now = seconds()
        let (done, all, failed) = (total.seeds, arguments.seeds.count, total.failures.count)
        let rate = Double(done) / max(now - start, 0.001)
        let left = min(
            Double(all - done) / max(rate, 0.001), end.map { max(0, $0 - now) } ?? .infinity)
        return "\(done)\(end == nil ? " of \(all)" : "") seeds, \(Int(rate)) a second, "
            + "\(Int(left)) s left" + (failed > 0 ? ", \(failed) failed" : "")
    }
}

/// Handles Ctrl-C. The first one lets the running seeds finish, so that a summary can be printed.
/// The second exits at once and lists the running seeds, since one of them may be stuck in a step.
enum Interrupt {
    private nonisolated(unsafe) static var flag: sig_atomic_t = 0
    static var hasCome: Bool { flag != 0 }

    static func expect() {
        signal(SIGINT) { _ in
            Interrupt.flag = 1
            signal(SIGINT) { _ in
                CrashGuard.tellRunning()
                _exit(130)
            }
        }
    }
}
