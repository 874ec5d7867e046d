import LiveCodecs
import LiveRoutes
import Protocols

/// Benchmarks of encoding and decoding.
enum MicroCodecs {
    static let room = UniqueID(high: 0x0190_B2A4_0000_4000, low: 0x8000_0000_0000_ABCD)
    static let text = String(
        String(repeating: "The quick brown fox jumps over the lazy dog. ", count: 5).prefix(200))
    static let message = ServerMessage.chat(
        .newMessage(
            room: room,
            ChatMessage(
                id: room, sequence: 123_456, user: "alice", content: text,
                at: WallTime(milliseconds: 1_767_323_045_678))))
    static let request = ClientRequest.chat(
        .sendMessage(
            room: room, user: "alice", content: text, clientMessageID: "0123456789abcdef-17"))

    static var factories: [() -> [Micro.Row]] {
        [sockets, json, compression, peerMessages, commands]
    }

    static func jsonBytes(_ request: ClientRequest) -> [UInt8] {
        var bytes: [UInt8] = []
        ChatJSON.encode(request, into: &bytes)
        return bytes
    }

    static func jsonBytes(_ message: ServerMessage) -> [UInt8] {
        var bytes: [UInt8] = []
        ChatJSON.encode(message, in: ChatJSON.Cluster(node: NodeID(1)), into: &bytes)
        return bytes
    }

    private static func sockets() -> [Micro.Row] {
        let frame = WebSocketFrame.encoded(
            .text, jsonBytes(request), mask: WebSocketMask(0x1234_5678))
        var socket = WebSocketParser(role: .server)
        let text = jsonBytes(message)
        let head = Array(
            ("GET /cluster?pretty=1 HTTP/1.1\r\nHost: 127.0.0.1:8001\r\nUser-Agent: curl/7.88.1\r\n"
                + "Accept: application/json\r\nConnection: keep-alive\r\n\r\n").utf8)
        var http = HTTP1Parser()
        return [
            Micro.simple("WebSocket: parse a masked frame of \(frame.count) B") {
                socket.feed(frame)
                guard case .text(let message)? = try? socket.next(),
                    (try? socket.next()) == .some(nil)
                else { preconditionFailure("the frame must be complete") }
                return message.count
            },
            Micro.simple("WebSocket: encode a frame of \(text.count) B") {
                WebSocketFrame.encoded(.text, text).count
            },
            Micro.simple("HTTP: parse a request of \(head.count) B") {
                http.feed(head)
                guard case .request(let request)? = try? http.next() else {
                    preconditionFailure("the request must be complete")
                }
                return request.target.utf8.count
            },
        ]
    }

    private static func json() -> [Micro.Row] {
        let requestJSON = jsonBytes(request)
        let messageJSON = jsonBytes(message)
        let reader = JSONReader()
        let cluster = ChatJSON.Cluster(node: NodeID(1))
        var bytes: [UInt8] = []
        return [
            Micro.simple("JSON: parse send_message of \(requestJSON.count) B") {
                guard
                    case .success(.chat(.send(let message))) = ChatJSON.request(
                        parsing: requestJSON, with: reader)
                else { preconditionFailure("the request must be valid") }
                return message.draft.content.utf8.count
            },
            Micro.simple("JSON: encode send_message") {
                bytes.removeAll(keepingCapacity: true)
                ChatJSON.encode(request, into: &bytes)
                return bytes.count
            },
            Micro.simple("JSON: encode new_message of \(messageJSON.count) B") {
                bytes.removeAll(keepingCapacity: true)
                ChatJSON.encode(message, in: cluster, into: &bytes)
                return bytes.count
            },
            Micro.simple("JSON: parse new_message of \(messageJSON.count) B") {
                guard
                    case .chat(.newMessage(_, let message))? = try? ChatJSON.message(
                        parsing: messageJSON, with: reader)
                else { preconditionFailure("the message must be valid") }
                return message.content.utf8.count
            },
        ]
    }

    private static func compression() -> [Micro.Row] {
        let text = jsonBytes(message)
        let codec = MessageDeflate()
        let deflated = codec.deflated(text) ?? []
        return [
            Micro.simple("WebSocket: deflate \(text.count) B to \(deflated.count) B") {
                codec.deflated(text)?.count ?? 0
            },
            Micro.simple("WebSocket: inflate \(deflated.count) B to \(text.count) B") {
                (try? codec.inflated(deflated, as: .text, limit: 65_536))?.count ?? 0
            },
        ]
    }

    // MARK: Peer messages

    static let command = Command(
        session: SessionID(7), sequence: 1234, acknowledgedBelow: 1200,
        operation: .chat(
            .send(
                MessageSubmission(
                    room: room, user: "alice", connection: ConnectionID(slot: 3, generation: 1),
                    id: room,
                    draft: MessageDraft(content: text, clientMessageID: "0123456789abcdef-17"),
                    at: WallTime(milliseconds: 1_767_323_045_678)))))

    static let append: PeerMessage = {
        let entries = (0..<16).map {
            Entry(
                index: LogIndex(1000 + UInt64($0)), term: Term(3),
                stamp: ClusterTime(nanoseconds: 5_000_000_000), kind: .command,
                payload: command.encoded())
        }
        return .raft(
            RaftMessage(
                group: .main, term: Term(3),
                body: .append(
                    AppendRequest(
                        previous: SnapshotPoint(index: LogIndex(999), term: Term(3)),
                        commit: LogIndex(990), entries: entries))))
    }()

    private static func peerMessages() -> [Micro.Row] {
        let bytes = append.encoded()
        let block = (0..<4096).map { UInt8(truncatingIfNeeded: $0 &* 31) }
        return [
            Micro.simple("peer: encode an append, 16 entries, \(bytes.count) B", 500) {
                append.encoded().count
            },
            Micro.simple("peer: decode an append, 16 entries, \(bytes.count) B", 500) {
                guard case .raft(let message)? = try? PeerMessage(decoding: bytes),
                    case .append(let request) = message.body
                else { preconditionFailure("the message must be valid") }
                return request.entries.count
            },
            Micro.simple("CRC32C of 4096 B", 500) { Int(CRC32C.checksum(block)) },
        ]
    }

    private static func commands() -> [Micro.Row] {
        let bytes = command.encoded()
        return [
            Micro.simple("command: encode a send of \(bytes.count) B") { command.encoded().count },
            Micro.simple("command: decode a send of \(bytes.count) B") {
                guard let command = try? Command(decoding: bytes) else {
                    preconditionFailure("the command must be valid")
                }
                return Int(command.sequence)
            },
        ]
    }
}
