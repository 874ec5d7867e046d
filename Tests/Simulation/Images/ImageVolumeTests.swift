import Protocols
import SimNet
import Testing

@testable import ParleyImageAgent
@testable import SimWorld
@testable import SimulationSupport

@Suite("Images: a directory knows whose it is")
struct ImageVolumeTests {
    private let own = DirectoryMark(cluster: ClusterID(1), node: node(1), boot: Boot(5))

    private func mark(cluster: UInt64 = 1, _ id: UInt32 = 1, boot: UInt64, isLocked: Bool = false)
        -> DirectoryMark
    {
        DirectoryMark(
            cluster: ClusterID(cluster), node: node(id), boot: Boot(boot), isLocked: isLocked)
    }

    /// The verdict of a node whose cluster knows the images `a` and `b`.
    private func verdict(
        _ found: ImageDirectoryContents, holding held: [String] = ["a", "b"],
        isUpdating: Bool = false,
        isRestored: Bool = false, isConfirmed: Bool = false
    ) -> ImageDirectoryStatus {
        var volume = ImageVolume()
        if isConfirmed { volume.confirm() }
        let expectation = ImageVolume.Expectation(
            held: held, isKnown: ["a", "b"].contains, mayBeUnmarked: isUpdating,
            isRestored: isRestored)
        let claims = volume.onInspected(found, by: own, expecting: expectation, at: .zero)
        return claims ? .own : volume.status
    }

    // MARK: Verdicts

    @Test("an empty directory is adopted only while the node should hold no image")
    func empty() {
        #expect(verdict(.init(), holding: []) == .own)
        #expect(verdict(.init()) == .missing)
        #expect(verdict(.init(), isUpdating: true) == .missing)
        #expect(verdict(.init(), isConfirmed: true) == .own)
        #expect(verdict(.init(wasErased: true)) == .own)
    }

    @Test("only the directory of the previous boot may lack images")
    func marked() {
        #expect(verdict(.init(marks: [mark(boot: 4)])) == .own)
        #expect(verdict(.init(marks: [mark(boot: 3)], images: ["a"])) == .missing)
        #expect(verdict(.init(marks: [mark(2, boot: 4)], images: ["a"])) == .missing)
        #expect(verdict(.init(marks: [mark(boot: 3)], images: ["a", "b", "x"])) == .own)
        // A replacement keeps the directory of the member before it.
        #expect(verdict(.init(marks: [mark(2, boot: 9)], images: ["a", "x"]), holding: []) == .own)
    }

    @Test("no command takes another cluster's directory, unless it is empty and unused")
    func foreign() {
        let other = mark(cluster: 2, boot: 4)
        #expect(verdict(.init(marks: [other], images: ["a", "b"]), isConfirmed: true) == .foreign)
        let live = mark(cluster: 2, boot: 4, isLocked: true)
        #expect(verdict(.init(marks: [live]), holding: []) == .foreign)
        #expect(verdict(.init(marks: [other]), holding: []) == .own)
        #expect(verdict(.init(marks: [other])) == .missing)
    }

    @Test("a directory of the previous release is adopted by its own cluster, and by no other")
    func unmarked() {
        let old = ImageDirectoryContents(images: ["a", "x"], hasUnnamedUsers: true)
        #expect(verdict(old, isUpdating: true) == .own)
        #expect(verdict(old, holding: [], isUpdating: true) == .own)
        #expect(verdict(old, holding: []) == .unmarked)
        #expect(verdict(.init(images: ["a", "b", "x"])) == .own)
        #expect(verdict(.init(images: ["a", "b"]), isRestored: true) == .own)
        #expect(verdict(.init(images: ["a", "b", "x"]), isRestored: true) == .unmarked)
        let live = ImageDirectoryContents(images: ["a", "b"], hasUnnamedUsers: true)
        #expect(verdict(live, isRestored: true) == .unmarked)
        #expect(verdict(.init(hasUnnamedUsers: true), holding: [], isRestored: true) == .unmarked)
    }

