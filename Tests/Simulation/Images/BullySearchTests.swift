import Protocols
import TestTiers
import Testing

@testable import ParleyImageAgent

/// A message in flight.
private struct Envelope: Hashable {
    var from: Int
    var to: Int
    var message: BullyMessage
}

/// Three nodes and the messages in flight between them.
private struct SearchState {
    static let ids = (1...3).map { NodeID($0) }
    var members = ids.map { Bully(id: $0, members: ids) }
    var inFlight: Set<Envelope> = []
    var now = Instant.zero
    var crashes = 1

    /// Identifies the state for deduplication. Time is left out, because the search lets any node's
    /// timer expire at any moment.
    var key: [UInt32] {
        members.flatMap { [UInt32($0.role.rawValue), $0.coordinator?.rawValue ?? 0] }
            + inFlight.map { UInt32($0.from * 100 + $0.to * 10) + UInt32($0.message.rawValue) }
            .sorted() + [UInt32(crashes)]
    }

    mutating func step(_ member: Int, _ event: Bully.Event) {
        var out = Outbox<Bully.Effect>()
        members[member].step(event, at: now, into: &out)
        for case .send(let peer, let message) in out.effects {
            inFlight.insert(Envelope(from: member, to: Int(peer.rawValue) - 1, message: message))
        }
    }

    mutating func tick(_ member: Int) {
        now = max(now, members[member].deadline ?? now)
        step(member, .tick)
    }

    mutating func deliver(_ envelope: Envelope) {
        inFlight.remove(envelope)
        step(envelope.to, .received(NodeID(UInt32(envelope.from + 1)), envelope.message))
    }

    /// The successor states: a timer expires, a message arrives or is lost, or a node restarts with
    /// empty state.
    var successors: [SearchState] {
        var all: [SearchState] = []
        func add(_ change: (inout SearchState) -> Void) {
            var state = self
            change(&state)
            all.append(state)
        }
        for member in members.indices {
            add { $0.tick(member) }
            guard crashes > 0 else { continue }
            add {
                $0.crashes -= 1
                $0.members[member] = Bully(id: Self.ids[member], members: Self.ids)
            }
        }
        for envelope in inFlight {
            add { $0.deliver(envelope) }
            add { $0.inFlight.remove(envelope) }
        }
        return all
    }

    /// The coordinator that each of `alive` follows after three seconds without faults.
    func settled(_ alive: [Int]) -> [UInt32?] {
        var state = self
        let end = now + .seconds(3)
        while true {
            while let envelope = state.inFlight.min(by: { ($0.to, $0.from) < ($1.to, $1.from) }) {
                if alive.contains(envelope.to) {
                    state.deliver(envelope)
                } else {
                    state.inFlight.remove(envelope)
                }
            }
            let first = alive.min { state.members[$0].deadline! < state.members[$1].deadline! }!
            guard state.members[first].deadline! < end else { break }
            state.tick(first)
        }
        return alive.map { state.members[$0].coordinator?.rawValue }
    }
}

@Suite("Bully: exhaustive search")
struct BullySearchTests {
    @Test("from every reachable state, three nodes agree on the highest once faults stop", .long)
    func everyOrder() {
        var seen: Set<[UInt32]> = []
        var frontier = [SearchState()]
        while !frontier.isEmpty {
            var nextFrontier: [SearchState] = []
            for state in frontier where seen.insert(state.key).inserted {
                #expect(state.settled([0, 1, 2]) == [3, 3, 3])
                #expect(state.settled([0, 1]) == [2, 2])
                // Prune states with more than three messages in flight.
                nextFrontier += state.successors.filter { $0.inFlight.count <= 3 }
            }
            frontier = nextFrontier
        }
        #expect(seen.count > 1_000)
    }
}
