import Protocols
import Testing

@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Sessions")
struct SessionsTests {
    @Test("a duplicate is answered with the first outcome and not executed again (thesis 6.3)")
    func duplicate() {
        var driver = StateDriver()
        let session = driver.openNode()
        let write = Operation.register(key: "k", .set(value: [1]))
        let first = driver.run(session, 1, write)
        #expect(first == [.outcome(session: session, sequence: 1, .written(version: 1))])
        #expect(driver.run(session, 1, write) == first)
        #expect(driver.report.marks.contains(.duplicateRequest))
        #expect(driver.state.register("k") == RegisterValue(value: [1], version: 1))
    }

    @Test("the requests of a session are executed in arrival order, whatever their numbers")
    func outOfOrder() {
        var driver = StateDriver()
        let session = driver.openNode()
        for sequence: UInt64 in [5, 2, 4, 1, 3] {
            let write = Operation.register(key: "k", .set(value: [UInt8(sequence)]))
            _ = driver.outcome(session, sequence, write)
        }
        #expect(driver.state.register("k") == RegisterValue(value: [3], version: 5))
        let retried = driver.outcome(session, 2, .register(key: "k", .set(value: [2])))
        #expect(retried == .written(version: 2))
    }

    @Test("an acknowledged request is forgotten and never executed again")
    func acknowledged() {
        var driver = StateDriver()
        let session = driver.openNode()
        let write = Operation.register(key: "k", .set(value: [1]))
        #expect(driver.outcome(session, 1, write) == .written(version: 1))
        #expect(driver.outcome(session, 3, write, below: 3) == .written(version: 2))
        #expect(driver.outcome(session, 1, write) == .refused(.alreadyAcknowledged))
        #expect(driver.outcome(session, 2, write) == .refused(.alreadyAcknowledged))
        #expect(driver.outcome(session, 4, write, below: 9) == .refused(.alreadyAcknowledged))
        #expect(driver.outcome(session, 0, write) == .refused(.malformed))
        #expect(driver.outcome(session, 0, .keepAlive) == .done)
        #expect(driver.state.register("k").version == 2)
    }

    @Test("a session over its outcome limit refuses old numbers instead of executing them")
    func bound() {
        var limits = StateLimits()
        limits.outcomesPerSession = 3
        var driver = StateDriver(limits: limits)
        let session = driver.openNode()
        let write = Operation.register(key: "k", .set(value: [1]))
        for sequence: UInt64 in [2, 4, 6, 8] { _ = driver.outcome(session, sequence, write) }
        #expect(driver.outcome(session, 1, write) == .refused(.alreadyAcknowledged))
        #expect(driver.outcome(session, 2, write) == .refused(.alreadyAcknowledged))
        #expect(driver.outcome(session, 4, write) == .written(version: 2))
        #expect(driver.outcome(session, 3, write) == .written(version: 5))
        #expect(driver.state.session(session)?.outcomes.count == 3)
        // Number 3 was the lowest of four, so its outcome is forgotten, like those below it.
        #expect(driver.outcome(session, 3, write) == .refused(.alreadyAcknowledged))
        #expect(driver.outcome(session, .max, write, below: .max) == .written(version: 6))
        #expect(driver.outcome(session, .max, write) == .written(version: 6))
    }

    @Test("stored answers survive reordering, replacement and compaction")
    func packedAnswers() {
        var prng = Prng(seed: 1)
        var (window, plain) = (OutcomeWindow(), OutcomeWindow())
        for step: UInt64 in 64..<600 {
            let buffer = (0..<prng.int(in: 1..<140)).map { _ in UInt8(prng.below(256)) }
            let (sequence, outcome) = (step ^ 3, Outcome.answered(Array(buffer[1...])))
            _ = window.insert(.answer(in: 1..<buffer.count), from: buffer, at: sequence)
            _ = plain.insert(.plain(outcome), at: sequence)
            if step % 7 == 0 {
                _ = window.replace(at: step - 9, by: outcome)
                _ = plain.replace(at: step - 9, by: outcome)
            }
            _ = window.remove(below: step - 20)
            _ = plain.remove(below: step - 20)
            #expect(window[sequence] == outcome)
            #expect(window == plain && window.byteCount == plain.byteCount)
        }
    }

