import Protocols
import SimNet
import Testing

@testable import ParleyEdge
@testable import SimWorld
@testable import SimulationSupport

@Suite("Images: attempts with different bytes")
struct UploadAttemptTests {
    private let new = NewImage(
        length: 100, name: "a.png", metadata: "", at: WallTime(milliseconds: 0))
    private let bytes = NodeNet.imageBytes
    private let other = NodeNet.imageBytes.map { ~$0 }
    private let repetition = ImageRequest.append(
        id: "a", at: 0, hasChecksum: false, isRepetition: true)

    private func piece(_ bytes: some Sequence<UInt8>) -> ImageRequest {
        .piece(Array(bytes), hash: [])
    }

    /// Sends the requests on one connection, and returns the last reply.
    @discardableResult
    private func send(
        _ requests: [ImageRequest], to node: UInt32, on known: ConnectionID? = nil,
        _ net: inout NodeNet
    ) -> NodeNet.Received? {
        let client = known ?? net.connectClient(node)
        return requests.flatMap { net.send(node, client, .images($0), for: 20) }.last
    }

    /// Creates the image "a", with safe pieces of these ranges.
    private func makeImage(_ ranges: [Range<Int>], _ net: inout NodeNet) {
        let node = net.leader
        _ = net.send(node, net.connectClient(node), .service(.image("a", .make(new)), request: nil))
        let pieces = ranges.map { piece(bytes[$0]) }
        send([.append(id: "a", at: 0, hasChecksum: false)] + pieces + [.finish], to: node, &net)
    }

    private func reply(_ reply: ImageReply) -> NodeNet.Received { .reply(.images(reply)) }

    // MARK: Repetitions

    @Test("a repetition with other bytes is refused, and changes nothing", arguments: [60, 100])
    func differentRepetition(safeCount: Int) {
        var net = NodeNet.ready()
        makeImage([0..<30, 30..<safeCount], &net)
        let pieces = [piece(bytes[..<30]), piece(other[30..<safeCount])]
        #expect(send([repetition] + pieces, to: 2, &net) == reply(.failed(.invalidContent)))
        #expect(net.images.allSatisfy { $0.files[TextKey("a")] == Array(bytes[..<safeCount]) })
    }

