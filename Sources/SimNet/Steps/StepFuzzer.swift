/// Gives a copy of a node events that runs rarely or never produce, and lets its models judge the
/// result: stale and conflicting messages, strangers' hellos, operators' commands with wrong
/// arguments, and events at the very instant at which a timer ends.
///
/// The copy is discarded, so the events need not be consistent with the rest of the cluster, and the
/// run is the same with and without them.
struct StepFuzzer: Sendable {
    var prng: Prng
    /// How many copies were made.
    private(set) var forks = 0
    private var stepsSinceFork = 0

    /// The number of steps between two copies, usually and in unusual states.
    private static let intervals = (usual: 400, unusual: 60)
    private static let eventsPerFork = 10
    static let client = ConnectionID(slot: 1 << 24, generation: 1)

    init(seed: UInt64) {
        prng = Prng(seed: seed)
        // The first copy is made before the cluster is bootstrapped.
        stepsSinceFork = Self.intervals.unusual - prng.int(in: 1..<8)
    }

    /// Counts a step, and returns true if its node should be copied.
    @inline(__always)
    mutating func isDue(isUnusual: @autoclosure () -> Bool) -> Bool {
        stepsSinceFork += 1
        guard stepsSinceFork >= Self.intervals.unusual else { return false }
        return stepsSinceFork >= Self.intervals.usual || isUnusual()
    }

    @inline(never)
    mutating func run(_ original: Node, _ models: NodeModels, at start: Instant) throws(Violation) {
        (forks, stepsSinceFork) = (forks + 1, 0)
        var (node, models, now) = (original, models, start)
        try OperatorChecks().check(&node, models, &prng)
        var history: [(delay: Interval, event: NodeEvent)] = []
        var out = Outbox<NodeEffect>()
        // Most copies get only one kind of input, so that the events build on each other.
        let theme = prng.int(in: 0..<8)
        for _ in 0..<Self.eventsPerFork where node.halted == nil {
            let time = prng.chance(1, in: 3) ? boundary(after: now, node.deadline, models) : now
            let event = event(theme: theme, &node, models, at: time)
            history.append((time - now, event))
            now = time
            do throws(Violation) {
                try models.step(&node, event, at: now, into: &out)
                if node.halted == nil {
                    try withUnsafePointer(to: &node) { (node) throws(Violation) in
                        try models.checkReadiness(node)
                    }
                }
            } catch {
                let events = history.map { "after \($0.delay.nanoseconds) ns, \($0.event)" }
                throw Violation(
                    error.checker,
                    "\(error.message), if it next receives: \(events.joined(separator: "; "))")
            }
            out.removeAll()
        }
    }

    mutating func pick<Value>(_ values: [Value]) -> Value { prng.pick(values) }

    /// An instant at which some rule changes its verdict, or the one just before it.
    private mutating func boundary(
        after now: Instant, _ deadline: Instant?, _ models: NodeModels
    ) -> Instant {
        let (raft, timeouts) = (models.raft, models.raft.configuration)
        var times = [
            deadline ?? now, raft.votesBlockedUntil, raft.stallsAt, models.requests.nextTimeout,
            (raft.leaderContact ?? now) + timeouts.electionLower,
            raft.role == .leader ? raft.leadership.quorumCheckAt : raft.electionWindow.lowerBound,
            raft.transfer?.deadline ?? now, models.drain.schedule?.deadline ?? now,
            now + .seconds(pick([1, 5, 60])),
        ]
        if !raft.followers.isEmpty {
            let follower = pick(raft.followers)
            times += [
                follower.contact + timeouts.electionLower, follower.leasedUntil,
                follower.contact + timeouts.electionUpper,
                (follower.sending?.at ?? now) + timeouts.electionLower,
            ]
        }
        let time = pick(times.filter { $0 > now && $0 < .distantFuture })
        return prng.chance(1, in: 4) ? time - Interval(nanoseconds: 1) : time
    }

