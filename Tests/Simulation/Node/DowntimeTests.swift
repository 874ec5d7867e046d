import Protocols
import Testing

@testable import SimulationSupport

@Suite("Node: downtime")
struct DowntimeTests {
    private static let hour: Int64 = 3_600

    /// A running cluster whose clocks are plausible, and ahead by `skews` seconds.
    private struct Cluster {
        var net: NodeNet
        var skews: [Int64]
        var ids: [UInt32] { skews.indices.map { UInt32($0 + 1) } }

        init(_ skews: [Int64], configure: @escaping (inout NodeConfiguration) -> Void = { _ in }) {
            net = NodeNet(UInt32(skews.count), configure: configure)
            net.wallOffset = restoreTime.milliseconds
            self.skews = skews
            for id in ids { jump(id, by: 0) }
            net.connectAll()
            run(3)
        }

        mutating func run(_ seconds: Int64) { net.run(seconds * 1_000, by: 25) }

        mutating func jump(_ id: UInt32, by seconds: Int64) {
            skews[Int(id) - 1] += seconds
            let time = net.wall.milliseconds + skews[Int(id) - 1] * 1_000
            net.step(id, .wallClock(WallTime(milliseconds: time)))
        }

        /// Stops all nodes, and starts them again without waiting for a leader. Meanwhile, the
        /// clocks jump by `jumps`. The `absent` node cannot be reached afterwards.
        mutating func stop(for seconds: Int64, jumps: [Int64] = [0, 0, 0], absent: UInt32? = nil) {
            for id in ids { net.isolate(id) }
            net.inFlight = []
            net.now = net.now + .seconds(seconds)
            for (id, seconds) in zip(ids, jumps) {
                net.restart(id)
                jump(id, by: seconds)
            }
            net.heal()
            if let absent { net.isolate(absent) }
            net.connectAll()
        }

        mutating func ask(_ message: ServiceMessage, at id: UInt32? = nil) -> ServiceMessage? {
            let id = id ?? net.leader
            let client = net.connectClient(id)
            net.step(id, .request(client, .service(message, request: nil)))
            for _ in 0..<200 where net.received(id, client).isEmpty { net.run(25, by: 25) }
            guard case .reply(.answered(let answer))? = net.received(id, client).first else {
                return nil
            }
            return answer
        }

        mutating func put(_ key: String, ttl: Int64) {
            let answer = ask(.cache(key, .put([0x31], ifVersion: nil, life: .seconds(ttl))))
            #expect(answer?.answer(of: Cache.self).map(Cache.isSuccess) == true)
        }

        /// Nil if the read fails.
        mutating func has(_ key: String, at id: UInt32? = nil) -> Bool? {
            ask(.cached(key), at: id)?.answer(of: Cache.self).map { $0 != .absent }
        }

        /// In whole minutes, which leaves out the time that elections take.
        var countedMinutes: Int64 { net[net.leader].state.services.downtime.milliseconds / 60_000 }
    }

    @Test(
        "downtime ends the values that were due, whatever time the clocks show",
        arguments: [[0], [0, 0, 0], [-9_000, 0, 70_000]] as [[Int64]])
    func values(skews: [Int64]) {
        var cluster = Cluster(skews)
        cluster.put("code", ttl: 600)
        cluster.put("page", ttl: Self.hour + 30)
        cluster.net.storeSnapshot(of: 1)
        cluster.stop(for: Self.hour)
        cluster.run(3)
        for id in cluster.ids {
            #expect(cluster.has("code", at: id) == false && cluster.has("page", at: id) == true)
        }
        cluster.net.now = cluster.net.now + .seconds(30)
        cluster.run(3)
        #expect(cluster.has("page") == false)
    }

