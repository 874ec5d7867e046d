import Protocols
import SimNet
import Testing

@testable import SimWorld
@testable import SimulationSupport

@Suite("Members: a member leaves only when no data depends on it")
struct RetirementTests {
    private var net: NodeNet
    private let leader: UInt32, other: UInt32, leaver: UInt32

    /// Only the leaver has a good copy of an image, and nobody knows that.
    init() {
        net = NodeNet.ready()
        (leader, other, leaver) = (net.leader, net.followers[0], net.followers[1])
        net.storeImages(["a"])
        net.damageImage("a", on: [leader, other])
    }

    @discardableResult
    private mutating func request(_ command: MemberCommand) -> [NodeNet.Received] {
        let message = ServiceMessage.member(node(leaver), command)
        return net.send(leader, net.connectClient(leader), .service(message, request: nil))
    }

    /// The removal waits, because a voter cannot store its repair.
    private mutating func beginStalledRemoval() {
        net.images[Int(other) - 1].files = OrderedMap()
        net.images[Int(other) - 1].fullUntil = .max
        request(.remove)
        net.run(3_000)
    }

    @Test("a running member stops voting, supplies what the others lack, and then leaves")
    mutating func running() {
        let client = net.connectClient(leaver)
        beginStalledRemoval()
        #expect(net[leader].members.count == 2 && net[leaver].notReady == .retiring)
        #expect(net.received(leaver, client) == [.closed(.serviceRestart)])
        #expect(
            net[leader].memberObstacle
                == .repairs(leaver: node(leaver), member: node(other), count: 2))
        net.images[Int(other) - 1].fullUntil = 0
        net.run(7_000)
        #expect(net[leaver].halted == .removed)
        #expect(net.hasIntactImage("a", on: [leader, other]))
    }

    @Test("a member that retires while it drains keeps a connection with a pending request")
    mutating func draining() {
        let client = net.connectClient(leaver)
        // The leaver still hears the leader, but its read gets no answer.
        net.cuts = [(leaver, leader)]
        net.step(leaver, .request(client, .service(.locks(.state, "a"), request: nil)))
        net.step(leaver, .drain)
        request(.remove)
        net.run(1_000)
        #expect(net[leaver].notReady == .draining && !net[leaver].state.learners.isEmpty)
        #expect(net.received(leaver, client) == [])
    }

    @Test("a retirement survives a snapshot, and the operator can cancel it")
    mutating func canceled() throws {
        beginStalledRemoval()
        let restored = try ReplicatedState(snapshotChunks: net[leader].state.snapshotChunks())
        #expect(restored.services.state(of: Members.self)?[node(leaver)]?.isDemoted == true)
        request(.add(replacing: nil))
        net.run(2_000)
        #expect(net[leader].members.count == 3 && net[leaver].isReady)
    }

    @Test("accepting the loss ends the wait")
    mutating func accepted() {
        beginStalledRemoval()
        request(.removeAcceptingLoss)
        net.run(500)
        #expect(net[leaver].halted == .removed)
    }

    @Test("the removal of a member that is down is refused once the damage is known")
    mutating func refused() {
        net.disconnect(leaver)
        net.step(leader, .verifyImages)
        net.run(1_000)
        let failure = ServerMessage.serviceFailed(
            service: Members.number, key: "node\(leaver)", .majorityAtRisk)
        #expect(request(.remove) == [.reply(failure)])
        #expect(net.reachedLimits == [.lastCopy])
        request(.removeAcceptingLoss)
        net.run(2_000)
        #expect(net[leader].members.count == 2 && net[leader].learners.isEmpty)
        #expect(net[leader].imageReport(limit: 1).unrecoverableCount == 1)
    }

    @Test("without known damage, a member that is down leaves without retiring")
    mutating func down() {
        net.disconnect(leaver)
        request(.remove)
        net.run(1_000)
        #expect(net[leader].members.count == 2 && !net.marks.contains(.voterRetired))
    }

    @Test("a replacement is admitted, and the old member stays if data may depend on it")
    mutating func replaced() {
        net.disconnect(leaver)
        net.step(leader, .verifyImages)
        net.run(1_000)
        net.heal()
        let new = node(leaver).nextDirectory
        net.images[Int(leaver) - 1] = ImageFiles()
        net.restart(leaver, incarnation: 999, isBlank: true, name: new)
        net.run(1_000)
        let message = ServiceMessage.member(new, .add(replacing: node(leaver)))
        _ = net.send(leader, net.connectClient(leader), .service(message, request: nil), for: 4_000)
        #expect(net[leader].members.contains(new))
        #expect(net[leader].memberObstacle == .lastCopy(leaver: node(leaver)))
    }

    @Test("a member stays for a later piece of an image, if only an absent member has the first")
    func laterPiece() {
        var net = NodeNet.ready(4)
        let (leader, other) = (net.leader, net.followers[0])
        let (leaver, absent) = (net.followers[1], net.followers[2])
        net.storeImages(["a"])
        net.damageImage("a", at: 0, on: [leader, other, leaver])
        net.damageImage("a", at: 99, on: [leader, other, absent])
        net.disconnect(absent)
        let removal = ServiceMessage.member(node(leaver), .remove)
        _ = net.send(leader, net.connectClient(leader), .service(removal, request: nil), for: 4_000)
        #expect(net[leaver].notReady == .retiring && net[leaver].halted == nil)
        net.heal()
        net.restart(absent)
        net.run(5_000)
        #expect(net[leaver].halted == .removed)
        #expect(net.hasIntactImage("a", on: [leader, other, absent]))
    }

    @Test("if the leader fails while it demotes one of four voters, the others elect a new one")
    func leaderFails() {
        var net = NodeNet.ready(4)
        let (leader, followers) = (net.leader, net.followers)
        let removal = ServiceMessage.member(node(followers[0]), .remove)
        _ = net.send(leader, net.connectClient(leader), .service(removal, request: nil), for: 5)
        // The step that appends the change is a tick. Only the leaver gets its messages.
        for _ in 0..<400 where net[leader].raft.quorum.voters.count == 4 {
            net.deliver()
            net.now = net.now + .milliseconds(5)
            net.tickDue()
        }
        net.cuts = followers.dropFirst().map { (leader, $0) }
        net.inFlight.removeAll { $0.from == leader && $0.to != followers[0] }
        net.run(200)
        net.disconnect(leader)
        net.run(8_000)
        #expect(net.leader != leader)
    }
}
