import Protocols
import SimNet
import Testing

@testable import SimWorld
@testable import SimulationSupport

@Suite("Images: damage is found, repaired and named")
struct ImageDamageTests {
    private func cluster(with ids: [String] = ["a"]) -> NodeNet {
        var net = NodeNet.ready()
        net.storeImages(ids)
        return net
    }

    private func download(_ net: inout NodeNet, at id: UInt32) -> [NodeNet.Received] {
        net.send(id, net.connectClient(id), .images(.read(id: "a", offset: 0, count: 50)))
    }

    @Test("a download passes over two damaged copies, whose nodes report their repair")
    func twoDamaged() {
        var net = cluster()
        net.damageImage("a", on: [1, 2])
        let bytes = Array(NodeNet.imageBytes[..<50])
        #expect(download(&net, at: 1) == [.reply(.images(.bytes(bytes)))])
        net.step(2, .verifyImages)
        net.run(1_000)
        #expect(net.hasIntactImage("a", on: [1, 2, 3]))
        for notes in net.notes[..<2] {
            #expect(notes.suffix(2) == [.imageDamaged("a"), .imageRepaired("a")])
        }
        #expect(net.marks.contains(.imageRepaired))
    }

    @Test("a verification finds the damage that the cache hides from downloads")
    func hidden() {
        var net = cluster()
        for index in 0..<3 { net.images[index].damage(TextKey("a"), at: 0, isHidden: true) }
        let bytes = Array(NodeNet.imageBytes[..<50])
        #expect(download(&net, at: 1) == [.reply(.images(.bytes(bytes)))])
        #expect(!net.notes[0].contains(.imageDamaged("a")))
        for id in UInt32(1)...3 { net.step(id, .verifyImages) }
        net.run(1_000)
        #expect(net.hasIntactImage("a", on: [1, 2, 3]))
    }

    @Test("a verification counts an image that the node has never been able to store")
    func neverStored() {
        var net = cluster()
        net.images[2].fullUntil = .max
        net.storeImages(["b"])
        net.step(3, .verifyImages)
        net.run(1_000)
        let report = net[3].imageReport(limit: 9)
        #expect(report.missingCount + report.damagedCount == 1)
        net.images[2].fullUntil = 0
        net.run(7_000)
        #expect(net[3].imageReport(limit: 9).missingCount == 0)
        #expect(net.hasIntactImage("b", on: [3]))
    }

    @Test("a repair writes only the damaged piece, also after a restart", arguments: [false, true])
    func onlyDamagedPiece(restarts: Bool) {
        var net = cluster()
        net.damageImage("a", on: [1, 2, 3])
        net.step(1, .verifyImages)
        net.run(1_000)
        if restarts { net.restart(1) }
        let before = net.images[0].writtenBytes
        net.images[1].files[TextKey("a")] = NodeNet.imageBytes
        net.run(6_000)
        #expect(net.hasIntactImage("a", on: [1]))
        #expect(net[1].state.images["a"]?.holders[node(1)] == 100)
        #expect(net.images[0].writtenBytes - before == 50)
    }

    @Test("an image is repaired if each of its pieces has a good copy somewhere")
    func piecesAddUp() {
        var net = cluster()
        net.damageImage("a", at: 0, on: [1, 2, 3])
        net.images[2].files[TextKey("a")] = NodeNet.imageBytes
        net.damageImage("a", at: 60, on: [2, 3])
        for id in UInt32(1)...3 { net.step(id, .verifyImages) }
        net.run(1_000)
        #expect(net.hasIntactImage("a", on: [1, 2, 3]))
    }

    @Test("an image is given up only once every member has said that it lacks it")
    func givingUp() {
        var net = cluster()
        net.damageImage("a", on: [1, 2, 3])
        net.disconnect(3)
        net.run(3_000)
        #expect(download(&net, at: 1) == [.reply(.images(.failed(.unavailable)))])
        #expect(net.reachedLimits == [.damagedData])
        #expect(net[1].imageReport(limit: 9).items.map(\.possibleHolders) == [[node(3)]])
        net.step(1, .giveUpImages(["a"]))
        net.heal()
        net.restart(3)
        net.run(4_000)
        #expect(net[1].imageReport(limit: 9).items.map(\.possibleHolders) == [[]])
        #expect(net.notes[0].contains(.imageUnrecoverable("a")))
        net.step(1, .giveUpImages(["a"]))
        net.run(100)
        #expect(net.marks.contains(.imageGivenUp))
        #expect(net.nodes.allSatisfy { $0.state.images.count == 0 })
        #expect(net.nodes.allSatisfy { $0.imageReport(limit: 9).damagedCount == 0 })
    }

    @Test("a node whose files vanish counts them all within a probe, although nobody reads them")
    func emptied() {
        let ids = (0..<20).map { "image-\($0)" }
        var net = cluster(with: ids)
        net.images[2].files = OrderedMap()
        net.images[2].fullUntil = .max
        net.run(3_300)
        #expect(net[3].imageReport(limit: 9).damagedCount == 20)
        #expect(net[1].missingImages.map(\.count) == [20])
        net.images[2].fullUntil = 0
        net.run(6_000)
        #expect(ids.allSatisfy { net.hasIntactImage($0, on: [3]) })
        #expect(net[3].imageReport(limit: 9).damagedCount == 0)
    }

    @Test("lost images do not keep a node from fetching the others")
    func manyLost() {
        var net = NodeNet.ready { $0.limits.imageCopies = 2 }
        net.storeImages(["a", "b", "c", "d"])
        for id in ["a", "b", "c"] { net.damageImage(id, on: [1, 2]) }
        net.images[2].files = OrderedMap()
        net.run(5_000)
        #expect(net.hasIntactImage("d", on: [3]))
        #expect(net[3].imageReport(limit: 9).unrecoverableCount == 3)
    }

    @Test("the scrub finds damage in its next pass, and not while it rests")
    func scrub() {
        // It rests for 7.2 seconds.
        var net = NodeNet.ready { $0.limits.blockIdleTime = .milliseconds(5) }
        net.storeImages(["a"])
        net.damageImage("a", at: 99, on: [2])
        net.run(5_000)
        #expect(!net.hasIntactImage("a", on: [2]))
        net.run(3_000)
        #expect(net.hasIntactImage("a", on: [2]))
    }
}
