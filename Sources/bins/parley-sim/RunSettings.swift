import ProgramKit
import Protocols
import SimCodecs
import SimFuzzers
import SimNet

/// Everything besides the seed that determines a run.
struct RunSettings {
    var mix = Mix.swarm
    var duration = Interval.seconds(60)
    var plant = 0
    var mutant = 0
    var ablation = Ablation()
    var recordsPairs = false
    /// If there are any, a seed runs them instead of a cluster.
    var fuzzers: [Fuzzer] = []

    /// With `isLong`, the run takes all of `duration`, even if its seed is a short one.
    func world(_ seed: UInt64, isLong: Bool = false) -> World {
        var options = Options.draw(mix: mix, seed: seed, duration: duration, pace: isLong ? 1 : nil)
        options.leaveOut(ablation)
        return World(seed: seed, options: options, codecs: chatCodecs)
    }

    /// Runs a seed. The `clusters` mix simulates several federated clusters, every other mix one.
    func run(_ seed: UInt64) -> RunResult {
        guard fuzzers.isEmpty else { return fuzz(seed) }
        guard mix == .clusters else {
            var world = world(seed)
            if recordsPairs { world.beginRecordingPairs() }
            return world.run()
        }
        var clusters = clusters(seed)
        return clusters.run()
    }

    private func fuzz(_ seed: UInt64) -> RunResult {
        var verdict = Verdict.held
        for fuzzer in fuzzers where verdict == .held {
            do { try fuzzer.run(seed: seed) } catch {
                if !ablation.checkers.contains(error.checker) { verdict = .violated(error) }
            }
        }
        return RunResult(
            seed: seed, options: Options(), verdict: verdict, simulated: .zero, digest: 0,
            statistics: Statistics())
    }

    func clusters(_ seed: UInt64) -> Clusters {
        Clusters(seed: seed, duration: duration, ablation: ablation)
    }

    /// Reports, `shrink` and `branch` do not support several clusters.
    func requireOneCluster() throws(UsageError) {
        if mix == .clusters {
            throw UsageError("--mix clusters: reports, shrink and branch are for one cluster")
        }
    }

    var isShrinkable: Bool {
        mix != .clusters && ablation.faults.isEmpty && ablation.checkers.isEmpty
    }

    /// The `--plant` option with a leading space, or empty if no bug is planted.
    var plantOption: String { plant == 0 ? "" : " --plant \(plant)" }

    /// The command-line options that reproduce these settings, each with a leading space.
    var options: String {
        var text = ""
        if mix != .swarm { text += " --mix \(mix.rawValue)" }
        if duration != .seconds(60) { text += " --for \(duration.milliseconds)ms" }
        text += plantOption
        if mutant != 0 { text += " --mutant \(mutant)" }
        let faults = ablation.faults.map { "\($0)" }.joined(separator: ",")
        if !faults.isEmpty { text += " --without \(faults)" }
        let checkers = ablation.checkers.joined(separator: ",")
        if !checkers.isEmpty { text += " --without-checker \(checkers)" }
        return text
    }

    /// The arguments that repeat a run, except for its seed. Empty for fuzzers, which have no trace.
    var repetition: [String] {
        fuzzers.isEmpty ? ["replay"] + options.split(separator: " ").map(String.init) : []
    }

    /// Parses one of the options that all commands share. Throws if `option` is not one of them.
    mutating func parseOption(_ option: String, _ arguments: inout Arguments) throws(UsageError) {
        switch option {
        case "--for": duration = try arguments.duration(of: option)
        case "--mix":
            let name = try arguments.value(of: option)
            guard let mix = Mix(rawValue: name) else {
                throw UsageError(
                    "--mix \(name): give one of \(joinedNames(Mix.allCases.map(\.rawValue)))")
            }
            self.mix = mix
        case "--plant": plant = try Plant.select(arguments.value(of: option))
        case "--mutant":
            mutant = try MutantsCommand.site(arguments.number(of: option, in: 1...999_999)).number
            MutantSwitch.select(mutant)
        case "--without":
            for name in try arguments.list(of: option) {
                for fault in try RunSettings.faults(name) { ablation.leaveOut(fault) }
            }
        case "--without-checker":
            for name in try arguments.list(of: option) {
                guard ablation.leaveOut(checker: name) else {
                    throw UsageError(
                        "--without-checker \(name): give one of \(joinedNames(Checkers.names))")
                }
            }
        default: throw .unknown(option)
        }
    }

    /// Resolves the name of a fault or of a group of faults.
    private static func faults(_ name: String) throws(UsageError) -> [Fault] {
        if let group = Fault.groups.first(where: { $0.name == name }) { return group.faults }
        guard let fault = Fault.allCases.first(where: { "\($0)" == name }) else {
            let kinds = Fault.allCases.filter { !$0.isConsequence }.map { "\($0)" }
            throw UsageError(
                "--without \(name): give some of \(joinedNames(Fault.groups.map(\.name) + kinds))")
        }
        guard !fault.isConsequence else {
            throw UsageError(
                "--without \(name): this fault is caused by other faults; disable those instead")
        }
        return [fault]
    }
}

func joinedNames(_ names: some Sequence<String>) -> String { names.joined(separator: ", ") }

extension Plant {
    /// Enables a planted bug and returns its number.
    static func select(_ text: String) throws(UsageError) -> Int {
        guard !bugs.isEmpty else {
            throw UsageError(
                "--plant \(text): this program has no planted bugs; 'make kill-matrix' builds the "
                    + "one that has them, .planted/.build/release/parley-sim")
        }
        guard let number = Int(text), select(number) else {
            throw UsageError(
                "--plant \(text): give one of \(joinedNames(bugs.map { "\($0.number)" }))")
        }
        return number
    }

    /// The bugs with these numbers. Throws if one is unknown, or if this build has none.
    static func find(_ numbers: [Int]) throws(UsageError) -> [PlantedBug] {
        guard !bugs.isEmpty else {
            throw UsageError(
                "this program has no planted bugs; 'make kill-matrix' builds one that has them, and "
                    + "runs it")
        }
        for number in numbers where !bugs.contains(where: { $0.number == number }) {
            throw UsageError(
                "--bugs \(number): there is no such bug; see Tests/Simulation/Planted/")
        }
        return bugs.filter { numbers.contains($0.number) }
    }
}

extension Arguments {
    /// Parses `A..<B`, `A...B`, or a single seed.
    mutating func seeds(of option: String) throws(UsageError) -> Range<UInt64> {
        let text = try value(of: option)
        let failure = UsageError("--seeds \(text): give a range such as '0..<1000', or one seed")
        if let seed = UInt64(text), seed < .max { return seed..<seed + 1 }
        for (separator, endOffset) in [("..<", UInt64(0)), ("...", 1)] {
            let bounds = text.split(
                separator: separator, maxSplits: 1, omittingEmptySubsequences: false)
            guard bounds.count == 2 else { continue }
            guard let lower = UInt64(bounds[0]), let upper = UInt64(bounds[1]), upper < .max else {
                throw failure
            }
            let end = upper + endOffset
            guard lower < end else { throw UsageError("--seeds \(text): there is no seed in it") }
            return lower..<end
        }
        throw failure
    }

    /// Parses the value of `--jobs`. 0 means one job per core.
    mutating func jobs() throws(UsageError) -> Int {
        let jobs = try number(of: "--jobs", in: 0...256)
        return jobs > 0 ? jobs : coreCount
    }
}
