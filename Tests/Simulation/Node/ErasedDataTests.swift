import Protocols
import Testing

@testable import SimulationSupport

/// A state with one room, from which data is erased.
private struct Fixture {
    var driver = StateDriver()
    private var session = SessionID(0)
    private var packs = MemoryBlockStore()
    let room = roomID(1).description

    init(version: UInt32 = NodeConfiguration.newestVersion, users: [String]? = nil) {
        var limits = StateLimits()
        limits.jobBlockBytes = 64
        driver = StateDriver(limits: limits)
        let members = [Member(id: NodeID(1), incarnation: Incarnation(100))]
        driver.apply(
            .membership, MembershipPayload(members: members, clusterVersion: version).encoded())
        session = driver.openNode()
        run(Batch([message(.create(description: "about tea", users: users), "tea")], key: "room"))
    }

    func message(_ action: RoomCommand.Action, _ key: String? = nil) -> ServiceMessage {
        var command = RoomCommand(action, by: "ann")
        command.requester.role = .moderator
        command.origin.id = roomID(1)
        return .room(key ?? room, command)
    }

    /// The session never acknowledges an answer.
    @discardableResult
    mutating func run(_ message: ServiceMessage) -> Outcome? {
        driver.outcome(session, driver.state.applied.index.rawValue, .service(message))
    }

    @discardableResult
    mutating func run(_ batch: Batch) -> Outcome? { run(ServiceMessage(batch)) }

    mutating func run(_ action: RoomCommand.Action) { run(message(action)) }

    mutating func attach(_ name: String) {
        let metadata = "parley-room " + Base64.encode(Array(room.utf8))
        run(.image("a", .make(NewImage(length: 0, name: name, metadata: metadata, at: wall(0)))))
    }

    mutating func evict() {
        var sweep = BlockSweep()
        let found = driver.state.sweep(&sweep, maxBytes: 1 << 30) { _, _ in true }
        for (reference, block) in found.written {
            packs.write(block)
            driver.state.evict(reference)
        }
    }

    /// - Parameter isDamaged: Each block is available only through a repair.
    func backup(isDamaged: Bool = false) throws -> [UInt8] {
        let source = BackupSource(read: { [packs] in isDamaged ? nil : packs.read($0) })
        var plan = BackupPlan(driver.state, source: source)
        var finished = plan.finish()
        while let name = plan.source.awaitedBlock {
            plan.source.resume(with: packs.read(name))
            finished = plan.finish()
        }
        var writer = try #require(finished)
        var bytes = [UInt8]()
        repeat {
            writer.source.resume(with: writer.source.awaitedBlock.flatMap(packs.read))
            while let section = writer.next() { bytes += section }
        } while writer.source.awaitedBlock != nil
        #expect(bytes.count == writer.length)
        return bytes
    }

    func backedUp(_ texts: [String]) throws -> [String] {
        let backup = String(decoding: try backup(), as: UTF8.self)
        return texts.filter { backup.contains($0) }
    }

    mutating func restore(isDamaged: Bool = false) throws {
        var reader = BackupReader(store: MemoryBlockStore(), limits: driver.state.limits)
        try reader.add(backup(isDamaged: isDamaged))
        driver.state = try reader.state()
        let isLoaded = driver.state.services.loadAll(reader.store.read)
        #expect(isLoaded)
    }
}

@Suite("Erased data in backups and purges")
struct ErasedDataTests {
    private static var finalReceive: ServiceMessage {
        var options = ReceiveOptions()
        options.isFinal = true
        return .queue("q", .receive(options))
    }

    private static func job(_ text: String) -> ServiceMessage {
        .queue("q", .send(NewMessage(Array(text.utf8))))
    }

    @Test("a backup has neither a deleted room nor its messages and images")
    func deletedRoom() throws {
        var fixture = Fixture()
        fixture.run(.publish(content: "hunter2", data: nil, clientMessageID: nil))
        fixture.attach("diagnosis.gif")
        fixture.evict()
        let texts = ["about tea", "hunter2", "diagnosis.gif"]
        #expect(try fixture.backedUp(texts) == texts)
        fixture.run(.deleteRoom)
        #expect(try fixture.backedUp(texts) == [])
    }

