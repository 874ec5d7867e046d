import Protocols
import TestTiers
import Testing

@testable import SimulationSupport

@Suite("Rooms")
struct RoomsTests {
    private func driver() -> (StateDriver, SessionID) {
        var driver = StateDriver()
        let session = driver.openNode()
        _ = driver.run(session, 1, createOperation(1))
        return (driver, session)
    }

    private func left(_ user: String, _ count: Int, _ reason: LeaveReason, at: Int64 = 3)
        -> StateEffect
    {
        .chat(
            .member(
                room: roomID(1),
                MemberEvent(
                    kind: .left, user: user, memberCount: count, reason: reason, at: wall(at))))
    }

    @Test("room names are unique by bytes; repeating the same creation succeeds")
    func names() {
        var (driver, session) = driver()
        #expect(
            driver.outcome(session, 2, createOperation(2, name: "room 1")) == .refused(.nameTaken))
        #expect(driver.outcome(session, 3, createOperation(1)) == .chat(.roomCreated(roomID(1))))
        #expect(
            driver.outcome(session, 4, createOperation(1, name: "other")) == .refused(.malformed))
        #expect(
            driver.outcome(session, 5, createOperation(3, name: "\u{E9}"))
                == .chat(.roomCreated(roomID(3))))
        #expect(
            driver.outcome(session, 6, createOperation(4, name: "e\u{301}"))
                == .chat(.roomCreated(roomID(4))))
        #expect(driver.state.rooms.room(named: "\u{E9}") == roomID(3))
    }

    @Test("a user is a member from the first connection's join to the last one's leave")
    func members() {
        var (driver, session) = driver()
        func by(_ slot: UInt32) -> MemberConnection {
            MemberConnection(session: session, connection: connection(slot))
        }
        func joined(_ sequence: UInt64) -> StateEffect {
            .outcome(
                session: session, sequence: sequence,
                .chat(.joined(room: roomID(1), lastSequence: 0)))
        }
        #expect(
            driver.run(session, 2, joinOperation(1, "alice", 1)) == [
                joined(2),
                .chat(
                    .member(
                        room: roomID(1),
                        MemberEvent(kind: .joined, user: "alice", memberCount: 1, at: wall(2)),
                        by: by(1))),
            ])
        #expect(driver.run(session, 3, joinOperation(1, "alice", 1)) == [joined(3)])
        #expect(driver.run(session, 4, joinOperation(1, "alice", 2)) == [joined(4)])
        #expect(
            driver.run(session, 5, joinOperation(1, "bob", 1)) == [
                joined(5),
                .chat(
                    .member(
                        room: roomID(1),
                        MemberEvent(kind: .joined, user: "bob", memberCount: 2, at: wall(2)),
                        by: by(1))),
            ])
        #expect(driver.state.members(of: roomID(1)) == ["alice", "bob"])
        #expect(
            driver.state.rooms.memberships(of: by(1)).map(\.user) == ["alice", "bob"])
        #expect(driver.state.rooms.memberships(of: session).count == 3)
        func leaveOutcome(_ sequence: UInt64) -> StateEffect {
            .outcome(session: session, sequence: sequence, .chat(.left(room: roomID(1))))
        }
        #expect(driver.run(session, 6, leaveOperation(1, "alice", 1)) == [leaveOutcome(6)])
        #expect(driver.outcome(session, 7, leaveOperation(1, "alice", 1)) == .refused(.notMember))
        #expect(
            driver.run(session, 8, leaveOperation(1, "alice", 2)) == [
                leaveOutcome(8), left("alice", 1, .requested),
            ])
        #expect(
            driver.outcome(session, 9, leaveOperation(9, "alice", 2)) == .refused(.roomNotFound))
        #expect(
            driver.outcome(session, 10, joinOperation(9, "alice", 2)) == .refused(.roomNotFound))
    }

    @Test("a disconnect ends all memberships of that connection, and no others")
    func disconnecting() {
        var (driver, session) = driver()
        let other = driver.openNode(2)
        _ = driver.run(session, 2, joinOperation(1, "alice", 1))
        _ = driver.run(session, 3, joinOperation(1, "bob", 1))
        _ = driver.run(session, 4, joinOperation(1, "bob", 2))
        _ = driver.run(other, 1, joinOperation(1, "carol", 1))
        let disconnect = Operation.chat(
            .disconnect(connection: connection(1), reason: .disconnected, at: wall(6)))
        #expect(
            driver.run(session, 5, disconnect) == [
                .outcome(session: session, sequence: 5, .chat(.done)),
                left("alice", 2, .disconnected, at: 6),
            ])
        #expect(driver.state.members(of: roomID(1)) == ["bob", "carol"])
    }

    @Test("only a member can send, and only on the connection that joined")
    func speaking() {
        var (driver, session) = driver()
        _ = driver.run(session, 2, joinOperation(1, "alice", 1))
        #expect(driver.outcome(session, 3, sendOperation("x", via: 2)) == .refused(.notMember))
        #expect(driver.outcome(session, 4, sendOperation("x", as: "bob")) == .refused(.notMember))
        #expect(driver.outcome(session, 5, sendOperation("x", in: 9)) == .refused(.roomNotFound))
        #expect(driver.state.lastSequence(in: roomID(1)) == 0)
    }

    @Test("a retry with the same client message ID is deduplicated, even on another node")
    func retries() {
        var (driver, session) = driver()
        let other = driver.openNode(2)
        _ = driver.run(session, 2, joinOperation(1, "alice", 1))
        let first = driver.outcome(session, 3, sendOperation("hello", id: 1, key: "k"))
        #expect(
            first
                == .chat(
                    .sent(
                        room: roomID(1), id: UniqueID(high: 77, low: 1), sequence: 1, at: wall(4))))
        #expect(
            driver.outcome(other, 1, sendOperation("hello", via: 5, id: 2, key: "k"))
                == .refused(.notMember))
        _ = driver.run(other, 2, joinOperation(1, "alice", 5))
        #expect(
            driver.run(other, 3, sendOperation("hello", via: 5, id: 2, key: "k")) == [
                .outcome(session: other, sequence: 3, first!)
            ])
        #expect(driver.report.marks.contains(.retryByMessageID))
        // The same ID from another user is a different message.
        _ = driver.run(other, 4, joinOperation(1, "bob", 5))
        _ = driver.run(other, 5, sendOperation("hello", as: "bob", via: 5, id: 3, key: "k"))
        #expect(driver.state.lastSequence(in: roomID(1)) == 2)
        #expect(driver.state.lastMessages(in: roomID(1), limit: 5).map(\.user) == ["alice", "bob"])
    }

    @Test("client message IDs are forgotten by age and by count")
    func keyLifetime() {
        var limits = StateLimits()
        limits.messageKeyCount = 2
        limits.nodeSessionLife = .seconds(10_000)
        var driver = StateDriver(limits: limits)
        let session = driver.openNode()
        _ = driver.run(session, 1, createOperation(1))
        _ = driver.run(session, 2, joinOperation(1, "alice"))
        var sequence: UInt64 = 2
        func send(_ key: String) -> UInt64? {
            sequence += 1
            guard
                case .sent(_, _, let number, _)? = driver.outcome(
                    session, sequence, sendOperation("x", id: sequence, key: key))?.chat
            else { return nil }
            return number
        }
        #expect(send("a") == 1)
        driver.now = .zero + .seconds(599)
        #expect(send("a") == 1)
        driver.now = .zero + .seconds(600)
        #expect(send("a") == 2)
        driver.now = .zero + .seconds(601)
        #expect(send("a") == 2)
        #expect(send("b") == 3)
        #expect(send("a") == 2)
        #expect(send("c") == 4)
        #expect(send("a") == 5)
        #expect(send("c") == 4)
    }

    @Test(
        "a room remembers over 10,000 message IDs from version 7 on", .long,
        arguments: [6, 7] as [UInt32])
    func manyKeys(version: UInt32) {
        var (driver, session) = driver()
        driver.setClusterVersion(version)
        _ = driver.run(session, 2, joinOperation(1, "alice"))
        for number: UInt64 in 3...10_003 {
            _ = driver.run(
                session, number, sendOperation("", id: number, key: "k\(number)"), below: number)
        }
        _ = driver.run(session, 10_004, sendOperation("", id: 10_004, key: "k3"))
        #expect(driver.state.lastSequence(in: roomID(1)) == (version < 7 ? 10_002 : 10_001))
    }

    @Test("when a session ends, its users leave room by room")
    func leavingTogether() {
        var (driver, session) = driver()
        driver.setClusterVersion(7)
        _ = driver.run(session, 2, createOperation(2))
        var number: UInt64 = 2
        for (user, slot) in [("alice", 1), ("bob", 2), ("cat", 3)] as [(String, UInt32)] {
            for room in [1, 2] as [UInt64] {
                number += 1
                _ = driver.run(session, number, joinOperation(room, user, slot))
            }
        }
        _ = driver.openNode(boot: 2)
        let left = driver.effects.compactMap { effect in
            if case .member(let room, let event, _)? = effect.roomEvent, event.kind == .left {
                "\(event.user) \(room == roomID(1) ? 1 : 2)"
            } else {
                nil
            }
        }
        #expect(left.map { $0.suffix(1) } == ["1", "1", "1", "2", "2", "2"])
        #expect(left.prefix(3) == ["alice 1", "bob 1", "cat 1"])
    }

    @Test(
        "client message IDs match a reference model, and expire",
        arguments: 1...4)
    func keyModel(seed: UInt64) {
        var prng = Prng(seed: seed)
        var limits = StateLimits()
        limits.messageKeyLife = .seconds(10)
        limits.messageKeyCount = 40
        var driver = StateDriver(limits: limits)
        let session = driver.openNode()
        _ = driver.run(session, 1, createOperation(1))
        _ = driver.run(session, 2, joinOperation(1, "alice"))
        let before = driver.state.rooms.byteCount
        var model: [(key: String, sequence: UInt64, at: ClusterTime)] = []
        var last: UInt64 = 0
        for sequence: UInt64 in 3..<2_000 {
            driver.now = driver.now + .milliseconds(Int64(prng.below(400)))
            let key = "k\(prng.below(60))"
            model.removeAll { driver.now - $0.at >= limits.messageKeyLife }
            let outcome = driver.outcome(
                session, sequence, sendOperation("", id: sequence, key: key), below: sequence)
            if let known = model.first(where: { $0.key == key }) {
                guard case .sent(_, _, known.sequence, _)? = outcome?.chat else {
                    Issue.record("\(known) became \(String(describing: outcome))")
                    return
                }
            } else {
                last += 1
                guard case .sent(_, _, last, _)? = outcome?.chat else {
                    Issue.record("\(last) became \(String(describing: outcome))")
                    return
                }
                model.append((key, last, driver.now))
                if model.count > 40 { model.removeFirst() }
            }
        }
        // IDs also expire without new messages, a few with each entry.
        driver.now = driver.now + .seconds(10)
        for _ in 0..<20 { driver.apply(.noop, []) }
        guard let room = driver.state.room(roomID(1)) else { return }
        #expect(driver.state.rooms.byteCount == before + room.history.byteCount)
    }

    @Test("room lists show the member count and the admin node or its substitute")
    func lists() {
        var (driver, session) = driver()
        _ = driver.openNode(3)
        _ = driver.run(session, 2, createOperation(2))
        _ = driver.run(session, 3, joinOperation(2, "alice"))
        func room(_ number: UInt64, _ count: Int, _ admin: UInt32) -> RoomSummary {
            var summary = RoomSummary(
                id: roomID(number), name: "room \(number)", description: "about \(number)",
                creator: "alice", memberCount: count, admin: .node(NodeID(admin)))
            summary.details = RoomDetails()
            return summary
        }
        func list() -> [RoomSummary] {
            let query = ChatQuery(
                .rooms(name: nil, Paging(limit: 10), RoomVisibility(readable: [.all])), by: nil)
            guard case .rooms(let page, _) = driver.state.answer(query, of: "") else { return [] }
            return page.map(RoomSummary.init)
        }
        #expect(list() == [room(1, 0, 1), room(2, 1, 1)])
        driver.now = .zero + .seconds(14)
        _ = driver.openNode(3)
        driver.now = .zero + .seconds(20)
        _ = driver.run(SessionID(0), 1, .expireSessions(at: wall(1)))
        #expect(list() == [room(1, 0, 3), room(2, 0, 3)])
        #expect(driver.state.summary(of: roomID(2)) == room(2, 0, 3))
        #expect(driver.state.summary(of: roomID(9)) == nil)
    }

    @Test("memberships match a reference model", arguments: 1...4)
    func model(seed: UInt64) {
        var prng = Prng(seed: seed)
        var driver = StateDriver()
        let sessions = [driver.openNode(1), driver.openNode(2), driver.openNode(3)]
        for room: UInt64 in 1...3 { _ = driver.run(sessions[0], room, createOperation(room)) }
        var memberships: [(SessionID, UInt32, UInt64, String)] = []
        for sequence: UInt64 in 10..<1_500 {
            let session = sessions[prng.int(in: 0..<3)]
            let slot = UInt32(prng.below(3))
            let room = 1 + prng.below(3)
            let user = ["a", "b", "c"][prng.int(in: 0..<3)]
            let before = memberships
            switch prng.below(7) {
            case 0...2:
                _ = driver.run(session, sequence, joinOperation(room, user, slot), below: sequence)
                if !memberships.contains(where: { $0 == (session, slot, room, user) }) {
                    memberships.append((session, slot, room, user))
                }
            case 3, 4:
                _ = driver.run(session, sequence, leaveOperation(room, user, slot), below: sequence)
                memberships.removeAll { $0 == (session, slot, room, user) }
            case 5:
                let disconnect = Operation.chat(
                    .disconnect(connection: connection(slot), reason: .disconnected, at: wall(1)))
                _ = driver.run(session, sequence, disconnect, below: sequence)
                memberships.removeAll { $0.0 == session && $0.1 == slot }
            default:
                driver.apply(.noop, [])
                let count = driver.state.rooms.memberships(of: session).count
                #expect(count == memberships.count { $0.0 == session })
            }
            for room: UInt64 in 1...3 {
                let now = Set(memberships.filter { $0.2 == room }.map(\.3))
                let earlier = Set(before.filter { $0.2 == room }.map(\.3))
                #expect(driver.state.members(of: roomID(room)) == now.sorted())
                var changes: [String] = []
                for effect in driver.effects {
                    switch effect.roomEvent {
                    case .member(roomID(room), let event, _)? where event.kind == .joined:
                        changes.append("+" + event.user)
                        #expect(event.memberCount == now.count)
                    case .member(roomID(room), let event, _)?:
                        changes.append("-" + event.user)
                        #expect(event.memberCount >= now.count)
                    default: break
                    }
                }
                let expected =
                    now.subtracting(earlier).map { "+" + $0 }
                    + earlier.subtracting(now).map { "-" + $0 }
                #expect(changes == expected.sorted())
            }
        }
        #expect(memberships.count > 3)
    }
}
