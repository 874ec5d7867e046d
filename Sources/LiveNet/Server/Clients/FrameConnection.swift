import LiveCodecs
import LiveLoop
import LiveRoutes
import Protocols

/// A connection to the TCP port. Its first bytes identify the protocol: a peer link, HTTP, or image
/// uploads in frames (`UploadFrames`).
final class FrameConnection: BaseConnection, StreamHandler {
    /// The bytes received before the protocol is identified; nil afterwards.
    private var prefix: [UInt8]? = []
    private let acceptedAt: Instant
    private let frames: UploadFrames
    private var conversation: FrameConversation
    /// Pending effects, in FIFO order.
    private var outbox = Outbox<FrameEffect>()

    /// How long to wait for the first bytes.
    private static let firstBytesTimeout = Interval.seconds(10)
    /// With a backlog this large, replies are no longer written to this connection. Legacy clients
    /// listen for replies on a port of their own and never read from the connection that they send
    /// on.
    private static let maxReplyBacklog = 64 << 10
    /// The reply port of clients that do not specify one.
    private static let defaultReplyPort: UInt16 = 7100

    private override init(_ stream: Stream, _ id: ConnectionID, _ server: ClientLoop) {
        frames = UploadFrames(server.settings.clientKey)
        acceptedAt = server.loop.now
        conversation = FrameConversation(
            at: acceptedAt, filter: server.settings.filter(isLoopback: stream.isLoopback))
        super.init(stream, id, server)
    }

    /// Starts serving an accepted stream.
    static func accept(_ stream: Stream, _ id: ConnectionID, _ server: ClientLoop) {
        let connection = FrameConnection(stream, id, server)
        stream.start(connection)
        connection.schedule()
    }

    // MARK: Events

