import Protocols
import Testing

@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Peering: accepting peers and bootstrapping")
struct PeeringTests {
    func configuration(_ id: UInt32, incarnation: UInt64? = nil) -> NodeConfiguration {
        NodeConfiguration(
            id: node(id), members: [node(1), node(2), node(3)],
            incarnation: Incarnation(incarnation ?? UInt64(id) * 11), boot: Boot(1), seed: 1)
    }

    func member(_ id: UInt32, _ incarnation: UInt64? = nil) -> Member {
        Member(id: node(id), incarnation: Incarnation(incarnation ?? UInt64(id) * 11))
    }

    var founders: [Member] { [member(1), member(2), member(3)] }

    /// An empty state, so that only the founders count as members.
    let state = ReplicatedState()

    func blank(_ id: UInt32) -> Peering { Peering(configuration(id), founders: []) }
    func bootstrapped(_ id: UInt32) -> Peering { Peering(configuration(id), founders: founders) }

    @Test("a blank node waits for a hello from every configured member")
    func waits() {
        var peering = blank(1)
        #expect(peering.missing == [node(2), node(3)])
        #expect(peering.handleHello(blank(2).hello, from: node(2), state) == .waiting)
        #expect(peering.missing == [node(3)])
        #expect(
            peering.handleHello(blank(3).hello, from: node(3), state) == .bootstrapped(founders))
    }

    @Test("a hello is forgotten when its link goes down")
    func forgotten() {
        var peering = blank(1)
        _ = peering.handleHello(blank(2).hello, from: node(2), state)
        peering.forget(node(2))
        #expect(peering.handleHello(blank(3).hello, from: node(3), state) == .waiting)
        #expect(peering.missing == [node(2)])
    }

    @Test("bootstrapping accepts the members whose hellos have arrived")
    func bootstrapAccepts() {
        var peering = blank(1)
        _ = peering.handleHello(blank(2).hello, from: node(2), state)
        _ = peering.handleHello(blank(3).hello, from: node(3), state)
        #expect(!peering.accepts(node(2)))
        #expect(peering.bootstrap(with: founders, state) == [node(2), node(3)])
        #expect(peering.accepts(node(2)) && peering.cluster == ClusterID(founders: founders))
        #expect(peering.hello.founders == founders)
    }

    @Test("a peer refused before bootstrap is accepted once both have joined the cluster")
    func refusedBefore() {
        var (mine, other) = (configuration(2, incarnation: 99), configuration(3, incarnation: 98))
        mine.members = [node(1), node(2)]
        other.members = [node(1), node(2), node(3)]
        var peering = Peering(mine, founders: [])
        let hello = Peering(other, founders: []).hello
        #expect(peering.handleHello(hello, from: node(3), state) == .refused(.notMember))
        let alone = [Member(id: node(1), incarnation: Incarnation(1))]
        #expect(peering.bootstrap(with: alone, state) == [node(3)])
    }

    @Test("a blank node that finds its directory among the founders joins")
    func adopts() {
        var peering = blank(3)
        #expect(
            peering.handleHello(bootstrapped(1).hello, from: node(1), state)
                == .bootstrapped(founders))
    }

    @Test("a blank node whose ID belongs to another directory waits for a new ID (planted 32)")
    func needsNewID() {
        var peering = Peering(configuration(3, incarnation: 99), founders: [])
        #expect(peering.handleHello(bootstrapped(1).hello, from: node(1), state) == .waiting)
        #expect(!peering.accepts(node(1)))
    }

    @Test("two blank nodes do not bootstrap when the third belongs to a cluster")
    func noSecondCluster() {
        var peering = Peering(configuration(2, incarnation: 99), founders: [])
        #expect(peering.handleHello(bootstrapped(1).hello, from: node(1), state) == .waiting)
        let other = Peering(configuration(3, incarnation: 98), founders: [])
        #expect(peering.handleHello(other.hello, from: node(3), state) == .waiting)
    }

    @Test("members do not accept a wiped node (planted 32)")
    func wipedIsRefused() {
        var peering = bootstrapped(1)
        #expect(peering.handleHello(bootstrapped(3).hello, from: node(3), state) == .accepted)
        let wiped = Peering(configuration(3, incarnation: 99), founders: [])
        #expect(peering.handleHello(wiped.hello, from: node(3), state) == .needsNewID)
        #expect(!peering.accepts(node(3)))
    }

    @Test("a member that does not know of the bootstrap yet is accepted")
    func late() {
        var peering = bootstrapped(1)
        #expect(peering.handleHello(blank(2).hello, from: node(2), state) == .accepted)
    }

    @Test("non-members, the node itself, and other clusters, members or versions are refused")
    func refused() {
        var peering = blank(1)
        #expect(peering.handleHello(blank(2).hello, from: node(9), state) == .refused(.notMember))
        var hello = blank(2).hello
        hello.configured = [node(1), node(2)]
        #expect(peering.handleHello(hello, from: node(2), state) == .refused(.membersDiffer))
        peering = bootstrapped(1)
        #expect(
            peering.handleHello(bootstrapped(1).hello, from: node(1), state) == .refused(.notMember)
        )
        let foreign = [member(1, 5), member(2), member(3)]
        #expect(
            peering.handleHello(
                Peering(configuration(2), founders: foreign).hello, from: node(2), state)
                == .refused(.foreignCluster(ClusterID(founders: foreign))))
        hello = bootstrapped(2).hello
        hello.oldestVersion = NodeConfiguration.newestVersion + 1
        hello.newestVersion = hello.oldestVersion
        #expect(peering.handleHello(hello, from: node(2), state) == .refused(.tooNew))
        (hello.oldestVersion, hello.newestVersion) = (2, NodeConfiguration.oldestVersion - 1)
        #expect(peering.handleHello(hello, from: node(2), state) == .refused(.tooOld))
        #expect(peering.accepted == [])
    }

    @Test("the common version is the newest that all support, once all hellos have arrived")
    func commonVersion() {
        var configured = configuration(1)
        configured.versions = 28...34
        var peering = Peering(configured, founders: founders)
        var hello = bootstrapped(2).hello
        hello.newestVersion = 33
        _ = peering.handleHello(hello, from: node(2), state)
        #expect(peering.commonVersion(of: founders) == nil)
        hello = bootstrapped(3).hello
        hello.newestVersion = 39
        _ = peering.handleHello(hello, from: node(3), state)
        #expect(peering.commonVersion(of: founders) == 33)
    }

    @Test("a member with a lost disk counts with the version of its replacement")
    func versionOfSuccessor() {
        var configured = configuration(1)
        configured.versions = 28...39
        var peering = Peering(configured, founders: founders)
        _ = peering.handleHello(peering.hello(as: member(2)), from: node(2), state)
        let new = node(3).nextDirectory
        var hello = Peering(configuration(3, incarnation: 99), founders: []).hello
        hello.newestVersion = 36
        #expect(peering.handleHello(hello, from: node(3), state) == .needsNewID)
        #expect(peering.commonVersion(of: founders) == nil)
        #expect(peering.handleHello(hello, from: new, state) == .accepted)
        #expect(peering.commonVersion(of: founders) == 36)
        // While the old member is connected, its own version counts.
        hello = bootstrapped(3).hello
        hello.newestVersion = 35
        #expect(peering.handleHello(hello, from: node(3), state) == .accepted)
        hello.newestVersion = 37
        hello.incarnation = Incarnation(99)
        #expect(peering.handleHello(hello, from: new, state) == .accepted)
        #expect(peering.commonVersion(of: founders) == 35)
    }

    @Test("a member with a lost disk does not keep its own replacement from raising the version")
    func versionOfPredecessor() {
        let new = Member(id: node(3).nextDirectory, incarnation: Incarnation(99))
        var configured = NodeConfiguration(
            id: new.id, members: [node(1), node(2), node(3)], incarnation: new.incarnation,
            boot: Boot(1), seed: 1)
        configured.versions = 28...36
        var peering = Peering(configured, founders: founders)
        _ = peering.handleHello(peering.hello(as: member(1)), from: node(1), state)
        #expect(peering.commonVersion(of: founders + [new]) == nil)
        _ = peering.handleHello(peering.hello(as: member(2)), from: node(2), state)
        #expect(peering.commonVersion(of: founders + [new]) == 36)
        // While the old member is connected, its own version counts.
        var hello = bootstrapped(3).hello
        hello.newestVersion = 35
        #expect(peering.handleHello(hello, from: node(3), state) == .accepted)
        #expect(peering.commonVersion(of: founders + [new]) == 35)
    }

    @Test("a node that founded a second cluster alone counts as wiped by its original one")
    func secondCluster() {
        let cluster = Peering(configuration(2), founders: [member(1)])
        var second = Peering(configuration(1, incarnation: 99), founders: [member(1, 99)])
        let known = ClusterID(founders: [member(1)])
        #expect(second.handleHello(cluster.hello, from: node(2), state) == .wiped(known))
        // It is not wiped if its own cluster has other members.
        let named = [member(1, 99), member(4)]
        #expect(
            second.handleHello(cluster.hello, from: node(2), state, latestMembers: named)
                == .refused(.foreignCluster(known)))
        // Nor if it was restored from a backup.
        var restored = state
        restored.numbering = Numbering(epoch: 1)
        #expect(
            second.handleHello(cluster.hello, from: node(2), restored)
                == .refused(.foreignCluster(known)))
        // The peer only refuses it, and keeps running.
        var other = cluster
        #expect(
            other.handleHello(second.hello, from: node(1), state)
                == .refused(.foreignCluster(ClusterID(founders: [member(1, 99)]))))
    }

    @Test("a cluster's ID depends only on its founders")
    func identity() {
        #expect(ClusterID(founders: founders) == ClusterID(founders: founders))
        #expect(
            ClusterID(founders: founders)
                != ClusterID(founders: [member(1), member(2), member(3, 99)]))
    }
}

extension Peering {
    /// The hello of another member that runs the same program.
    fileprivate func hello(as member: Member) -> PeerHello {
        var other = hello
        other.incarnation = member.incarnation
        return other
    }
}
