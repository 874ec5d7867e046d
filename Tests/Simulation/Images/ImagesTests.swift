import Protocols
import SimNet
import TestTiers
import Testing

@testable import ParleyImageAgent
@testable import ParleyNode
@testable import SimWorld
@testable import SimulationSupport

@Suite("Images: from pieces to files on a majority")
struct ImagesTests {
    private func ready(_ count: UInt32 = 3, imageBytes: Int = 32 << 20) -> NodeNet {
        NodeNet.ready(count) {
            $0.limits.imageBytes = imageBytes
        }
    }

    private let content: [UInt8] = (0..<100).map { UInt8($0) }

    private func make(_ net: inout NodeNet, _ id: String) {
        let client = net.connectClient(1)
        let new = NewImage(
            length: 100, name: "a.png", metadata: "", at: WallTime(milliseconds: 0))
        _ = net.send(1, client, .service(.image(id, .make(new)), request: nil))
    }

    private func piece(_ range: Range<Int>) -> ClientRequest {
        let bytes = Array(content[range])
        return .images(.piece(bytes, hash: imageHash(of: bytes)))
    }

    private func piece(_ range: Range<Int>, from client: ConnectionID) -> NodeEvent {
        .request(client, piece(range))
    }

    /// A client of node 1 uploads an image in these pieces.
    private func store(
        _ net: inout NodeNet, _ id: String, in pieces: [Range<Int>] = [0..<100]
    ) {
        make(&net, id)
        let client = net.connectClient(1)
        _ = net.send(1, client, .images(.append(id: id, at: 0, hasChecksum: false)))
        for range in pieces { _ = net.send(1, client, piece(range)) }
        _ = net.send(1, client, .images(.finish))
    }

    private func files(_ net: NodeNet, _ id: String) -> [[UInt8]?] {
        net.images.map { $0.files[TextKey(id)] }
    }

