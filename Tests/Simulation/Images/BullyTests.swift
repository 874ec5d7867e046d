import Protocols
import Testing

/// Nodes with links that the test can cut.
private struct Town {
    var members: [Bully]
    var now = Instant.zero
    var picked: [[UInt32]]
    var cuts: [(UInt32, UInt32)] = []
    var dead: [UInt32] = []

    init(_ count: UInt32) {
        let ids = (1...count).map { NodeID($0) }
        members = ids.map { Bully(id: $0, members: ids) }
        picked = ids.map { _ in [] }
    }

    mutating func run(_ milliseconds: Int64) {
        let end = now + .milliseconds(milliseconds)
        while now < end {
            now = now + .milliseconds(5)
            for place in members.indices { step(place, .tick) }
        }
    }

    private mutating func step(_ place: Int, _ event: Bully.Event) {
        let id = UInt32(place + 1)
        guard !dead.contains(id) else { return }
        var out = Outbox<Bully.Effect>()
        members[place].step(event, at: now, into: &out)
        for effect in out.effects {
            switch effect {
            case .send(let to, let message):
                guard !cuts.contains(where: { $0 == (id, to.rawValue) }) else { continue }
                step(Int(to.rawValue) - 1, .heard(NodeID(id), message))
            case .picked(let member): picked[place].append(member.rawValue)
            }
        }
    }

    var coordinators: [UInt32?] { members.map { $0.coordinator?.rawValue } }
}

@Suite("Bully: coordinator election")
struct BullyTests {
    @Test("the highest live node is elected soon after each change")
    func highest() {
        var town = Town(3)
        town.run(500)
        #expect(town.coordinators == [3, 3, 3])
        town.dead = [3]
        town.run(1_000)
        #expect(town.coordinators[0] == 2 && town.coordinators[1] == 2)
        // The highest node takes the role back when it returns.
        town.members[2] = Bully(id: NodeID(3), members: [1, 2, 3].map { NodeID($0) })
        town.dead = []
        town.run(500)
        #expect(town.coordinators == [3, 3, 3])
        #expect(town.picked[0] == [3, 2, 3])
    }

    @Test("each side of a partition elects its own, and one remains after it heals")
    func partition() {
        var town = Town(3)
        town.run(500)
        town.cuts = [(1, 3), (3, 1), (2, 3), (3, 2)]
        town.run(1_500)
        #expect(town.coordinators == [2, 2, 3])
        town.cuts = []
        town.run(500)
        #expect(town.coordinators == [3, 3, 3])
    }

    @Test("a node that cannot reach the highest one does not elect itself")
    func partial() {
        var town = Town(3)
        town.cuts = [(1, 3), (3, 1)]
        town.run(3_000)
        #expect(town.coordinators[1] == 3 && town.coordinators[2] == 3)
        #expect(town.coordinators[0] != 1)
    }

    @Test("a node cut off from the coordinator does not disturb the others")
    func calm() {
        var town = Town(3)
        town.run(500)
        let picked = town.picked
        town.cuts = [(1, 3), (3, 1)]
        town.run(5_000)
        #expect(town.picked == picked)
        #expect(town.coordinators[1] == 3)
    }
}
