import Protocols
import Testing

/// Nodes with links that the test can cut.
private struct BullyNet {
    var members: [Bully]
    var now = Instant.zero
    var elected: [[UInt32]]
    var cuts: [(UInt32, UInt32)] = []
    var dead: [UInt32] = []

    init(_ count: UInt32) {
        let ids = (1...count).map { NodeID($0) }
        members = ids.map { Bully(id: $0, members: ids) }
        elected = ids.map { _ in [] }
    }

    mutating func run(_ milliseconds: Int64) {
        let end = now + .milliseconds(milliseconds)
        while now < end {
            now = now + .milliseconds(5)
            for index in members.indices { step(index, .tick) }
        }
    }

    private mutating func step(_ index: Int, _ event: Bully.Event) {
        let id = UInt32(index + 1)
        guard !dead.contains(id) else { return }
        var out = Outbox<Bully.Effect>()
        members[index].step(event, at: now, into: &out)
        for effect in out.effects {
            switch effect {
            case .send(let to, let message):
                guard !cuts.contains(where: { $0 == (id, to.rawValue) }) else { continue }
                step(Int(to.rawValue) - 1, .received(NodeID(id), message))
            case .elected(let member): elected[index].append(member.rawValue)
            }
        }
    }

    var coordinators: [UInt32?] { members.map { $0.coordinator?.rawValue } }
}

@Suite("Bully: coordinator election")
struct BullyTests {
    @Test("the highest live node is elected soon after each change")
    func highest() {
        var net = BullyNet(3)
        net.run(500)
        #expect(net.coordinators == [3, 3, 3])
        net.dead = [3]
        net.run(1_000)
        #expect(net.coordinators[0] == 2 && net.coordinators[1] == 2)
        // The highest node takes the role back when it returns.
        net.members[2] = Bully(id: NodeID(3), members: [1, 2, 3].map { NodeID($0) })
        net.dead = []
        net.run(500)
        #expect(net.coordinators == [3, 3, 3])
        #expect(net.elected[0] == [3, 2, 3])
    }

    @Test("each side of a partition elects its own, and one remains after it heals")
    func partition() {
        var net = BullyNet(3)
        net.run(500)
        net.cuts = [(1, 3), (3, 1), (2, 3), (3, 2)]
        net.run(1_500)
        #expect(net.coordinators == [2, 2, 3])
        net.cuts = []
        net.run(500)
        #expect(net.coordinators == [3, 3, 3])
    }

    @Test("a coordinator answers a lower node that claims its role at once")
    func rival() {
        var net = BullyNet(3)
        net.run(500)
        var out = Outbox<Bully.Effect>()
        net.members[2].step(.received(NodeID(2), .coordinator), at: net.now, into: &out)
        #expect(out.effects == [.send(NodeID(2), .coordinator)])
    }

    @Test("a node that cannot reach the highest one does not elect itself")
    func partial() {
        var net = BullyNet(3)
        net.cuts = [(1, 3), (3, 1)]
        net.run(3_000)
        #expect(net.coordinators[1] == 3 && net.coordinators[2] == 3)
        #expect(net.coordinators[0] != 1)
    }

    @Test("a node cut off from the coordinator does not disturb the others")
    func calm() {
        var net = BullyNet(3)
        net.run(500)
        let elected = net.elected
        net.cuts = [(1, 3), (3, 1)]
        net.run(5_000)
        #expect(net.elected == elected)
        #expect(net.coordinators[1] == 3)
    }
}
