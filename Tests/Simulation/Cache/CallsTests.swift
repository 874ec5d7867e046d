import Protocols
import Testing

@testable import ParleyNodeBase
@testable import SimulationSupport

private func increment(_ key: String = "a") -> ServiceMessage {
    .cache(key, .increment(by: 1, life: nil))
}

private func acquire(wait: Interval) -> ServiceMessage {
    .lock(
        "l", .acquire(AcquireOptions(owner: "", isShared: false, lease: .seconds(60), wait: wait)))
}

extension ServiceMessage {
    fileprivate func named(
        slot: UInt64 = 1, _ number: UInt64, at position: UInt64 = 1, isAttempt: Bool = false
    ) -> ServiceMessage {
        var message = self
        message.call = Call(slot: slot, number: number, position: position, isAttempt: isAttempt)
        return message
    }
}

/// Applies the commands of one node's session.
private struct CallLog {
    var driver: StateDriver
    let session: SessionID
    private(set) var sequence: UInt64 = 0

    init(slots: Int = 100) {
        var limits = StateLimits()
        limits.idempotencyKeyCount = slots
        limits.nodeSessionLife = .seconds(3_600)
        driver = StateDriver(limits: limits)
        driver.setClusterVersion(NodeConfiguration.newestVersion)
        session = driver.openNode()
    }

    var position: UInt64 { driver.state.position }
    var calls: Calls { driver.state.services.calls }

    @discardableResult
    mutating func apply(_ message: ServiceMessage, by caller: String? = nil) -> Outcome? {
        sequence += 1
        let command = Command(
            session: session, sequence: sequence, acknowledgedBelow: 1,
            operation: .service(message), caller: caller)
        guard case .outcome(_, _, let outcome)? = driver.apply(command).first else { return nil }
        return outcome
    }

    /// The counter that an increment reports.
    mutating func count(_ message: ServiceMessage, by caller: String? = nil) -> Int? {
        guard case .answered(let answer)? = apply(message, by: caller),
            case .incremented(let value, _, _)? = try? CacheAnswer(decoding: answer)
        else { return nil }
        return value
    }

    mutating func expire(after seconds: Int64) {
        driver.now = driver.now + .seconds(seconds)
        driver.run(SessionID(0), 0, .expireSessions(at: wall(0)))
    }
}

@Suite("Calls")
struct CallsTests {
    @Test("a call is executed once, and never after a later one of its slot")
    func once() {
        var log = CallLog()
        #expect([1, 1, 3, 3].map { log.count(increment().named($0)) } == [1, 1, 2, 2])
        #expect(log.apply(increment().named(2)) == .refused(.alreadyAcknowledged))
        #expect(log.apply(increment("b").named(3)) == .refused(.malformed))
        #expect(log.apply(increment().named(4, at: 0)) == .refused(.superseded))
        #expect(log.count(increment().named(1), by: "web/ann") == 3)
    }

    @Test("a refusal is remembered, so a late attempt cannot succeed")
    func refusal() {
        var log = CallLog()
        let remove = ServiceMessage.cache("a", .remove(ifVersion: nil)).named(1)
        let absent = Outcome.answered(CacheAnswer.absent.encoded())
        #expect(log.apply(remove) == absent)
        log.apply(increment())
        #expect(log.apply(remove) == absent)
        #expect(log.count(increment()) == 2)
    }

    @Test("an attempt that outlasts its slot is refused, and a call with a newer position is not")
    func outlasted() throws {
        var log = CallLog()
        let first = increment().named(1, at: log.position)
        log.apply(first)
        log.expire(after: 599)
        #expect(log.count(first) == 1)
        log.expire(after: 1)
        #expect(log.calls.count == 0)
        #expect(log.apply(first) == .refused(.superseded))
        #expect(log.count(increment().named(2, at: log.position)) == 2)
        #expect(log.apply(first) == .refused(.alreadyAcknowledged))
        #expect(try log.calls.restored() == log.calls)
    }

    @Test("a full table refuses nothing, and forgets only the slots of the caller who filled it")
    func full() throws {
        var log = CallLog(slots: 8)
        let modest = increment("modest").named(1, at: log.position)
        let first = increment().named(1, at: log.position)
        log.apply(modest, by: "web/ann")
        log.apply(first, by: "web/bob")
        for slot in UInt64(2)...40 {
            let next = increment().named(slot: slot, 1, at: log.position)
            #expect(log.count(next, by: "web/bob") == Int(slot))
        }
        #expect(log.calls.count == 14 && log.driver.state.services.calls.byteCount == 0)
        #expect(log.apply(first, by: "web/bob") == .refused(.superseded))
        #expect(log.count(modest, by: "web/ann") == 1)
        #expect(log.count(increment("modest").named(slot: 2, 1), by: "web/ann") == 2)
        #expect(try log.calls.restored(damagingFirst: 80) == log.calls)
    }

    @Test("when many small callers fill the table, the oldest slot goes, not the newest")
    func manyCallers() {
        var log = CallLog(slots: 400)
        for number in 0..<150 {
            let before = log.position
            log.driver.now = log.driver.now + .seconds(1)
            log.apply(increment().named(1, at: log.position), by: "web/u\(1_000 + number)")
            // This call began before the previous one was executed.
            #expect(log.count(increment("b").named(1, at: before), by: "web/v\(number)") != nil)
        }
        #expect(log.calls.count < 300)
    }

    @Test("a call that became an ordinary key is refused if it arrives after the update")
    func lateOrdinaryKey() {
        var log = CallLog()
        let call = Call(slot: 1, number: 1, position: 0)
        for caller in [nil, "web/ann"] {
            let key = caller.map { IdempotencyKeys.scope(call.key, to: $0) } ?? call.key
            let late = ServiceMessage(Batch([increment()], key: key))
            #expect(log.apply(late, by: caller) == .refused(.superseded))
        }
        #expect(log.count(increment()) == 1)
    }

