/// Interns the member states and messages of a search, and caches their steps.
///
/// A member's step does not depend on the rest of the world. So a global state is a row of numbers,
/// and most transitions are looked up here without running a state machine.
struct NodeTable: Sendable {
    /// The cached result of a step.
    struct Step: Sendable {
        var node: UInt32
        var firstSend: UInt32
        var sends: UInt16
        /// The index in `violations` plus 1; 0 for none.
        var violation: UInt16
        var exceedsBounds: Bool
    }

    /// Determines when a message becomes stale.
    struct Lifetime: Sendable {
        /// A member ignores the message once its durable term exceeds this.
        var lastTerm: UInt64
        /// In that term, only this role handles it; nil for any role.
        var role: Role?
    }

    /// Determines which actions are worth trying on a message.
    enum MessageClass: UInt8, Sendable {
        /// The response depends on whether the recipient has recently heard from a leader.
        case vote
        /// Its arrival may show that a snapshot chunk is overdue.
        case heartbeatResponse
        case other
    }

    let configuration: ExploreConfiguration
    /// Permutations of the member IDs, each indexed by ID. The first is the identity.
    let renamings: [[UInt32]]

    private(set) var nodes: ContiguousArray<LocalNode> = []
    private(set) var summaries: ContiguousArray<NodeSummary> = []
    private(set) var packets: ContiguousArray<Packet> = []
    private(set) var recipients: ContiguousArray<UInt8> = []
    private(set) var messageClasses: ContiguousArray<MessageClass> = []
    private(set) var lifetimes: ContiguousArray<Lifetime> = []
    /// The fingerprints of each member's state and of each message, one for each renaming.
    private(set) var nodeFingerprints: ContiguousArray<UInt64> = []
    private(set) var packetFingerprints: ContiguousArray<UInt64> = []
    private(set) var violations: [Violation] = []
    private var steps: ContiguousArray<Step> = []
    private(set) var sends: ContiguousArray<UInt32> = []
    private var nodeIndex = FlatMap()
    private var packetIndex = FlatMap()
    private var stepIndex = FlatMap()

    init(_ configuration: ExploreConfiguration) {
        precondition((1...5).contains(configuration.members), "a search has one to five members")
        self.configuration = configuration
        renamings = NodeTable.renamings(
            configuration.members, all: configuration.isSymmetric)
    }

    /// The number of steps that the state machines actually ran.
    var stepCount: Int { steps.count }

    /// An estimate of the memory in use.
    var bytes: Int {
        let perNode =
            MemoryLayout<LocalNode>.stride + MemoryLayout<NodeSummary>.stride + 1_500
        return nodes.count * (perNode + 8 * renamings.count)
            + packets.count * (300 + 8 * renamings.count) + steps.count * 16 + sends.count * 4
            + nodeIndex.bytes + packetIndex.bytes + stepIndex.bytes
    }

    @inline(__always)
    func cachedStep(_ node: UInt32, _ action: ActionCode) -> Step? {
        stepIndex.find(NodeTable.key(node, action)).map { steps[Int($0)] }
    }

    /// Returns the cached result of a step, or runs the step.
    mutating func step(_ node: UInt32, _ action: ActionCode) -> Step {
        cachedStep(node, action) ?? run(node, action, NodeTable.key(node, action))
    }

    @inline(__always)
    private static func key(_ node: UInt32, _ action: ActionCode) -> UInt64 {
        UInt64(node) << 32 | UInt64(action.bits)
    }

