import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimExplore

/// Exhaustive searches within small bounds.
@Suite struct ExploreTests {
    private func election(
        timeouts: Int = 1, crashes: Int = 0, duplicates: Int = 0, depth: Int = 200
    ) -> ExploreConfiguration {
        var bounds = ExploreBounds()
        bounds.timeouts = timeouts
        bounds.crashes = crashes
        bounds.duplicates = duplicates
        bounds.depth = depth
        bounds.losesHeartbeats = true
        return ExploreConfiguration(name: "small", members: 3, bounds: bounds)
    }

    // MARK: Counts

    @Test("an election among three members has a fixed number of states in every process")
    func electionIsCounted() {
        for _ in 0..<2 {
            var search = Explorer(election())
            let result = search.run()
            #expect(result.stopReason == .complete)
            #expect(result.violation == nil)
            #expect(result.counts.levels == ExploreTests.electionLevels)
            #expect(result.counts.transitions == ExploreTests.electionTransitions)
        }
    }

    private static let electionLevels = [
        1, 1, 1, 2, 2, 4, 5, 8, 14, 35, 76, 124, 162, 180, 182, 187, 189, 167, 123, 72, 30, 8, 1, 0,
    ]
    private static let electionTransitions = 5_349

    @Test("symmetry reduction merges only states that differ in member IDs", .long)
    func symmetryIsExact() {
        var plain = election()
        plain.isSymmetric = false
        var all = Explorer(plain)
        var few = Explorer(election())
        let (allResult, fewResult) = (all.run(), few.run())
        #expect(allResult.stopReason == .complete)
        #expect(fewResult.counts.states < allResult.counts.states)
        #expect(fewResult.counts.states * 6 >= allResult.counts.states)
        #expect(fewResult.counts.depth == allResult.counts.depth)
    }

    @Test("the named searches pass for their first 20,000 states", .long, arguments: 0..<4)
    func namedSearchesBegin(number: Int) {
        let configuration = ExploreConfiguration.named[number]
        var search = Explorer(configuration)
        let result = search.run { $0.states < 20_000 }
        #expect(result.stopReason == .stopped)
        #expect(result.violation == nil)
        #expect(result.counts.livenessChecks > 0)
    }

    @Test("the start states of the named searches are reachable and live", arguments: 0..<5)
    func namedStartsPlay(number: Int) {
        let configuration = ExploreConfiguration.named[number]
        for start in configuration.starts {
            var player = StepPlayer(NodeTable(configuration))
            let isPlayed = player.play(start)
            #expect(isPlayed)
            #expect(player.violation == nil)
            var livenessChecker = LivenessChecker(configuration)
            #expect(checkLiveness(player, &livenessChecker) == nil)
        }
    }

    private func checkLiveness(_ player: StepPlayer, _ livenessChecker: inout LivenessChecker)
        -> Violation?
    {
        livenessChecker.check(nodes: player.nodes, inFlight: player.inFlight, of: player.table)
    }