    @Test("a repetition is cut into the safe pieces, and adds the bytes that follow them")
    func longerRepetition() {
        var net = NodeNet.ready()
        makeImage([0..<30, 30..<50], &net)
        let client = net.connectClient(2)
        #expect(send([repetition], to: 2, on: client, &net) == reply(.readyForPiece(30)))
        #expect(send([piece(bytes[..<30])], to: 2, on: client, &net) == reply(.readyForPiece(20)))
        #expect(
            send([piece(bytes[30..<50]), piece(bytes[50...]), .finish], to: 2, on: client, &net)
                == reply(.safe(100, isComplete: true)))
        #expect(net.hasIntactImage("a", on: [1, 2, 3]))
    }

    @Test("a repetition is told only of the bytes that it has, or of all if it has none")
    func shorterRepetition() {
        var net = NodeNet.ready()
        makeImage([0..<30, 30..<100], &net)
        #expect(
            send([repetition, piece(bytes[..<30]), .finish], to: 2, &net)
                == reply(.safe(30, isComplete: false)))
        #expect(send([repetition, .finish], to: 2, &net) == reply(.safe(100, isComplete: true)))
    }

    @Test(
        "an overtaken attempt succeeds only if the winner has its bytes", arguments: [true, false])
    func overtakenAttempt(isSame: Bool) {
        var net = NodeNet.ready()
        makeImage([], &net)
        let client = net.connectClient(1)
        send([repetition], to: 1, on: client, &net)
        send([repetition, piece(bytes), .finish], to: 2, &net)
        #expect(
            send([piece(isSame ? bytes : other), .finish], to: 1, on: client, &net)
                == reply(isSame ? .safe(100, isComplete: true) : .failed(.invalidContent)))
        #expect(net.hasIntactImage("a", on: [1, 2, 3]))
    }

    @Test(
        "an overtaken attempt is answered with the winner, or after a second without one",
        arguments: [true, false])
    func waitingAttempt(hasWinner: Bool) {
        var net = NodeNet.ready()
        makeImage([], &net)
        let (client, winner) = (net.connectClient(1), net.connectClient(2))
        send([repetition], to: 1, on: client, &net)
        send([repetition], to: 2, on: winner, &net)
        send([piece(bytes), .finish], to: 1, on: client, &net)
        let requests: [ImageRequest] = hasWinner ? [piece(bytes), .finish] : [.discard]
        send(requests, to: 2, on: winner, &net)
        net.run(hasWinner ? 100 : 2_000)
        let last = net.received(1, client).last
        if hasWinner {
            #expect(last == reply(.safe(100, isComplete: true)))
        } else {
            #expect(last?.stoppedUpload == StoppedUpload(error: .unavailable, offset: 0))
        }
    }

    @Test("a POST with a key and bytes gets no path unless they are stored")
    func failedPost() {
        func status(_ error: RequestError, hasKey: Bool = true, body: [UInt8] = [1], of id: String)
            -> Int?
        {
            var transfer = ImageTransfer(upload: id, hasChecksum: false)
            _ = transfer.append(body)
            _ = transfer.complete()
            _ = transfer.created(
                .init(response: HTTPResponse(HTTPStatus(201)), length: 9, hasKey: hasKey),
                by: ServiceMessage(Images.self, "first", answer: .made, toQuery: false))
            let steps = transfer.handle(.failed(error))
            if case .refuse(let problem, _)? = steps.first { return Int(problem.status.code) }
            return steps == [.stored(.init(offset: 0, left: Images.uploadExpiry))] ? 201 : nil
        }
        let errors: [RequestError] = [.invalidContent, .unavailable, .stateFull]
        #expect(errors.map { status($0, of: "first") } == [422, 504, 504])
        #expect(errors.map { status($0, of: "second") } == [422, 504, 507])
        #expect(status(.unavailable, hasKey: false, of: "first") == 201)
        #expect(status(.unavailable, body: [], of: "first") == 201)
        // The first attempt may have stored bytes.
        #expect(status(.unavailable, body: [], of: "second") == 504)
    }

    // MARK: Late pieces

    private func store(_ bytes: [UInt8], lease: UInt64, from node: UInt32, _ net: NodeNet)
        -> NodeEvent
    {
        let piece = StoredPiece(id: "a", lease: lease, leaseStart: 0, offset: 0, bytes: bytes)
        return .peer(net.nodeIDs[Int(node) - 1], .images(.store(piece)))
    }

    @Test("a node that has missed a lease overwrites nothing in a shared directory")
    func latePiece() throws {
        var net = NodeNet.ready()
        for slot in net.images.indices { net.images[slot].isShared = true }
        makeImage([], &net)
        let (leader, late) = (net.leader, net.followers[0])
        let lease = try #require(net[late].state.images["a"]?.lease)
        net.isolate(late)
        send(
            [.append(id: "a", at: 0, hasChecksum: false), piece(bytes), .finish], to: leader, &net)
        let directory = net.images[Int(leader) - 1]
        net.images[Int(late) - 1].mirror(directory)
        net.step(late, store(other, lease: lease, from: leader, net))
        #expect(net.hasIntactImage("a", on: [late]) && !net.marks.contains(.imageDiskFailed))
    }

    @Test("a node does not offer an old image's bytes for a new one with the same ID")
    func reusedID() throws {
        var net = NodeNet.ready()
        makeImage([0..<50], &net)
        net.run(7_000)
        let (leader, late) = (net.leader, net.followers[0])
        let lease = try #require(net[late].state.images["a"]?.lease)
        net.inFlight = []
        net.step(late, store(Array(other[..<40]), lease: lease + 100, from: leader, net))
        let offers = net.inFlight.filter {
            if case .images(.stored) = $0.message { true } else { false }
        }
        #expect(offers.isEmpty)
    }
}
