import Protocols
import SimNet
import Testing

@testable import SimulationSupport

@Suite("Images: uploads reserve their space")
struct ImageSpaceTests {
    private func new(_ length: UInt64) -> NewImage {
        NewImage(length: length, name: "a.png", metadata: "", at: wall(0))
    }

    private func make(_ id: String, _ length: UInt64) -> ServiceMessage {
        .image(id, .make(new(length)))
    }

    /// Sends an upload's next bytes in one request, and returns the final reply.
    private func append(
        _ sizes: [Int], to id: String, hasChecksum: Bool = false, _ client: ConnectionID,
        _ net: inout NodeNet, afterPiece: (inout NodeNet, _ sent: Int) -> Void = { _, _ in }
    ) -> NodeNet.Received? {
        let offset = net[1].state.images.offset(of: id)
        _ = net.send(1, client, .images(.append(id: id, at: offset, hasChecksum: hasChecksum)))
        for (index, size) in sizes.enumerated() {
            let bytes = [UInt8](repeating: 7, count: size)
            net.step(1, .request(client, .images(.piece(bytes, hash: imageHash(of: bytes)))))
            guard index < sizes.count - 1 else { break }
            net.run(50)
            afterPiece(&net, sizes[...index].reduce(0, +))
        }
        // As over HTTP, the end follows the last piece at once.
        return net.send(1, client, .images(.finish)).last
    }

    private func safe(_ offset: UInt64, isComplete: Bool) -> NodeNet.Received {
        .reply(.images(.safe(offset, isComplete: isComplete)))
    }

    @Test("uploads without bytes take at most an eighth of the space, however many there are")
    func emptyUploads() {
        var log = ServiceLog<Images>()
        for (number, length) in ([9_000, 5_000] + Array(repeating: 100, count: 200)).enumerated() {
            let command = ImageCommand.makeWithin(new(UInt64(length)), quota: 10_000)
            #expect(log.apply(command, to: "i\(number)") == .made)
        }
        #expect(log.service.space.reserved == 1_100)
    }

    @Test("an entry of the previous version reserves the declared length")
    func previousVersion() {
        var log = ServiceLog<Images>()
        log.version = ClusterFeature.gradualReservations.version - 1
        #expect(log.apply(.makeWithin(new(9_000), quota: 10_000)) == .made)
        #expect(log.apply(.makeWithin(new(1_001), quota: 10_000), to: "b") == .overQuota)
    }

    @Test("a stalled upload holds an eighth more than it has sent, and a large one gets the rest")
    func stalledUpload() {
        var net = NodeNet.closed { $0.limits.imageQuota = 10_000 }
        let eve = net.connectUser("eve", write: ["own-image*:"])
        let ben = net.connectUser("ben", write: ["own-image*:"])
        #expect(net.error(of: make("stalled", 9_000), eve) == nil)
        #expect(append([800], to: "stalled", eve, &net) == safe(800, isComplete: false))
        #expect(net[3].state.images.space.reserved == 900)
        #expect(net.error(of: make("large", 8_100), ben) == nil)
        let pieces = Array(repeating: 900, count: 9)
        #expect(append(pieces, to: "large", ben, &net) == safe(8_100, isComplete: true))
        #expect(net[3].servicePools.first { $0.name == "image_quota" }?.caller == "web/ben")
    }

    @Test(
        "bytes that no longer fit are refused, and the upload continues once there is space",
        arguments: [false, true])
    func overtaken(hasChecksum: Bool) {
        var net = NodeNet.ready { $0.limits.imageQuota = 10_000 }
        let client = net.connectClient(1)
        for id in ["a", "b"] { #expect(net.error(of: make(id, 6_000), client) == nil) }
        #expect(append([6_000], to: "a", client, &net) == safe(6_000, isComplete: true))
        let refusal = append([4_000, 1], to: "b", hasChecksum: hasChecksum, client, &net)
        let offset = net[1].state.images.offset(of: "b")
        #expect(refusal?.stoppedUpload == StoppedUpload(error: .stateFull, offset: offset))
        #expect(offset == (hasChecksum ? 0 : 4_000))
        #expect(net.error(of: .image("a", .remove), client) == nil)
        #expect(
            append([6_000 - Int(offset)], to: "b", client, &net) == safe(6_000, isComplete: true))
    }

    @Test("the unverified bytes on a disk do not count twice against their upload")
    func unverifiedBytes() {
        func measure(_ net: inout NodeNet, written: Int) {
            var usage = DiskUsage(capacity: 1_000_000, free: 1_000_000 - written)
            usage.holdsImages = true
            net.step(1, .diskUsage(usage))
        }
        var net = NodeNet.ready(1)
        measure(&net, written: 0)
        let client = net.connectClient(1)
        #expect(net.error(of: make("a", 600_000), client) == nil)
        let pieces = Array(repeating: 100_000, count: 6)
        let reply = append(pieces, to: "a", hasChecksum: true, client, &net, afterPiece: measure)
        #expect(reply == safe(600_000, isComplete: true))
    }
}