    @Test("there are five named searches")
    func namesAreKnown() {
        #expect(
            ExploreConfiguration.named.map(\.name) == [
                "raft-election-3", "raft-election-4", "raft-replication-3", "raft-snapshot-3",
                "raft-members-4",
            ])
    }

    @Test("a search stops at its memory bound and reports it", .long)
    func memoryIsBounded() {
        var configuration = election(timeouts: 2)
        configuration.maxMemoryBytes = 1 << 20
        var search = Explorer(configuration)
        #expect(search.run().stopReason == .memory)
    }

    // MARK: Deduplication

    @Test(
        "a search without deduplication or pruning reaches the same states", .long,
        arguments: [(0, 0, 8), (1, 0, 5), (0, 1, 6), (1, 1, 5)])
    func deduplicationIsSound(crashes: Int, duplicates: Int, depth: Int) {
        var configuration = election(
            timeouts: 2, crashes: crashes, duplicates: duplicates, depth: depth)
        configuration.dropsStaleMessages = false
        var search = Explorer(configuration)
        search.keepsFingerprints = true
        let result = search.run()
        #expect(result.violation == nil)
        var plain = NaiveSearch(configuration)
        plain.run()
        #expect(Set(search.fingerprints).count == search.fingerprints.count)
        #expect(Set(search.fingerprints) == plain.fingerprints)
        #expect(plain.visits > search.fingerprints.count)
        #expect(plain.violations == 0)
    }

    // MARK: Counterexamples

    @Test("a disk that loses votes is detected, and the shortest counterexample replays")
    func forgottenVoteIsFound() throws {
        var configuration = election(timeouts: 2, crashes: 1)
        configuration.forgetsVotes = true
        configuration.livenessSample = 0
        var search = Explorer(configuration)
        let result = search.run()
        let violation = try #require(result.violation)
        #expect(violation.checker == ExploreChecker.termAndVote.rawValue)
        #expect(result.stopReason == .violated)
        let path = try #require(search.shortest)
        #expect(path.actions.count == result.length)
        #expect(replay(path.actions, search) == violation)
        #expect(result.story.contains { $0.hasPrefix("crash node1") })
    }

    @Test("without the vote checker, that disk leads to two leaders in one term", .long)
    func forgottenVoteElectsTwo() throws {
        var configuration = election(timeouts: 2, crashes: 1)
        configuration.forgetsVotes = true
        configuration.livenessSample = 0
        configuration.disabledCheckers = [.termAndVote, .durableClaims]
        var search = Explorer(configuration)
        let violation = try #require(search.run().violation)
        #expect(violation.checker == ExploreChecker.electionSafety.rawValue)
        let path = try #require(search.shortest)
        #expect(replay(path.actions, search) == nil)
    }

    /// Replays the actions directly on the nodes. Returns the violation of the last action, if any.
    private func replay(_ actions: [ActionCode], _ search: Explorer) -> Violation? {
        let configuration = search.configuration
        let player = StepPlayer(NodeTable(configuration))
        var nodes = player.nodes.map { player.table.nodes[Int($0)] }
        var flight: [UInt64] = []
        let names = player.table.renamings[0]
        var violation: Violation?
        for action in actions {
            #expect(violation == nil)
            var packet: Packet?
            if action.kind.hasMessage {
                let arriving = search.table.packets[Int(action.argument)]
                let index = flight.firstIndex(of: arriving.abstractDigest(names: names))
                #expect(index != nil)
                if let index, action.kind != .duplicate { flight.remove(at: index) }
                packet = arriving
            }
            let outcome = nodes[action.member].perform(action, packet, configuration)
            flight += outcome.sends.map { $0.abstractDigest(names: names) }
            violation = outcome.violation
        }
        return violation
    }

    @Test("once faults stop, a cluster elects a leader and commits, even after a lost election")
    func healedWorldServes() {
        let configuration = election()
        var player = StepPlayer(NodeTable(configuration))
        let isPlayed = player.play(ExploreStart([.act(.timeout, 1), .lose, .act(.timeout, 2)]))
        #expect(isPlayed)
        var livenessChecker = LivenessChecker(configuration)
        #expect(checkLiveness(player, &livenessChecker) == nil)
        // Known states are not searched again.
        #expect(checkLiveness(player, &livenessChecker) == nil)
    }

    @Test("a world in which nobody can be elected fails the liveness check")
    func deadWorldIsStuck() throws {
        let configuration = election()
        let player = StepPlayer(NodeTable(configuration))
        // No node may reach a later term, so none can be elected.
        var livenessChecker = LivenessChecker(configuration, term: 1)
        let violation = try #require(checkLiveness(player, &livenessChecker))
        #expect(violation.checker == ExploreChecker.liveness.rawValue)
        #expect(
            violation.message.hasPrefix("no command is committed after the faults stop: node1 "))
    }

    @Test("pruned states are counted per bound")
    func cutsAreCounted() {
        var flight = election(timeouts: 2)
        flight.bounds.inFlight = 2
        var term = election(timeouts: 2)
        term.bounds.term = 1
        var first = Explorer(flight)
        var second = Explorer(term)
        let (byFlight, byTerm) = (first.run().counts, second.run().counts)
        #expect(byFlight.prunedByInFlight > 0 && byFlight.prunedByTerm == 0)
        #expect(byTerm.prunedByTerm > 0 && byTerm.prunedByInFlight == 0)
        #expect(byFlight.livenessChecks == byFlight.states)
    }

    // MARK: Data structures

    @Test("packed logs compare like ordinary logs")
    func packedLogsCompare() {
        func log(_ terms: [UInt64], start: Int = 0) -> PackedLog {
            var log = PackedLog(start: start)
            for term in terms { log.append(term: term, value: term) }
            return log
        }
        #expect(log([1, 2, 2]).covers(log([1, 2])))
        #expect(!log([1, 2]).covers(log([1, 2, 2])))
        #expect(!log([1, 3, 3]).covers(log([1, 2])))
        #expect(log([2, 2], start: 1).covers(log([1, 2])))
        #expect(log([1, 2, 3]).lastCommon(with: log([1, 2, 4])) == 2)
        #expect(log([1, 2, 3]).matches(log([1, 2, 4])))
        #expect(!log([1, 2, 3]).matches(log([1, 1, 3])))
        #expect(log([1, 2]).holds(2, term: 2))
        #expect(log([], start: 5).holds(4, term: 9))
        #expect(!log([1, 2]).holds(3, term: 2))
        #expect(PackedLog.mask(after: 14, through: 15) == 0xF000_0000_0000_0000)
        #expect(PackedLog.mask(after: 2, through: 2) == 0)
        #expect(log([3, 4], start: 1).description == "[…1 2@3 3@4]")
    }

    @Test("the flat tables behave like Set and Dictionary")
    func flatTablesKeep() {
        var prng = Prng(seed: 7)
        var flat = FlatSet()
        var set: Set<UInt64> = []
        var map = FlatMap()
        var dictionary: [UInt64: UInt32] = [:]
        var differences = 0
        for number in 0..<50_000 {
            let key = prng.below(30_000) + 1
            let isNew = set.insert(key).inserted
            if flat.insert(key &* 0x9E37_79B9) != isNew { differences += 1 }
            if dictionary[key] == nil {
                dictionary[key] = UInt32(number)
                map.insert(key, UInt32(number))
            }
            if map.find(key) != dictionary[key] { differences += 1 }
        }
        #expect(differences == 0)
        #expect(flat.count == set.count)
        #expect(map.find(40_000) == nil)
    }
}