    @Test("the attempts of a revocation are one call, although each node reads its own clock")
    func revocation() {
        var log = CallLog()
        let outcomes = ([1, 2] as [Int64]).map { (time: Int64) -> Outcome? in
            let command = RevocationCommand.revokeIssued(before: wall(time))
            return log.apply(ServiceMessage(Revocations.self, "web/ann", command: command).named(1))
        }
        #expect(outcomes[0] == outcomes[1] && outcomes[0] != .refused(.malformed))
    }

    @Test("a room's command is one call, even if nodes resolve its user differently")
    func requester() {
        var log = CallLog()
        let room = "\(UniqueID(high: 1, low: 2))"
        let outcomes = ["ann", "backend"].map { (user: String) -> Outcome? in
            let command = RoomCommand(.unsubscribe("ann"), by: user)
            return log.apply(ServiceMessage.room(room, command).named(1))
        }
        #expect(outcomes[0] == outcomes[1] && outcomes[0] != .refused(.malformed))
    }

    @Test("a later attempt ends the wait of an earlier one")
    func withdrawn() {
        var log = CallLog()
        log.apply(acquire(wait: .zero))
        #expect(log.apply(acquire(wait: .seconds(9)).named(1, isAttempt: true)) == .waiting)
        let first = log.sequence
        #expect(log.apply(acquire(wait: .seconds(9)).named(2, isAttempt: true)) == .waiting)
        #expect(
            log.driver.effects == [
                .outcome(session: log.session, sequence: first + 1, .waiting),
                .outcome(session: log.session, sequence: first, .refused(.hostUnavailable)),
            ])
        #expect(
            log.apply(acquire(wait: .zero).named(2, isAttempt: true))
                == .refused(.alreadyAcknowledged))
    }

    @Test("a call survives its encoding and its text form")
    func forms() throws {
        for isAttempt in [false, true] {
            let message = increment().named(slot: 0xAB, 12, at: 1 << 52, isAttempt: isAttempt)
            #expect(try ServiceMessage(decoding: message.encoded()) == message)
            let call = try #require(message.call)
            #expect(call.description == "00000000000000ab/12/4503599627370496")
            #expect((isAttempt ? Call(attempt: call.description) : Call(key: call.key)) == call)
        }
        let slot = "0123456789abcdef"
        for text in [
            "", slot, "\(slot)/1", "\(slot)//1", "\(slot)/1/", "\(slot)/a/1", "\(slot)/1/2/3",
        ] {
            #expect(Call(attempt: text) == nil, "\(text)")
        }
    }

    @Test("a full cluster deletes for a call, and answers the retry of a write")
    func fullCluster() {
        var net = NodeNet.ready(1) { $0.limits.stateBytes = 8 << 10 }
        let client = net.connectClient(1)
        func error(of message: ServiceMessage) -> RequestError? {
            guard
                case .reply(let reply)? = net.send(1, client, .service(message, request: nil)).first
            else { return .unavailable }
            return reply.reportedError
        }
        // Beyond the margin that ordinary keys may use.
        let value = [0x22] + [UInt8](repeating: 0x78, count: 1_000_000) + [0x22]
        let batch = Batch(["a", "b"].map { .cache($0, .put(value, ifVersion: nil, life: nil)) })
        let write = ServiceMessage(batch).named(1)
        #expect(error(of: write) == nil)
        #expect(error(of: increment("c").named(slot: 2, 1)) == .stateFull)
        #expect(error(of: write) == nil)
        let remove = ServiceMessage.cache("a", .remove(ifVersion: nil))
        #expect(error(of: ServiceMessage(Batch([remove], key: "k"))) == .stateFull)
        #expect(error(of: remove.named(slot: 2, 2)) == nil)
    }

    @Test("the table takes a 32nd of a small disk, and still executes new calls")
    func smallDisk() {
        var net = NodeNet.ready(1)
        let client = net.connectClient(1)
        for slot in UInt64(1)...200 {
            if slot % 10 == 1 {
                net.step(1, .diskUsage(DiskUsage(capacity: 512 << 10, free: 512 << 10)))
                net.run(200, by: 50)
            }
            let call = increment().named(slot: slot, 1, at: net[1].state.position)
            let replies = net.send(1, client, .service(call, request: nil))
            guard case .reply(.answered)? = replies.first else {
                return #expect(Bool(false), "\(replies)")
            }
        }
        // 16 KiB and the room for four callers, less what the one caller takes.
        #expect(net[1].state.services.calls.count == 73)
    }

    @Test("during an update a call is an ordinary key, and so is its retry afterward")
    func update() {
        var newest = ClusterFeature.calls.version - 1
        var net = NodeNet.ready(1) {
            $0.versions = NodeConfiguration.oldestVersion...newest
            $0.limits.upgradeDelay = .zero
        }
        func reply(to message: ServiceMessage) -> [NodeNet.Received] {
            let client = net.connectClient(1)
            return net.send(1, client, .service(message, request: nil))
        }
        let first = reply(to: increment().named(1, at: 0))
        guard case .reply(.answered(let answer))? = first.first, case .done? = answer.batchAnswer
        else { return #expect(Bool(false), "\(first)") }
        newest += 1
        net.restart(1)
        net.run(4_000)
        #expect(reply(to: increment().named(1, at: 0)) == first)
        #expect(reply(to: increment().named(1, at: net[1].state.position)) == first)
        #expect(
            reply(to: increment().named(2, at: 0)) == [
                .reply(.positionRequired(net[1].state.position))
            ])
    }
}
