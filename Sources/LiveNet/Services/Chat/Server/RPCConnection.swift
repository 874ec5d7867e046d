import LiveCodecs
import LiveLoop
import LiveRoutes
import Protocols

/// The URL of an XML-RPC server: `http://host:port/path`, or `https://name:token@host:port` for one
/// that requires TLS and a token.
public struct RPCAddress: Equatable, Sendable, CustomStringConvertible {
    public var usesTLS: Bool
    public var endpoint: Endpoint
    /// Never empty.
    public var path: String
    /// `name:token`, if any. It is never displayed or logged.
    private(set) var credentials: String?

    /// Parses a URL; `nil` if it is invalid. The port defaults to 80 or 443, and the path to `/`.
    public init?(_ text: some StringProtocol) {
        usesTLS = text.lowercased().hasPrefix("https://")
        guard usesTLS || text.lowercased().hasPrefix("http://") else { return nil }
        let rest = text.dropFirst(usesTLS ? 8 : 7)
        let end = rest.firstIndex(of: "/") ?? rest.endIndex
        var authority = rest[..<end]
        if let separator = authority.lastIndex(of: "@") {
            let userInfo = try? HTTPTarget("/" + authority[..<separator]).segments.first
            guard let userInfo, userInfo.contains(":") else { return nil }
            credentials = userInfo
            authority = authority[authority.index(after: separator)...]
        }
        guard let endpoint = Endpoint(authority) ?? Endpoint("\(authority):\(usesTLS ? 443 : 80)")
        else { return nil }
        let path = String(rest[end...])
        // The host and path are copied into the request verbatim.
        let isPlain = (endpoint.host + path).utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F }
        guard isPlain, !path.contains("#") else { return nil }
        self.endpoint = endpoint
        self.path = path.isEmpty ? "/" : path
    }

    /// The address without its token.
    public var description: String {
        "\(usesTLS ? "https" : "http")://\(endpoint)\(path == "/" ? "" : path)"
    }
}

/// Why a call got no answer.
public enum RPCFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// Connecting failed, so nothing was sent.
    case noConnection(ConnectError)
    /// For example, the server's certificate is not trusted.
    case tls(TLSError)
    /// The connection closed before the first byte of the response.
    case closedWithoutAnswer
    /// Bytes arrived while no call was in flight.
    case unsolicitedBytes
    case notHTTP(HTTP1Error)
    /// The response's status is not 200.
    case status(UInt16)
    /// The response is compressed, which was not requested.
    case encoded
    case notXMLRPC(RPCParseError)

    public var description: String {
        switch self {
        case .noConnection(let error): "\(error)"
        case .tls(let error): "\(error)"
        case .closedWithoutAnswer: "closed without an answer"
        case .unsolicitedBytes: "received unsolicited bytes"
        case .notHTTP(let error): "the answer is not valid HTTP: \(error.explanation)"
        case .status(let code): "the answer has the HTTP status \(code)"
        case .encoded: "the answer is compressed"
        case .notXMLRPC(let error): "the answer is not valid: \(error)"
        }
    }
}

/// A persistent HTTP connection to an XML-RPC server, with one call in flight at a time.
///
/// ## States
/// - `connecting`: goes to `idle` or `ended`.
/// - `idle`: a call may be sent. Goes to `calling`, or to `ended` when the server closes.
/// - `calling`: goes to `idle` with the answer, or to `ended` with it or with a failure.
/// - `ended`: there are no more events.
///
/// Only connecting has a timeout. The caller closes a connection that takes too long to answer.
public final class RPCConnection: StreamHandler {
    /// The events reported to the connection's owner.
    public enum Event {
        /// The connection is open: call `send`.
        case connected
        /// The reply to the call. `isIdle` shows whether another call may follow.
        case answered(RPCReply)
        /// The last event: the connection has ended, which fails the call in flight, if any.
        case ended(RPCFailure)
    }