/// The same search as `Explorer` without optimizations: it copies the nodes, steps them along every
/// path, and revisits states that it has seen before.
struct NaiveSearch {
    private struct State {
        var nodes: [LocalNode]
        var inFlight: [Packet]
        var used: UInt32 = 0

        func count(_ budget: ExploreBudget) -> Int { Int(used / budget.unit % 16) }
    }

    let configuration: ExploreConfiguration
    private let renamings: [[UInt32]]
    private(set) var fingerprints: Set<UInt64> = []
    private(set) var visits = 0
    private(set) var violations = 0

    init(_ configuration: ExploreConfiguration) {
        self.configuration = configuration
        renamings = NodeTable(configuration).renamings
    }

    mutating func run() {
        var player = StepPlayer(NodeTable(configuration))
        let isPlayed = player.play(configuration.starts[0])
        #expect(isPlayed)
        let nodes = player.nodes.map { player.table.nodes[Int($0)] }
        visit(
            State(nodes: nodes, inFlight: player.inFlight.map { player.table.packets[Int($0)] }), 0)
    }

    private mutating func visit(_ state: State, _ depth: Int) {
        visits += 1
        fingerprints.insert(fingerprint(state))
        guard depth < configuration.bounds.depth else { return }
        for index in state.inFlight.indices {
            let packet = state.inFlight[index]
            let member = Int(packet.recipient.rawValue) - 1
            var rest = state
            rest.inFlight.remove(at: index)
            apply(rest, ActionCode(.deliver, member), packet, depth)
            let node = state.nodes[member]
            switch packet.message.body {
            case .preVoteRequest, .voteRequest:
                if node.raft.followsLiveLeader(at: node.now) {
                    apply(rest, ActionCode(.deliverLate, member), packet, depth)
                }
            default: break
            }
            spend(.duplicates, configuration.bounds.duplicates, state) {
                $0.apply($1, ActionCode(.duplicate, member), packet, depth)
            }
        }
        for member in state.nodes.indices { tryMemberActions(member, state, depth) }
    }

    private mutating func tryMemberActions(_ member: Int, _ state: State, _ depth: Int) {
        let bounds = configuration.bounds
        let writes = state.nodes[member].disk.writes.count
        if writes > 0 { apply(state, ActionCode(.persist, member), nil, depth) }
        spend(.timeouts, bounds.timeouts, state) {
            $0.apply($1, ActionCode(.timeout, member), nil, depth)
        }
        spend(.crashes, bounds.crashes, state) {
            for kept in 0...writes {
                $0.apply($1, ActionCode(.crash, member, UInt32(kept << 1)), nil, depth)
            }
        }
    }

    /// Calls `go` with one more unit of the budget used, unless the budget is exhausted.
    private mutating func spend(
        _ budget: ExploreBudget, _ bound: Int, _ state: State,
        _ apply: (inout NaiveSearch, State) -> Void
    ) {
        guard state.count(budget) < bound else { return }
        var next = state
        next.used += budget.unit
        apply(&self, next)
    }

    private mutating func apply(
        _ state: State, _ action: ActionCode, _ packet: Packet?, _ depth: Int
    ) {
        var next = state
        let outcome = next.nodes[action.member].perform(action, packet, configuration)
        if outcome.violation != nil { violations += 1 }
        guard !outcome.exceedsBounds else { return }
        next.inFlight += outcome.sends
        guard next.inFlight.count <= configuration.bounds.inFlight else { return }
        visit(next, depth + 1)
    }

    private func fingerprint(_ state: State) -> UInt64 {
        var minimum = UInt64.max
        for names in renamings {
            var sum: UInt64 = 0
            for node in state.nodes { sum &+= node.abstractDigest(names: names) }
            for packet in state.inFlight { sum &+= packet.abstractDigest(names: names) }
            minimum = min(minimum, sum)
        }
        var digest = Digest(minimum)
        digest.combine(UInt64(state.used))
        return digest.value
    }
}
