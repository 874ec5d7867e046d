@preconcurrency import Glibc
import SimNet

/// A simulation that can trace its events and effects.
protocol Traceable {
    mutating func beginTrace()
    mutating func takeTrace() -> [String]
    mutating func advance() -> Bool
}

extension World: Traceable {}
extension Clusters: Traceable {}
extension ScenarioRun: Traceable {}

/// Runs the simulation to its end and writes the trace lines for which `isWanted` holds. Does
/// nothing if `path` is nil. Returns false if the file cannot be opened.
func writeTrace<Run: Traceable>(
    of run: inout Run, to path: String?, where isWanted: (Run) -> Bool = { _ in true }
) -> Bool {
    guard let path else { return true }
    guard let file = openTrace(path) else { return false }
    run.beginTrace()
    var isRunning = true
    while isRunning {
        isRunning = run.advance()
        for line in run.takeTrace() where isWanted(run) { fputs(line + "\n", file) }
    }
    fflush(file)
    if file != stdout { fclose(file) }
    return true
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
