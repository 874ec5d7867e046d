import Protocols
import TestTiers
import Testing

@testable import ParleyChat
@testable import ParleyNodeBase
@testable import SimChecks
@testable import SimulationSupport

@Suite("Releasing thousands of waits and memberships")
struct ReleaseSliceTests {
    private static let crowd = StateLimits().itemsPerSlice + 30
    private static let versions: [UInt32] = [13, 14]

    /// Node 1 holds a lock, and node 2 has a crowd of clients.
    private struct Fixture {
        var driver = StateDriver()
        let holder: SessionID
        let other: SessionID
        private var sequence: UInt64 = 0

        init(_ version: UInt32, _ request: (Int) -> Operation) {
            driver.setClusterVersion(version)
            (holder, other) = (driver.openNode(1), driver.openNode(2))
            run(holder, acquire(isShared: false))
            run(holder, createOperation(1))
            for number in 0..<crowd { run(other, request(number)) }
        }

        /// The numbers of holders and waiters.
        var claims: [Int] {
            let locks = driver.state.services.state(of: Locks.self)
            guard case .state(let view)? = locks?.answer(.state, of: "a", at: .zero) else {
                return []
            }
            return [view.holderCount, view.waiterCount]
        }

        mutating func run(_ session: SessionID, _ operation: Operation) {
            sequence += 1
            driver.run(session, sequence, operation)
        }

        mutating func release() { run(holder, .service(.lock("a", .release(fence: nil)))) }

        /// Does what a leader does that has just restored a snapshot.
        mutating func finish() throws {
            let restored = try ReplicatedState(snapshotChunks: driver.state.snapshotChunks())
            let isEqual = restored == driver.state
            #expect(isEqual)
            driver.state = restored
            for _ in 0..<5 where driver.state.nextExpiry == .zero {
                run(holder, .expireSessions(at: wall(9)))
            }
            #expect(driver.state.nextExpiry != .zero)
        }
    }

    private static func acquire(isShared: Bool) -> Operation {
        let options = AcquireOptions(
            owner: "", isShared: isShared, lease: .seconds(9), wait: .seconds(9))
        return .service(.lock("a", .acquire(options)))
    }

    @Test("a shared lock is granted to its waiters in slices", arguments: versions)
    func grants(version: UInt32) throws {
        var fixture = Fixture(version) { _ in Self.acquire(isShared: true) }
        fixture.release()
        #expect(fixture.claims == (version < 14 ? [Self.crowd, 0] : [500, Self.crowd - 500]))
        try fixture.finish()
        #expect(fixture.claims == [Self.crowd, 0])
    }

    @Test(
        "waits end in slices, and what an ended session is granted meanwhile is revoked",
        arguments: versions)
    func waits(version: UInt32) throws {
        var fixture = Fixture(version) { _ in Self.acquire(isShared: false) }
        var suspected = fixture
        for remaining in [version < 14 ? 0 : 30, 0] {
            suspected.run(SessionID(0), .withdrawWaits(of: fixture.other))
            #expect(suspected.claims == [1, remaining])
        }
        _ = fixture.driver.openNode(2, boot: 2)
        #expect(fixture.claims == [1, version < 14 ? 0 : 30])
        fixture.release()
        try fixture.finish()
        #expect(fixture.claims == [0, 0])
        #expect(fixture.driver.state.sessions.tickets.byteCount == 0)
    }

    @Test("the memberships of an ended session end in slices", arguments: versions)
    func memberships(version: UInt32) throws {
        var fixture = Fixture(version) { joinOperation(1, "u\($0)", UInt32($0)) }
        _ = fixture.driver.openNode(2, boot: 2)
        #expect(fixture.driver.state.members(of: roomID(1)).count == (version < 14 ? 0 : 30))
        try fixture.finish()
        #expect(fixture.driver.state.members(of: roomID(1)).isEmpty)
    }

    @Test("a closed connection loses all of its memberships and waits", .long)
    func disconnect() throws {
        var host = try SingleNode(.open, NodeLimits(), seed: 1)
        let client = try host.connect()
        var options = ReceiveOptions()
        options.wait = .seconds(60)
        for name in 0..<Self.crowd / 50 + 1 {
            let request = ChatRequest.createRoom(name: "r\(name)", creator: "ann", description: "")
            _ = try host.ask(.chat(request), on: client)
            let room = try #require(host.node.state.rooms.room(named: "r\(name)"))
            for user in 0..<50 {
                _ = try host.ask(
                    .chat(.joinRoom(room: room, user: "u\(user)", since: nil)), on: client)
                _ = try host.ask(.service(.queue("q", .receive(options)), request: nil), on: client)
            }
        }
        #expect(host.node.state.rooms.membershipCount > StateLimits().itemsPerSlice)
        try host.step(.disconnected(client))
        #expect(host.node.base.requests.waiting.count == 50)
        while try host.advance() {}
        #expect(host.node.state.rooms.membershipCount == 0)
        #expect(host.node.state.waiting.isEmpty)
    }

    @Test("a deleted private room leaves its users' lists at once, and their index gradually")
    func deletedRoom() throws {
        var log = ServiceLog<Chat>()
        var command = RoomCommand(
            .create(description: "", users: (0..<100).map { "u\($0)" }), by: "ann")
        (command.requester.role, command.origin.id) = (.moderator, roomID(1))
        _ = log.apply(.room(command))
        command.action = .deleteRoom
        _ = log.apply(.room(command), to: roomID(1).description)
        #expect(log.service.rooms.roomsByUser.count == 100)
        #expect(Array(log.service.rooms.listedRooms(of: "u7")).isEmpty)
        var entry = applied()
        for _ in 0..<4 { log.service.finish(&entry) }
        #expect(log.service.rooms.roomsByUser.isEmpty)
    }
}