    func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer) {
        guard var received = prefix else { return read(bytes) }
        received += bytes
        prefix = received
        // A frame's length prefix starts with a small byte, an HTTP method with a letter.
        if received[0] >= UInt8(ascii: "A"), received[0] <= UInt8(ascii: "Z") {
            return ClientConnection.accept(stream, id, .http, server, leftover: received)
        }
        guard received.count >= 8 else { return }
        prefix = nil
        if Array(received[4..<8]) == SecureChannel.magic {
            if let refusal = filter.refusalOfLink { return refuse(refusal.text) }
            handOffToPeerLinks(leftover: received)
        } else if server.settings.access == .closed, server.settings.clientKey == .none {
            refuse("a closed cluster accepts images in frames only with ENCRYPTION_KEY")
        } else {
            if let refusal = filter.refusalOfAddress { log(refusal) }
            received.withUnsafeBytes { read($0) }
        }
    }

    private func read(_ bytes: UnsafeRawBufferPointer) {
        do throws(UploadFrameError) {
            let messages = try frames.receive(bytes)
            step(.received(messages, hasPartialFrame: frames.hasPartialFrame))
        } catch {
            refuse("\(error)")
        }
    }

    func streamReachedEnd(_ stream: Stream) { step(.endOfStream) }

    func stream(_ stream: Stream, closed end: StreamEnd) { unregister() }

    private func refuse(_ reason: String) {
        server.warnRateLimited(
            "a client on the TCP port is refused",
            ["from": .text(stream.peerAddress ?? "unknown"), "why": .text(reason)])
        stream.close()
    }

    private func schedule() {
        let due = prefix == nil ? conversation.deadline : acceptedAt + Self.firstBytesTimeout
        guard let due, !stream.isClosed else { return }
        server.schedule(id, at: due)
    }

    override func onTimer() {
        guard prefix == nil else {
            return refuse("nothing came for \(Self.firstBytesTimeout.milliseconds / 1_000) s")
        }
        step(.tick)
    }

    override func close(_ reason: CloseReason) { stream.closeAfterFlush() }

    override func handle(answer: ServerMessage, _ info: AnswerInfo) { step(.answer(answer)) }

    // MARK: Effects

    private func step(_ event: FrameEvent) {
        conversation.step(event, at: server.loop.now, into: &outbox)
        for effect in outbox.effects { perform(effect) }
        outbox.removeAll(keepingCapacityUpTo: 64)
        if conversation.wantsBytes { stream.resumeReading() } else { stream.pauseReading() }
        schedule()
        updateCharge()
    }

    /// An image being stored counts twice: the complete copy, and the remainder that the node has
    /// not accepted yet.
    override var heldBytes: Int { frames.heldBytes + 2 * conversation.heldBytes }

    private func perform(_ effect: FrameEffect) {
        switch effect {
        case .sendLeader: sendLeader()
        case .begin(let image): begin(image)
        case .sendRequest(let request): server.send(.request(id, .images(request)))
        case .piece(let bytes):
            server.send(.request(id, .images(.piece(bytes, hash: sha256(bytes)))))
        case .finished(let image, let error): finish(image, error)
        case .refuse(let reason): refuse(reason)
        case .close: stream.closeAfterFlush()
        }
    }

    private func begin(_ image: UploadedImage) {
        if server.settings.clientKey == .none { server.onNode { $0.warnOfUnencryptedFrames() } }
        connected()
        if server.settings.access != .open, server.settings.clientKey != .none {
            setAccess(.forFrames)
            server.send(.access(id, .forFrames, lasts: false))
        }
        let host = (stream.peerAddress ?? "").prefix { $0 != ":" }
        let user = image.user.isEmpty ? String(host) : image.user
        let fileExtension = ImageName.fileExtension(startingWith: Array(image.bytes.prefix(12)))
        let at = server.loop.wallTime
        let new = NewImage(
            length: UInt64(image.bytes.count),
            name: "\(user)_\(at.milliseconds / 1_000).\(fileExtension ?? "bin")",
            metadata: "", at: at)
        server.send(.request(id, .service(.image(image.id, .make(new)), request: nil)))
    }

    // MARK: Answers

    private func sendLeader() {
        let coordinator = server.view.coordinator
        send("LeaderInfo") {
            $0.field("leader_id", (coordinator?.node).map { Int($0.rawValue) })
            $0.field("term", coordinator?.epoch ?? 0)
        }
    }

    private func finish(_ image: UploadedImage, _ error: String?) {
        let answer = send("EncryptReply") {
            $0.field("req_id", image.id)
            $0.field("ok", error == nil)
            for key in ["payload", "encrypted_image", "original_filename"] {
                $0.key(key)
                $0.null()
            }
            $0.field("error", error)
        }
        callBack(image, answer)
    }

    @discardableResult
    private func send(_ name: String, _ body: (inout JSONWriter) -> Void) -> [UInt8] {
        let json = JSONWriter.object {
            $0.key(name)
            $0.raw(JSONWriter.object(body))
        }
        let frame = UploadFrames.sealed(json, with: server.settings.clientKey)
        if stream.backlog < Self.maxReplyBacklog { stream.write(frame) }
        return frame
    }

    /// Legacy clients do not read from this connection, so connect back to their reply port.
    private func callBack(_ image: UploadedImage, _ answer: [UInt8]) {
        guard let peer = stream.peerAddress.flatMap({ Endpoint($0) }) else { return }
        let port = image.address.flatMap { Endpoint($0) }?.port ?? Self.defaultReplyPort
        // A client on the node's machine may connect from any local address but listen on only one.
        let isLocal = stream.localAddress.flatMap { Endpoint($0) }?.host == peer.host
        Self.callBack(
            server.loop, isLocal && !peer.isLoopback ? [peer.host, "127.0.0.1"] : [peer.host], port,
            answer)
    }

    /// Sends the reply to the first host that accepts a connection.
    private static func callBack(_ loop: Loop, _ hosts: [String], _ port: UInt16, _ answer: [UInt8])
    {
        guard let host = hosts.first else { return }
        Connector(loop: loop, host: host, port: port, timeoutMilliseconds: 2_000) {
            guard case .success(let stream) = $0 else {
                return callBack(loop, Array(hosts.dropFirst()), port, answer)
            }
            stream.write(answer)
            stream.closeAfterFlush()
        }
    }
}
