import Glibc
import LiveCodecs
import ParleyKernel
import ParleyWeb

/// A blocking connection of an `HTTPClient`, which carries one request at a time. Its methods throw
/// `HTTPClient.Failure`.
package final class HTTPConnection {
    private let socket: Int32
    private let client: HTTPClient
    private let session: TLSSession?
    /// Unsent bytes, before encryption.
    private var plaintext: [UInt8] = []
    private var buffer = [UInt8](repeating: 0, count: 64 << 10)
    /// That of the latest request.
    private var method = ""

    package private(set) var requestCount = 0
    /// True after a response that leaves the connection open. The server may still close it later.
    package private(set) var isReusable = false
    package private(set) var hasTimedOut = false

    init(socket: Int32, of client: HTTPClient) {
        self.socket = socket
        self.client = client
        session = client.trust.map { TLSSession($0, host: client.endpoint.host) }
    }

    deinit { close(socket) }

    /// With TLS, the first request leaves only once `receive` has completed the handshake.
    package func send(
        _ method: String, _ path: String, _ fields: HTTPFields, _ body: [UInt8] = [],
        isLast: Bool = false
    ) throws {
        self.method = method
        requestCount += 1
        isReusable = false
        let own = [("User-Agent", "parley")] + (isLast ? [("Connection", "close")] : [])
        let head = HTTPClient.requestHead(
            method, client.prefix + path, host: client.endpoint, fields: own + fields.pairs,
            contentLength: body.count)
        plaintext = head + body
        try sendPending()
    }

    /// Returns the response, whatever its status.
    package func receive() throws -> HTTPResponse {
        // The limit is high because a backup holds all data.
        var parser = HTTP1ResponseParser(
            limits: HTTP1Limits(maximumBodyBytes: 1 << 50), isForHead: method == "HEAD")
        var isFirstPiece = true
        while true {
            let count = recv(socket, &buffer, buffer.count, 0)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else {
                hasTimedOut = errno == EAGAIN
                throw failure(hasTimedOut ? "no answer in time" : "the connection broke")
            }
            var bytes = buffer.copy(0..<count)
            if let session, count > 0 {
                do { bytes = try bytes.withUnsafeBytes { try session.open($0) } } catch {
                    // `plaintext` is only non-empty during the handshake, when the node has not
                    // received the request yet.
                    throw plaintext.isEmpty ? failure("\(error)") : .unavailable("\(error)")
                }
                try sendPending()
            }
            var response: HTTPResponse?
            do {
                if !bytes.isEmpty { parser.feed(bytes) }
                response = try count > 0 ? parser.next() : parser.end()
            } catch {
                throw failure("the answer is not valid HTTP: \(error.explanation)")
            }
            try divertBody(of: &response, &parser, isFirst: &isFirstPiece)
            if let response {
                isReusable = !response.closes && parser.isIdle
                return response
            }
            if count == 0 { throw failure("the connection ended before the answer") }
        }
    }

    private func failure(_ reason: String) -> HTTPClient.Failure {
        // Other requests can be retried, here or at another node.
        method == "POST" || method == "DELETE" ? .unknown(reason) : .unavailable(reason)
    }

    private func sendPending() throws {
        session?.seal(&plaintext)
        var rest = (session?.output ?? plaintext)[...]
        if session == nil { plaintext = [] }
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes {
                Glibc.send(socket, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
            }
            guard count > 0 else { throw failure("the connection broke") }
            rest = rest.dropFirst(count)
        }
    }

    /// Passes what has arrived of a binary body to `HTTPClient.onBinaryBody`.
    private func divertBody(
        of response: inout HTTPResponse?, _ parser: inout HTTP1ResponseParser, isFirst: inout Bool
    ) throws {
        guard let onBinaryBody = client.onBinaryBody else { return }
        func isBinary(_ status: HTTPStatus, _ fields: HTTPFields) -> Bool {
            status == .ok && fields["content-type"] == "application/octet-stream"
        }
        var piece = parser.takeBody(if: isBinary)
        if let whole = response, isBinary(whole.status, whole.fields) {
            piece = whole.body
            response!.body = []
        }
        if !piece.isEmpty { try onBinaryBody(piece, exchange(&isFirst, with: false)) }
    }
}
