import Console
import Protocols
import SimNet

/// The arguments of `explore`.
struct ExploreArguments {
    var configuration: ExploreConfiguration
    var plant = 0
    var isTerse = false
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
    private static let aside = ["--trapped", "--out", "--json"]

    /// Returns nil if the user asks for the list of searches.
    init?(_ words: inout Arguments) throws(UsageError) {
        guard let name = words.next(), name != "--list" else { return nil }
        // These are the former names of searches over whole nodes. The closest Raft search replaces
        // them.
        let wanted = name.hasPrefix("node-chat-") ? "raft-replication-3" : name
        guard let found = ExploreConfiguration.named.first(where: { $0.name == wanted }) else {
            let known = names(ExploreConfiguration.named.map(\.name))
            throw UsageError("'\(name)' is no search: there are \(known)")
        }
        configuration = found
        while let option = words.next() {
            let before = words.rest
            try take(option, &words)
            guard !ExploreArguments.aside.contains(option) else { continue }
            let taken = before[..<words.rest.startIndex]
            options += ([option] + taken).map { " \($0)" }.joined()
        }
    }

    private mutating func take(
        _ option: String, _ words: inout Arguments
    ) throws(UsageError) {
        if let budget = ExploreArguments.budgets.first(where: { "--\($0.name)" == option }) {
            configuration.bounds[keyPath: budget.bound] = try words.number(
                of: option, in: 0...ExploreBudget.most)
            return
        }
        switch option {
        // A former option for client retries. Each retry counts as one more proposal.
        case "--resends":
            configuration.bounds.proposals += try words.number(
                of: option, in: 0...ExploreBudget.most)
        case "--no-symmetry": configuration.isSymmetric = false
        case "--json": isTerse = true
        case "--depth": configuration.bounds.depth = try words.number(of: option, in: 1...1_000)
        case "--term":
            configuration.bounds.term = UInt64(try words.number(of: option, in: 1...14))
        case "--flight": configuration.bounds.flight = try words.number(of: option, in: 1...64)
        case "--start":
            let start = try words.number(of: option, in: 1...configuration.starts.count)
            configuration.starts = [configuration.starts[start - 1]]
        case "--liveness":
            configuration.livenessSample = UInt64(try words.number(of: option, in: 0...1_000_000))
        case "--memory":
            configuration.memory = try words.number(of: option, in: 1...1_000_000) << 20
        case "--out": out = try words.value(of: option)
        case "--without":
            for name in try words.list(of: option) {
                guard let checker = ExploreChecker(rawValue: name) else {
                    let known = names(ExploreChecker.allCases.map(\.rawValue))
                    throw UsageError("--without \(name): there are \(known)")
                }
                configuration.without.append(checker)
            }
        case "--plant": plant = try Plant.select(words.value(of: option))
        case "--trapped":
            let text = try words.value(of: option)
            let parts = text.split(separator: ":").compactMap { UInt32($0) }
            guard parts.count == 2 else { throw UsageError("--trapped \(text): not a place") }
            trapped = (parts[0], parts[1])
        default: throw .unknown(option)
        }
    }
}
