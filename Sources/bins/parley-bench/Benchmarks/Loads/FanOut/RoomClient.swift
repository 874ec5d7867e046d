import LiveCodecs
import LiveLoop
import Protocols

/// A member of a chat room that counts its messages. Like `NATSClient`, it reads them in place.
final class RoomClient: LoadConnection, FanOutClient {
    static let command = "fan-out"

    private unowned let load: FanOutLoad<RoomClient>
    /// The fields of each request that name the room and the user.
    private let identity: String
    /// A `send_message` up to its client message ID.
    private let messageHead: [UInt8]
    private var prng = Prng(seed: randomNumber())
    private var isUpgraded = false
    private var isJoined = false

    static func connect(
        _ load: FanOutLoad<RoomClient>, to endpoints: [Endpoint]
    ) throws(BenchFailure) -> [RoomClient] {
        guard let url = WebSocketURL("ws://\(endpoints[0])") else {
            throw BenchFailure("\(endpoints[0]) is not the address of a WebSocket")
        }
        let room = try load.loop.createRooms(1, at: [url], compresses: false)[0]
        let clients = endpoints.enumerated().map {
            RoomClient(load, $1, identity: #""room_id":"\#(room)","username":"member\#($0)""#)
        }
        load.wait(for: "the members to join") { clients.allSatisfy(\.isJoined) }
        return clients
    }

    private init(_ load: FanOutLoad<RoomClient>, _ endpoint: Endpoint, identity: String) {
        self.load = load
        self.identity = identity
        let start = Array(#"{"type":"send_message","data":{\#(identity),"content":""#.utf8)
        messageHead = start + load.payload + Array(#"","client_message_id":"slot"#.utf8)
        super.init(load.measurement, endpoint)
    }

    override func onConnected() {
        let key = WebSocketHandshake.key(drawing: &prng)
        stream?.write(WebSocketHandshake.request(host: "x", target: "/", key: key))
    }

    func send(from slot: Int) {
        // About as long as the IDs of `parley-bench chat`.
        write(.text, messageHead + #"\#(slot)-\#(1_000_000_000 + load.sent)"}}"#.utf8)
    }

    private func write(_ opcode: WebSocketOpcode, _ payload: [UInt8]) {
        let mask = WebSocketMask(UInt32(truncatingIfNeeded: prng.next()))
        stream?.write(WebSocketFrame.encoded(opcode, payload, mask: mask))
    }

    override func consume(_ bytes: UnsafeRawBufferPointer) -> Int {
        guard isUpgraded else { return consumeUpgrade(bytes) }
        var start = 0
        while start + 2 <= bytes.count {
            // A length of 126 or 127 announces one of two or eight bytes (RFC 6455, 5.2).
            var length = UInt64(bytes[start + 1])
            let payload = start + (length < 126 ? 2 : length == 126 ? 4 : 10)
            guard payload <= bytes.count else { break }
            if length >= 126 {
                length = bytes[start + 2..<payload].reduce(0) { $0 << 8 | UInt64($1) }
            }
            guard length <= bytes.count - payload else { break }
            let end = payload + Int(length)
            onFrame(bytes[start] & 15, UnsafeRawBufferPointer(rebasing: bytes[payload..<end]))
            start = end
        }
        return start
    }

    private func consumeUpgrade(_ bytes: UnsafeRawBufferPointer) -> Int {
        guard let end = bytes.position(after: "\r\n\r\n") else { return 0 }
        if !bytes.hasPrefix("HTTP/1.1 101") { fail(bytes) }
        isUpgraded = true
        write(.text, Array(#"{"type":"join_room","data":{\#(identity)}}"#.utf8))
        return end
    }

    private func onFrame(_ opcode: UInt8, _ payload: UnsafeRawBufferPointer) {
        if payload.hasPrefix(#"{"type":"new_message""#) {
            load.delivered += 1
        } else if payload.hasPrefix(#"{"type":"message_sent""#) {
            load.onAcknowledged(payload.number(after: "slot") ?? -1)
        } else if payload.hasPrefix(#"{"type":"join_room_success""#) {
            isJoined = true
        } else if opcode == WebSocketOpcode.ping.rawValue {
            write(.pong, Array(payload))
        } else if payload.position(after: "error") != nil {
            fail(payload)
        }
    }
}
