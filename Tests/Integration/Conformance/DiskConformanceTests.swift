import Glibc
import LiveLoop
import LiveServer
import Protocols
import SimNet
import Synchronization
import TestTiers
import Testing

@testable import Benchmarks
@testable import IntegrationSupport

extension Live {
    /// Real data directories satisfy the disk contract, and the simulated disk can reproduce
    /// everything they do.
    @Suite("conformance of real disks", .long)
    struct DiskConformance {
        private static let segment = 2_048
        private let directory = TemporaryDirectory()
        private var path: String { directory.path + "/data" }

        // MARK: Killed processes

        /// Opens the directory, closes it again, and returns what was recovered.
        private func recover() throws -> (Boot, DurableState) {
            let loop = Loop()
            let opened = try LiveServer.Storage.open(
                loop: loop, path: path, node: NodeID(1), segmentLimit: Self.segment,
                lostTail: .refuse)
            _ = opened.storage.close()
            loop.shutDown()
            return (opened.identity.boot, opened.durable)
        }

        /// Runs a script in a child process until it exits, and replays its reports into `player`.
        private func runInChild(
            _ script: DiskScript, dieAfter: Int?, as player: inout DiskPlayer
        ) throws -> ProcessEnd {
            var arguments = ["disk", "--path", path, "--segment", "\(Self.segment)"]
            if let dieAfter { arguments += ["--die-after", "\(dieAfter)"] }
            let (end, text) = try runToEnd(
                try program("parley-bench"), arguments + [script.description])
            for line in text.split(separator: "\n") {
                let parts = line.split(separator: " ")
                let number = UInt64(parts.last ?? "") ?? 0
                switch parts[0] {
                case "did": _ = player.perform(script.actions[Int(number)])
                case "write":
                    _ = player.handle(.persisted(PersistToken(boot: player.boot, sequence: number)))
                case "snapshot":
                    _ = player.handle(
                        .snapshotSaved(PersistToken(boot: player.boot, sequence: number)))
                default: break
                }
            }
            player.ended(end == .exited(0) ? .stop : .kill)
            return end
        }

        private func check(_ trace: [DiskTraceEvent], seed: UInt64) throws {
            try DiskContract.check(trace)
            if let index = SimulatedDisk.firstDivergence(
                in: trace, seed: seed, segmentBytes: Self.segment)
            {
                let past = trace[...index].suffix(4).map { "\($0)" }.joined(separator: "\n")
                Issue.record("the simulated disk cannot reproduce this: \(past)")
            }
        }

        /// A short script that does not end the process.
        private func randomScript(_ prng: inout Prng) -> DiskScript {
            let drawn = DiskScript.draw(prng.int(in: 4..<16), power: false, from: &prng)
            return DiskScript(drawn.actions.filter { if case .end = $0 { false } else { true } })
        }

        @Test("the simulated disk can reproduce what a process killed at any moment leaves")
        func killed() throws {
            var prng = Prng(seed: 41)
            var deaths = 0
            for round in 0..<8 as Range<UInt64> {
                unlinkAll()
                var player = DiskPlayer()
                var (boot, durable) = try recover()
                player.began(boot, durable)
                player.ended(.stop)
                for _ in 0..<4 {
                    player.began(Boot(boot.rawValue + 1), durable)
                    // A script takes some milliseconds, or a fraction of one on a fast disk.
                    let latest = 100 << prng.int(in: 0..<8)
                    let death = prng.chance(1, in: 5) ? nil : prng.int(in: 1..<latest)
                    let end = try runInChild(randomScript(&prng), dieAfter: death, as: &player)
                    if end == .killed(SIGALRM) {
                        deaths += 1
                    } else {
                        #expect(end == .exited(0))
                    }
                    (boot, durable) = try recover()
                    player.began(boot, durable)
                    player.ended(.stop)
                }
                try check(player.trace, seed: round)
            }
            #expect(deaths > 3, "\(deaths) processes died in the middle")
        }

        private func unlinkAll() {
            for name in names(in: path, prefix: "") { unlink(path + "/" + name) }
        }

        // MARK: Power cuts

        /// A file operation or a trace event.
        private enum Step {
            case performed(FileOperation)
            case observed(DiskTraceEvent)
        }

        /// Runs a script in this process, and records file operations and trace events in order.
        private func record(_ script: DiskScript) throws -> [Step] {
            let steps = StepLog()
            let loop = Loop()
            let opened = try LiveServer.Storage.open(
                loop: loop, path: path, node: NodeID(1), segmentLimit: Self.segment,
                lostTail: .refuse
            ) { steps.add(.performed($0)) }
            let storage = opened.storage
            var player = DiskPlayer()
            var seen = 0
            func recordTrace() {
                for traceEvent in player.trace[seen...] { steps.add(.observed(traceEvent)) }
                seen = player.trace.count
            }
            func execute(_ effects: [NodeEffect]) {
                recordTrace()
                for effect in effects {
                    switch effect {
                    case .persist(let write, let token): storage.persist(write, token)
                    case .saveSnapshot(let snapshot, let token):
                        storage.saveSnapshot(snapshot, token)
                    case .compactLog(let index): storage.compact(through: index)
                    default: Issue.record("\(effect)")
                    }
                }
            }
            player.began(opened.identity.boot, opened.durable)
            storage.onPersisted = { execute(player.handle(.persisted($0))) }
            storage.onSnapshotSaved = { execute(player.handle(.snapshotSaved($0))) }
            for action in script.actions {
                #expect(run(loop) { !player.mustWait })
                execute(player.perform(action))
                if action == .turn { loop.runOnce(waiting: false) }
                if action == .settle { #expect(run(loop) { player.isSettled }) }
            }
            #expect(run(loop) { player.isSettled })
            #expect(storage.close() == nil)
            loop.shutDown()
            return steps.taken
        }

        /// Shared by the storage thread and the event loop.
        private final class StepLog: Sendable {
            private let all = Mutex<[Step]>([])
            func add(_ step: Step) { all.withLock { $0.append(step) } }
            var taken: [Step] { all.withLock { $0 } }
        }

        @Test(
            "a real directory satisfies the contract if power fails between any two operations",
            arguments: 0..<6 as Range<UInt64>)
        func powerCuts(seed: UInt64) throws {
            var prng = Prng(seed: seed)
            let steps = try record(randomScript(&prng))
            var disk = Disk()
            var contract = DiskContract()
            var cuts = 0
            for step in steps {
                switch step {
                case .performed(let operation): disk.perform(operation)
                case .observed(let traceEvent): try contract.observe(traceEvent)
                }
                guard contract.isRunning else { continue }
                for loss in [Loss.power, .power, .unsynced, .nothing] {
                    var (copy, restarted) = (disk, contract)
                    _ = copy.crash(loss, from: &prng)
                    let found = try #require(
                        try DataDirectory.recover(
                            names: copy.listing, segmentLimit: Self.segment, lostTail: .refuse,
                            read: { copy.read($0) }))
                    try restarted.observe(.ended(loss == .nothing ? .kill : .power))
                    try restarted.observe(.began(found.boot, found.durable))
                    cuts += 1
                }
            }
            #expect(cuts > 20)
        }
    }
}
