import ProgramKit
import SimNet

/// The arguments of `explore`.
struct ExploreArguments {
    var configuration: ExploreConfiguration
    var plant = 0
    var json = false
    /// The value of `--out`.
    private var out: String?
    /// The step at which an earlier run of this search trapped. `TrapGuard` passes it.
    var trapped: (state: UInt32, action: UInt32)?
    /// The options that affect the search, for printing a command that repeats it.
    private(set) var options = ""

    /// The output file for the shortest counterexample.
    var path: String {
        out ?? configuration.name + (plant > 0 ? "-bug-\(plant)" : "") + ".scenario"
    }

    /// The limits on how often each event may occur on one path, by option name.
    static let budgets: [(name: String, bound: WritableKeyPath<ExploreBounds, Int> & Sendable)] = [
        ("timeouts", \.timeouts), ("proposals", \.proposals), ("duplicates", \.duplicates),
        ("drops", \.drops), ("crashes", \.crashes), ("heartbeats", \.heartbeats),
        ("snapshots", \.snapshots),
    ]

    /// The options that do not affect the search.
    private static let nonSearchOptions = ["--trapped", "--out", "--json"]

    /// Returns nil if the user asks for the list of searches.
    init?(_ arguments: inout Arguments) throws(UsageError) {
        guard let name = arguments.next(), name != "--list" else { return nil }
        guard let found = ExploreConfiguration.named.first(where: { $0.name == name }) else {
            let known = joinedNames(ExploreConfiguration.named.map(\.name))
            throw UsageError("'\(name)' is not a search: write one of \(known)")
        }
        configuration = found
        while let option = arguments.next() {
            let before = arguments.remaining
            try parseOption(option, &arguments)
            guard !ExploreArguments.nonSearchOptions.contains(option) else { continue }
            let values = before[..<arguments.remaining.startIndex]
            options += ([option] + values).map { " \($0)" }.joined()
        }
    }

    private mutating func parseOption(
        _ option: String, _ arguments: inout Arguments
    ) throws(UsageError) {
        if let budget = ExploreArguments.budgets.first(where: { "--\($0.name)" == option }) {
            configuration.bounds[keyPath: budget.bound] = try arguments.number(
                of: option, in: 0...ExploreBudget.maxCount)
            return
        }
        switch option {
        case "--no-symmetry": configuration.isSymmetric = false
        case "--json": json = true
        case "--depth": configuration.bounds.depth = try arguments.number(of: option, in: 1...1_000)
        case "--term":
            configuration.bounds.term = UInt64(try arguments.number(of: option, in: 1...14))
        case "--flight":
            configuration.bounds.inFlight = try arguments.number(of: option, in: 1...64)
        case "--start":
            let start = try arguments.number(of: option, in: 1...configuration.starts.count)
            configuration.starts = [configuration.starts[start - 1]]
        case "--liveness":
            configuration.livenessSample = UInt64(
                try arguments.number(of: option, in: 0...1_000_000))
        case "--memory":
            configuration.maxMemoryBytes = try arguments.number(of: option, in: 1...1_000_000) << 20
        case "--out": out = try arguments.value(of: option)
        case "--without":
            for name in try arguments.list(of: option) {
                guard let checker = ExploreChecker(rawValue: name) else {
                    let known = joinedNames(ExploreChecker.allCases.map(\.rawValue))
                    throw UsageError("--without \(name): give some of \(known)")
                }
                configuration.disabledCheckers.append(checker)
            }
        case "--plant": plant = try Plant.select(arguments.value(of: option))
        case "--trapped":
            let text = try arguments.value(of: option)
            let parts = text.split(separator: ":").compactMap { UInt32($0) }
            guard parts.count == 2 else {
                throw UsageError("--trapped \(text): expected STATE:ACTION")
            }
            trapped = (parts[0], parts[1])
        default: throw .unknown(option)
        }
    }
}
