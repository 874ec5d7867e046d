import Foundation
import Glibc
import Protocols
import Testing

/// A TCP connection to loopback. All waits have a timeout.
final class RawSocket {
    private(set) var descriptor: Int32

    /// Connects; `receiveBuffer` keeps the kernel's buffer small, in bytes.
    init(port: UInt16, receiveBuffer: Int32? = nil) throws {
        descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue) | O_CLOEXEC, 0)
        guard descriptor >= 0 else { throw LiveFailure("no socket") }
        if var receiveBuffer { setsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &receiveBuffer, 4) }
        guard withLoopback(port, { connect(descriptor, $0, $1) }) == 0 else {
            let code = errno
            Glibc.close(descriptor)
            descriptor = -1
            throw LiveFailure("port \(port): \(String(cString: strerror(code)))")
        }
        _ = fcntl(descriptor, F_SETFL, O_NONBLOCK)
        var yes: Int32 = 1
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &yes, 4)
    }

    deinit { close() }

    func close() {
        if descriptor >= 0 { Glibc.close(descriptor) }
        descriptor = -1
    }

    /// Closes the connection with a TCP reset.
    func reset() {
        var linger = linger(l_onoff: 1, l_linger: 0)
        setsockopt(
            descriptor, SOL_SOCKET, SO_LINGER, &linger,
            socklen_t(MemoryLayout.size(ofValue: linger)))
        close()
    }

    func endSending() { shutdown(descriptor, Int32(SHUT_WR)) }

    /// Sends everything; false if the peer has closed, or has not accepted it within `seconds`.
    @discardableResult
    func send(_ bytes: [UInt8], within seconds: Double = 10) -> Bool {
        let deadline = Deadline(seconds: seconds)
        var offset = 0
        while offset < bytes.count {
            let sent = bytes.withUnsafeBytes {
                Glibc.send(
                    descriptor, $0.baseAddress! + offset, $0.count - offset, Int32(MSG_NOSIGNAL))
            }
            if sent > 0 {
                offset += sent
            } else {
                guard sent < 0, errno == EAGAIN || errno == EINTR, !deadline.hasPassed else {
                    return false
                }
                _ = wait(for: Int16(POLLOUT), deadline)
            }
        }
        return true
    }

    /// The number of sent bytes that the peer's kernel has not acknowledged yet.
    var unacknowledgedBytes: Int {
        var count: Int32 = 0
        _ = ioctl(descriptor, UInt(TIOCOUTQ), &count)
        return Int(count)
    }

    enum Received: Equatable {
        case bytes([UInt8])
        case nothing
        case end
    }

    /// Waits up to `seconds` for data. A reset counts as the end of the stream.
    func receive(within seconds: Double = 0) -> Received {
        let deadline = Deadline(seconds: seconds)
        var chunk = [UInt8](repeating: 0, count: 1 << 16)
        while true {
            let count = recv(descriptor, &chunk, chunk.count, 0)
            if count > 0 { return .bytes(Array(chunk[..<count])) }
            guard count < 0, errno == EAGAIN || errno == EINTR else { return .end }
            guard !deadline.hasPassed else { return .nothing }
            _ = wait(for: Int16(POLLIN), deadline)
        }
    }

    /// Reads to the end of the stream; throws on timeout.
    func receiveAll(within seconds: Double = 20) throws -> [UInt8] {
        let deadline = Deadline(seconds: seconds)
        var all: [UInt8] = []
        while !deadline.hasPassed {
            switch receive(within: 0.1) {
            case .bytes(let bytes): all += bytes
            case .nothing: break
            case .end: return all
            }
        }
        throw LiveFailure(
            "the connection was not closed within \(Int(seconds)) s; so far \(all.count) bytes")
    }

    private func wait(for events: Int16, _ deadline: Deadline) -> Bool {
        var entry = pollfd(fd: descriptor, events: events, revents: 0)
        return poll(&entry, 1, min(deadline.milliseconds, 100)) > 0
    }
}

/// An HTTP response.
struct HTTPAnswer: CustomStringConvertible {
    let status: Int
    let head: String
    let body: [UInt8]

    var description: String { "\(status) \(String(decoding: body.prefix(500), as: UTF8.self))" }

    /// The body as a JSON object.
    var json: [String: Any] {
        let object = try? JSONSerialization.jsonObject(with: Data(body))
        return object as? [String: Any] ?? [:]
    }

