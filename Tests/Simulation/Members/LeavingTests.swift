import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimWorld
@testable import SimulationSupport

/// What happens to uploads when a node leaves, and what delays its removal.
@Suite("Members: removed and replaced while uploads are paused")
struct LeavingTests {
    private let content: [UInt8] = (0..<100).map { UInt8($0) }

    /// A client sends the first bytes of an image and disconnects.
    private func pause(_ net: inout NodeNet, _ id: String, at node: UInt32, after count: Int = 60) {
        let maker = net.connectClient(node)
        let new = NewImage(
            length: 100, name: "a.png", metadata: "", at: WallTime(milliseconds: 0))
        _ = net.send(node, maker, .service(.image(id, .make(new)), request: nil))
        let client = net.connectClient(node)
        _ = net.send(node, client, .images(.append(id: id, at: 0, hasChecksum: false)))
        let bytes = Array(content[..<count])
        _ = net.send(node, client, .images(.piece(bytes, hash: imageHash(of: bytes))))
        net.step(node, .disconnected(client))
        net.run(100)
    }

    /// Sends the rest of an upload to a node; returns whether the image can be read there.
    private func finish(_ net: inout NodeNet, _ id: String, at node: UInt32) -> Bool {
        let client = net.connectClient(node)
        _ = net.send(node, client, .images(.append(id: id, at: 60, hasChecksum: false)))
        let bytes = Array(content[60...])
        _ = net.send(node, client, .images(.piece(bytes, hash: imageHash(of: bytes))))
        guard
            net.send(node, client, .images(.finish)) == [
                .reply(.images(.safe(100, isComplete: true)))
            ]
        else { return false }
        let read = ClientRequest.images(.read(id: id, offset: 0, count: 60))
        return net.send(node, net.connectClient(node), read)
            == [.reply(.images(.bytes(Array(content[..<60]))))]
    }

    private func submit(
        _ net: inout NodeNet, _ id: UInt32, _ name: String, _ command: MemberCommand
    )
        -> MemberAnswer?
    {
        let client = net.connectClient(id)
        let request = ClientRequest.service(.member(NodeID(name: name)!, command), request: nil)
        for case .reply(.answered(let answer)) in net.send(id, client, request) {
            return answer.answer(of: Members.self)
        }
        return nil
    }

    /// A node loses its disk and returns under its next name.
    private func replaceDisk(_ net: inout NodeNet, _ id: UInt32, incarnation: UInt64 = 999)
        -> NodeID
    {
        let new = net.nodeIDs[Int(id) - 1].nextDirectory
        net.images[Int(id) - 1] = ImageFiles()
        net.restart(id, incarnation: incarnation, isBlank: true)
        net.restart(id, incarnation: incarnation, isBlank: true, name: new)
        net.run(1_000)
        return new
    }

    @Test("paused uploads keep their bytes when a node leaves", .long)
    func pausedUploads() {
        for leaver in UInt32(1)...3 {
            var net = NodeNet.ready()
            for number in UInt32(1)...5 { pause(&net, "u\(number)", at: number % 3 + 1) }
            let other = leaver % 3 + 1
            #expect(submit(&net, other, "node\(leaver)", .remove) == .accepted)
            net.run(5_000)
            #expect(net[other].members.count == 2, "node\(leaver) has not left")
            #expect(finish(&net, "u3", at: other))
        }
    }

    @Test("the leader and another node can be removed at the same time")
    func twoAtOnce() {
        var net = NodeNet.ready()
        let (leader, other, last) = (net.leader, net.followers[0], net.followers[1])
        #expect(submit(&net, last, "node\(leader)", .remove) == .accepted)
        #expect(submit(&net, last, "node\(other)", .remove) == .accepted)
        net.run(10_000)
        #expect(net[last].members == [node(last)])
    }