    @Test("a backup has no overwritten value that a session or a call was answered with")
    func storedAnswers() throws {
        var fixture = Fixture()
        func write(_ operation: RegisterOperation) -> ServiceMessage {
            ServiceMessage(Registers.self, "r", command: operation)
        }
        fixture.run(write(.set(value: Array("old value".utf8))))
        var call = write(.compareAndSet(expectedVersion: 0, value: []))
        call.call = Call(slot: 1, number: 1, position: 1, isAttempt: false)
        fixture.run(call)
        fixture.run(write(.set(value: Array("new value".utf8))))
        #expect(try fixture.backedUp(["old value", "new value"]) == ["new value"])
        try fixture.restore()
        #expect(fixture.run(call) == .refused(.alreadyAcknowledged))
    }

    @Test("an idempotency key loses only an answer with erased data, and is not executed again")
    func idempotencyKeys() throws {
        var fixture = Fixture()
        let send = Batch([Self.job("first job"), Self.job("second job")], key: "send")
        let receive = Batch([Self.finalReceive], key: "receive")
        let sent = fixture.run(send)
        fixture.run(receive)
        #expect(try fixture.backedUp(["first job", "second job"]) == ["second job"])
        try fixture.restore()
        #expect(fixture.run(send) == sent)
        #expect(fixture.run(receive) == .answered(BatchAnswer.keyReused.encoded()))
    }

    @Test(
        "a backup has only the remaining jobs of a block",
        arguments: [true, false], [true, false])
    func sealedJobs(isEvicted: Bool, isDamaged: Bool) throws {
        var fixture = Fixture()
        let bodies = (100..<150).map { "the job \($0)" }
        for body in bodies { fixture.run(Self.job(body)) }
        try #require(fixture.driver.state.services.payloads.blocks.count > 2)
        if isEvicted { fixture.evict() }
        for _ in 0..<7 { fixture.run(Self.finalReceive) }
        #expect(try fixture.backedUp(bodies) == Array(bodies[7...]))
        try fixture.restore(isDamaged: isDamaged)
        let queues = try #require(fixture.driver.state.services.state(of: Queues.self))
        guard case .job(let job, _) = queues.answer(.job(8), of: "q", at: .zero) else {
            Issue.record("the job is lost")
            return
        }
        #expect(job.body == Array(bodies[7].utf8))
    }

    @Test("a state of several chunks is restored whole")
    func largeState() throws {
        var fixture = Fixture()
        for number in 0..<3 * maximumSnapshotChunk / 500 {
            let value = [UInt8](repeating: UInt8(number % 256), count: 500)
            fixture.run(.cache("key \(number)", .put(value, ifVersion: nil, life: nil)))
        }
        let cache = fixture.driver.state.services.state(of: Cache.self)
        try fixture.restore()
        #expect(fixture.driver.state.services.state(of: Cache.self) == cache)
    }

    @Test(
        "removing an image, a user or old messages starts a purge, once all members agree",
        arguments: [NodeConfiguration.oldestVersion, NodeConfiguration.newestVersion])
    func purges(version: UInt32) {
        func erasures(users: [String]? = nil, _ change: (inout Fixture) -> Void) -> UInt64 {
            var fixture = Fixture(version: version, users: users)
            change(&fixture)
            return fixture.driver.state.erasureCount
        }
        let counts = [
            erasures(users: ["bob"]) { $0.run(.removeUser("bob")) },
            erasures {
                $0.run(.subscribe("bob"))
                $0.run(.unsubscribe("bob"))
                $0.run(.unsubscribe("bob"))
            },
            erasures {
                $0.attach("a.gif")
                $0.run(.image("a", .remove))
                $0.run(.image("a", .remove))
            },
            erasures {
                let limits = ChatCommand.setHistoryLimits(.configured(age: .seconds(1)))
                $0.run(ServiceMessage(Chat.self, "", command: limits))
                $0.run(.publish(content: "old", data: nil, clientMessageID: nil))
                $0.driver.now = .zero + .seconds(2)
                $0.driver.apply(.noop, [])
            },
        ]
        #expect(counts == (version.supports(.widerErasures) ? [1, 1, 1, 1] : [0, 0, 0, 0]))
    }
}