    @Test("a member that lacks a file adopts a shared directory that another has updated first")
    func markedBySharer() {
        let shared = ImageDirectoryContents(marks: [mark(2, boot: 3)], images: ["a"])
        #expect(verdict(shared, isUpdating: true) == .own)
        #expect(verdict(shared) == .missing)
    }

    @Test("a late founder keeps its own directory, although an image in it was deleted meanwhile")
    func lateFounder() {
        #expect(verdict(.init(images: ["a", "b", "x"], isPrivate: true), isRestored: true) == .own)
    }

    @Test("a member shares the directory from when it holds a lock until it runs without one")
    func sharing() {
        let state = NodeNet.ready()[1].state
        var volume = ImageVolume()
        let marks = [mark(2, boot: 1, isLocked: true), mark(3, boot: 1)]
        volume.onProbed(marks, by: own, connected: [node(2), node(3)])
        #expect(volume.sharers(in: state) == [node(2)])
        for connected in [[node(2)], [], []] { volume.onProbed([], by: own, connected: connected) }
        #expect(volume.sharers(in: state) == [node(2)])
        volume.onProbed([], by: own, connected: [node(2)])
        #expect(volume.sharers(in: state).isEmpty)
    }

    // MARK: Nodes

    private func cluster(of count: UInt32 = 3, unmounting id: UInt32) -> NodeNet {
        var net = NodeNet.ready(count)
        net.storeImages(["a"])
        net.images[Int(id) - 1].marks.onProcessEnded()
        net.images[Int(id) - 1].marks.replaceVolume(by: .init(contents: ImageDirectoryContents()))
        net.restart(id)
        net.run(4_000)
        return net
    }

    @Test("a node without its volume serves from the others, and catches up when it is back")
    func returning() {
        var net = cluster(unmounting: 1)
        #expect(net[1].imageDirectory == .missing)
        #expect(net[1].vitals.imageDirectory == .missing)
        net.storeImages(["b"])
        #expect(net.hasIntactImage("b", on: [2, 3]) && !net.hasIntactImage("b", on: [1]))
        let reply = net.send(1, net.connectClient(1), .images(.read(id: "a", offset: 0, count: 1)))
        #expect(reply == [.reply(.images(.bytes([0])))])
        net.images[0].marks.replaceVolume(by: nil)
        net.run(5_000)
        #expect(net[1].imageDirectory == .own && net.hasIntactImage("b", on: [1]))
        #expect(!net.marks.contains(.imageRotten))
    }

    @Test("nobody gives up an image that may be on a missing volume")
    func lastCopy() {
        var net = cluster(unmounting: 3)
        net.damageImage("a", on: [1, 2])
        for id in UInt32(1)...3 { net.step(id, .verifyImages) }
        net.run(3_000)
        #expect(net[1].imageReport(limit: 9).items.map(\.possibleHolders) == [[node(3)]])
        for id in UInt32(1)...3 { net.step(id, .giveUpImages(["a"])) }
        net.images[2].marks.replaceVolume(by: nil)
        net.run(20_000)
        #expect(net.hasIntactImage("a", on: [1, 2, 3]))
    }

    @Test("a single node without its volume refuses uploads")
    func single() {
        var net = cluster(of: 1, unmounting: 1)
        net.storeImages(["b"])
        #expect(net[1].state.images["b"] == nil && net[1].imageDiskReport.areUploadsFailing)
        #expect(net[1].state.images["a"]?.holders[node(1)] == 100)
    }

    @Test("a volume that goes while the node runs is no damage, and a new disk is filled")
    func newDisk() {
        var net = NodeNet.ready()
        net.storeImages(["a"])
        net.images[2].marks.replaceVolume(by: .init(contents: ImageDirectoryContents()))
        net.run(6_000)
        #expect(net[3].imageDirectory == .missing && !net.marks.contains(.imageRotten))
        net.images[2].marks.keepStandIn()
        net.images[2].files = OrderedMap()
        net.run(6_000)
        #expect(net[3].imageDirectory == .missing)
        net.step(3, .adoptImageDirectory)
        net.run(2_000)
        #expect(net[3].imageDirectory == .own && net.hasIntactImage("a", on: [3]))
    }
}
