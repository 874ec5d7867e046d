import CUV
import LiveCodecs
import ParleyKernel
import ParleyWeb
import Glibc

/// A blocking HTTP/1.1 client for one server, for command-line tools. `request` opens a new
/// connection each time.
public struct HTTPClient {
    public let endpoint: Endpoint
    /// The CAs used to verify the server's certificate; nil for a connection without TLS.
    public package(set) var trust: TLSContext?
    /// The path under which a proxy exposes the server, without a trailing slash; usually empty.
    public let prefix: String
    /// Pins the client to one IP address of the host; nil to use the first that accepts.
    private var ip: String?
    /// Gets the body of a successful binary response piece by piece, which is then left out of the
    /// response. The flag is true for the first piece.
    public var onBinaryBody: (([UInt8], _ isFirst: Bool) throws -> Void)?

    public init(_ endpoint: Endpoint, trust: TLSContext? = nil, prefix: String = "") {
        self.endpoint = endpoint
        self.trust = trust
        self.prefix = prefix
    }

    /// The endpoint, with the IP address to which the client is pinned.
    package var address: Endpoint { Endpoint(host: ip ?? endpoint.host, port: endpoint.port) }

    /// One client for each server behind the host name. A server may have addresses of both IP
    /// versions, as localhost does, so only one version is used.
    package func eachServer() -> [HTTPClient] {
        let all = eachAddress()
        let v4 = all.filter { !$0.address.host.contains(":") }
        let v6 = all.filter { $0.address.host.contains(":") }
        let prefersV6 =
            v4.isEmpty
            || !v6.isEmpty
                && v4.allSatisfy { (try? $0.checkConnection(within: .seconds(1))) == nil }
        let servers = prefersV6 ? v6 : v4
        return servers.count > 1 ? servers.sorted { $0.address.host < $1.address.host } : [self]
    }

    /// One client for each address that the host name resolves to; none if the lookup fails. The
    /// name is still used for the Host field and the certificate.
    public func eachAddress() -> [HTTPClient] {
        guard ip == nil else { return [self] }
        var seen: Set<String> = []
        let ips = resolve().map { SocketAddress.text($0) }.filter { seen.insert($0).inserted }
        guard !ips.isEmpty else { return [] }
        // A link-local address cannot be pinned, because its string form lacks the interface.
        guard ips.count > 1, !ips.contains(where: { $0.hasPrefix("fe80:") }) else { return [self] }
        return ips.map { ip in
            var client = self
            client.ip = ip
            return client
        }
    }

    /// Why a request got no response.
    public enum Failure: Error, Equatable, CustomStringConvertible {
        /// The request had no effect or is idempotent, so it can be retried.
        case unavailable(String)
        /// The connection broke or timed out after the request was sent. The outcome is unknown.
        case unknown(String)

        public var reason: String {
            switch self {
            case .unavailable(let reason), .unknown(let reason): reason
            }
        }

        public var description: String {
            switch self {
            case .unavailable: "no node could do it: \(reason)"
            case .unknown: "the outcome is unknown: \(reason)"
            }
        }
    }

    /// Encodes a request line and header fields (RFC 9112, 3). Nothing is validated or escaped.
    package static func requestHead(
        _ method: String, _ target: String, host: Endpoint, fields: [(String, String)],
        contentLength: Int
    ) -> [UInt8] {
        var head = "\(method) \(target) HTTP/1.1\r\nHost: \(host)\r\n"
        for (name, value) in fields { head += "\(name): \(value)\r\n" }
        return Array("\(head)Content-Length: \(contentLength)\r\n\r\n".utf8)
    }

    /// Sends a request and returns the response, whatever its status.
    public func request(
        _ method: String, _ path: String, _ fields: HTTPFields = [:], _ body: [UInt8] = [],
        within time: Interval
    ) throws -> HTTPResponse {
        let connection = try open(within: time)
        try connection.send(method, path, fields, body, isLast: true)
        return try connection.receive()
    }

    /// `time` is also how long the connection waits for the server later.
    package func open(within time: Interval) throws -> HTTPConnection {
        HTTPConnection(socket: try connect(time), of: self)
    }

    /// Throws if no connection can be made. Sends no request.
    public func checkConnection(within time: Interval) throws { close(try connect(time)) }

    private func resolve() -> [sockaddr_storage] {
        var hints = SocketAddress.hints
        var list: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(address.host, "\(address.port)", &hints, &list) == 0 else { return [] }
        defer { freeaddrinfo(list) }
        return SocketAddress.list(list)
    }

    private func connect(_ time: Interval) throws -> Int32 {
        var reason = "there is no such host"
        let length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        for address in resolve() {
            let socket = Glibc.socket(Int32(address.ss_family), Int32(SOCK_STREAM.rawValue), 0)
            guard socket >= 0 else { continue }
            // Linux applies the send timeout to connecting as well.
            var limit = timeval(
                tv_sec: Int(time.milliseconds / 1_000),
                tv_usec: Int(time.milliseconds % 1_000) * 1_000)
            let size = socklen_t(MemoryLayout<timeval>.size)
            setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &limit, size)
            var limitToConnect = limit
            limitToConnect.tv_sec = min(limit.tv_sec, 3)
            setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &limitToConnect, size)
            // A response may take an hour, so the timeout is long. Keep-alive probes detect a dead
            // machine after 25 s.
            for (level, name, value) in [
                (SOL_SOCKET, SO_KEEPALIVE, 1), (Int32(IPPROTO_TCP), TCP_KEEPIDLE, 10),
                (Int32(IPPROTO_TCP), TCP_KEEPINTVL, 5), (Int32(IPPROTO_TCP), TCP_KEEPCNT, 3),
            ] as [(Int32, Int32, Int32)] {
                var value = value
                setsockopt(socket, level, name, &value, socklen_t(MemoryLayout<Int32>.size))
            }
            if SocketAddress.with(address, { Glibc.connect(socket, $0, length) }) == 0 {
                setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &limit, size)
                return socket
            }
            reason = errnoMessage(errno == EINPROGRESS ? ETIMEDOUT : errno)
            close(socket)
        }
        throw Failure.unavailable(reason)
    }
}

extension HTTPResponse {
    /// A human-readable error message: the `detail` of a problem, or else the status.
    public var detail: String {
        let reader = JSONReader(maximumBytes: 64 << 20)
        try? reader.parse(body)
        return reader.string("detail") ?? "HTTP status \(status.code)"
    }
}
