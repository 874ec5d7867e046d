import Protocols
import Testing

@testable import ParleyImageAgent

/// A message in flight.
private struct Letter: Hashable {
    var from: Int
    var to: Int
    var message: BullyMessage
}

/// Three nodes and the messages in flight between them.
private struct Moment {
    static let ids = (1...3).map { NodeID($0) }
    var members = ids.map { Bully(id: $0, members: ids) }
    var letters: Set<Letter> = []
    var now = Instant.zero
    var crashes = 1

    /// Identifies the state for deduplication. Time is left out, because the search lets any node's
    /// timer expire at any moment.
    var key: [UInt32] {
        members.flatMap { [UInt32($0.role.rawValue), $0.coordinator?.rawValue ?? 0] }
            + letters.map { UInt32($0.from * 100 + $0.to * 10) + UInt32($0.message.rawValue) }
            .sorted() + [UInt32(crashes)]
    }

    mutating func step(_ member: Int, _ event: Bully.Event) {
        var out = Outbox<Bully.Effect>()
        members[member].step(event, at: now, into: &out)
        for case .send(let peer, let message) in out.effects {
            letters.insert(Letter(from: member, to: Int(peer.rawValue) - 1, message: message))
        }
    }

    mutating func tick(_ member: Int) {
        now = max(now, members[member].deadline ?? now)
        step(member, .tick)
    }

    mutating func deliver(_ letter: Letter) {
        letters.remove(letter)
        step(letter.to, .heard(NodeID(UInt32(letter.from + 1)), letter.message))
    }

    /// The successor states: a timer expires, a message arrives or is lost, or a node restarts with
    /// empty state.
    var next: [Moment] {
        var all: [Moment] = []
        func add(_ change: (inout Moment) -> Void) {
            var moment = self
            change(&moment)
            all.append(moment)
        }
        for member in members.indices {
            add { $0.tick(member) }
            guard crashes > 0 else { continue }
            add {
                $0.crashes -= 1
                $0.members[member] = Bully(id: Self.ids[member], members: Self.ids)
            }
        }
        for letter in letters {
            add { $0.deliver(letter) }
            add { $0.letters.remove(letter) }
        }
        return all
    }

    /// The coordinator that each of `alive` follows after three seconds without faults.
    func settled(_ alive: [Int]) -> [UInt32?] {
        var moment = self
        let end = now + .seconds(3)
        while true {
            while let letter = moment.letters.min(by: { ($0.to, $0.from) < ($1.to, $1.from) }) {
                if alive.contains(letter.to) {
                    moment.deliver(letter)
                } else {
                    moment.letters.remove(letter)
                }
            }
            let first = alive.min { moment.members[$0].deadline! < moment.members[$1].deadline! }!
            guard moment.members[first].deadline! < end else { break }
            moment.tick(first)
        }
        return alive.map { moment.members[$0].coordinator?.rawValue }
    }
}

@Suite("Bully: exhaustive search")
struct BullySearchTests {
    @Test("from every reachable state, three nodes agree on the highest once faults stop")
    func everyOrder() {
        var seen: Set<[UInt32]> = []
        var edge = [Moment()]
        while !edge.isEmpty {
            var following: [Moment] = []
            for moment in edge where seen.insert(moment.key).inserted {
                #expect(moment.settled([0, 1, 2]) == [3, 3, 3])
                #expect(moment.settled([0, 1]) == [2, 2])
                // Prune states with more than three messages in flight.
                following += moment.next.filter { $0.letters.count <= 3 }
            }
            edge = following
        }
        #expect(seen.count > 1_000)
    }
}
