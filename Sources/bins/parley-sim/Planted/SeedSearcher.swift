import ProgramKit
import SimNet

@preconcurrency import Glibc

/// A bug that is compiled into this build and can be enabled at run time.
struct PlantedBug: Sendable {
    /// The number of its file in `Tests/Simulation/Planted`.
    var number: Int
    var title: String
    /// The checkers that should catch it, separated by commas.
    var expect: String
    /// Why seeds do not find it; empty if they do.
    var missed: String
    /// The `--mix` that triggers it, or empty if `swarm` does.
    var mix: String
    /// The `--subject` that skips seeds which are unlikely to trigger it. May be empty.
    var subject: String
    /// The `--with` that skips seeds which are unlikely to trigger it. May be empty.
    var with: String
    /// The exhaustive searches that find it, separated by spaces. May be empty.
    var explore: String
    /// The `branch` options that find it if it is too rare for plain seeds, otherwise empty.
    var branch: String
    /// The fuzzer that finds it if the seeds do not, otherwise empty.
    var fuzz: String

    /// False if it is left to a unit test or to the table of costs.
    var hasChecker: Bool { !["test", "costs"].contains(expect) }

    var searchCommand: String {
        guard branch.isEmpty else { return "branch --out /dev/null \(branch)" }
        guard fuzz.isEmpty else { return "fuzz \(fuzz)" }
        return "run" + (subject.isEmpty ? "" : " --subject '\(subject)'")
            + (with.isEmpty ? "" : " --with '\(with)'")
    }
}

/// Searches for seeds that fail with a planted bug.
///
/// Each search runs in a child process, because a bug may cause a trap, which also counts as a
/// kill.
struct SeedSearcher: Sendable {
    /// A seed that failed.
    struct Kill: Sendable {
        var seed: UInt64
        /// How many seeds were run or skipped to find it.
        var seeds: UInt64
        var checker: String
        /// The kinds of faults injected in the runs up to this one. Nil after a trap.
        var faults: [Fault]?
    }

    /// The number of threads per search.
    let jobs: Int
    private let program: SelfExecutable

    init(jobs: Int) throws(UsageError) {
        self.jobs = jobs
        program = try SelfExecutable()
    }

    /// Searches at most `limit` seeds, starting at `first`, for one that fails with the planted bug
    /// and passes without it.
    func search(_ settings: RunSettings, from first: UInt64, limit: UInt64) -> Kill? {
        let search = Plant.bugs.first { $0.number == settings.plant }?.searchCommand ?? "run"
        var withoutBug = settings
        withoutBug.plant = 0
        var next = first
        while next < first + limit {
            guard var found = firstFailure(settings, next..<first + limit, search) else {
                return nil
            }
            guard firstFailure(withoutBug, found.seed..<found.seed + 1, search) != nil else {
                found.seeds = found.seed - first + 1
                return found
            }
            fputs("seed \(found.seed) also fails without bug \(settings.plant)\n", stderr)
            next = found.seed + 1
        }
        return nil
    }

    /// Runs seeds in a child process until one fails. `search` is the child's command.
    func firstFailure(_ settings: RunSettings, _ seeds: Range<UInt64>, _ search: String = "run")
        -> Kill?
    {
        let lines = program.run(
            "\(search) --json --seeds '\(seeds.lowerBound)..<\(seeds.upperBound)'\(settings.options)"
                + " --jobs \(jobs)")
        let crash = "crashed: a machine trapped in seed "
        for line in lines where line.hasPrefix(crash) {
            // Two threads that trap at once may interleave their output; one of the lines is
            // intact.
            guard let seed = UInt64(line.dropFirst(crash.count)) else { continue }
            return Kill(seed: seed, seeds: 1, checker: "precondition")
        }
        guard let summary = lines.last(where: { $0.hasPrefix("{") }),
            let seed = SelfExecutable.field("first_failed_seed", of: summary).flatMap({ UInt64($0) }
            ),
            let checker = SelfExecutable.field("checker", of: summary)
        else { return nil }
        return Kill(
            seed: seed, seeds: 1, checker: checker, faults: SeedSearcher.faults(in: summary))
    }

    /// The kinds of faults with a nonzero count in a `--json` line.
    private static func faults(in line: String) -> [Fault]? {
        guard let part = line.split(separator: "\"faults\":{", maxSplits: 1).last,
            let counts = part.split(separator: "}", maxSplits: 1).first
        else { return nil }
        let injected = counts.split(separator: ",").filter { !$0.hasSuffix(":0") }
        return Fault.allCases.filter { fault in injected.contains { $0.hasPrefix("\"\(fault)\":") }
        }
    }
}

/// Runs this executable as a child process, so that a trap does not end the parent.
struct SelfExecutable: Sendable {
    private let path: String

    init() throws(UsageError) {
        let found = realpath("/proc/self/exe", nil)
        defer { free(found) }
        guard let found, strchr(found, 0x27) == nil else {
            throw UsageError("/proc/self/exe cannot be read")
        }
        path = String(cString: found)
    }

    /// Returns the lines of standard output and standard error.
    func run(_ arguments: String) -> [String] {
        guard let pipe = popen("'\(path)' \(arguments) 2>&1", "r") else { return [] }
        defer { pclose(pipe) }
        var lines: [String] = []
        var buffer: UnsafeMutablePointer<CChar>?
        defer { free(buffer) }
        var capacity = 0
        while getline(&buffer, &capacity, pipe) > 0, let buffer {
            let line = String(cString: buffer)
            lines.append(line.hasSuffix("\n") ? String(line.dropLast()) : line)
        }
        return lines
    }

    /// Extracts a number or a simple string from a `--json` line.
    static func field(_ name: String, of line: String) -> String? {
        let parts = line.split(separator: "\"\(name)\":", maxSplits: 1)
        guard parts.count == 2 else { return nil }
        return String(parts[1].prefix { $0 != "," && $0 != "}" }.filter { $0 != "\"" })
    }
}