    private mutating func event(
        theme: Int, _ node: inout Node, _ models: NodeModels, at now: Instant
    ) -> NodeEvent {
        if prng.chance(1, in: 5) { return .tick }
        if prng.chance(1, in: 5), let event = diskEvent(models.raft) { return event }
        if models.peering.founders.isEmpty { return linkEvent(models.peering) }
        switch theme == 0 ? prng.int(in: 1..<8) : theme {
        case 1: return linkEvent(models.peering)
        case 2, 3: return clientEvent(&node, models)
        default:
            let peer = prng.chance(1, in: 2) ? models.raft.leader : nil
            let sender = peer ?? pick(models.peering.accepted + [stranger(models.peering)])
            return .peer(sender, .raft(message(from: sender, models.raft, node.raft.log, at: now)))
        }
    }

    private mutating func diskEvent(_ raft: RaftModel) -> NodeEvent? {
        let boot = prng.chance(1, in: 8) ? Boot(raft.boot.rawValue - 1) : raft.boot
        // A real leader's log has everything in a snapshot that it received, but this copy may have
        // won with made-up votes.
        let saving = raft.saving.filter { $0.isOwn || raft.role != .leader }
        if !saving.isEmpty, prng.chance(1, in: 2) {
            return .snapshotSaved(PersistToken(boot: boot, sequence: pick(saving).sequence))
        }
        guard !raft.disk.writes.isEmpty else { return nil }
        return .persisted(PersistToken(boot: boot, sequence: pick(raft.disk.writes).sequence))
    }

    // MARK: Links

    /// An ID that no host of a run has.
    func stranger(_ peering: PeeringModel) -> NodeID {
        NodeID(UInt32(peering.configured.count + 1))
    }

    private mutating func anyNode(_ peering: PeeringModel) -> NodeID {
        let id = pick(peering.configured + [stranger(peering)])
        return prng.chance(1, in: 8) ? id.nextDirectory : id
    }

    private mutating func linkEvent(_ peering: PeeringModel) -> NodeEvent {
        let peer = anyNode(peering)
        switch prng.int(in: 0..<24) {
        case 0, 1: return .found
        case 2: return .peerUp(peer)
        case 3, 4: return .peerDown(peer)
        case 5: return .peer(peer, .assignID(peering.local.id.nextDirectory))
        default: break
        }
        var hello = peering.hello
        let known = peering.founders.first { $0.id == peer }?.incarnation
        hello.incarnation = prng.chance(3, in: 4) ? known ?? Incarnation(1) : Incarnation(2)
        if prng.chance(1, in: 6) { hello.configured.append(stranger(peering)) }
        if prng.chance(1, in: 3) {
            let (oldest, newest) = (peering.versions.lowerBound, peering.versions.upperBound)
            hello.newestVersion = pick([
                oldest - 1, oldest, Members.since - 1, Members.since, newest + 1,
            ])
            hello.oldestVersion = min(hello.newestVersion, pick([oldest, newest, newest + 1]))
        }
        let sender = Member(id: peer, incarnation: hello.incarnation)
        let former = Member(id: peering.local.id, incarnation: Incarnation(3))
        switch prng.int(in: 0..<8) {
        case 0: hello.founders = []
        case 1: hello.founders = [sender]
        case 2 where peer != former.id: hello.founders = [sender, former].sorted()
        case 3 where peer != former.id: hello.founders = [sender, peering.local].sorted()
        default: break
        }
        return .peer(peer, .hello(hello))
    }

    // MARK: Clients and operators

    private mutating func clientEvent(_ node: inout Node, _ models: NodeModels) -> NodeEvent {
        let client = Self.client
        guard node.core.clients.isOpen(client) else { return .connected(client) }
        let target = anyNode(models.peering)
        func request(_ command: MemberCommand) -> NodeEvent {
            .request(client, .service(.member(target, command), request: nil))
        }
        switch prng.int(in: 0..<16) {
        case 0: return .drain
        case 1: return .transfer(prng.chance(1, in: 3) ? nil : target)
        case 2:
            let limit = node.configuration.limits.clientBacklog
            return .backlog(client, bytes: pick([0, limit, limit + 1]))
        case 3: return .peerDown(target)
        case 4, 5: return request(.remove)
        case 6: return request(.add(replacing: anyNode(models.peering)))
        case 7: return request(pick([.lead, .add(replacing: nil)]))
        case 8: return request(.announce(Incarnation(1), address: "elsewhere"))
        case 9: return .request(client, .openSession)
        case 10, 11: return .request(client, .readRegister(key: "fuzz"))
        default:
            return .request(client, .writeRegister(key: "fuzz", .set(value: [0x31]), request: nil))
        }
    }
}