    private enum State {
        case connecting(Connector)
        case idle(Stream)
        case calling(Stream)
        case ended
    }

    public let address: RPCAddress
    private let onEvent: (RPCConnection, Event) -> Void
    private var state = State.ended
    private var parser = HTTP1ResponseParser(
        limits: HTTP1Limits(maximumBodyBytes: RPCLimits.reply.maximumBytes))

    /// Starts connecting. Events arrive in later loop iterations.
    ///
    /// - Parameter trust: Verifies the certificate at an `https://` address.
    public init(
        loop: Loop, address: RPCAddress, trust: TLSContext, connectMilliseconds: Int64,
        onEvent: @escaping (RPCConnection, Event) -> Void
    ) {
        self.address = address
        self.onEvent = onEvent
        let connector = Connector(
            loop: loop, host: address.endpoint.host, port: address.endpoint.port,
            timeoutMilliseconds: connectMilliseconds
        ) { [weak self] result in
            guard let self else { return }
            switch result {
            case .success(let stream):
                state = .idle(stream)
                if address.usesTLS { stream.encrypt(trust, host: address.endpoint.host) }
                stream.start(self)
                onEvent(self, .connected)
            case .failure(let error): end(.noConnection(error))
            }
        }
        state = .connecting(connector)
    }

    /// True when a call may be sent.
    public var isIdle: Bool {
        if case .idle = state { true } else { false }
    }

    /// Sends a call; the connection must be idle.
    public func send(_ body: [UInt8]) {
        guard case .idle(let stream) = state else {
            preconditionFailure("a call was sent on a connection that is not idle")
        }
        state = .calling(stream)
        var fields = [("User-Agent", "parley"), ("Content-Type", "text/xml")]
        if let credentials = address.credentials {
            fields.insert(
                ("Authorization", "Basic \(Base64.encode(Array(credentials.utf8)))"), at: 0)
        }
        stream.write(
            HTTPClient.requestHead(
                "POST", address.path, host: address.endpoint, fields: fields,
                contentLength: body.count))
        stream.write(body)
    }

    /// Closes immediately, without further events.
    public func close() {
        switch state {
        case .connecting(let connector): connector.cancel()
        case .idle(let stream), .calling(let stream): stream.close()
        case .ended: break
        }
        state = .ended
    }

    private func end(_ failure: RPCFailure) {
        close()
        onEvent(self, .ended(failure))
    }

    // MARK: The stream

    public func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer) {
        parser.feed(Array(bytes))
        readResponse(isAtEnd: false)
    }

    /// The end of the stream may delimit a response.
    public func streamReachedEnd(_ stream: Stream) { readResponse(isAtEnd: true) }

    public func stream(_ stream: Stream, closed reason: StreamEnd) {
        if case .tlsFailed(let error) = reason, case .calling = state { return end(.tls(error)) }
        readResponse(isAtEnd: true)
    }

    private func readResponse(isAtEnd: Bool) {
        switch state {
        case .calling: break
        case .idle: return end(isAtEnd ? .closedWithoutAnswer : .unsolicitedBytes)
        case .connecting, .ended: return
        }
        do {
            let response = try isAtEnd ? parser.end() : parser.next()
            if let response { handle(response) } else if isAtEnd { end(.closedWithoutAnswer) }
        } catch {
            end(.notHTTP(error))
        }
    }

    private func handle(_ response: HTTPResponse) {
        guard case .calling(let stream) = state else { return }
        guard response.status == .ok else { return end(.status(response.status.code)) }
        if let coding = response.fields["content-encoding"], coding.lowercased() != "identity" {
            return end(.encoded)
        }
        do {
            let reply = try XMLRPCReader.reply(response.body)
            if response.closes || !parser.isIdle { close() } else { state = .idle(stream) }
            onEvent(self, .answered(reply))
        } catch {
            end(.notXMLRPC(error))
        }
    }
}
