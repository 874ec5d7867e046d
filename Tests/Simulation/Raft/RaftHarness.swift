import Protocols

@testable import ParleyRaft
@testable import SimulationSupport

/// A single member whose disk and peers are played by the test. By default, member 1 of 1, 2, 3.
struct Solo {
    var raft: Raft
    var now = Instant.zero
    private(set) var lastToken: PersistToken?
    private(set) var marks = MarkSet()

    init(
        _ id: UInt32 = 1, of voters: [UInt32] = [1, 2, 3], term: UInt64 = 0, vote: UInt32? = nil,
        terms: [UInt64] = [], snapshot: Snapshot? = nil, mayLackTail: Bool = false,
        boot: UInt64 = 1,
        configuration: RaftConfiguration = RaftConfiguration()
    ) {
        let first = (snapshot?.point.index ?? .zero).next.rawValue
        raft = Raft(
            id: NodeID(id), boot: Boot(boot), voters: voters.map { NodeID($0) },
            durable: DurableState(
                hardState: hardState(term, vote), snapshot: snapshot,
                entries: entries(from: first, terms: terms), mayLackTail: mayLackTail),
            configuration: configuration, stampFloor: .zero, seed: 7, now: .zero)
    }

    mutating func step(_ event: Raft.Event) -> [Raft.Effect] {
        var out = Outbox<Raft.Effect>()
        raft.step(event, at: now, into: &out)
        for case .persist(_, let token) in out.effects { lastToken = token }
        marks.formUnion(out.marks)
        return out.effects
    }

    mutating func receive(
        _ from: UInt32, _ term: UInt64, _ body: RaftMessage.Body
    ) -> [Raft.Effect] {
        step(.message(NodeID(from), message(term, body)))
    }

    mutating func wait(_ milliseconds: Int64) { now = now + .milliseconds(milliseconds) }

    /// Ticks without advancing time.
    mutating func tick() -> [Raft.Effect] { step(.tick) }

    /// Advances time to the deadline and ticks.
    mutating func tickAtDeadline() -> [Raft.Effect] {
        if let deadline = raft.deadline { now = max(now, deadline) }
        return step(.tick)
    }

    /// Completes all writes so far.
    mutating func persisted() -> [Raft.Effect] {
        lastToken.map { step(.persisted($0)) } ?? []
    }

    /// Makes the member a candidate whose vote for itself is durable.
    mutating func becomeCandidate() {
        now = max(now, raft.electionDeadline)
        _ = tick()
        let next = raft.term.next.rawValue
        for peer in raft.quorum.voters where peer != raft.id {
            _ = receive(peer.rawValue, next, .preVoteResponse(granted: true))
        }
        _ = persisted()
    }

    /// Makes the member a leader that has sent its first entry and persisted it locally.
    mutating func becomeLeader() {
        becomeCandidate()
        let term = raft.term.rawValue
        for peer in raft.quorum.voters where peer != raft.id {
            _ = receive(peer.rawValue, term, .voteResponse(granted: true))
        }
        _ = tick()
        _ = persisted()
    }

    /// Makes the member a leader whose first entry all members have acknowledged.
    mutating func becomeSettledLeader() {
        becomeLeader()
        let last = raft.log.lastIndex.rawValue
        for peer in raft.quorum.voters where peer != raft.id {
            _ = receive(peer.rawValue, raft.term.rawValue, matched(last))
        }
        _ = tick()
    }

    /// True if repeated ticks move the deadline beyond `now`. Otherwise, a driver would spin.
    mutating func settlesAfterTicks(_ limit: Int = 8) -> Bool {
        for _ in 0..<limit {
            guard let deadline = raft.deadline, deadline <= now else { return true }
            _ = tick()
        }
        return false
    }
}

/// Members 1...n on one clock, with instant disks and links that the test can cut.
struct RaftNet {
    struct Envelope {
        var from: NodeID
        var to: NodeID
        var message: RaftMessage
    }

