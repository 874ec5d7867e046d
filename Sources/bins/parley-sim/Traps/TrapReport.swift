import ProgramKit
import SimNet

@preconcurrency import Glibc

/// Explains a trap, in the process by which `CrashGuard` replaces the one that trapped.
struct TrapReport {
    /// Not an option for users. The arguments after it are those of `init`.
    static let option = "--after-trap"

    /// The seed or event, and then the offsets of the call stack.
    private let numbers: [UInt64]
    /// The command that reproduces the trap.
    private let replay: String
    /// The arguments of a `replay` without its seed or of a `run-scenario`. Empty for other runs.
    private let repetition: [String]

    /// Takes the numbers with commas, the command and the options of `CrashGuard.install`, and its
    /// `repetition`. Options of `-` stand for nil.
    init?(_ arguments: [String]) {
        guard arguments.count >= 4, arguments[0] == Self.option else { return nil }
        numbers = arguments[1].split(separator: ",").compactMap { UInt64($0) }
        guard let seed = numbers.first else { return nil }
        replay = arguments[2] + (arguments[3] == "-" ? "" : " \(seed)\(arguments[3])")
        repetition = Array(arguments.dropFirst(4))
    }

    /// Returns the exit code.
    func run() -> Int32 {
        // Standard output may be for JSON.
        dup2(2, 1)
        // A process that was started from a signal handler inherits its blocked signals.
        var emptySet = sigset_t()
        sigemptyset(&emptySet)
        sigprocmask(SIG_SETMASK, &emptySet, nil)
        printStack(CallStack(offsets: Array(numbers.dropFirst())))
        print("  commit:  \(buildCommit)")
        print("replay:  \(replay)")
        var arguments = Arguments(repetition.dropFirst())
        switch repetition.first {
        case "replay":
            arguments = Arguments(["\(numbers[0])"] + repetition.dropFirst())
            try? ReplayCommand(&arguments).explainTrap()
        case "run-scenario": try? ScenarioCommand(&arguments).explainTrap()
        default: break
        }
        return 4
    }

    private func printStack(_ stack: CallStack) {
        if let reason = stack.reason { print("  reason:  \(reason)") }
        guard let first = stack.frames.first else { return }
        if let statement = first.statement { print("  source:  \(statement)") }
        // A closure that was inlined has no name.
        let callers = stack.frames.dropFirst().filter { $0.function != "??" }
        for (depth, frame) in ([first] + callers.prefix(7)).enumerated() {
            let place = frame.line > 0 ? "\(frame.place), " : ""
            print("  \(depth == 0 ? "at:  " : "from:")    \(place)\(frame.function)")
        }
        if first.line == 0 {
            print("This build has no line numbers. 'make replay OPTIMIZE=1' uses one that has.")
        }
    }
}

/// Repeats a run that traps in a worker process, and prints the step that trapped and the events
/// before it.
func repeatUntilTrap(_ run: some Traceable, replay: String) {
    let stepMark = "step "
    let pool = WorkerPool(jobs: 1) { _, note in
        nonisolated(unsafe) let note = note
        var run = run
        run.observeSteps { note(stepMark + $0) }
        runTraced(&run) { note($0.joined(separator: "\n")) }
        return ""
    }
    defer { pool.close() }
    var reply = WorkerPool.Reply()
    pool.work {
        $0 == 0 ? "" : nil
    } onReply: {
        reply = $1
        return false
    }
    guard reply.answer == nil else { return print("\nThe run did not trap when it was repeated.") }
    // The trace lacks the steps of the event that trapped. A client or a checker may trap, too.
    let steps = reply.notes.reversed().prefix { $0.hasPrefix(stepMark) }.reversed()
        .map { String($0.dropFirst(stepMark.count)) }
    let lines = reply.notes.filter { !$0.hasPrefix(stepMark) }
        .flatMap { $0.split(separator: "\n").map(String.init) }
    if let step = steps.last { print("\nThe step that trapped:\n  \(step)") }
    printExcerpt(FailureExcerpt(of: lines + steps, message: steps.last ?? ""), replay: replay)
}
