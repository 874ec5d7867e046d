import Protocols
import SimNet
import Testing

@testable import ParleyEdge
@testable import SimWorld
@testable import SimulationSupport

/// The refusal of an upload that has got its lease.
struct StoppedUpload: Equatable {
    let error: RequestError
    let offset: UInt64
    var expires = true
}

extension NodeNet.Received {
    var stoppedUpload: StoppedUpload? {
        guard case .reply(.images(.failed(let error, let progress?))) = self else { return nil }
        return StoppedUpload(error: error, offset: progress.offset, expires: progress.left != nil)
    }
}

@Suite("Images: refused uploads")
struct UploadRefusalTests {
    private let bytes = NodeNet.imageBytes

    /// Returns the last reply.
    private func send(_ requests: [ImageRequest], _ net: inout NodeNet) -> NodeNet.Received? {
        let client = net.connectClient(1)
        return requests.flatMap { net.send(1, client, .images($0), for: 100) }.last
    }

    /// The image "a" has 40 of its 100 bytes.
    private func begun() -> NodeNet {
        var net = NodeNet.ready()
        let new = NewImage(length: 100, name: "", metadata: "", at: WallTime(milliseconds: 0))
        _ = net.send(1, net.connectClient(1), .service(.image("a", .make(new)), request: nil))
        _ = send([append(at: 0), .piece(Array(bytes[..<40]), hash: []), .finish], &net)
        return net
    }

    private func append(at offset: UInt64, length: UInt64? = nil) -> ImageRequest {
        .append(id: "a", at: offset, hasChecksum: false, length: length)
    }

    @Test("a request that announces too many bytes is refused before it can send any")
    func announcedExcess() {
        var net = begun()
        for length in [61, UInt64.max] {
            #expect(
                send([append(at: 40, length: length)], &net)?.stoppedUpload
                    == StoppedUpload(error: .invalidRequest, offset: 40))
        }
        #expect(
            send([append(at: 40, length: 60)], &net) == .reply(.images(.readyForPiece(1 << 20))))
    }

    @Test("a refusal has the offset that the same request has reached")
    func reachedOffset() {
        var net = begun()
        let pieces = [bytes[40..<70], bytes[..<31]].map { ImageRequest.piece(Array($0), hash: []) }
        #expect(
            send([append(at: 40)] + pieces, &net)?.stoppedUpload
                == StoppedUpload(error: .invalidRequest, offset: 70))
    }

    @Test("a wrong offset says whether the upload can still expire")
    func wrongOffset() {
        var net = begun()
        #expect(send([append(at: 0)], &net) == .reply(.images(.wrongOffset(40))))
        _ = send([append(at: 40), .piece(Array(bytes[40...]), hash: []), .finish], &net)
        #expect(send([append(at: 0)], &net) == .reply(.images(.wrongOffset(100, isComplete: true))))
    }

    @Test("a POST that is interrupted gets its path with the real offset")
    func interruptedPost() {
        var transfer = ImageTransfer(upload: "a", hasChecksum: false)
        _ = transfer.created(
            .init(response: HTTPResponse(HTTPStatus(201)), length: 9, hasKey: false),
            by: ServiceMessage(Images.self, "a", answer: .made, toQuery: false))
        let progress = UploadProgress(offset: 4, left: .seconds(5))
        #expect(transfer.handle(.failed(.stateFull, progress)) == [.stored(progress)])
    }
}
