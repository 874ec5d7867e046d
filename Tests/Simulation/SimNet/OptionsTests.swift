import Protocols
import SimNet
import TestTiers
import Testing

@testable import ParleyImageAgent
@testable import SimWorld

/// What seeds draw: limits, kinds of faults and clients, and steps that fail.
@Suite("The options of seeds")
struct OptionsTests {
    private static let drawn = (0..<1_500 as Range<UInt64>).map {
        Options.draw(mix: .swarm, seed: $0, duration: .seconds(60))
    }

    /// The value of every limit on a node of a run.
    private func limits(_ options: Options) -> [String: String] {
        var configuration = NodeConfiguration(
            id: NodeID(1), members: [NodeID(1)], incarnation: Incarnation(1), boot: Boot(1), seed: 1
        )
        options.configure(&configuration, host: 0, isUndersized: true)
        var values: [String: String] = [:]
        for group in [configuration.raft, configuration.state, configuration.limits] as [Any] {
            for (name, value) in Mirror(reflecting: group).children {
                values["\(type(of: group)).\(name ?? "")"] = "\(value)"
            }
        }
        return values
    }

    @Test("every limit and timeout of a node takes several values")
    func limitsVary() {
        var fixed = limits(Self.drawn[0])
        for options in Self.drawn where !fixed.isEmpty {
            let values = limits(options)
            fixed = fixed.filter { values[$0.key] == $0.value }
        }
        #expect(fixed.keys.sorted() == [])
    }

    @Test("scenarios can state everything that is drawn")
    func optionsAreWritten() {
        for options in Self.drawn {
            var copy = Options()
            (copy.nodes, copy.duration) = (options.nodes, options.duration)
            for field in OptionField.all { field.copy(from: options, to: &copy) }
            #expect(copy == options.asWritten)
        }
    }

    @Test("an upload has time to fall back on a leaving member's copy")
    func uploadsOutlastLeavingMembers() {
        for seed in 0..<100 as Range<UInt64> {
            let options = Options.draw(mix: .members, seed: seed, duration: .seconds(60))
            #expect(options.limits.imageStallTimeout > ImageAgent.Upload.shortTimeout)
        }
    }

    @Test("the random streams of a seed differ")
    func streamsDiffer() {
        let streams: [Stream] = [
            .options, .undersized, .host(0),
            .ticks(0), .disk(0), .faultDetails(0), .path(0), .link(0), .client(0), .clientLink(0),
            .load, .plannedFault(0), .fault(.crash), .stumbles, .finalPhase, .afterBranch,
            .clusters, .cluster(0), .calls(0), .cuts, .fuzzers,
            .capacities, .backups, .subjects, .focus, .presence,
        ]
        let firstNumbers = streams.map { stream in
            var prng = stream.prng(1)
            return prng.next()
        }
        #expect(Set(firstNumbers).count == streams.count)
    }

    @Test("many seeds have at most two kinds of planned faults, and some have none")
    func fewFaults() {
        let kinds = Self.drawn.map { options in Fault.allCases.count { options[$0] > .zero } }
        #expect(kinds.count { $0 <= 2 } > kinds.count * 2 / 5)
        #expect(kinds.count { $0 == 0 } > kinds.count / 20)
        #expect(kinds.count { $0 > 5 } > kinds.count / 7)
    }

    @Test("every further kind of client meets lag, learners, upgrades and real codecs", .long)
    func combinations() {
        let clients: [(Load) -> Bool] = [
            { $0.hasGreedyCaller }, { $0.usesSources }, { $0.combinesRequests },
            { $0.archiveBytes > 0 }, { $0.streamBytes > 0 }, { $0.backlogBytes > 0 },
        ]
        let all = (0..<20_000 as Range<UInt64>).map {
            Options.draw(mix: .swarm, seed: $0, duration: .seconds(60))
        }
        for isPresent in clients {
            let runs = all.filter { isPresent($0.load) }
            #expect(runs.contains { $0.load.lagPeriod > .zero })
            #expect(runs.contains { $0.load.replacementAt > .zero })
            #expect(runs.contains { $0.upgrades })
            #expect(runs.contains { $0.bytes })
        }
    }

    @Test("small disks, lag, learners and lost blocks meet other faults", .long)
    func secondSubjects() {
        let all = (0..<6_000 as Range<UInt64>).map {
            Options.draw(mix: .swarm, seed: $0, duration: .seconds(60))
        }
        let situations: [(Options) -> Bool] = [
            { $0.disks.areSmall }, { $0.load.lagPeriod > .zero }, { $0.load.replacementAt > .zero },
            { $0[.blockDestroyed] > .zero },
        ]
        for runs in situations.map({ all.filter($0) }) {
            #expect(runs.contains { $0[.crash] > .zero })
            #expect(runs.contains { $0[.partition] > .zero })
        }
        #expect(all.contains { $0.disks.areSmall && $0[.diskFull] > .zero })
    }

    @Test("each kind of client has seeds of its own", arguments: ClientKind.allCases)
    func focus(kind: ClientKind) throws {
        var options = try #require(Self.drawn.first { $0.load.focus == [kind] })
        options.load = Load()
        options.load.focus = [kind]
        options.load.speaksHTTP = options.bytes
        let clients = Workload.draw(options, seed: 1)
        #expect(clients.count >= 2)
        for client in clients {
            switch (client, kind) {
            case (.chat, .chat), (.chat, .guests), (.service, .service), (.images, .images): break
            case (.service(let backend), .chat) where backend.usesChat: break
            default: Issue.record("\(client.statusDescription) in a run of \(kind.name)")
            }
        }
    }

    @Test(
        "each fallible step fails, and the cluster copes", .long, arguments: FallibleStep.allCases)
    func failingSteps(step: FallibleStep) throws {
        let packs = "archive 8192\nlog-tail 4096\nblock-cache 1\nhistory-block 256"
        let (settings, fault) =
            switch step {
            case .indexWrite: (packs, "")
            case .repair, .blockRequest: (packs, "20.000 damage node1 delete")
            case .operatorCommand: ("", "19.000 transfer to node2")
            default: ("", "")
            }
        let scenario = try Scenario.parse(
            """
            for 40s
            \(settings)
            clients all
            focus image
            snapshot-log 1024
            trailing 0
            segment 2048
            failing \(step.name)
            image-failures 16384
            8.000 crash node1 for 3s
            12.000 crash node2 for 3s
            16.000 crash node3 for 2s
            \(fault)
            """)
        let failures = (0..<8 as Range<UInt64>).lazy.map { seed in
            var run = scenario
            run.seed = seed
            var world = run.world()
            let result = world.run()
            #expect(result.verdict == .held, "seed \(seed)")
            return result.statistics.faults[Int(Fault.stepFailed.rawValue)]
        }
        #expect(failures.contains { $0 > 0 })
    }
}