    /// Parses a complete response; `nil` if the bytes are malformed.
    init?(_ bytes: [UInt8]) {
        guard let end = bytes.firstRange(of: Array("\r\n\r\n".utf8)) else { return nil }
        let text = String(decoding: bytes[..<end.lowerBound], as: UTF8.self)
        guard text.hasPrefix("HTTP/1.") else { return nil }
        let words = text.prefix(while: { $0 != "\r\n" }).split(separator: " ")
        guard words.count > 1, let status = Int(words[1]) else { return nil }
        self.status = status
        head = text
        body = Array(bytes[end.upperBound...])
    }

    /// Repeats a request while it gets 503, which means that nothing was done, except from a health
    /// check. A failed expectation shows only the status, so server errors are printed.
    static func exchange(
        _ port: UInt16, _ request: String, within seconds: Double = 20, retries: Bool = true
    ) throws -> HTTPAnswer {
        let line = request.prefix(200).prefix { !$0.isNewline }
        let isProbe = line.contains(" /ready") || line.contains(" /health")
        var answer = try exchangeOnce(port, request, within: seconds)
        guard retries, !isProbe else { return answer }
        let deadline = Deadline(seconds: seconds)
        while answer.status == 503, !deadline.hasPassed {
            usleep(100_000)
            answer = try exchangeOnce(port, request, within: seconds)
        }
        if answer.status >= 500 { print("\(Test.current?.name ?? "test"): \(line): \(answer)") }
        return answer
    }

    /// Sends bytes and reads until the server closes.
    private static func exchangeOnce(_ port: UInt16, _ request: String, within seconds: Double = 20)
        throws
        -> HTTPAnswer
    {
        let socket = try RawSocket(port: port)
        socket.send(Array(request.utf8), within: seconds)
        let bytes = try socket.receiveAll(within: seconds)
        guard let answer = HTTPAnswer(bytes) else {
            throw LiveFailure(
                "not an HTTP response: \(String(decoding: bytes.prefix(200), as: UTF8.self))")
        }
        ResponseLog.append(answer, to: request, port: port)
        return answer
    }

    /// The value of a header field.
    func field(_ name: String) -> String? {
        let start = name.lowercased() + ": "
        return head.split(separator: "\r\n").first { $0.lowercased().hasPrefix(start) }
            .map { String($0.dropFirst(start.count)) }
    }

    static func get(_ port: UInt16, _ path: String, retries: Bool = true) throws -> HTTPAnswer {
        try exchange(
            port, "GET \(path) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n",
            retries: retries)
    }
}

/// Sends an HTTP request with a JSON body to a node.
func sendRequest(
    _ method: String, _ node: NodeProcess, _ target: String, _ body: String = "",
    _ field: String = ""
) throws -> HTTPAnswer {
    try HTTPAnswer.exchange(
        node.ports.http,
        "\(method) \(target) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\(field)"
            + "Content-Type: application/json\r\nContent-Length: \(body.utf8.count)\r\n\r\n"
            + body, within: 40)
}

/// One message of the chat protocol.
struct WireMessage {
    let type: String
    let data: [String: Any]

    init?(_ text: [UInt8]) {
        let object = try? JSONSerialization.jsonObject(with: Data(text))
        guard let object = object as? [String: Any], let type = object["type"] as? String else {
            return nil
        }
        self.type = type
        data = object["data"] as? [String: Any] ?? [:]
    }

    func text(_ key: String) -> String { data[key] as? String ?? "" }
    func number(_ key: String) -> Int { data[key] as? Int ?? -1 }
}

/// A WebSocket client of the chat protocol.
final class ChatSocket {
    let socket: RawSocket
    /// Received messages that have not been consumed yet.
    var inbox: [WireMessage] = []
    /// The code of the received close frame; 1006 if the connection ended without one.
    private(set) var closeCode: Int?
    private(set) var isOpen = false
    private var reply: [UInt8] = []
    private var parser = WebSocketParser(role: .client, maximumMessageBytes: 1 << 20)
    private var mask: UInt32 = 0x1B2C_3D4E

    /// Connects and sends the upgrade request with extra `fields`. `pump` completes the handshake.
    init(port: UInt16, receiveBuffer: Int32? = nil, fields: String = "") throws {
        socket = try RawSocket(port: port, receiveBuffer: receiveBuffer)
        let request = WebSocketHandshake.request(
            host: "127.0.0.1:\(port)", target: "/", key: "dGhlIHNhbXBsZSBub25jZQ==")
        socket.send(request.dropLast(2) + Array((fields + "\r\n").utf8))
    }

