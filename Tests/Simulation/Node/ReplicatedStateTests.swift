import Protocols
import TestTiers
import Testing

@testable import ParleyChat
@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Replicated state")
struct ReplicatedStateTests {
    @Test(
        "replicas that apply the same entries are equal; no payload traps",
        arguments: 1...Tier.choose(quick: 1, all: 20))
    func determinism(seed: UInt64) {
        var log = RandomLog(seed: seed)
        var one = ReplicatedState(limits: tightLimits(), checkpointEntries: 16)
        var two = one
        var marks = MarkSet()
        for round in 0..<1_500 {
            let entry = log.next(for: one)
            let before = one.stamp
            var effects: [StateEffect] = []
            var others: [StateEffect] = [.nodeSessionEnded(node: NodeID(9), SessionID(9))]
            let held = round % 50 == 0 ? two : nil
            let report = one.apply(entry, into: &effects)
            #expect(two.apply(entry, into: &others) == report)
            #expect(Array(others.dropFirst()) == effects)
            #expect(one.stamp >= before)
            #expect(held.map { $0 != two } ?? true)
            marks.formUnion(report.marks)
        }
        #expect(one == two)
        // The indexes of memberships by room and by connection agree.
        let keys = one.rooms.usersByKey.map(\.key)
        #expect(one.rooms.table.flatMap { one.rooms.keys(in: $0.key) }.sorted() == keys)
        #expect(one.rooms.membershipCount == one.rooms.usersByKey.reduce(0) { $0 + $1.value.count })
        var a = Digest()
        var b = Digest()
        one.digest(into: &a)
        two.digest(into: &b)
        #expect(a == b)
        let usual = [
            Mark.duplicateRequest, Mark.sessionRefused, Mark.sessionExpired,
            Mark.nodeSessionSuperseded, Mark.historyTrimmed, Mark.retryByMessageID,
        ]
        for mark in usual {
            #expect(marks.contains(mark))
        }
    }

    @Test("garbage payloads of every kind change nothing but the position and the digest")
    func garbage() {
        var prng = Prng(seed: 6)
        var driver = StateDriver()
        let session = driver.openNode()
        for _ in 0..<3_000 {
            let payload = (0..<prng.int(in: 0..<40)).map { _ in UInt8(prng.below(256)) }
            for kind: EntryKind in [.noop, .command, .membership, .clusterVersion, .checkpoint] {
                driver.apply(kind, payload.first == Command.formatVersion ? [7] + payload : payload)
                #expect(driver.effects == [])
            }
        }
        #expect(driver.state.sessions.table.map(\.key) == [session])
        #expect(driver.state.founders == [])
    }

    @Test("an unknown operation in a known session is refused as malformed, also on retry")
    func malformed() {
        var driver = StateDriver()
        let session = driver.openNode()
        let header: [UInt8] = [Command.formatVersion, UInt8(session.rawValue), 4, 1]
        let refused = [StateEffect.outcome(session: session, sequence: 4, .refused(.malformed))]
        #expect(driver.apply(.command, header + [200]) == refused)
        #expect(driver.run(session, 4, createOperation(1)) == refused)
        #expect(driver.state.room(roomID(1)) == nil)
        #expect(driver.apply(.command, Array(header.prefix(3))) == [])
    }

    @Test("a shared entry refuses a malformed body, and ends at a malformed envelope")
    func malformedSharedEntry() {
        var driver = StateDriver()
        let session = driver.openNode()
        driver.setClusterVersion(NodeConfiguration.newestVersion)
        let write = ServiceMessage(Registers.self, "k", command: .set(value: [1]))
        var (short, long, query) = (write, write, write)
        short.body.removeLast()
        long.body.append(0)
        query.isQuery = true
        let operations: [Operation] = [
            .service(short), .service(long), .service(query), .service(write), .keepAlive,
            .service(write),
        ]
        var payload = [Command.sharedFormat]
        for (index, operation) in operations.enumerated() {
            let command = Command(
                session: session, sequence: UInt64(index + 1), acknowledgedBelow: 1,
                operation: operation)
            payload += command.encoded()
        }
        var expected: [StateEffect] = (1...3).map {
            .outcome(session: session, sequence: $0, .refused(.malformed))
        }
        expected.append(.outcome(session: session, sequence: 4, .written(version: 1)))
        #expect(driver.apply(.command, payload) == expected)
        #expect(Command.all(in: payload).map(\.operation) == Array(operations[..<4]))
    }

    @Test("each command of a shared entry keeps its own caller")
    func sharedCallers() {
        let callers: [String?] = ["a", "a", "b", "bb", nil, "", "", "b"]
        let write = Operation.register(key: "k", .set(value: [1]))
        let commands = callers.map {
            Command(
                session: SessionID(1), sequence: 1, acknowledgedBelow: 1, operation: write,
                caller: $0)
        }
        let payload: [UInt8] = [Command.sharedFormat] + commands.flatMap { $0.encoded() }
        #expect(Command.all(in: payload) == commands)
        for length in payload.indices {
            #expect(commands.starts(with: Command.all(in: Array(payload[..<length]))))
        }
    }

