import Protocols
import SimNet

@testable import SimExplore
@testable import Benchmarks

/// The guarantees that every data directory, real or simulated, gives its node. A trace that
/// violates one is rejected.
///
/// 1. Writes complete in request order. A completion covers all writes up to its token and is
///    reported once. Only requested writes complete.
/// 2. Snapshots complete in request order, each once.
/// 3. After a process ends, nothing completes until the next one starts, with a higher boot number.
/// 4. A process recovers a prefix of the writes that includes all completed ones, and never part of
///    a write. The same holds for snapshots. A process that closed its directory loses nothing.
/// 5. Entries removed by compaction are covered by a snapshot.
///
/// A write or snapshot is complete when it would survive a power cut.
struct DiskContract: Sendable {
    /// The name used in violations.
    static let name = "disk-contract"

    private var boot = Boot(0)
    /// Whether a process is running and can receive completions.
    private(set) var isRunning = false
    private var ending: DiskShutdown?
    private var base = DurableLog()
    private var baseSnapshot: Snapshot?
    private var writes: [(write: LogWrite, token: PersistToken)] = []
    private var writesDone = 0
    private var snapshots: [(snapshot: Snapshot, token: PersistToken)] = []
    private var snapshotsDone = 0

    static func check(_ trace: [DiskTraceEvent]) throws(Violation) {
        var contract = DiskContract()
        for traceEvent in trace { try contract.observe(traceEvent) }
    }

    /// Checks the next event of a trace.
    mutating func observe(_ traceEvent: DiskTraceEvent) throws(Violation) {
        switch traceEvent {
        case .did: break
        case .began(let boot, let durable): try checkStart(boot, durable)
        case .requested(.persist(let write, let token)): writes.append((write, token))
        case .requested(.saveSnapshot(let snapshot, let token)): snapshots.append((snapshot, token))
        case .requested(.compactLog(let index)): try checkCompaction(index)
        case .requested(let effect): throw violation("\(effect) is not a disk operation")
        case .completed(let event):
            guard isRunning else {
                throw violation("a completion arrives while no process is running")
            }
            try checkCompletion(event)
        case .ended(let ending):
            isRunning = false
            self.ending = ending
        }
    }

    private func violation(_ text: String) -> Violation { Violation(Self.name, text) }

    private mutating func checkCompletion(_ event: NodeEvent) throws(Violation) {
        switch event {
        case .persisted(let token):
            guard let index = writes.firstIndex(where: { $0.token == token }) else {
                throw violation("write \(token.sequence) completed but was never requested")
            }
            guard index >= writesDone else {
                throw violation("write \(token.sequence) completed twice or after a later one")
            }
            writesDone = index + 1
        case .snapshotSaved(let token):
            guard snapshotsDone < snapshots.count, snapshots[snapshotsDone].token == token else {
                throw violation("snapshot \(token.sequence) completed out of order")
            }
            snapshotsDone += 1
        default: throw violation("\(event) is not a disk event")
        }
    }

    private func checkCompaction(_ index: LogIndex) throws(Violation) {
        let durable = snapshots[..<snapshotsDone].last?.snapshot ?? baseSnapshot
        guard let durable, durable.point.index >= index else {
            throw violation("entries up to \(index.rawValue) are removed, and no snapshot has them")
        }
    }

    private mutating func checkStart(_ boot: Boot, _ durable: DurableState) throws(Violation) {
        guard !isRunning, boot > self.boot else {
            throw violation("boot \(boot.rawValue) begins after \(self.boot.rawValue)")
        }
        // After a power cut, recovery may flag the log's tail as suspect even if it is intact.
        var found = durable
        found.mayLackTail = false
        guard explains(found) else { throw violation(mismatch(durable)) }
        self.boot = boot
        isRunning = true
        base = DurableLog(durable)
        baseSnapshot = durable.snapshot
        (writes, writesDone, snapshots, snapshotsDone) = ([], 0, [], 0)
    }

    /// Whether some prefix of the writes and some prefix of the snapshots yield this state.
    private func explains(_ durable: DurableState) -> Bool {
        let fewest = ending == .stop ? (writes.count, snapshots.count) : (writesDone, snapshotsDone)
        var log = base
        for count in 0...writes.count {
            if count > 0 { log.apply(writes[count - 1].write) }
            guard count >= fewest.0 else { continue }
            for saved in fewest.1...snapshots.count {
                let snapshot = saved > 0 ? snapshots[saved - 1].snapshot : baseSnapshot
                if log.joined(with: snapshot) == durable { return true }
            }
        }
        return false
    }

    private func mismatch(_ durable: DurableState) -> String {
        let last = durable.entries.last.map { "\($0.index.rawValue) of term \($0.term.rawValue)" }
        return "a start after \(ending?.rawValue ?? "nothing") finds term "
            + "\(durable.hardState.term.rawValue), a snapshot at "
            + "\(durable.snapshot?.point.index.rawValue ?? 0) and \(durable.entries.count) entries up "
            + "to \(last ?? "none"), which no \(writesDone) to \(writes.count) writes with "
            + "\(snapshotsDone) to \(snapshots.count) snapshots leave"
    }
}