    @Test("an upload continues while one node is leaving and another stores nothing")
    func slowRemainingNode() {
        var net = NodeNet.ready()
        let (leader, leaver, away) = (net.leader, net.followers[0], net.followers[1])
        net.cuts = [(away, leader)]
        net.run(3_000)
        #expect(submit(&net, leaver, "node\(leaver)", .remove) == .accepted)
        pause(&net, "a", at: leader, after: 10)
        net.run(3_000)
        let client = net.connectClient(leader)
        _ = net.send(
            leader, client, .images(.append(id: "a", at: 10, hasChecksum: false)), for: 3_000)
        var waits = 0
        for start in stride(from: 10, to: 100, by: 5) {
            let bytes = Array(content[start..<start + 5])
            let piece = ClientRequest.images(.piece(bytes, hash: imageHash(of: bytes)))
            guard net.send(leader, client, piece, for: 20).isEmpty else { continue }
            waits += 1
            let count = net.received(leader, client).count
            net.run(3_000)
            #expect(net.received(leader, client).count > count, "held back at \(start)")
        }
        #expect(waits > 0)
        #expect(
            net.send(leader, client, .images(.finish), for: 3_000)
                == [.reply(.images(.safe(100, isComplete: true)))])
    }

    @Test("a removal and a replacement both finish if a disk is lost during the removal")
    func lostMeanwhile() {
        var net = NodeNet.ready()
        let (leader, leaver, lost) = (net.leader, net.followers[0], net.followers[1])
        // The leader cannot hear the node whose disk will be lost. The leaving node is unaware.
        net.cuts = [(lost, leader)]
        net.run(3_000)
        #expect(submit(&net, leaver, "node\(leaver)", .remove) == .accepted)
        net.run(1_000)
        #expect(net[leader].members.count == 3)
        #expect(
            net[leader].memberObstacle == .majority(leaver: node(leaver), missing: [node(lost)]))
        net.heal()
        let new = replaceDisk(&net, lost)
        #expect(submit(&net, leader, "\(new)", .add(replacing: node(lost))) == .accepted)
        net.run(6_000)
        #expect(Set(net[leader].members) == [node(leader), new])
        #expect(net[leader].memberObstacle == nil)
    }

    @Test("an operator can cancel a pending removal, but not a completed one")
    func canceledRemoval() {
        var net = NodeNet.ready()
        let (leader, leaver, away) = (net.leader, net.followers[0], net.followers[1])
        net.cuts = [(away, leader)]
        net.run(3_000)
        _ = submit(&net, leaver, "node\(leaver)", .remove)
        net.run(1_000)
        #expect(net[leader].leavers == [node(leaver)])
        #expect(submit(&net, leader, "node\(leaver)", .add(replacing: nil)) == .accepted)
        net.heal()
        net.run(3_000)
        #expect(net[leader].members.count == 3 && net[leader].leavers.isEmpty)
        _ = submit(&net, leader, "node\(leaver)", .remove)
        net.run(3_000)
        #expect(net[leader].members.count == 2)
        #expect(submit(&net, leader, "node\(leaver)", .add(replacing: nil)) == .unknown)
    }

    @Test("all disks can be replaced in turn, each after the previous one has caught up")
    func allDisksReplaced() {
        var net = NodeNet.ready()
        for number in UInt32(1)...3 { pause(&net, "u\(number)", at: number) }
        for id in UInt32(1)...3 {
            let other = id % 3 + 1
            let old = net.nodeIDs[Int(id) - 1]
            let new = replaceDisk(&net, id, incarnation: 900 + UInt64(id))
            #expect(submit(&net, other, "\(new)", .add(replacing: old)) == .accepted)
            var rounds = 0
            func isDone() -> Bool {
                net[other].members.contains(new) && net[other].missingImages.isEmpty
            }
            while !isDone(), rounds < 200 {
                net.run(50)
                rounds += 1
            }
            #expect(rounds < 200, "\(new): \(net[other].missingImages)")
        }
        for number in UInt32(1)...3 { #expect(finish(&net, "u\(number)", at: number)) }
    }

    @Test("a node with a hung disk refuses requests at once, and closes waiting clients")
    func hungDisk() {
        var net = NodeNet.ready()
        let id = net.followers[0]
        let waiting = net.connectClient(id)
        var options = ReceiveOptions()
        options.wait = .seconds(20)
        let receive = ServiceMessage.queue("q", .receive(options))
        #expect(net.send(id, waiting, .service(receive, request: nil)) == [])
        net.slowDisk = id
        // A write, so that the node notices that its disk hangs.
        _ = net.send(net.leader, net.connectClient(net.leader), write("k", [1], as: nil))
        net.run(5_000)
        #expect(net[id].notReady == .diskStalled)
        #expect(net.received(id, waiting) == [.closed(.serviceRestart)])
        let client = net.connectClient(id)
        #expect(
            net.send(id, client, .service(receive, request: nil), for: 5)
                == [.reply(.serviceFailed(service: Queues.number, key: "q", .unavailable))])
        #expect(net[id].servedCount == 0)
    }
}
