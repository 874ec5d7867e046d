import Protocols
import SimCodecs
import SimNet
import TestTiers
import Testing

@testable import SimChat

/// What a simulated chat client may request when it does not know the outcome of a join.
@Suite("A simulated chat client")
struct ChatClientTests {
    /// How often a client sent a message as a non-member, expecting a refusal, to a room that it
    /// had tried to join.
    private struct NonMemberSends: Equatable {
        /// On the connection with the failed join.
        var here = 0
        /// On a later connection.
        var later = 0
    }

    /// Runs a client for 30 seconds. Its joins fail with `error`, and it sometimes reconnects.
    private func nonMemberSends(after error: RequestError, seed: UInt64) -> NonMemberSends {
        let room = UniqueID(high: 1, low: seed)
        var settings = ChatClient.Settings()
        settings.invalidChance = 1_000
        settings.reconnectChance = 0
        var client = ChatClient(
            id: ClientID(0), nodes: [NodeID(1)], settings: settings, prng: Prng(seed: seed))
        var found = NonMemberSends()
        var hasFailedHere = false
        var events: [ClientEvent] = []
        var now = Instant.zero
        while now < .zero + .seconds(30) {
            if events.isEmpty { now = max(now, client.deadline ?? .distantFuture) }
            let event = events.isEmpty ? .wake : events.removeFirst()
            var out = Outbox<ClientEffect>()
            client.step(event, at: now, into: &out)
            for effect in out.effects {
                switch effect {
                case .connect(let node):
                    events = [.connected(node)]
                    hasFailedHere = false
                case .request(.chat(.createRoom(let new))):
                    let summary = RoomSummary(
                        id: room, name: new.name, description: "", memberCount: 0,
                        admin: .node(NodeID(1)))
                    events.append(
                        .message(
                            .chat(
                                .roomCreated(
                                    summary, createdAt: WallTime(milliseconds: 0), members: []))
                        ))
                case .request(.chat(.joinRoom(let id, _, _, _))):
                    events.append(.message(.chat(.joinFailed(room: id, error))))
                    hasFailedHere = true
                case .request(.chat(.send(let message))):
                    let id = message.room
                    let name = message.draft.clientMessageID
                    if id == room {
                        found.here += hasFailedHere ? 1 : 0
                        found.later += hasFailedHere ? 0 : 1
                    }
                    events.append(
                        .message(.chat(.messageFailed(room: id, clientMessageID: name, .notMember)))
                    )
                case .request, .disconnect, .pauseReading, .record: break
                }
            }
        }
        #expect(client.unexpectedAnswer == nil)
        return found
    }

    @Test("a client does not expect a refusal if its join may have succeeded")
    func unknownJoins() {
        var unknown = NonMemberSends()
        var unavailable = NonMemberSends()
        for seed in 1...20 as ClosedRange<UInt64> {
            let one = nonMemberSends(after: .outcomeUnknown, seed: seed)
            let other = nonMemberSends(after: .unavailable, seed: seed)
            unknown.here += one.here
            unknown.later += one.later
            unavailable.here += other.here
            unavailable.later += other.later
        }
        #expect(unknown.here == 0)
        #expect(unknown.later > 0, "a new connection is not a member")
        #expect(unavailable.here > 0, "a join that was never proposed has no effect")
    }

    @Test("a run in which a client wrongly expected a refusal passes (seed 4908, shrunk)", .long)
    func seed4908() throws {
        let scenario = try Scenario.parse(
            """
            nodes 3
            seed 4908
            for 23s
            clients 0 1 2 4
            settling 1s
            loss 4096
            reorder 128
            heartbeat 74ms
            election-to 592ms
            operations 64
            8.003 cut node2->node3 noticed for 5.493s
            16.031 wipe node3 for 1.041s
            16.043 partition node1 | rest for 5.014s
            expect held
            """)
        var run = ScenarioRun(scenario, codecs: chatCodecs)
        #expect(run.run().verdict == .held)
        #expect(run.unmetExpectations == [])
    }
}
