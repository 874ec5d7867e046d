import Protocols
import SimNet
import Testing

@testable import SimModels
@testable import SimSteps

/// A single node with an instant disk, whose steps are compared with its models.
private struct CheckedNode {
    var node: Node
    var models: NodeModels
    var now = Instant.zero

    init() throws {
        let configuration = NodeConfiguration(
            id: NodeID(1), members: [NodeID(1)], incarnation: Incarnation(7), boot: Boot(1), seed: 1
        )
        node = try Node(configuration, durable: DurableState(), now: .zero)
        models = withUnsafePointer(to: node) { NodeModels($0, DurableState(), at: .zero) }
        try run(for: .seconds(3))
        try step(.connected(client))
    }

    mutating func step(_ event: NodeEvent) throws(Violation) {
        var out = Outbox<NodeEffect>()
        try models.step(&node, event, at: now, into: &out)
        for case .persist(_, let token) in out.effects { try step(.persisted(token)) }
    }

    /// The models do not learn of this event, so the node seems to act without a cause.
    mutating func stepUnobserved(_ event: NodeEvent) {
        var out = Outbox<NodeEffect>()
        node.step(event, at: now, into: &out)
    }

    mutating func run(for duration: Interval) throws(Violation) {
        let end = now + duration
        while let deadline = node.deadline, deadline <= end {
            now = max(now, deadline)
            try step(.tick)
        }
        now = end
    }

    /// The name of the model that objects within the next second.
    mutating func objection() -> String? {
        do { try run(for: .seconds(1)) } catch { return error.checker }
        return nil
    }
}

private let client = ConnectionID(slot: 1, generation: 1)
private let request = ClientRequest.writeRegister(key: "k", .set(value: [0x31]), request: nil)

@Suite("The models of a node's steps")
struct StepCheckerTests {
    @Test("a node that serves a request and drains breaks no rule")
    func correctNode() throws {
        var checked = try CheckedNode()
        try checked.step(.request(client, request))
        try checked.step(.drain)
        #expect(checked.objection() == nil)
        #expect(checked.node.halted == .drained)
    }

    @Test("a write that a leader does not issue in its flush is a violation")
    func missingWrite() throws {
        var checked = try CheckedNode()
        try checked.step(.request(client, request))
        checked.stepUnobserved(.tick)
        checked.now = checked.now + .milliseconds(100)
        #expect(checked.objection() == "raft")
    }

    @Test("a peer that is accepted without a hello is a violation")
    func acceptedPeer() throws {
        var checked = try CheckedNode()
        var hello = checked.models.peering.hello
        hello.incarnation = Incarnation(8)
        checked.stepUnobserved(.peer(NodeID(2), .hello(hello)))
        #expect(checked.objection() == "peering")
    }

    @Test("a request that times out too early is a violation")
    func earlyTimeout() throws {
        var checked = try CheckedNode()
        checked.stepUnobserved(.request(client, request))
        checked.now = checked.now + Interval(nanoseconds: 1)
        // The model takes the request for a new one. It runs alone, or that of Raft would object.
        #expect(throws: Violation.self) {
            var requests = checked.models.requests
            try withUnsafePointer(to: checked.node) { node in
                let step = NodeStep(
                    node: node, event: .tick, now: checked.now, isTick: true, isPeriodic: false,
                    statusBefore: node.pointee.raft.status,
                    appliedBefore: node.pointee.state.applied.index,
                    lastBefore: node.pointee.raft.log.lastIndex,
                    sessionBefore: node.pointee.core.session)
                try requests.stepped(step, hasLeader: true, isReleasing: false)
            }
        }
    }

    @Test("a node that closes a connection or stops without being asked to is a violation")
    func unaskedDrain() throws {
        var checked = try CheckedNode()
        checked.stepUnobserved(.drain)
        #expect(checked.objection() == "drain")
    }

    @Test("reflection finds the tables that hold a request, and nothing in a new node")
    func holdings() throws {
        var checked = try CheckedNode()
        try checked.step(.request(client, request))
        let names = Holdings.of(checked.node).map(\.name)
        #expect(names.contains("node.core.requests.commands"))
        #expect(names.contains("node.core.requests.bytes"))
        let new = try Node(checked.node.configuration, durable: DurableState(), now: .zero)
        #expect(Holdings.of(new).isEmpty)
    }
}