    var members: [Raft]
    var disks: [DurableState]
    var now = Instant.zero
    var inFlight: [Envelope] = []
    /// Directed links that are cut.
    var cuts: [(NodeID, NodeID)] = []
    /// The results of each member's reads.
    var reads: [[Raft.Effect]]
    var boots: [UInt64]
    let configuration: RaftConfiguration

    init(_ count: UInt32, configuration: RaftConfiguration = RaftConfiguration()) {
        let voters = (1...count).map { NodeID($0) }
        self.configuration = configuration
        disks = voters.map { _ in DurableState(entries: [entry(1, 1, .membership)]) }
        reads = voters.map { _ in [] }
        boots = voters.map { _ in 1 }
        members = []
        for id in voters {
            members.append(
                Raft(
                    id: id, boot: Boot(1), voters: voters, durable: disks[Int(id.rawValue) - 1],
                    configuration: configuration, stampFloor: .zero,
                    seed: UInt64(id.rawValue), now: now))
        }
    }

    subscript(id: UInt32) -> Raft { members[Int(id) - 1] }

    var leaders: [UInt32] { members.filter { $0.role == .leader }.map(\.id.rawValue) }

    mutating func cut(_ a: UInt32, _ b: UInt32) {
        cuts.append((node(a), node(b)))
        cuts.append((node(b), node(a)))
    }

    mutating func isolate(_ id: UInt32) {
        for other in members where other.id != node(id) { cut(id, other.id.rawValue) }
    }

    mutating func heal() { cuts = [] }

    mutating func step(_ id: UInt32, _ event: Raft.Event) {
        var out = Outbox<Raft.Effect>()
        let slot = Int(id) - 1
        members[slot].step(event, at: now, into: &out)
        for effect in out.effects {
            switch effect {
            case .send(let to, let message):
                if !cuts.contains(where: { $0 == node(id) && $1 == to }) {
                    inFlight.append(Envelope(from: node(id), to: to, message: message))
                }
            case .persist(let write, let token):
                disks[slot].apply(write)
                step(id, .persisted(token))
            case .saveSnapshot(let snapshot, let token):
                disks[slot].snapshot = snapshot
                disks[slot].entries.removeAll { $0.index <= snapshot.point.index }
                step(id, .snapshotSaved(token))
            case .readReady, .readFailed: reads[slot].append(effect)
            case .compactLog, .restore, .contradicted, .entriesLost, .repaired, .peerFaulty,
                .storage:
                break
            }
        }
    }

    /// Delivers all messages in flight, and those that they cause, without advancing time.
    mutating func deliver() {
        var limit = 10_000
        while !inFlight.isEmpty, limit > 0 {
            limit -= 1
            let envelope = inFlight.removeFirst()
            step(envelope.to.rawValue, .message(envelope.from, envelope.message))
            tickDue()
        }
    }

    private mutating func tickDue() {
        for slot in members.indices {
            var limit = 8
            while let deadline = members[slot].deadline, deadline <= now, limit > 0 {
                limit -= 1
                step(UInt32(slot + 1), .tick)
            }
        }
    }

    mutating func run(_ milliseconds: Int64) {
        let end = now + .milliseconds(milliseconds)
        while now < end {
            now = now + .milliseconds(5)
            tickDue()
            deliver()
        }
    }

    mutating func propose(_ id: UInt32, _ payload: [UInt8]) {
        step(id, .propose(.command, payload: payload))
        tickDue()
    }

    /// Crashes a member and restarts it from its disk.
    mutating func restart(_ id: UInt32) {
        let slot = Int(id) - 1
        boots[slot] += 1
        inFlight.removeAll { $0.from == node(id) || $0.to == node(id) }
        members[slot] = Raft(
            id: node(id), boot: Boot(boots[slot]), voters: members[slot].quorum.voters,
            durable: disks[slot], configuration: configuration, stampFloor: .zero,
            seed: UInt64(id) * 1_000 + boots[slot], now: now)
    }

    func payloads(_ id: UInt32) -> [[UInt8]] {
        let log = self[id].log
        return log.slice(from: log.firstIndex, maximumBytes: .max)
            .filter { $0.kind == .command && $0.index <= self[id].commitIndex }.map(\.payload)
    }
}
