import Protocols
import SimNet
import Testing

@testable import ParleyImageAgent
@testable import ParleyImages
@testable import SimulationSupport

@Suite("Images: owners, restricted rights and quotas")
struct ImageOwnerTests {
    private let ownImageRights = ["own-image*:"]

    private func make(_ id: String, length: UInt64 = 3) -> ServiceMessage {
        .image(id, .make(NewImage(length: length, name: "a.png", metadata: "", at: wall(0))))
    }

    private func append(_ id: String) -> ClientRequest {
        .images(.append(id: id, at: 0, hasChecksum: false))
    }

    @Test("with own-image a caller uploads, reads and deletes its own images, and no others")
    func ownImages() throws {
        var net = NodeNet.closed()
        let ann = net.connectUser("ann", write: ownImageRights)
        let ben = net.connectUser("ben", write: ownImageRights)
        #expect(net.error(of: make("a"), ann) == nil)
        #expect(net.send(1, ben, append("a")) == [.reply(.images(.failed(.forbidden)))])
        _ = net.send(1, ann, append("a"))
        _ = net.send(1, ann, .images(.piece([1, 2, 3], hash: imageHash(of: [1, 2, 3]))))
        #expect(net.send(1, ann, .images(.finish)) == [.reply(.images(.safe(3, isComplete: true)))])
        let restored = try ReplicatedState(snapshotChunks: net[2].state.snapshotChunks())
        #expect(restored == net[2].state && restored.images["a"]?.owner == "web/ann")

        let removal = ServiceMessage.image("a", .remove)
        for message in [
            .images(.state, "a"), .images(.list, ""), .images(.uploads, "a"), removal,
            ServiceMessage(Batch([make("b"), removal])),
        ] {
            #expect(net.error(of: message, ben) == .forbidden, "\(message)")
        }
        #expect(net.error(of: .images(.list, "a"), ann) == .forbidden)
        #expect(net.error(of: .images(.state, "a"), ann) == nil)
        #expect(try net.result(of: removal, ann).get().answer(of: Images.self) == .removed)
        #expect(try net.result(of: removal, ann).get().answer(of: Images.self) == .absent)
    }

    @Test("with image-by-id a caller can read any image, but cannot list or change them")
    func byID() {
        var net = NodeNet.closed()
        #expect(net.error(of: make("a"), net.connectUser("ann", write: ownImageRights)) == nil)
        let ben = net.connectUser("ben", write: ["image-by-id*:"])
        #expect(net.error(of: .images(.state, "a"), ben) == nil)
        for message in [
            .images(.list, "a"), .images(.uploads, ""), .image("a", .remove), make("b"),
        ] {
            #expect(net.error(of: message, ben) == .forbidden, "\(message)")
        }
        let admin = net.connectUser("op", write: ["image*:"])
        #expect(net.error(of: .image("a", .remove), admin) == nil)
    }

    @Test("ownership is enforced on a node that has not applied the image's creation yet")
    func laggingNode() {
        for (user, isOwner) in [("ann", true), ("ben", false)] {
            var net = NodeNet.closed()
            let (leader, late) = (net.leader, net.followers[0])
            let clients = (0..<2).map { _ in net.connectUser(user, at: late, write: ownImageRights)
            }
            let ann = net.connectUser("ann", at: leader, write: ownImageRights)
            net.cuts = [(leader, late)]
            for id in ["a", "b"] { #expect(net.error(of: make(id), ann, at: leader) == nil) }
            #expect(net[late].state.images["a"] == nil)
            net.step(late, .request(clients[0], .service(.image("a", .remove), request: nil)))
            net.step(late, .request(clients[1], append("b")))
            net.heal()
            net.run(3_000)
            #expect((net[leader].state.images["a"] == nil) == isOwner)
            let reply: ImageReply = isOwner ? .readyForPiece(1 << 20) : .failed(.forbidden)
            #expect(net.received(late, clients[1]) == [.reply(.images(reply))])
        }
    }

    @Test("one caller cannot declare the whole quota, even through all nodes at once")
    func quota() {
        var net = NodeNet.closed { $0.limits.imageQuota = 10_000 }
        let ann = (1...3).map { net.connectUser("ann", at: $0, write: ["image*:"]) }
        #expect(net.error(of: make("all", length: 10_000), ann[0]) == .stateFull)
        for id in UInt32(1)...3 {
            let request = ClientRequest.service(make("a\(id)", length: 9_000), request: nil)
            net.step(id, .request(ann[Int(id) - 1], request))
        }
        net.run(100)
        #expect(net[1].state.images.count == 1)
        #expect(net.error(of: make("more", length: 1), ann[0]) == .stateFull)
        #expect(
            net.error(of: make("b", length: 100), net.connectUser("ben", write: ownImageRights))
                == nil)
        for id in 1...3 { _ = net.error(of: .image("a\(id)", .remove), ann[0]) }
        #expect(net.error(of: make("again", length: 8_000), ann[0]) == nil)
    }

    @Test("an open cluster lets one upload use the whole quota, and sums those of a batch")
    func openQuota() {
        var net = NodeNet.ready(1) { $0.limits.imageQuota = 10_000 }
        let client = net.connectClient(1)
        let both = Batch([make("a", length: 6_000), make("b", length: 6_000)])
        #expect(net.error(of: ServiceMessage(both), client) == .stateFull)
        #expect(net.error(of: make("all", length: 10_000), client) == nil)
    }

    @Test("a caller's concurrent uploads are limited, and do not shrink others' pieces")
    func window() {
        var net = NodeNet.closed(1)
        #expect(net.error(of: make("a"), net.connectUser("ann", write: ownImageRights)) == nil)
        for _ in 0..<NodeLimits().uploadsPerCaller {
            net.step(1, .request(net.connectUser("ann", write: ownImageRights), append("a")))
        }
        net.run(50)
        #expect(
            net.send(1, net.connectUser("ann", write: ownImageRights), append("a"))
                == [.reply(.images(.failed(.overloaded)))])
        let ben = net.connectUser("ben", write: ownImageRights)
        #expect(net.error(of: make("b"), ben) == nil)
        #expect(net.send(1, ben, append("b")) == [.reply(.images(.readyForPiece(1 << 20)))])
    }

    @Test("an image can be removed when the state is full")
    func removalWhenFull() {
        var net = NodeNet.closed { if $0.id == NodeID(2) { $0.limits.stateBytes = 1 } }
        #expect(net.error(of: make("a"), net.connectUser("ann", write: ownImageRights)) == nil)
        let ann = net.connectUser("ann", at: 2, write: ownImageRights)
        #expect(net.error(of: .image("a", .remove), ann, at: 2) == nil)
    }
}