    @Test("the first entry of a leader hides all values that have ended, also from a snapshot")
    func backlog() throws {
        var cluster = Cluster([0]) { $0.state.expiriesPerEntry = 1 }
        for key in ["a", "b", "c"] { cluster.put(key, ttl: 60) }
        var state = cluster.net[1].state
        cluster.stop(for: Self.hour)
        cluster.run(3)
        var effects = EntryEffects()
        let term = state.applied.term
        while state.applied.term == term {
            let entry = try #require(cluster.net[1].raft.log.entry(at: state.applied.index.next))
            state.apply(entry, into: &effects)
        }
        cluster.net.disks[0].entries = []
        cluster.net.disks[0].snapshot = Snapshot(
            point: state.applied, chunks: state.snapshotChunks())
        cluster.net.restart(1)
        for state in [state, cluster.net[1].state] {
            let cache = try #require(state.services.state(of: Cache.self))
            #expect(cache.count == 2 && cache["c"] == nil)
            #expect(!cache.cannotFail(.remove(ifVersion: nil), of: "c", isFirst: true))
            #expect(
                cache.answer(.list(KeyListing()), of: "", at: .zero)
                    == .list([], next: nil, at: .zero))
            var work = 0
            #expect(
                cache.answer(encoded: .cached("c"), at: .zero, work: &work)
                    == CacheAnswer.absent.encoded())
        }
    }

    @Test("the deletion of a value that has ended wakes its watchers")
    func deletionBeforeSweep() throws {
        var cache = Cache()
        var write = applied(1)
        _ = try cache.apply(.put([0x31], ifVersion: nil, life: .seconds(1)), to: "a", &write)
        cache.hide(endedBy: .zero + .seconds(2))
        var deletion = applied(2, seconds: 2)
        _ = try cache.apply(.remove(ifVersion: nil), to: "a", &deletion)
        #expect(deletion.changedKeys == [ServiceKey(Cache.number, TextKey("a"))])
    }

    @Test("downtime ends bans and unfinished uploads, but no leases")
    func services() throws {
        var cluster = Cluster([0])
        let room = try cluster.net.createRoom("lobby", users: nil)
        let terms = RestrictionTerms(duration: .seconds(600))
        _ = try cluster.net.run(.restrict("eve", .banned, terms), in: room, by: nil).get()
        let image = NewImage(length: 9, name: "a.png", metadata: "", at: cluster.net.wall)
        _ = cluster.ask(.image("a", .make(image)))
        let options = AcquireOptions(
            owner: "ann", isShared: false, lease: .seconds(60), wait: .zero)
        _ = cluster.ask(.lock("report", .acquire(options)))
        func counts() -> [Int?] {
            let state = cluster.net[1].state
            return [
                state.room(room)?.restriction(of: "eve") == nil ? 0 : 1,
                state.services.state(of: Images.self)?.count,
                state.services.state(of: Locks.self)?.count,
            ]
        }
        #expect(counts() == [1, 1, 1])
        cluster.stop(for: 25 * Self.hour)
        cluster.run(3)
        #expect(counts() == [0, 0, 1])
    }

    @Test(
        "one clock that jumps while the cluster is stopped is outvoted", arguments: 0..<3,
        [-9, 9] as [Int64])
    func oneWrongClock(wrong: Int, hours: Int64) {
        var cluster = Cluster([0, 0, 0])
        cluster.stop(for: Self.hour, jumps: (0..<3).map { $0 == wrong ? hours * Self.hour : 0 })
        cluster.run(4)
        #expect(cluster.countedMinutes == 60)
    }

    @Test("clocks that jump while the cluster runs count nothing, even if the leader then fails")
    func jumpBeforeFailover() {
        var cluster = Cluster([0, 0, 0])
        let leader = cluster.net.leader
        cluster.net.isolate(leader)
        for id in cluster.ids { cluster.jump(id, by: Self.hour) }
        cluster.run(4)
        #expect(cluster.net.leader != leader && cluster.countedMinutes == 0)
    }

    @Test("after a jump, the next downtime is still measured", arguments: [-9, 9] as [Int64])
    func jumpBeforeDowntime(hours: Int64) {
        var cluster = Cluster([0])
        cluster.jump(1, by: hours * Self.hour)
        cluster.run(1)
        cluster.stop(for: Self.hour)
        cluster.run(3)
        #expect(cluster.countedMinutes == 60)
    }

    @Test("what one election could not count, a later one does not count against newer values")
    func uncounted() {
        var cluster = Cluster([0, 0, 0])
        cluster.stop(for: Self.hour, jumps: [0, -2 * Self.hour, 0], absent: 3)
        cluster.run(4)
        #expect(cluster.countedMinutes == 0)
        cluster.put("code", ttl: 600)
        cluster.stop(for: 1, jumps: [0, 2 * Self.hour, 0], absent: 1)
        cluster.run(4)
        #expect(cluster.has("code") == true)
    }

    @Test("after all nodes were paused, a read does not overtake the expiry", arguments: [1, 3])
    func pause(count: Int) {
        var cluster = Cluster(Array(repeating: 0, count: count))
        cluster.put("code", ttl: 5)
        let term = cluster.net[1].raft.term
        cluster.net.now = cluster.net.now + .seconds(10)
        for id in cluster.ids { cluster.net.step(id, .paused(.seconds(10))) }
        #expect(cluster.has("code") == false && cluster.net[1].raft.term == term)
    }

    @Test("the time since a backup counts, by the clocks of most of its voters")
    func restore() {
        var cluster = Cluster([-9 * Self.hour, 0, 0])
        cluster.put("code", ttl: 600)
        cluster.put("page", ttl: 2 * Self.hour)
        var restored = Cluster([0])
        restored.net.now = cluster.net.now + .seconds(Self.hour)
        restored.net.restore(cluster.net[cluster.net.leader].state)
        restored.run(3)
        #expect(restored.has("code") == false && restored.has("page") == true)
    }

    @Test("before cluster version 29, no clock is recorded and no downtime counts")
    func previousVersion() {
        var cluster = Cluster([0]) { $0.versions = 28...28 }
        cluster.put("code", ttl: 600)
        cluster.stop(for: Self.hour)
        cluster.run(3)
        #expect(cluster.has("code") == true && cluster.net[1].state.clockOrigins.origins.isEmpty)
    }

    @Test("an idle cluster records its clocks only once")
    func idle() {
        var cluster = Cluster([0, 0, 0])
        let before = cluster.net[1].state.applied.index
        cluster.run(2)
        let commands = cluster.net.disks[0].entries.filter { $0.index > before }
            .flatMap { Command.all(in: $0.payload) }
        #expect(cluster.net[1].state.clockOrigins.origins.count == 3)
        #expect(commands.allSatisfy { $0.operation == .keepAlive })
    }
}
