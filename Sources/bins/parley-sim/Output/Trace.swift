import ProgramKit
import Protocols
import SimNet

@preconcurrency import Glibc

/// A simulation that can trace its events and effects.
protocol Traceable {
    mutating func beginTrace()
    mutating func takeTrace() -> [String]
    mutating func observeSteps(_ observer: @escaping @Sendable (String) -> Void)
    mutating func advance() -> Bool
}

extension World: Traceable {}
extension Clusters: Traceable {}
extension ScenarioRun: Traceable {}

/// The options of `replay` and `run-scenario` that ask for a trace and select its lines.
struct TraceOptions {
    /// `-` is standard output.
    private(set) var path: String?
    private(set) var filter = TraceFilter()

    /// Returns false if the option is not one of these.
    mutating func parse(_ option: String, _ arguments: inout Arguments) throws(UsageError) -> Bool {
        switch option {
        case "--trace": path = try arguments.value(of: option)
        case "--from":
            let text = try arguments.value(of: option)
            filter.from =
                text == "0" || Interval(text) == .zero
                ? .zero : try Arguments.duration(text, of: option, upTo: .seconds(86_400))
        case "--until": filter.until = try arguments.duration(of: option)
        case "--only":
            // Keys may contain spaces.
            let names = try arguments.value(of: option).split(separator: ",")
                .map { String($0.drop(while: \.isWhitespace)) }
            guard !names.isEmpty, !names.contains("") else {
                throw UsageError("--only: give a node, a client or a key, such as node2,client3")
            }
            filter.names += names.map { ReadableText.of($0) }
        case "--verbose": filter.isVerbose = true
        default: return false
        }
        guard filter.from <= filter.until else {
            throw UsageError("--from \(filter.from.text) is after --until \(filter.until.text)")
        }
        path = path ?? "-"
        return true
    }
}

/// Runs the simulation to its end and writes the lines of its trace that pass the filter. Does
/// nothing if `path` is nil. Returns false if the file cannot be opened.
func writeTrace(
    of run: inout some Traceable, to path: String?,
    _ filter: TraceFilter = TraceFilter(isVerbose: true)
) -> Bool {
    guard let path else { return true }
    guard let file = openTrace(path) else { return false }
    var isEmpty = true
    runTraced(&run) { lines in
        for line in filter.select(from: lines) {
            fputs(line + "\n", file)
            isEmpty = false
        }
    }
    fflush(file)
    if file != stdout { fclose(file) }
    if isEmpty { fputs("parley-sim: no line of the trace matches the options\n", stderr) }
    return true
}

/// Runs the simulation to its end, and passes the lines of each event to `body`.
func runTraced(_ run: inout some Traceable, _ body: ([String]) -> Void) {
    run.beginTrace()
    var isRunning = true
    while isRunning {
        isRunning = run.advance()
        body(run.takeTrace())
    }
}

/// Repeats a failed run with a trace, and prints the events that concern the failure. Then prints
/// `replay` with the options that show more of them.
func explain(_ result: RunResult, byRepeating run: some Traceable, replay: String) {
    var run = run
    var lines: [String] = []
    runTraced(&run) { lines += $0 }
    printExcerpt(FailureExcerpt(of: lines, message: result.verdict.failureMessage), replay: replay)
}

func printExcerpt(_ excerpt: FailureExcerpt, replay: String) {
    let subjects = excerpt.subjects.isEmpty ? "" : " that concern \(joinedNames(excerpt.subjects))"
    if excerpt.isStall {
        print("\nProgress ended at \(decimal(excerpt.time)) s. Each node's last entry and notes:")
    } else {
        print("\nThe last events\(subjects):")
    }
    for line in excerpt.lines { print("  \(line)") }
    print("\nTo replay it with a trace:")
    if !excerpt.subjects.isEmpty {
        print("  \(replay) --only \(shellQuoted(excerpt.subjects.joined(separator: ",")))")
    }
    let second = excerpt.time.milliseconds / 1_000
    print(
        "  \(replay) --from \(max(0, second - 1))s"
            + (excerpt.isStall ? " --until \(second + 2)s" : ""))
}

/// Opens a trace file; `-` is standard output.
func openTrace(_ path: String) -> UnsafeMutablePointer<FILE>? {
    guard path != "-" else { return stdout }
    let file = fopen(path, "w")
    // Line-buffered: a trap ends the process at once, and the last lines matter most.
    if let file { setvbuf(file, nil, _IOLBF, 0) }
    return file
}

/// Prints an error and returns the exit code.
func reportWriteFailure(_ path: String) -> Int32 {
    fputs("parley-sim: \(path) cannot be written\n", stderr)
    return 2
}
