/// Gives copies of a run's nodes events that runs rarely or never produce: stale and conflicting
/// messages, strangers' hellos, and operators' commands with wrong arguments. A node must neither trap
/// nor break an invariant.
///
/// A copy is discarded, so its events need not be consistent with the rest of the cluster.
struct NodeFuzzer {
    var prng: Prng
    /// The last chunk of a snapshot that the copy got.
    var chunk: SnapshotChunk?
    /// The completions of the copy's writes, oldest first.
    private var completions: [NodeEvent] = []

    private static let eventsPerCopy = 10
    private static let client = ConnectionID(slot: 1 << 24, generation: 1)

    init(_ prng: Prng) { self.prng = prng }

    /// Sometimes copies a node, more often in states that runs pass through quickly.
    mutating func visit(_ world: inout World) throws(Violation) {
        guard prng.chance(1, in: 8) else { return }
        let host = prng.int(in: world.nodes.indices)
        guard world.environment.hosts[host].status == .up else { return }
        let raft = world.nodes[host].raft
        let isUnusual =
            raft.leader == nil || raft.isInRepair || raft.pendingTransfer != nil
            || raft.incoming != nil || !raft.canTakeSnapshot
        guard isUnusual || prng.chance(1, in: 6) else { return }
        try run(world.nodes[host], at: world.environment.hosts[host].lastNow)
    }

    private mutating func run(_ original: Node, at start: Instant) throws(Violation) {
        var node = original
        var now = start
        chunk = nil
        completions = []
        var history: [String] = []
        // Most copies get only one kind of input, so that the events build on each other.
        let theme = prng.int(in: 0..<8)
        for _ in 0..<Self.eventsPerCopy {
            let time = prng.chance(1, in: 3) ? boundary(after: now, node) : now
            let event = event(theme: theme, &node, at: time)
            history.append("after \((time - exchange(&now, with: time)).text), \(event)")
            var out = Outbox<NodeEffect>()
            node.step(event, at: now, into: &out)
            guard node.halted == nil else { return }
            for case .persist(_, let token) in out.effects { completions.append(.persisted(token)) }
            var result = Invariants()
            node.checkInvariants(&result)
            guard let failure = result.failure else { continue }
            throw Violation(
                InvariantChecker.name,
                "\(node.configuration.id) violates \(failure) if it receives: "
                    + history.joined(separator: "; "))
        }
    }

    /// The instant at which a timer ends, or the one just before it.
    private mutating func boundary(after now: Instant, _ node: Node) -> Instant {
        let contact = node.raft.lastLeaderContact ?? now
        let timeouts = node.raft.configuration
        let times = [
            node.deadline ?? now, contact + timeouts.electionLower, now + timeouts.electionUpper,
            now + .seconds(prng.pick([1, 5, 60])),
        ]
        let time = prng.pick(times.filter { $0 > now })
        return prng.chance(1, in: 4) ? time - Interval(nanoseconds: 1) : time
    }

    private mutating func event(theme: Int, _ node: inout Node, at now: Instant) -> NodeEvent {
        if prng.chance(1, in: 5) { return .tick }
        if prng.chance(1, in: 5), !completions.isEmpty { return completions.removeFirst() }
        if node.cluster == nil { return linkEvent(node.base.peering.hello, node.configuration) }
        switch theme == 0 ? prng.int(in: 1..<8) : theme {
        case 1: return linkEvent(node.base.peering.hello, node.configuration)
        case 2, 3: return clientEvent(&node)
        default:
            let leader = prng.chance(1, in: 2) ? node.raft.leader : nil
            let sender = leader ?? prng.pick(node.connectedMembers + [node.configuration.stranger])
            return .peer(sender, .raft(message(from: sender, node.raft, at: now)))
        }
    }

    private mutating func anyNode(_ local: NodeConfiguration) -> NodeID {
        let id = prng.pick(local.members + [local.stranger])
        return prng.chance(1, in: 8) ? id.nextDirectory : id
    }

    private mutating func linkEvent(_ own: PeerHello, _ local: NodeConfiguration) -> NodeEvent {
        let peer = anyNode(local)
        switch prng.int(in: 0..<24) {
        case 0, 1: return .found
        case 2: return .peerUp(peer)
        case 3, 4: return .peerDown(peer)
        case 5: return .peer(peer, .assignID(local.id.nextDirectory))
        default: break
        }
        var hello = own
        let known = own.founders.first { $0.id == peer }?.incarnation
        hello.incarnation = prng.chance(3, in: 4) ? known ?? Incarnation(1) : Incarnation(2)
        if prng.chance(1, in: 6) { hello.configured.append(local.stranger) }
        if prng.chance(1, in: 3) {
            let oldest = own.oldestVersion
            let newest = own.newestVersion
            hello.newestVersion = prng.pick([oldest - 1, oldest, newest, newest + 1])
            hello.oldestVersion = min(hello.newestVersion, prng.pick([oldest, newest, newest + 1]))
        }
        let sender = Member(id: peer, incarnation: hello.incarnation)
        let incarnation = prng.pick([own.incarnation, Incarnation(3)])
        switch prng.int(in: 0..<8) {
        case 0: hello.founders = []
        case 1: hello.founders = [sender]
        case 2..<4 where peer != local.id:
            hello.founders = [sender, Member(id: local.id, incarnation: incarnation)].sorted()
        default: break
        }
        return .peer(peer, .hello(hello))
    }

    private mutating func clientEvent(_ node: inout Node) -> NodeEvent {
        let client = Self.client
        guard node.base.clients.isOpen(client) else { return .connected(client) }
        let target = anyNode(node.configuration)
        func request(_ command: MemberCommand) -> NodeEvent {
            .request(client, .service(.member(target, command), request: nil))
        }
        switch prng.int(in: 0..<16) {
        case 0: return .drain
        case 1: return .transfer(prng.chance(1, in: 3) ? nil : target)
        case 2:
            let limit = node.configuration.limits.clientBacklog
            return .backlog(client, bytes: prng.pick([0, limit, limit + 1]))
        case 3: return .peerDown(target)
        case 4, 5: return request(.remove)
        case 6: return request(.add(replacing: anyNode(node.configuration)))
        case 7: return request(prng.pick([.lead, .add(replacing: nil)]))
        case 8: return request(.announce(Incarnation(1), address: "elsewhere"))
        case 9: return .request(client, .openSession)
        case 10, 11: return .request(client, .readRegister(key: "fuzz"))
        default:
            return .request(client, .writeRegister(key: "fuzz", .set(value: [0x31]), request: nil))
        }
    }
}

extension NodeConfiguration {
    /// An ID that no host of a run has.
    fileprivate var stranger: NodeID { NodeID(UInt32(members.count + 1)) }
}
