import CReport
import CTrap
import Dispatch
@_exported import SimHost

#if canImport(Darwin)
    import Darwin
#else
    @preconcurrency import Glibc
#endif

/// Adds to `check(seeds:)` what a pure module cannot do: environment variables, threads, printing and
/// report files.
extension Simulation {
    /// Runs the seeds in order, and prints what they covered.
    ///
    /// If the environment variable `SIM_SEED` is set, only that seed runs. The report of a failure
    /// goes into the directory `SIM_REPORTS`, or else into the temporary directory. If a machine
    /// traps, its seed is printed before the process ends.
    ///
    /// - Throws: A `SimulationFailure` for the first seed that fails.
    @discardableResult
    public func run(seeds: Range<UInt64>) throws -> SimulationResult {
        try run(seeds: seeds, variable: processVariable)
    }

    /// Like `run(seeds:)`, with the same result or failure, but on all cores. The simulation's
    /// closures are called concurrently, so they must not share mutable state.
    @discardableResult
    public func runInParallel(seeds: Range<UInt64>) throws -> SimulationResult {
        // Enough seeds for each core that a long run leaves the others little to wait for.
        let cores = max(1, sysconf(Int32(_SC_NPROCESSORS_ONLN)))
        return try run(seeds: seeds, batchSize: 32 * cores, variable: processVariable)
    }

    /// Runs one seed, whatever `SIM_SEED` says, because a script belongs to its seed.
    @discardableResult
    public func run(seed: UInt64) throws -> SimulationResult {
        try run(seeds: CollectionOfOne(seed)) { $0 == "SIM_SEED" ? nil : processVariable($0) }
    }

    /// `variable` looks up an environment variable.
    package func run(
        seeds: some Sequence<UInt64>, batchSize: Int = 1, variable: (String) -> String?
    ) throws
        -> SimulationResult
    {
        var chosen = AnySequence(seeds)
        if let text = variable("SIM_SEED") {
            guard let seed = UInt64(text) else { throw InvalidSeed(text: text) }
            chosen = AnySequence([seed])
        }
        let start = ContinuousClock.now
        do throws(SimulationFailure) {
            let result = try check(seeds: chosen, batchSize: batchSize, execute: execute)
            let rate = Double(result.seeds) / max((.now - start) / .seconds(1), 1e-6)
            print("\(M.self), \(Int(rate)) seeds per second: \(result)")
            return result
        } catch var failure {
            let directory = variable("SIM_REPORTS") ?? variable("TMPDIR") ?? "/tmp"
            failure.reportPath = writeReport(of: failure, into: directory)
            throw failure
        }
    }
}

/// Calls `run` with each index of `seeds`, concurrently if there are several.
private func execute(_ seeds: [UInt64], _ run: (Int) -> Void) {
    withoutActuallyEscaping(run) { escaping in
        nonisolated(unsafe) let run = escaping
        // A single iteration runs on the calling thread.
        DispatchQueue.concurrentPerform(iterations: seeds.count) { index in
            let seed = seeds[index]
            "\nSeed \(seed) traps.\nReplay: SIM_SEED=\(seed) swift test\n".withCString { note in
                trap_note_begin(note)
                run(index)
                trap_note_end()
            }
        }
    }
}

private struct InvalidSeed: Error, CustomStringConvertible {
    var text: String
    var description: String { "SIM_SEED must be a whole number, but is \"\(text)\"" }
}

/// Nil if the variable is missing or empty.
private func processVariable(_ name: String) -> String? {
    getenv(name).map { String(cString: $0) }.flatMap { $0.isEmpty ? nil : $0 }
}

/// Returns the path of the new file. Its name is unique, because tests run concurrently.
private func writeReport(of failure: SimulationFailure, into directory: String) -> String? {
    let template = Array(UnsafeBufferPointer(start: report_page(), count: report_page_size()))
    guard let page = failure.reportPage(template: template) else { return nil }
    mkdir(directory, 0o777)
    var name = Array("\(directory)/seed-\(failure.seed)-XXXXXX.html".utf8CString)
    let descriptor = mkstemps(&name, Int32(".html".utf8.count))
    if descriptor >= 0, let file = fdopen(descriptor, "w") {
        let count = fwrite(page, 1, page.count, file)
        if fclose(file) == 0, count == page.count {
            return String(decoding: name.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
        }
    }
    print("warning: cannot write a report into \(directory): \(String(cString: strerror(errno)))")
    return nil
}