    @Test("an upload resumes at its offset on another node, and all nodes get the file")
    func upload() {
        var net = ready()
        #expect(net[1].state.images.coordinator?.node == node(3))
        make(&net, "a")
        let first = net.connectClient(1)
        #expect(
            net.send(1, first, .images(.append(id: "a", at: 0, hasChecksum: false))) == [
                .reply(.images(.readyForPiece(1 << 20)))
            ])
        #expect(net.send(1, first, piece(0..<40)) == [.reply(.images(.readyForPiece(1 << 20)))])
        net.step(1, .disconnected(first))
        net.run(100)
        #expect(net[2].state.images["a"]?.offset == 40)
        let second = net.connectClient(2)
        #expect(
            net.send(2, second, .images(.append(id: "a", at: 0, hasChecksum: false)))
                == [.reply(.images(.wrongOffset(40)))])
        _ = net.send(2, second, .images(.append(id: "a", at: 40, hasChecksum: false)))
        _ = net.send(2, second, piece(40..<100))
        #expect(
            net.send(2, second, .images(.finish)) == [.reply(.images(.safe(100, isComplete: true)))]
        )
        net.run(1_000)
        #expect(files(net, "a") == [content, content, content])
        #expect(net[1].state.images["a"]?.holders.values == [100, 100, 100])
        #expect(
            net.send(3, net.connectClient(3), .images(.read(id: "a", offset: 90, count: 50)))
                == [.reply(.images(.bytes(Array(content[90...]))))])
    }

    @Test("a client waits while four of its pieces are on no majority")
    func flowControl() {
        var net = ready()
        make(&net, "a")
        let client = net.connectClient(1)
        _ = net.send(1, client, .images(.append(id: "a", at: 0, hasChecksum: false)))
        for offset in 0..<4 { net.step(1, piece(offset..<offset + 1, from: client)) }
        let next = NodeNet.Received.reply(.images(.readyForPiece(1 << 20)))
        #expect(net.received(1, client) == Array(repeating: next, count: 4))
        net.deliverImages()
        #expect(net.received(1, client) == Array(repeating: next, count: 5))
    }

    @Test("when the state is full, an upload cannot continue in tiny pieces")
    func smallPieces() {
        var net = NodeNet.ready {
            if $0.id == node(2) { $0.limits.stateBytes = 1 }
        }
        make(&net, "a")
        for offset in 0..<4 {
            let client = net.connectClient(2)
            _ = net.send(
                2, client, .images(.append(id: "a", at: UInt64(offset), hasChecksum: false)))
            _ = net.send(2, client, piece(offset..<offset + 1))
            #expect(
                net.send(2, client, .images(.finish))
                    == [.reply(.images(.safe(UInt64(offset) + 1, isComplete: false)))])
        }
        let next = ClientRequest.images(.append(id: "a", at: 4, hasChecksum: false))
        #expect(net.send(2, net.connectClient(2), next) == [.reply(.images(.failed(.stateFull)))])
        // Node 1 has the default state limit, so it still has room.
        #expect(
            net.send(1, net.connectClient(1), next) == [.reply(.images(.readyForPiece(1 << 20)))])
    }

    @Test("a node fetches the pieces it missed, and fetches a corrupted piece again")
    func repair() throws {
        var net = ready()
        make(&net, "a")
        net.isolate(3)
        net.run(1_500)
        let client = net.connectClient(1)
        _ = net.send(1, client, .images(.append(id: "a", at: 0, hasChecksum: false)), for: 1_000)
        _ = net.send(1, client, piece(0..<60), for: 200)
        _ = net.send(1, client, piece(60..<100), for: 200)
        #expect(
            net.send(1, client, .images(.finish)) == [.reply(.images(.safe(100, isComplete: true)))]
        )
        #expect(files(net, "a") == [content, content, nil])
        #expect(net[1].missingImages.map(\.id) == [node(3)])
        let restored = try ReplicatedState(snapshotChunks: net[1].state.snapshotChunks())
        #expect(restored.images.missingCount(at: node(3)) == 1)
        net.heal()
        net.run(8_000)
        #expect(files(net, "a") == [content, content, content])
        #expect(net[1].missingImages.isEmpty)
        #expect(net.marks.contains(.imagePieceFetched))
        var corrupted = content
        corrupted[70] ^= 1
        net.images[2].files[TextKey("a")] = corrupted
        net.step(3, .verifyImages)
        net.run(1_000)
        #expect(files(net, "a") == [content, content, content])
        #expect(net.marks.contains(.imageRotten))
    }

    @Test("a node that starts without its files soon fetches all images", .long)
    func emptied() {
        var net = ready()
        let ids = (0..<40).map { "image-\($0)" }
        for id in ids {
            store(&net, id, in: [0..<50, 50..<100])
        }
        net.run(1_000)
        #expect(net[1].missingImages.isEmpty)
        net.images[2].files = OrderedMap()
        net.restart(3)
        net.run(5_000)
        #expect(ids.allSatisfy { files(net, $0) == [content, content, content] })
        #expect(net[1].missingImages.isEmpty)
    }

    @Test("a node with a full disk is skipped, and fetches the image once it has space")
    func fullDisk() {
        var net = ready()
        make(&net, "a")
        net.images[1].fullUntil = .max
        let client = net.connectClient(1)
        _ = net.send(1, client, .images(.append(id: "a", at: 0, hasChecksum: false)))
        _ = net.send(1, client, piece(0..<100))
        #expect(
            net.send(1, client, .images(.finish)) == [.reply(.images(.safe(100, isComplete: true)))]
        )
        #expect(net.marks.contains(.imageDiskFailed))
        #expect(net[1].state.images["a"]?.holders.values == [100, 100])
        net.images[1].fullUntil = 0
        net.run(30_000)
        #expect(files(net, "a") == [content, content, content])
    }

    @Test("a node with a slow disk still gets an image whose upload moved to another node")
    func slowDisk() {
        var net = ready()
        make(&net, "a")
        let first = net.connectClient(1)
        _ = net.send(1, first, .images(.append(id: "a", at: 0, hasChecksum: false)))
        net.slowDisk = 3
        _ = net.send(1, first, piece(0..<40))
        _ = net.send(1, first, .images(.finish))
        let second = net.connectClient(2)
        _ = net.send(2, second, .images(.append(id: "a", at: 40, hasChecksum: false)))
        _ = net.send(2, second, piece(40..<100))
        #expect(
            net.send(2, second, .images(.finish)) == [.reply(.images(.safe(100, isComplete: true)))]
        )
        net.finishWrites()
        net.run(12_000)
        #expect(files(net, "a") == [content, content, content])
        #expect(net[1].state.images["a"]?.holders.values == [100, 100, 100])
    }

    @Test("images recover after all disks were unreadable for a while")
    func unreadable() {
        var net = ready()
        store(&net, "a", in: [0..<60, 60..<100])
        let disks = net.images
        for index in net.images.indices { net.images[index].files = OrderedMap() }
        net.run(5_000)
        #expect(net[1].state.images["a"]?.holders.values == [0, 0, 0])
        net.images = disks
        net.run(15_000)
        #expect(net[1].state.images["a"]?.holders.values == [100, 100, 100])
    }

    @Test("a node that cannot read the end of a file fetches all of it")
    func vanished() {
        var net = ready()
        store(&net, "a", in: [0..<60, 60..<100])
        net.run(1_000)
        net.images[2].files = OrderedMap()
        #expect(
            net.send(3, net.connectClient(3), .images(.read(id: "a", offset: 60, count: 40)))
                == [.reply(.images(.bytes(Array(content[60...]))))])
        // At all times, the file is a prefix of the image.
        for _ in 0..<30 {
            #expect(content.starts(with: files(net, "a")[2] ?? []))
            net.run(100)
        }
        #expect(files(net, "a") == [content, content, content])
    }

    @Test("an upload with a final checksum waits for a slow client")
    func slowClient() {
        var net = ready()
        make(&net, "a")
        let client = net.connectClient(1)
        _ = net.send(1, client, .images(.append(id: "a", at: 0, hasChecksum: true)))
        _ = net.send(1, client, piece(0..<50), for: 9_000)
        _ = net.send(1, client, piece(50..<100), for: 9_000)
        #expect(
            net.send(1, client, .images(.finish)) == [.reply(.images(.safe(100, isComplete: true)))]
        )
    }

    @Test("time spent waiting for a slow client does not count against the disk")
    func slowPiece() {
        var net = ready(1)
        make(&net, "a")
        let client = net.connectClient(1)
        _ = net.send(1, client, .images(.append(id: "a", at: 0, hasChecksum: false)), for: 9_000)
        net.slowDisk = 1
        #expect(
            net.send(1, client, piece(0..<100), for: 600) == [
                .reply(.images(.readyForPiece(1 << 20)))
            ])
        net.finishWrites()
        #expect(
            net.send(1, client, .images(.finish)) == [.reply(.images(.safe(100, isComplete: true)))]
        )
    }

    @Test("the outcome of an aborted upload does not affect the client's next one")
    func pipelined() {
        var net = ready()
        make(&net, "a")
        make(&net, "b")
        let client = net.connectClient(1)
        _ = net.send(1, client, .images(.append(id: "a", at: 0, hasChecksum: false)))
        net.step(1, piece(0..<100, from: client))
        net.deliverImages()
        // The piece is being committed, and another would exceed the image's length.
        net.step(1, piece(0..<1, from: client))
        net.step(1, .request(client, .images(.append(id: "b", at: 0, hasChecksum: false))))
        net.run(100)
        #expect(net[1].state.images["a"]?.isComplete == true)
        let replies = net.received(1, client).suffix(2)
        #expect(replies.first?.stoppedUpload == StoppedUpload(error: .invalidRequest, offset: 0))
        #expect(replies.last == .reply(.images(.readyForPiece(1 << 20))))
        _ = net.send(1, client, piece(0..<100))
        #expect(
            net.send(1, client, .images(.finish)) == [.reply(.images(.safe(100, isComplete: true)))]
        )
    }

    @Test("a fetch interrupted by a full disk resumes when there is space", .long)
    func fetchesAgain() {
        // It fetches 100 bytes at a time.
        var net = ready(imageBytes: 400)
        let ids = ["a", "b", "c"]
        for id in ids { make(&net, id) }
        net.isolate(3)
        net.run(1_500)
        for id in ids {
            let client = net.connectClient(1)
            _ = net.send(1, client, .images(.append(id: id, at: 0, hasChecksum: false)), for: 500)
            _ = net.send(1, client, piece(0..<100), for: 200)
            _ = net.send(1, client, .images(.finish), for: 200)
        }
        net.images[2].fullUntil = .max
        net.heal()
        net.run(12_000)
        #expect(net.images[2].files[TextKey("a")] != content)
        net.images[2].fullUntil = 0
        net.run(60_000)
        for id in ids { #expect(files(net, id) == [content, content, content]) }
    }

    @Test("clients cannot use invalid image IDs or node-only commands")
    func refused() {
        var net = ready()
        make(&net, "a")
        let client = net.connectClient(1)
        func refusal(_ id: String, _ command: ImageCommand) -> NodeNet.Received {
            .reply(.serviceFailed(service: Images.number, key: id, .invalidRequest))
        }
        let new = NewImage(length: 1, name: "", metadata: "", at: WallTime(milliseconds: 0))
        let huge = AddedPieces(
            start: 0,
            pieces: [UInt64.max, 1].map {
                ImagePiece(length: $0, hash: [UInt8](repeating: 0, count: 32))
            }, holders: [], lease: 0, epoch: net[1].state.images.coordinator?.epoch ?? 0)
        let cases: [(String, ImageCommand)] = [
            ("/../../x", .make(new)), ("", .make(new)), ("a", .add(huge)), ("a", .take),
            ("a", .lose(node(1), from: 0)), ("b", .appoint(node(2))),
            ("a", .reserve(through: 1, quota: nil)),
        ]
        for (id, command) in cases where !id.isEmpty {
            let request = ClientRequest.service(.image(id, command), request: nil)
            #expect(net.send(1, client, request) == [refusal(id, command)])
            let batch = ClientRequest.service(
                ServiceMessage(Batch([.image(id, command)])), request: nil)
            let answer = net.send(1, client, batch)
            guard case .reply(.serviceFailed(_, _, .invalidRequest))? = answer.first else {
                Issue.record("\(command) in a batch: \(answer)")
                continue
            }
        }
        #expect(!Images.isValid(.add(huge), for: "a"))
    }

    @Test("a node deletes the files of images that were removed while it was away")
    func orphanedFiles() {
        var net = ready()
        store(&net, "a")
        net.isolate(3)
        net.run(2_000)
        _ = net.send(1, net.connectClient(1), .service(.image("a", .remove), request: nil))
        net.heal()
        net.restart(3)
        net.run(6_000)
        #expect(files(net, "a") == [nil, nil, nil])
    }

    @Test("pieces proposed under a replaced coordinator are proposed again in the new epoch")
    func epochs() {
        var net = ready()
        make(&net, "a")
        let client = net.connectClient(1)
        _ = net.send(1, client, .images(.append(id: "a", at: 0, hasChecksum: false)))
        let epoch = net[1].state.images.coordinator?.epoch ?? 0
        net.isolate(3)
        net.run(2_000)
        #expect(net[1].state.images.coordinator?.node == node(2))
        #expect(net[1].state.images.coordinator?.epoch ?? 0 > epoch)
        _ = net.send(1, client, piece(0..<100), for: 300)
        #expect(
            net.send(1, client, .images(.finish)) == [.reply(.images(.safe(100, isComplete: true)))]
        )
        #expect(net.marks.contains(.imageEpochPassed))
    }

    @Test("a leader appoints itself if the winner of the first election does not")
    func deafWinner() {
        var net = NodeNet(3)
        net.connectAll()
        net.isolate(3)
        for round in 0..<60 {
            for id in UInt32(1)...2 { net.step(id, .peer(node(3), .images(.bully(.heartbeat)))) }
            net.run(100)
            guard round == 40 else { continue }
            #expect(net[1].state.images.coordinator == nil)
            make(&net, "a")
        }
        #expect(net[1].state.images.coordinator?.node == node(net.leader))
    }

    @Test("a broken link between two nodes does not change the coordinator")
    func brokenLink() {
        var net = ready()
        net.step(net.leader, .transfer(node(1)))
        net.run(1_000)
        #expect(net.leader == 1)
        net.cuts = [(2, 3), (3, 2)]
        net.run(2_000)
        let coordinator = net[1].state.images.coordinator
        #expect(coordinator?.node == node(3))
        net.run(3_000)
        #expect(net[1].state.images.coordinator == coordinator)
        // When the higher node is fully isolated, the other one takes over.
        net.isolate(3)
        net.run(20_000)
        #expect(net[1].state.images.coordinator?.node == node(2))
    }

    @Test("a node with a hung disk serves images from its peers, and queues no more reads")
    func hungDisk() {
        var net = ready()
        store(&net, "a")
        net.run(1_000)
        let id = net.followers[0]
        let reader = net.connectClient(id)
        let read = ClientRequest.images(.read(id: "a", offset: 0, count: 100))
        net.slowDisk = id
        #expect(net.send(id, reader, read, for: 6_000) == [.reply(.images(.bytes(content)))])
        #expect(net.send(id, reader, read) == [.reply(.images(.bytes(content)))])
        let agent = net[id].agents.images
        let checks = agent.fileOperations.filter {
            if case .probe = $0.value { true } else { false }
        }
        #expect(checks.count == 1)
        net.finishWrites()
        #expect(net.send(id, reader, read) == [.reply(.images(.bytes(content)))])
        #expect(net.received(id, reader).count == 3)
    }

    /// Node 3 writes wrong bytes under a lease whose pieces are discarded, and then misses the
    /// next lease, which makes the first 40 bytes safe.
    private func missLease(_ net: inout NodeNet) -> ConnectionID {
        net.step(net.leader, .transfer(node(1)))
        net.run(1_000)
        make(&net, "a")
        let client = net.connectClient(1)
        let wrong = [UInt8](repeating: 255, count: 40)
        _ = net.send(1, client, .images(.append(id: "a", at: 0, hasChecksum: true)))
        _ = net.send(1, client, .images(.piece(wrong, hash: imageHash(of: wrong))))
        _ = net.send(1, client, .images(.discard))
        #expect(files(net, "a")[2] == wrong)
        net.isolate(3)
        _ = net.send(1, client, .images(.append(id: "a", at: 0, hasChecksum: false)))
        _ = net.send(1, client, piece(0..<40))
        _ = net.send(1, client, .images(.finish))
        _ = net.send(1, client, .images(.append(id: "a", at: 40, hasChecksum: false)))
        return client
    }

    @Test("a node that missed a whole lease does not count discarded bytes as stored")
    func missedLease() {
        var net = ready()
        let client = missLease(&net)
        net.heal()
        // The piece overtakes the log.
        net.step(1, piece(40..<100, from: client))
        net.deliverImages()
        #expect(files(net, "a")[2]?.count == 40)
        _ = net.send(1, client, .images(.finish), for: 2_000)
        #expect(files(net, "a") == [content, content, content])
        #expect(!net.marks.contains(.imageRotten))
    }

    @Test("an upload whose image is removed ends as not found, without waiting for a timeout")
    func removalDuringUpload() {
        for isPieceInFlight in [false, true] {
            var net = ready()
            make(&net, "a")
            let client = net.connectClient(1)
            _ = net.send(1, client, .images(.append(id: "a", at: 0, hasChecksum: true)))
            if isPieceInFlight {
                net.images[0].fullUntil = .max
                net.images[1].fullUntil = .max
                _ = net.send(1, client, piece(0..<50))
            }
            _ = net.send(2, net.connectClient(2), .service(.image("a", .remove), request: nil))
            if !isPieceInFlight { net.step(1, piece(0..<50, from: client)) }
            net.run(isPieceInFlight ? 600 : 1)
            #expect(net.received(1, client).last == .reply(.images(.notFound)))
        }
    }

    @Test("removing an image deletes its files")
    func removal() {
        var net = ready()
        store(&net, "a")
        _ = net.send(2, net.connectClient(2), .service(.image("a", .remove), request: nil))
        net.run(500)
        #expect(files(net, "a") == [nil, nil, nil])
        #expect(net[1].state.images.space.reserved == 0)
    }
}