    private mutating func run(_ node: UInt32, _ action: ActionCode, _ key: UInt64) -> Step {
        var after = nodes[Int(node)]
        let packet = action.kind.hasMessage ? packets[Int(action.argument)] : nil
        let outcome = after.perform(action, packet, configuration)
        var step = Step(
            node: 0, firstSend: UInt32(sends.count), sends: UInt16(outcome.sends.count),
            violation: 0, exceedsBounds: outcome.exceedsBounds)
        for packet in outcome.sends { sends.append(add(packet)) }
        if let violation = outcome.violation {
            violations.append(violation)
            step.violation = UInt16(violations.count)
        }
        // A state beyond the bounds is never expanded, so it is not stored.
        step.node = outcome.exceedsBounds ? node : add(after)
        stepIndex.insert(key, UInt32(steps.count))
        steps.append(step)
        return step
    }

    /// Interns a member's state and returns its number.
    mutating func add(_ node: LocalNode) -> UInt32 {
        let hash = node.abstractDigest(names: renamings[0])
        if let known = nodeIndex.find(hash) { return known }
        let number = UInt32(nodes.count)
        nodeIndex.insert(hash, number)
        nodes.append(node)
        summaries.append(NodeSummary(node))
        nodeFingerprints.append(hash)
        for names in renamings.dropFirst() {
            nodeFingerprints.append(node.abstractDigest(names: names))
        }
        return number
    }

    /// Interns a message and returns its number.
    mutating func add(_ packet: Packet) -> UInt32 {
        let hash = packet.abstractDigest(names: renamings[0])
        if let known = packetIndex.find(hash) { return known }
        let number = UInt32(packets.count)
        precondition(number <= ActionCode.maxArgument, "too many different messages")
        packetIndex.insert(hash, number)
        packets.append(packet)
        recipients.append(UInt8(packet.recipient.rawValue - 1))
        let (messageClass, lifetime) = NodeTable.traits(of: packet.message)
        messageClasses.append(messageClass)
        lifetimes.append(lifetime)
        packetFingerprints.append(hash)
        for names in renamings.dropFirst() {
            packetFingerprints.append(packet.abstractDigest(names: names))
        }
        return number
    }

    /// True if the search drops stale messages and this member will ignore the message in every
    /// future. Its durable term never decreases, and no member becomes candidate or leader twice in
    /// one term.
    @inline(__always)
    func isStale(_ packet: Int, _ summary: NodeSummary) -> Bool {
        guard configuration.dropsStaleMessages else { return false }
        let lifetime = lifetimes[packet]
        if summary.durableTerm != lifetime.lastTerm {
            return summary.durableTerm > lifetime.lastTerm
        }
        guard let role = lifetime.role else { return false }
        return summary.term > lifetime.lastTerm
            || summary.role != role && !(role == .leader && summary.role == .candidate)
    }

    private static func traits(of message: RaftMessage) -> (MessageClass, Lifetime) {
        let term = message.term.rawValue
        switch message.body {
        case .preVoteRequest, .voteRequest: return (.vote, Lifetime(lastTerm: .max))
        case .preVoteResponse(let granted):
            return (.other, Lifetime(lastTerm: granted && term > 0 ? term - 1 : term))
        case .voteResponse: return (.other, Lifetime(lastTerm: term, role: .candidate))
        // A candidate of that term may still become its leader.
        case .heartbeatResponse:
            return (.heartbeatResponse, Lifetime(lastTerm: term, role: .leader))
        case .appendResponse, .snapshotResponse:
            return (.other, Lifetime(lastTerm: term, role: .leader))
        case .append, .heartbeat, .snapshotChunk, .timeoutNow, .forward, .readRequest,
            .readResponse:
            return (.other, Lifetime(lastTerm: .max))
        }
    }

    /// The permutations of the member IDs, the identity first. Unless `all` is set, only the
    /// identity.
    private static func renamings(_ members: Int, all: Bool) -> [[UInt32]] {
        let identity = (0...members).map { UInt32($0) }
        guard all else { return [identity] }
        var result: [[UInt32]] = []
        func extend(_ names: [UInt32]) {
            if names.count > members {
                result.append(names)
                return
            }
            for name in identity.dropFirst() where !names.contains(name) { extend(names + [name]) }
        }
        extend([0])
        return result
    }
}
