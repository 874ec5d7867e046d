import Protocols
import Testing

@testable import ParleyRaft
@testable import SimulationSupport

@Suite("Raft: the link to the leader closes")
struct RaftClosedLinkTests {
    /// Three members whose leader has just sent a heartbeat.
    private func cluster() throws -> (net: RaftNet, leader: UInt32, followers: [UInt32]) {
        var configuration = RaftConfiguration()
        configuration.readLease = .milliseconds(200)
        var net = RaftNet(3, configuration: configuration)
        net.run(2_000)
        let leader = try #require(net.leaders.first)
        let followers = [1, 2, 3].filter { $0 != leader }
        while net[followers[0]].lastLeaderContact != net.now { net.run(5) }
        return (net, leader, followers)
    }

    @Test(
        "a follower is elected as soon as the read leases have expired, in the next term",
        arguments: [false, true])
    func failover(isFirstBehind: Bool) throws {
        var (net, leader, followers) = try cluster()
        let term = net[leader].term
        if isFirstBehind {
            net.cut(leader, followers[0])
            net.propose(leader, [1])
            net.deliver()
        }
        net.isolate(leader)
        for id in followers { net.step(id, .peerDown(node(leader))) }
        net.run(250)
        #expect(followers.allSatisfy { net[$0].term == term })
        net.run(70)
        let elected = net[followers[isFirstBehind ? 1 : 0]]
        #expect(elected.role == .leader && elected.term == term.next)
    }

    @Test(
        "a follower that heard the leader later, and has the shorter log, delays the election little"
    )
    func lagging() throws {
        var (net, leader, followers) = try cluster()
        net.cut(leader, followers[1])
        net.propose(leader, [1])
        net.deliver()
        net.isolate(leader)
        net.step(followers[0], .peerDown(node(leader)))
        net.run(40)
        let late = message(net[leader].term.rawValue, heartbeat())
        net.step(followers[1], .message(node(leader), late))
        net.step(followers[1], .peerDown(node(leader)))
        net.run(330)
        #expect(net[followers[0]].role == .leader)
    }

    @Test("a link that closes after a long pause has time to reconnect")
    func paused() throws {
        var (net, leader, followers) = try cluster()
        let slot = Int(followers[0]) - 1
        net.now = net.now + .seconds(5)
        net.members[slot].extendTimeouts(by: .seconds(5), at: net.now)
        net.step(followers[0], .peerDown(node(leader)))
        #expect(try #require(net[followers[0]].deadline) > net.now + .milliseconds(100))
    }

    @Test("a leader that has lost only one link stays")
    func oneLink() throws {
        var (net, leader, followers) = try cluster()
        let term = net[leader].term
        net.cut(leader, followers[0])
        net.step(followers[0], .peerDown(node(leader)))
        let deadline = net[followers[1]].deadline
        net.step(followers[1], .peerDown(node(followers[0])))
        #expect(net[followers[1]].deadline == deadline)
        net.run(3_000)
        #expect(net.leaders == [leader] && net[leader].term == term)
    }

    @Test("a heartbeat over a new link restores the usual timeout")
    func reconnected() throws {
        var (net, leader, followers) = try cluster()
        for id in followers { net.step(id, .peerDown(node(leader))) }
        net.run(100)
        net.isolate(leader)
        net.run(395)
        #expect(followers.allSatisfy { net[$0].followsLiveLeader(at: net.now) })
    }
}
