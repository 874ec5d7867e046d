import Protocols
import SimNet
import Testing

@testable import ParleyChat
@testable import SimulationSupport

@Suite("Replicated history limits")
struct HistoryLimitTests {
    private static func stamp(_ seconds: Int64) -> ClusterTime {
        ClusterTime.zero + .seconds(seconds)
    }

    private static func appendMessage(
        _ history: inout History, at seconds: Int64, _ limits: StateLimits
    ) {
        let message = ChatMessage(
            id: UniqueID(high: 1, low: UInt64(seconds)), sequence: 0, user: "ann", content: "x",
            at: WallTime(milliseconds: 0))
        _ = history.append(message, stamp: stamp(seconds), limits: limits)
    }

    // MARK: One history

    @Test("messages expire by age, at most an eighth of it late, including the last one")
    func age() {
        var limits = StateLimits()
        limits.historyAge = .seconds(80)
        var history = History()
        for second in Int64(1)...100 {
            Self.appendMessage(&history, at: second, limits)
            _ = history.expire(at: Self.stamp(second), age: limits.historyAge)
            guard second > 90 else { continue }
            // A message is kept for 80 to 90 seconds.
            let oldest = second - Int64(history.count) + 1
            #expect((second - 90...second - 80 + 1).contains(oldest), "\(oldest) at \(second)")
        }
        let again = history.expire(at: Self.stamp(100), age: limits.historyAge)
        let rest = history.expire(at: Self.stamp(180), age: limits.historyAge)
        #expect(!again && rest)
        #expect(history.count == 0 && history.byteCount == 0)
        #expect(history.firstSequence == 101 && history.lastSequence == 100)
        Self.appendMessage(&history, at: 200, limits)
        #expect(history.messages(from: 1, limit: 9).map(\.sequence) == [101])
    }