    @Test("a request in an unknown session is refused and not executed")
    func unknown() {
        var driver = StateDriver()
        let write = Operation.register(key: "k", .set(value: [1]))
        #expect(driver.outcome(SessionID(44), 1, write) == .refused(.sessionExpired))
        #expect(driver.outcome(SessionID(0), 1, write) == .refused(.sessionExpired))
        #expect(driver.state.register("k") == RegisterValue())
    }

    @Test("opening a node's session is idempotent within one boot")
    func idempotentOpen() {
        var driver = StateDriver()
        let session = driver.openNode()
        let again = driver.run(
            SessionID(0), 1,
            .openNodeSession(
                node: NodeID(1), incarnation: Incarnation(100), boot: Boot(1), at: wall(9)))
        #expect(again == [.nodeSessionOpened(node: NodeID(1), boot: Boot(1), session)])
        #expect(driver.state.sessions.table.count == 1)
    }

    @Test("a later boot ends the old session and its memberships; an earlier boot is refused")
    func superseded() {
        var driver = StateDriver()
        let old = driver.openNode()
        _ = driver.run(old, 1, createOperation(1))
        _ = driver.run(old, 2, joinOperation(1, "alice"))
        let open = Operation.openNodeSession(
            node: NodeID(1), incarnation: Incarnation(100), boot: Boot(2), at: wall(9))
        let effects = driver.run(SessionID(0), 1, open)
        let session = SessionID(driver.state.applied.index.rawValue)
        #expect(
            effects == [
                .chat(
                    .member(
                        room: roomID(1),
                        MemberEvent(
                            kind: .left, user: "alice", memberCount: 0, reason: .nodeUnreachable,
                            at: wall(9)))),
                .nodeSessionEnded(node: NodeID(1), old),
                .nodeSessionOpened(node: NodeID(1), boot: Boot(2), session),
            ])
        #expect(driver.report.marks.contains(.nodeSessionSuperseded))
        #expect(driver.outcome(old, 3, .keepAlive) == .refused(.sessionExpired))
        let late = Operation.openNodeSession(
            node: NodeID(1), incarnation: Incarnation(100), boot: Boot(1), at: wall(9))
        #expect(
            driver.run(SessionID(0), 1, late) == [
                .outcome(session: SessionID(0), sequence: 1, .refused(.sessionExpired))
            ])
        #expect(driver.state.nodeSession(of: NodeID(1)) == session)
    }

    @Test("a node whose incarnation is not in the membership gets no session")
    func foreign() {
        var driver = StateDriver()
        driver.apply(
            .membership,
            MembershipPayload(
                members: [Member(id: NodeID(1), incarnation: Incarnation(100))], clusterVersion: 1
            ).encoded())
        _ = driver.openNode()
        for (node, incarnation): (UInt32, UInt64) in [(1, 101), (2, 100)] {
            let effects = driver.run(
                SessionID(0), 8,
                .openNodeSession(
                    node: NodeID(node), incarnation: Incarnation(incarnation), boot: Boot(9),
                    at: wall(1)))
            #expect(
                effects == [
                    .outcome(session: SessionID(0), sequence: 8, .refused(.foreignIncarnation))
                ])
        }
    }

    @Test("sessions expire by the entry's stamp alone, and active sessions do not expire")
    func expiry() {
        var driver = StateDriver()
        let first = driver.openNode(1)
        let second = driver.openNode(2)
        _ = driver.run(second, 1, createOperation(1))
        _ = driver.run(second, 2, joinOperation(1, "bob"))
        driver.now = .zero + .seconds(14)
        _ = driver.run(first, 1, .keepAlive)
        #expect(driver.state.nextExpiry == .zero + .seconds(15))
        // A jump of the wall clock by years ends no session.
        let early = Operation.expireSessions(at: wall(.max))
        #expect(
            driver.run(first, 2, early) == [.outcome(session: first, sequence: 2, .done)])
        driver.now = .zero + .seconds(15)
        #expect(
            driver.run(first, 3, .expireSessions(at: wall(5))) == [
                .outcome(session: first, sequence: 3, .done),
                .chat(
                    .member(
                        room: roomID(1),
                        MemberEvent(
                            kind: .left, user: "bob", memberCount: 0, reason: .nodeUnreachable,
                            at: wall(5)))),
                .nodeSessionEnded(node: NodeID(2), second),
            ])
        #expect(driver.outcome(second, 3, .keepAlive) == .refused(.sessionExpired))
        #expect(driver.state.nextExpiry == .zero + .seconds(30))
        // The same boot may open another session.
        #expect(driver.openNode(2) > second)
        // A stamp that goes backward counts as the latest one. Expiring needs no session.
        driver.now = .zero
        #expect(
            driver.outcome(SessionID(0), 1, .expireSessions(at: wall(5))) == .done)
        #expect(driver.state.stamp == .zero + .seconds(15))
        driver.now = .zero + .seconds(60)
        _ = driver.run(SessionID(0), 1, .expireSessions(at: wall(5)))
        #expect(driver.state.sessions.table.isEmpty)
        #expect(driver.state.nextExpiry == nil)
    }

    @Test("a session with a waiting command does not expire", arguments: [4, 5])
    func waiting(version: UInt32) {
        var driver = StateDriver()
        let node = driver.openNode()
        driver.apply(
            .membership,
            MembershipPayload(
                members: [Member(id: NodeID(1), incarnation: Incarnation(100))],
                clusterVersion: version
            ).encoded())
        guard case .sessionOpened(let client)? = driver.outcome(node, 1, .openClientSession) else {
            Issue.record("no session")
            return
        }
        func acquire(wait: Int64) -> Operation {
            .service(
                .lock(
                    "a",
                    .acquire(
                        AcquireOptions(
                            owner: "", isShared: false, lease: .seconds(300), wait: .seconds(wait)))
                ))
        }
        _ = driver.run(node, 2, acquire(wait: 0))
        _ = driver.run(client, 1, acquire(wait: 90))
        driver.now = .zero + .seconds(60)
        _ = driver.run(SessionID(0), 1, .expireSessions(at: wall(5)))
        #expect((driver.state.session(client) != nil) == (version == 5))
        // Once the wait has timed out, nothing keeps the session alive.
        for seconds: Int64 in [150, 210] {
            driver.now = .zero + .seconds(seconds)
            _ = driver.run(SessionID(0), 1, .expireSessions(at: wall(5)))
        }
        #expect(driver.state.session(client) == nil)
    }

    @Test("exceeding the limit on client sessions evicts the one that was idle longest")
    func clientBound() {
        var limits = StateLimits()
        limits.clientSessions = 2
        var driver = StateDriver(limits: limits)
        let node = driver.openNode()
        var clients: [SessionID] = []
        for sequence: UInt64 in 1...3 {
            driver.now = driver.now + .seconds(1)
            if sequence == 3 { _ = driver.run(clients[0], 1, .keepAlive) }
            driver.now = driver.now + .seconds(1)
            guard
                case .sessionOpened(let id)? = driver.outcome(node, sequence, .openClientSession)
            else {
                Issue.record("no session")
                return
            }
            #expect(driver.outcome(node, sequence, .openClientSession) == .sessionOpened(id))
            clients.append(id)
        }
        #expect(driver.outcome(clients[0], 2, .keepAlive) == .done)
        #expect(driver.outcome(clients[1], 1, .keepAlive) == .refused(.sessionExpired))
        #expect(driver.outcome(clients[2], 1, .keepAlive) == .done)
        #expect(driver.state.sessions.clientCount == 2)
    }

    @Test(
        "no request is executed twice under duplicates, reordering and acknowledgement",
        arguments: 1...6)
    func model(seed: UInt64) {
        var prng = Prng(seed: seed)
        var limits = StateLimits()
        limits.outcomesPerSession = 16
        var driver = StateDriver(limits: limits)
        let session = driver.openNode()
        var outcomes: [UInt64: Outcome] = [:]
        var version: UInt64 = 0
        for round: UInt64 in 0..<3_000 {
            let sequence = 1 + round / 10 + prng.below(12)
            let below = prng.below(4) == 0 ? sequence - min(sequence, prng.below(20)) : 1
            let outcome = driver.outcome(
                session, sequence, .register(key: "k", .set(value: [])), below: below)
            if let known = outcomes[sequence] {
                #expect(outcome == known || outcome == .refused(.alreadyAcknowledged))
            } else if outcome != .refused(.alreadyAcknowledged) {
                version += 1
                #expect(outcome == .written(version: version))
                outcomes[sequence] = outcome
            }
            #expect(driver.state.register("k").version == version)
            #expect((driver.state.session(session)?.outcomes.count ?? 99) <= 16)
        }
        #expect(version > 100)
    }
}