    @Test("a command newer than the cluster version is refused by old and new members alike")
    func unknownService() {
        var put = ServiceMessage.cache("a", .put([0x31], ifVersion: nil, life: nil))
        put.call = Call(slot: 1, number: 1, position: 1)
        var driver = StateDriver()
        var old = driver
        old.state = ReplicatedState(newestVersion: NodeConfiguration.oldestVersion)
        driver.setClusterVersion(NodeConfiguration.oldestVersion)
        old.setClusterVersion(NodeConfiguration.oldestVersion)
        let session = driver.openNode()
        #expect(session == old.openNode())
        let refused = [StateEffect.outcome(session: session, sequence: 1, .refused(.malformed))]
        #expect(driver.run(session, 1, .service(put)) == refused)
        #expect(old.run(session, 1, .service(put)) == refused)
        #expect(old.state.rollingDigest == driver.state.rollingDigest)
        driver.setClusterVersion(ClusterFeature.calls.version)
        driver.run(session, 2, .service(put))
        #expect(driver.state.services.state(of: Cache.self)?.count == 1)
    }

    @Test("a restored cluster does not reuse the IDs of sessions opened after the backup")
    func sessionsAfterRestore() {
        var lost = StateDriver()
        let node = lost.openNode()
        lost.apply(.clusterVersion, ClusterVersionPayload(clusterVersion: 7).encoded())
        var restored = lost
        restored.state = lost.state.refounded()
        guard case .sessionOpened(let old)? = lost.outcome(node, 1, .openClientSession),
            case .sessionOpened(let new)? = restored.outcome(node, 1, .openClientSession)
        else {
            Issue.record("no session")
            return
        }
        #expect(old < new && new <= restored.state.lastSession)
        #expect(restored.outcome(old, 1, .keepAlive) == .refused(.sessionExpired))
    }

    @Test("the first membership defines the founders, and the cluster version only rises")
    func membership() {
        var driver = StateDriver()
        let founders = [1, 2, 3].map { Member(id: NodeID($0), incarnation: Incarnation(5)) }
        driver.apply(
            .membership, MembershipPayload(members: founders, clusterVersion: 2).encoded())
        #expect(driver.report.marks.contains(.membershipAdopted))
        driver.apply(
            .membership,
            MembershipPayload(members: Array(founders.prefix(1)), clusterVersion: 9).encoded())
        #expect(driver.state.founders == founders)
        #expect(driver.state.clusterVersion == 2)
        for version: UInt32 in [1, 4, 3] {
            driver.apply(
                .clusterVersion, ClusterVersionPayload(clusterVersion: version).encoded())
        }
        #expect(driver.state.clusterVersion == 4)
    }

    @Test("replicas that differ in one entry keep different digests, and a checkpoint detects it")
    func divergence() {
        var one = StateDriver(checkpointEntries: 8)
        let session = one.openNode()
        var two = one
        _ = one.run(session, 1, .register(key: "k", .set(value: [1])))
        _ = two.run(session, 1, .register(key: "k", .compareAndSet(expectedVersion: 3, value: [1])))
        for sequence: UInt64 in 2...20 {
            #expect(one.state.rollingDigest != two.state.rollingDigest)
            _ = one.run(session, sequence, .keepAlive)
            _ = two.run(session, sequence, .keepAlive)
        }
        let index = LogIndex(16)
        guard let digest = one.state.digest(at: index) else {
            Issue.record("no checkpoint")
            return
        }
        let checkpoint = CheckpointPayload(index: index, digest: digest).encoded()
        one.apply(.checkpoint, checkpoint)
        #expect(one.report.mismatch == nil)
        #expect(one.report.marks.contains(.checkpointCompared))
        two.apply(.checkpoint, checkpoint)
        #expect(two.report.mismatch == index)
        #expect(one.state.digest(at: LogIndex(15)) == nil)
        for _ in 0..<1_000 { one.apply(.noop, []) }
        #expect(one.state.digest(at: index) == nil)
        #expect(one.state.checkpoints.count == ReplicatedState.checkpointLimit)
    }

    @Test("compare-and-set writes a register only at the expected version")
    func registers() {
        var driver = StateDriver()
        let session = driver.openNode()
        func write(_ sequence: UInt64, _ operation: RegisterOperation) -> Outcome? {
            driver.outcome(session, sequence, .register(key: "k", operation))
        }
        #expect(
            write(1, .compareAndSet(expectedVersion: 1, value: [1]))
                == .versionMismatch(RegisterValue()))
        #expect(write(2, .compareAndSet(expectedVersion: 0, value: [1])) == .written(version: 1))
        #expect(write(3, .set(value: [2, 2])) == .written(version: 2))
        #expect(
            write(4, .compareAndSet(expectedVersion: 1, value: [3]))
                == .versionMismatch(RegisterValue(value: [2, 2], version: 2)))
        #expect(driver.state.register("k") == RegisterValue(value: [2, 2], version: 2))
        #expect(driver.state.register("j") == RegisterValue())
    }

    @Test("the byte count returns to its old value when memberships end")
    func accounting() {
        var driver = StateDriver()
        let session = driver.openNode()
        _ = driver.run(session, 1, createOperation(1))
        _ = driver.run(session, 2, .keepAlive, below: 2)
        let before = driver.state.byteCount
        _ = driver.run(session, 3, joinOperation(1, "alice", 1), below: 3)
        _ = driver.run(session, 4, joinOperation(1, "alice", 2), below: 4)
        _ = driver.run(session, 5, joinOperation(1, "bob", 2), below: 5)
        #expect(driver.state.byteCount > before)
        for slot: UInt32 in 1...2 {
            _ = driver.run(
                session, UInt64(slot) + 5,
                .chat(
                    .disconnect(connection: connection(slot), reason: .disconnected, at: wall(1))),
                below: UInt64(slot) + 5)
        }
        _ = driver.run(session, 8, .keepAlive, below: 8)
        #expect(driver.state.byteCount == before)
    }
}
