import CUV
import Glibc

/// Why a node cannot listen on an address.
public struct ListenError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The cause of the failure.
    public enum Reason: Equatable, Sendable {
        /// Another process is listening on the port.
        case portInUse
        /// This user may not use the port (below 1024).
        case forbidden
        /// No interface of this machine has the address.
        case noSuchAddress
        /// The host name did not resolve; a libuv error code.
        case unknownHost(Int32)
        /// Any other libuv error code.
        case other(Int32)
    }

    public let host: String
    public let port: UInt16
    public let reason: Reason

    /// One line with the address, the cause and the remedy.
    public var description: String {
        switch reason {
        case .portInUse:
            "port \(port) on \(host) is in use by another process; stop it "
                + "(`ss -ltnp 'sport = :\(port)'` shows which) or choose another port"
        case .forbidden:
            "this user may not listen on port \(port) of \(host); choose port 1024 or higher"
        case .noSuchAddress:
            "no interface of this machine has the address \(host); use 0.0.0.0 for all of them"
        case .unknownHost(let code):
            "the address \(host) to listen on is unknown: \(uvErrorMessage(code))"
        case .other(let code):
            "cannot listen on \(host):\(port): \(uvErrorMessage(code))"
        }
    }
}

/// Accepts TCP connections on one address.
public final class Listener: Handle {
    private let tcp: UnsafeMutablePointer<uv_tcp_t>
    private var onAccept: ((Stream) -> Void)?

    /// The bound port; chosen by the kernel if 0 was requested.
    public private(set) var port: UInt16 = 0

    private init(loop: Loop, onAccept: @escaping (Stream) -> Void) {
        tcp = .allocate(capacity: 1)
        self.onAccept = onAccept
        super.init(loop: loop)
        requireSuccess(uv_tcp_init(loop.raw, tcp), "uv_tcp_init")
        adopt(tcp)
    }

    /// Listens on `host`, a numeric address or a name that is resolved synchronously. `onAccept`
    /// must call `start` on each stream or close it.
    public static func listen(
        loop: Loop, host: String, port: UInt16, backlog: Int32 = 1024,
        onAccept: @escaping (Stream) -> Void
    ) throws(ListenError) -> Listener {
        let (code, addresses) = SocketAddress.resolve(host, port: port, loop: loop)
        guard let address = addresses.first else {
            throw ListenError(host: host, port: port, reason: .unknownHost(code))
        }
        let listener = Listener(loop: loop, onAccept: onAccept)
        let status = listener.bind(address, backlog: backlog)
        if status != 0 {
            listener.close()
            throw ListenError(host: host, port: port, reason: Self.reason(status))
        }
        return listener
    }

    /// Stops listening. Accepted connections stay open.
    public override func close() {
        onAccept = nil
        super.close()
    }

    private func bind(_ address: sockaddr_storage, backlog: Int32) -> Int32 {
        let status = SocketAddress.with(address) { uv_tcp_bind(tcp, $0, 0) }
        guard status == 0 else { return status }
        // libuv reports a port in use here, not in uv_tcp_bind.
        let listening = uv_listen(rawStream, backlog) { raw, status in
            // libuv does not report EMFILE here. It keeps a spare descriptor, with which it accepts
            // and closes pending connections so that the loop does not spin.
            guard status == 0 else { return }
            Listener.owner(of: raw).accept()
        }
        guard listening == 0 else { return listening }
        if let bound = SocketAddress.read({ uv_tcp_getsockname(tcp, $0, $1) }) {
            port = SocketAddress.port(bound)
        }
        return 0
    }

    private func accept() {
        let stream = Stream(loop: loop)
        guard uv_accept(rawStream, stream.rawStream) == 0, let onAccept else {
            stream.close()
            return
        }
        stream.configure()
        onAccept(stream)
    }

    private var rawStream: UnsafeMutablePointer<uv_stream_t> {
        UnsafeMutableRawPointer(tcp).assumingMemoryBound(to: uv_stream_t.self)
    }

    private static func reason(_ status: Int32) -> ListenError.Reason {
        switch status {
        case UV_EADDRINUSE.rawValue: .portInUse
        case UV_EACCES.rawValue: .forbidden
        case UV_EADDRNOTAVAIL.rawValue: .noSuchAddress
        default: .other(status)
        }
    }
}