    @Test("limits round-trip, and malformed encodings are rejected")
    func payload() throws {
        let limits = HistoryLimits(count: 5, bytes: 1 << 40, age: .milliseconds(3))
        let bytes = limits.encoded()
        #expect(try HistoryLimits(decoding: bytes) == limits)
        for length in bytes.indices {
            #expect(throws: DecodeError.self) {
                try HistoryLimits(decoding: Array(bytes[..<length]))
            }
        }
        #expect(throws: DecodeError.self) { try HistoryLimits(decoding: bytes + [0]) }
        #expect(throws: DecodeError.self) { try HistoryLimits(decoding: [1, 0, 1, 0]) }
        #expect(throws: DecodeError.self) {
            try HistoryLimits(
                decoding: HistoryLimits(count: 1, bytes: 1, age: .zero - .seconds(1)).encoded())
        }
    }

    // MARK: A cluster

    /// Three nodes, configured to keep 10, 20 and 30 messages.
    private static func net(_ age: Interval = .zero) -> NodeNet {
        NodeNet.ready {
            $0.state.historyBlockBytes = 128
            $0.limits.checkpointEntries = 8
            $0.limits.history = HistoryLimits(
                count: Int($0.id.rawValue) * 10, bytes: 1 << 20, age: age)
        }
    }

    @Test("all nodes use the limits of the current leader")
    func leaderDecides() {
        var net = Self.net()
        let first = net.leader
        #expect(net.nodes.allSatisfy { $0.state.historyLimits.count == Int(first) * 10 })
        let (client, room) = net.connectToNewRoom(first)
        for number in 0..<60 {
            _ = net.send(first, client, sendMessage(room, "ann", "\(number)"), for: 5)
        }
        let kept = net[first].state.room(room)?.history.count ?? 0
        #expect(kept >= Int(first) * 10 && kept < 60)
        net.step(first, .transfer(nil))
        net.run(3_000)
        let second = net.leader
        #expect(second != first)
        #expect(net.nodes.allSatisfy { $0.state.historyLimits.count == Int(second) * 10 })
        #expect(
            net.marks.contains(.historyLimitsChanged) && net.marks.contains(.checkpointCompared))
        #expect(net.nodes.allSatisfy { $0.halted == nil })
        #expect(Set(net.nodes.map(\.state.rollingDigest)).count == 1)
    }

    /// The log's initial limit is 1 message. After their first boot, nodes have no history settings.
    private static func fullRoom(nodes: UInt32) -> (net: NodeNet, room: UniqueID) {
        var net = NodeNet.ready(nodes) {
            $0.state.historyCount = 1
            $0.state.historyBlockBytes = 1
            if $0.boot > Boot(1) { $0.limits.history = .configured() }
        }
        let (client, room) = net.connectToNewRoom(1)
        _ = net.send(1, client, sendMessage(room, "ann", "kept"))
        return (net, room)
    }

    private static func publish(in room: UniqueID, at node: UInt32, _ net: inout NodeNet) {
        let action = RoomCommand.Action.publish(content: "new", data: nil, clientMessageID: nil)
        let message = ServiceMessage.room(room.description, RoomCommand(action, by: "ann"))
        let client = net.connectClient(node)
        net.step(node, .request(client, .service(message, request: nil)))
        net.run(3_000)
    }

    @Test("a missing setting, like 0, limits nothing")
    func missingSettings() {
        let none = HistoryLimits.unlimited
        #expect(HistoryLimits.configured() == HistoryLimits(count: none, bytes: none, age: .zero))
        #expect(HistoryLimits.configured(count: 0, bytes: 0) == .configured())
        #expect(HistoryLimits.configured(count: 5).count == 5)
    }

    @Test("a message that arrives during a start does not overtake the limits")
    func messageDuringStart() {
        var (net, room) = Self.fullRoom(nodes: 1)
        net.storeSnapshot(of: 1)
        net.restart(1)
        Self.publish(in: room, at: 1, &net)
        #expect(net[1].state.room(room)?.history.last(9).map(\.content) == ["kept", "new"])
    }

    @Test("a forwarded message does not overtake the limits of a leader without a session")
    func messageAfterElection() throws {
        var (net, room) = Self.fullRoom(nodes: 3)
        let old = net.leader
        let new = net.followers[0]
        // The node finds no leader in its first tick, and asks for a session only in the next.
        net.storeSnapshot(of: new)
        net.isolate(new)
        net.restart(new)
        net.tickDue()
        net.heal()
        net.connectAll()
        net.deliver()
        net.step(old, .transfer(NodeID(new)))
        net.deliver()
        try #require(net.leader == new && net[new].base.session == nil)
        Self.publish(in: room, at: old, &net)
        #expect(net[old].state.room(room)?.history.last(9).map(\.content) == ["kept", "new"])
    }

    @Test("messages expire on all nodes by cluster time, and a late joiner sees the gap")
    func ageInCluster() {
        var net = Self.net(.seconds(20))
        let (client, room) = net.connectToNewRoom(1)
        for number in 0..<5 { _ = net.send(1, client, sendMessage(room, "ann", "\(number)")) }
        net.run(10_000)
        #expect(net[1].state.room(room)?.history.count == 5)
        net.run(20_000)
        #expect(net.nodes.allSatisfy { $0.state.room(room)?.history.count == 0 })
        #expect(net.marks.contains(.historyAged))
        let late = net.connectClient(2)
        guard
            case .chat(.joined(let reply))? =
                net.send(2, late, .joinRoom(room: room, user: "bob", since: 2)).first
        else {
            Issue.record("not joined")
            return
        }
        #expect(reply.historyFrom == 6 && !reply.historyComplete)
        _ = net.send(2, late, sendMessage(room, "bob", "hello"))
        #expect(net.sequences(2, late) == [6])
    }

    @Test("limits survive a snapshot")
    func snapshot() throws {
        var driver = StateDriver()
        let session = driver.openNode()
        let limits = HistoryLimits(count: 7, bytes: 9_999, age: .seconds(60))
        #expect(driver.state.historyLimits == StateLimits().history)
        #expect(driver.outcome(session, 1, .chat(.setHistoryLimits(limits))) == .chat(.done))
        #expect(driver.state.historyLimits == limits)
        let restored = try ReplicatedState(snapshotChunks: driver.state.snapshotChunks())
        #expect(restored == driver.state && restored.historyLimits == limits)
    }
}
