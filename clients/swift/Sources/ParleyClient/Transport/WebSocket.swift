import Foundation

/// The client side of a WebSocket (RFC 6455): text messages, no extensions.
///
/// `Connection` says why libcurl and `URLSession` cannot do this.
@Loop
final class WebSocket {
    private enum Opcode: UInt8 {
        case continuation = 0
        case text = 1
        case close = 8
        case ping = 9
        case pong = 10
    }

    /// The node is pinged after this many seconds without a frame.
    private static let pingInterval = 1.5
    /// The connection fails after this many more.
    private static let pongTimeout = 2.0
    private static let writeTimeout = 8.0
    private static let maxMessageSize = 16 << 20
    /// Section 1.3.
    private static let acceptSuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

    let connection: Connection
    private var outbox: [[UInt8]] = []

    init(over connection: Connection, to address: Address, until deadline: Double) async throws {
        self.connection = connection
        let key = Data((0..<16).map { _ in UInt8.random(in: 0...255) }).base64EncodedString()
        let headers = [
            "Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
            "Sec-WebSocket-Key": key,
        ]
        let request = try Connection.request("GET", "/", to: address, headers: headers)
        try await connection.write(request, until: deadline)
        let head = try await connection.readHead(from: address.url, until: deadline)
        guard head.status == 101 else {
            throw ConnectionError(
                "it refused the WebSocket handshake with \(head.status)", status: head.status)
        }
        let proof = sha1(Array((key + Self.acceptSuffix).utf8))
        guard head.headers["sec-websocket-accept"] == Data(proof).base64EncodedString() else {
            throw ConnectionError("its WebSocket handshake has a wrong Sec-WebSocket-Accept")
        }
    }

    /// Never waits. If the message cannot be written, `receive` throws.
    func post(_ text: Data) { post(.text, Array(text)) }

    func receive(until deadline: Double) async throws -> Data {
        var message = Data()
        while true {
            guard let (opcode, isLast, payload) = try takeFrame() else {
                try await readMore(until: deadline)
                continue
            }
            switch opcode {
            case .ping: post(.pong, payload)
            case .pong: break
            case .close:
                let code = payload.prefix(2).reduce(0) { $0 << 8 | Int($1) }
                throw ConnectionError("the node closed the WebSocket with \(code)")
            case .text, .continuation:
                message += payload
                guard message.count <= Self.maxMessageSize else { throw Self.malformed }
                if isLast { return message }
            }
        }
    }

    private static let malformed = ConnectionError("a WebSocket message is malformed or too long")

    private func readMore(until deadline: Double) async throws {
        if try await connection.read(until: min(deadline, now() + Self.pingInterval)) { return }
        post(.ping, [])
        if try await connection.read(until: min(deadline, now() + Self.pongTimeout)) { return }
        throw ConnectionError(now() < deadline ? "no response to a ping" : "timed out")
    }

    /// Returns nil until a complete frame has arrived (section 5.2).
    private func takeFrame() throws -> (Opcode, isLast: Bool, [UInt8])? {
        let head = Array(connection.input.prefix(10))
        guard head.count >= 2 else { return nil }
        guard let opcode = Opcode(rawValue: head[0] & 0x7F), head[1] < 0x80 else {
            throw Self.malformed
        }
        let start = head[1] == 127 ? 10 : head[1] == 126 ? 4 : 2
        guard head.count >= start else { return nil }
        let length = head[(start == 2 ? 1 : 2)..<start].reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        guard length <= Self.maxMessageSize else { throw Self.malformed }
        guard connection.input.count >= start + Int(length) else { return nil }
        let payload = Array(connection.input.dropFirst(start).prefix(Int(length)))
        connection.input.removeFirst(start + Int(length))
        return (opcode, head[0] >= 0x80, payload)
    }

    private func post(_ opcode: Opcode, _ payload: [UInt8]) {
        let count = payload.count
        let (lengthField, lengthBytes) =
            count < 126 ? (count, 0) : count < 65_536 ? (126, 2) : (127, 8)
        let mask = (0..<4).map { _ in UInt8.random(in: 0...255) }
        var frame = [0x80 | opcode.rawValue, 0x80 | UInt8(lengthField)]
        frame += (0..<lengthBytes).reversed().map { UInt8(truncatingIfNeeded: count >> (8 * $0)) }
        frame += mask
        frame += payload.enumerated().map { $1 ^ mask[$0 % 4] }
        outbox.append(frame)
        // A single task writes, so frames never interleave and no caller is cancelled mid-frame.
        if outbox.count == 1 { spawn { await self.flush() } }
    }

    private func flush() async {
        do {
            while let frame = outbox.first {
                try await connection.write(frame, until: now() + Self.writeTimeout)
                outbox.removeFirst()
            }
        } catch {
            outbox = []
            connection.close((error as? ConnectionError)?.cause ?? "\(error)")
        }
    }
}