    var isClosed: Bool { closeCode != nil }

    /// Processes received data, waiting up to `seconds` for some.
    func pump(within seconds: Double = 0) {
        guard !isClosed else { return }
        switch socket.receive(within: seconds) {
        case .bytes(let bytes): take(bytes)
        case .nothing: break
        case .end: end(1006)
        }
    }

    private func take(_ bytes: [UInt8]) {
        if isOpen {
            parser.feed(bytes)
        } else {
            reply += bytes
            do {
                guard let answer = try UpgradeReply.read(reply) else { return }
                guard answer.status == .switchingProtocols else {
                    return end(Int(answer.status.code))
                }
                isOpen = true
                parser.feed(answer.rest)
            } catch { return end(1002) }
        }
        do {
            while !isClosed, let input = try parser.next() { take(input) }
        } catch { end(Int(error.closeCode.rawValue)) }
    }

    private func take(_ input: WebSocketParser.Input) {
        switch input {
        case .text(let text), .binary(let text):
            if let message = WireMessage(text) { inbox.append(message) }
        case .ping(let payload): send(WebSocketFrame.encoded(.pong, payload, mask: nextMask()))
        case .pong, .compressed: break
        case .close(let code, _): end(Int(code?.rawValue ?? 1005))
        }
    }

    private func end(_ code: Int) {
        closeCode = closeCode ?? code
        isOpen = false
        socket.close()
    }

    // MARK: Sending

    private func nextMask() -> WebSocketMask {
        mask = mask &* 1_664_525 &+ 1_013_904_223
        return WebSocketMask(mask)
    }

    @discardableResult
    func send(_ bytes: [UInt8]) -> Bool { socket.send(bytes) }

    @discardableResult
    func send(text: [UInt8]) -> Bool { send(WebSocketFrame.encoded(.text, text, mask: nextMask())) }

    @discardableResult
    func send(_ type: String, _ data: [String: Any]? = nil) -> Bool {
        var object: [String: Any] = ["type": type]
        object["data"] = data
        guard let text = try? JSONSerialization.data(withJSONObject: object) else { return false }
        return send(text: Array(text))
    }

    func close() {
        if isOpen { send(WebSocketFrame.close(.normal, mask: nextMask())) }
        end(1000)
    }

    // MARK: Waiting

    /// Waits until the upgrade is done.
    func waitUntilOpen(within seconds: Double = 20) throws {
        let deadline = Deadline(seconds: seconds)
        while !isOpen {
            guard !isClosed, !deadline.hasPassed else {
                throw LiveFailure("no WebSocket: \(closeCode ?? 0)")
            }
            pump(within: 0.1)
        }
    }

    /// The next message of one of these types; others before it are dropped.
    func wait(for types: String..., within seconds: Double = 20) throws -> WireMessage {
        let deadline = Deadline(seconds: seconds)
        while true {
            while !inbox.isEmpty {
                let message = inbox.removeFirst()
                if types.contains(message.type) { return message }
            }
            guard !isClosed else {
                throw LiveFailure("closed with \(closeCode!) while \(types) was awaited")
            }
            guard !deadline.hasPassed else {
                throw LiveFailure("no \(types) within \(Int(seconds)) s")
            }
            pump(within: 0.1)
        }
    }

    /// The peer's close code; 1006 if the connection ends without a close frame.
    func waitForClose(within seconds: Double = 20) throws -> Int {
        let deadline = Deadline(seconds: seconds)
        while !isClosed {
            guard !deadline.hasPassed else {
                throw LiveFailure("not closed within \(Int(seconds)) s")
            }
            pump(within: 0.1)
        }
        return closeCode!
    }

    /// Sends a request and returns the first response of these types.
    func request(
        _ type: String, _ data: [String: Any]? = nil, for types: String...,
        within seconds: Double = 20
    ) throws -> WireMessage {
        send(type, data)
        return try take(types, within: seconds)
    }

    /// The first message of these types; others stay in the inbox.
    func take(_ types: [String], within seconds: Double) throws -> WireMessage {
        let deadline = Deadline(seconds: seconds)
        while true {
            if let index = inbox.firstIndex(where: { types.contains($0.type) }) {
                return inbox.remove(at: index)
            }
            guard !isClosed else {
                throw LiveFailure("closed with \(closeCode!) while \(types) was awaited")
            }
            guard !deadline.hasPassed else {
                throw LiveFailure("no \(types) within \(Int(seconds)) s")
            }
            pump(within: 0.1)
        }
    }
}
