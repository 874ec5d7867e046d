import Glibc
import LiveNet
import Protocols
import SimNet
import Synchronization
import Testing

@testable import parley_bench

extension Live {
    /// Real data directories satisfy the disk contract, and the simulated disk can reproduce
    /// everything they do.
    @Suite("conformance of real disks")
    struct DiskConformance {
        private static let segment = 2_048
        private let directory = TemporaryDirectory()
        private var path: String { directory.path + "/data" }

        // MARK: Killed processes

        /// Opens the directory, closes it again, and returns what was recovered.
        private func look() throws -> (Boot, DurableState) {
            let loop = Loop()
            let opened = try LiveNet.Storage.open(
                loop: loop, path: path, node: NodeID(1), segmentLimit: Self.segment,
                lostTail: .refuse)
            _ = opened.storage.close()
            loop.shutDown()
            return (opened.identity.boot, opened.durable)
        }

        /// Runs a script in a child process until it exits, and replays its reports into `player`.
        private func live(
            _ script: DiskScript, dieAfter: Int?, as player: inout DiskPlayer
        ) throws -> ProcessEnd {
            var words = ["disk", "--path", path, "--segment", "\(Self.segment)"]
            if let dieAfter { words += ["--die-after", "\(dieAfter)"] }
            let (end, text) = try runToEnd(
                try program("parley-bench"), words + [script.description])
            for line in text.split(separator: "\n") {
                let parts = line.split(separator: " ")
                let number = UInt64(parts.last ?? "") ?? 0
                switch parts[0] {
                case "did": _ = player.perform(script.acts[Int(number)])
                case "write":
                    _ = player.hear(.persisted(PersistToken(boot: player.boot, sequence: number)))
                case "snapshot":
                    _ = player.hear(
                        .snapshotSaved(PersistToken(boot: player.boot, sequence: number)))
                default: break
                }
            }
            player.ended(end == .exited(0) ? .stop : .kill)
            return end
        }

        private func check(_ trace: [DiskSight], seed: UInt64) throws {
            try DiskContract.check(trace)
            if let position = SimulatedDisk.firstUnshown(
                in: trace, seed: seed, segmentBytes: Self.segment)
            {
                let past = trace[...position].suffix(4).map { "\($0)" }.joined(separator: "\n")
                Issue.record("the simulated disk cannot show this: \(past)")
            }
        }

        /// A short script that does not end the process.
        private func life(_ prng: inout Prng) -> DiskScript {
            let drawn = DiskScript.draw(prng.int(in: 4..<16), power: false, from: &prng)
            return DiskScript(drawn.acts.filter { if case .end = $0 { false } else { true } })
        }

        @Test("the simulated disk can reproduce what a process killed at any moment leaves")
        func killed() throws {
            var prng = Prng(seed: 41)
            var deaths = 0
            for round in 0..<8 as Range<UInt64> {
                unlinkAll()
                var player = DiskPlayer()
                var (boot, durable) = try look()
                player.began(boot, durable)
                player.ended(.stop)
                for _ in 0..<4 {
                    player.began(Boot(boot.rawValue + 1), durable)
                    // Most scripts take only a few milliseconds.
                    let death = prng.chance(1, in: 5) ? nil : prng.int(in: 1..<6_000)
                    let end = try live(life(&prng), dieAfter: death, as: &player)
                    if end == .killed(SIGALRM) {
                        deaths += 1
                    } else {
                        #expect(end == .exited(0))
                    }
                    (boot, durable) = try look()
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
        private enum Moment {
            case performed(FileOperation)
            case saw(DiskSight)
        }

        /// Runs a script in this process, and records file operations and trace events in order.
        private func record(_ script: DiskScript) throws -> [Moment] {
            let moments = Moments()
            let loop = Loop()
            let opened = try LiveNet.Storage.open(
                loop: loop, path: path, node: NodeID(1), segmentLimit: Self.segment,
                lostTail: .refuse
            ) { moments.add(.performed($0)) }
            let storage = opened.storage
            var player = DiskPlayer()
            var seen = 0
            func note() {
                for sight in player.trace[seen...] { moments.add(.saw(sight)) }
                seen = player.trace.count
            }
            func ask(_ effects: [NodeEffect]) {
                note()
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
            storage.onPersisted = { ask(player.hear(.persisted($0))) }
            storage.onSnapshotSaved = { ask(player.hear(.snapshotSaved($0))) }
            for act in script.acts {
                #expect(run(loop) { !player.mustWait })
                ask(player.perform(act))
                if act == .turn { loop.runOnce(waiting: false) }
                if act == .settle { #expect(run(loop) { player.isSettled }) }
            }
            #expect(run(loop) { player.isSettled })
            #expect(storage.close() == nil)
            loop.shutDown()
            return moments.taken
        }

        /// Shared by the storage thread and the event loop.
        private final class Moments: Sendable {
            private let all = Mutex<[Moment]>([])
            func add(_ moment: Moment) { all.withLock { $0.append(moment) } }
            var taken: [Moment] { all.withLock { $0 } }
        }

        @Test(
            "a real directory satisfies the contract if power fails between any two operations",
            arguments: 0..<6 as Range<UInt64>)
        func powerCuts(seed: UInt64) throws {
            var prng = Prng(seed: seed)
            let moments = try record(life(&prng))
            var disk = Disk()
            var contract = DiskContract()
            var cuts = 0
            for moment in moments {
                switch moment {
                case .performed(let operation): disk.perform(operation)
                case .saw(let sight): try contract.see(sight)
                }
                guard contract.isRunning else { continue }
                for loss in [Loss.power, .power, .unsynced, .nothing] {
                    var (copy, heir) = (disk, contract)
                    _ = copy.crash(loss, from: &prng)
                    let found = try #require(
                        try DataDirectory.recover(
                            names: copy.listing, segmentLimit: Self.segment, lostTail: .refuse,
                            read: { copy.read($0) }))
                    try heir.see(.ended(loss == .nothing ? .kill : .power))
                    try heir.see(.began(found.boot, found.durable))
                    cuts += 1
                }
            }
            #expect(cuts > 20)
        }
    }
}
