import Protocols
import Testing

@testable import SimulationSupport

/// Three nodes whose `ACCESS` can change between starts.
private struct Cluster {
    private final class Settings {
        var access: [AccessMode?] = []
    }

    var net: NodeNet
    private let settings: Settings

    init(_ access: AccessMode?..., versions: ClosedRange<UInt32>? = nil) {
        let settings = Settings()
        settings.access = access
        self.settings = settings
        net = .ready(UInt32(access.count)) {
            let setting = settings.access[Int($0.id.number) - 1]
            $0.access = setting ?? .open
            $0.followsAccessRecord = setting == nil
            $0.versions = versions ?? $0.versions
        }
    }

    var modes: [AccessMode] { net.nodes.map(\.configuration.access) }
    var isRecorded: Bool { net[net.leader].state.accessRecord.isClosed }

    mutating func set(_ id: UInt32, to access: AccessMode?) {
        settings.access[Int(id) - 1] = access
    }

    mutating func restart(_ id: UInt32, with access: AccessMode?) {
        set(id, to: access)
        net.restart(id)
        net.run(3_000, by: 20)
    }
}

@Suite struct AccessRecordTests {
    private let put = ServiceMessage(Registers.self, "a", command: .set(value: []))

    @Test("a node that loses its setting stays closed", arguments: [false, true])
    func lostSetting(hasSnapshot: Bool) {
        var cluster = Cluster(.closed, .closed, .closed)
        if hasSnapshot { cluster.net.storeSnapshot(of: 1) }
        cluster.restart(1, with: nil)
        let anonymous = cluster.net.connectClient(1)
        #expect(cluster.net.error(of: put, anonymous) == .unauthenticated)
        let ann = cluster.net.connectUser("ann", write: ["*"])
        #expect(cluster.net.error(of: put, ann) == nil)
    }

    @Test("a node whose snapshot precedes the closing neither lists rooms nor signals alone")
    func snapshotBeforeClosing() {
        var cluster = Cluster(nil, nil, nil)
        _ = cluster.net.connectToNewRoom(1)
        cluster.net.storeSnapshot(of: 1)
        cluster.restart(2, with: .closed)
        cluster.net.isolate(1)
        cluster.restart(1, with: nil)
        let client = cluster.net.connectClient(1)
        #expect(
            cluster.net.send(1, client, .chat(.discoverRooms), for: 10_000)
                == [.reply(.failed(.unavailable))])
        let signal = Signal(to: .user("ben"), from: "ann", name: "hi")
        #expect(
            cluster.net.send(1, client, .signal(signal))
                == [.chat(.requestFailed(.signal(.user("ben")), .unavailable))])
    }

    @Test("a node that has missed the closing completes nothing that it was asked meanwhile")
    func missedClosing() {
        var cluster = Cluster(nil, nil, nil)
        let (member, room) = cluster.net.connectToNewRoom(1)
        cluster.net.isolate(1)
        cluster.restart(2, with: .closed)
        #expect(cluster.modes == [.open, .closed, .closed])
        let reader = cluster.net.connectClient(1)
        cluster.net.step(1, .request(reader, .chat(.listRooms)))
        let ann = cluster.net.connectUser("ann", at: 2, write: ["*"])
        _ = cluster.net.send(2, ann, .joinRoom(room: room, user: "ben", since: nil))
        _ = cluster.net.createRoom(2, ann, "secret")
        let known = cluster.net.received(1, member).count
        cluster.net.heal()
        cluster.net.connectAll()
        cluster.net.run(3_000, by: 20)
        #expect(cluster.modes == [.closed, .closed, .closed])
        #expect(cluster.net.received(1, member).dropFirst(known) == [.closed(.serviceRestart)])
        #expect(!"\(cluster.net.received(1, reader))".contains("secret"))
    }

    @Test("only all voters together reopen a cluster")
    func reopening() {
        var cluster = Cluster(.closed, nil, nil)
        cluster.restart(1, with: .open)
        cluster.restart(2, with: .watch)
        #expect(cluster.modes == [.open, .watch, .closed])
        #expect(cluster.net.nodes.map(\.vitals.deviantAccess) == [.open, .watch, nil])
        // Node 1 takes its consent back.
        cluster.restart(1, with: nil)
        cluster.restart(3, with: .open)
        #expect(cluster.modes == [.closed, .watch, .open])
        cluster.restart(1, with: .open)
        #expect(!cluster.isRecorded)
        cluster.restart(2, with: nil)
        #expect(cluster.modes == [.open, .open, .open])
    }

    @Test("a closed learner changes nothing, and a removed voter is not waited for")
    func voters() {
        let voters = [node(1), node(2)]
        #expect(AccessRecord().recording(.closed, of: node(3), voters: voters) == AccessRecord())
        let record = AccessRecord().recording(.closed, of: node(1), voters: voters)
            .recording(.open, of: node(2), voters: voters)
        #expect(record.isClosed)
        #expect(!record.recording(.open, of: node(2), voters: [node(2)]).isClosed)
    }

    @Test("a restored cluster is closed before it has a leader")
    func restored() {
        var cluster = Cluster(.closed)
        cluster.set(1, to: nil)
        cluster.net.restore(cluster.net[1].state)
        #expect(cluster.modes == [.closed])
    }

    @Test("nothing is recorded while the previous release may run")
    func previousVersion() {
        let version = ClusterFeature.accessRecord.version - 1
        let cluster = Cluster(.closed, versions: version...version)
        let commands = cluster.net.disks[0].entries.flatMap { Command.all(in: $0.payload) }
        #expect(!commands.isEmpty)
        #expect(
            !commands.contains {
                $0.operation == .service(.member(node(1), .recordAccess(.closed)))
            })
    }

    @Test("a client cannot report a node's setting")
    func clientReport() {
        var net = NodeNet.closed(1)
        let root = net.connectUser("root", write: ["*"])
        #expect(net.error(of: .member(node(1), .recordAccess(.open)), root) == .invalidRequest)
    }
}
