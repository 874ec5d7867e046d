import ParleyKernel
import CUV
import Glibc

/// Why a connection attempt failed.
public enum ConnectError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The host name did not resolve; a libuv error code.
    case unknownHost(Int32)
    /// No address of the host accepted the connection; the libuv code of the last attempt.
    case refused(Int32)
    /// Resolving the name or connecting took too long.
    case timedOut

    public var description: String {
        switch self {
        case .unknownHost(let code): "unknown host: \(uvErrorMessage(code))"
        case .refused(let code): uvErrorMessage(code)
        case .timedOut: "no answer in time"
        }
    }
}

/// Opens one TCP connection: resolves the name, then tries its addresses in order. Each of the two
/// steps has its own timeout.
///
/// A numeric address skips the resolver: libuv runs only two lookups at a time, so an unresponsive
/// name server delays all queued lookups.
///
/// The connector keeps itself alive until it calls the completion. It calls it once, in a later
/// loop iteration, and never after `cancel`.
public final class Connector {
    private let loop: Loop
    private let timer: Timer
    private var completion: ((Result<Stream, ConnectError>) -> Void)?
    private let source: sockaddr_storage?
    private let timeout: Int64
    /// `host:port`.
    private let name: String
    /// The pending DNS lookup, if any.
    private(set) var lookup: UnsafeMutablePointer<uv_getaddrinfo_t>?
    private var addresses: [sockaddr_storage] = []
    private let avoided: [String]
    /// The IP addresses tried so far, in order. If connected, the last one is the connected
    /// address.
    public private(set) var tried: [String] = []
    private var attempt: Stream?
    private var lastError = UV_ECONNREFUSED.rawValue

    /// Starts connecting to `host`, a name or a numeric address.
    ///
    /// `source` is a numeric local address to bind to. Each has its own range of ports, so more
    /// addresses allow more connections. `timeoutMilliseconds` also applies to the lookup, unless
    /// `lookupTimeoutMilliseconds` is set. IP addresses in `avoided` are tried last, in the order
    /// of that list.
    @discardableResult
    public init(
        loop: Loop, host: String, port: UInt16, source: String? = nil,
        timeoutMilliseconds: Int64 = 5000, lookupTimeoutMilliseconds: Int64? = nil,
        avoiding avoided: [String] = [],
        completion: @escaping (Result<Stream, ConnectError>) -> Void
    ) {
        self.loop = loop
        self.completion = completion
        self.source = source.map { text in
            guard let address = SocketAddress.numeric(text) else {
                preconditionFailure("\(text) is not a numeric address")
            }
            return address
        }
        self.avoided = avoided
        timeout = timeoutMilliseconds
        name = "\(host):\(port)"
        timer = Timer(loop: loop)
        fail(.timedOut, after: lookupTimeoutMilliseconds ?? timeout)
        resolve(host, port)
    }

    /// True if the host has an address that is neither tried nor avoided.
    public var hasUntriedAddress: Bool {
        addresses.contains { !avoided.contains(SocketAddress.text($0)) }
    }

    /// Replaces any earlier timeout. The timer's closure keeps the connector alive, and calls the
    /// completion in a later loop iteration.
    private func fail(_ error: ConnectError, after milliseconds: Int64 = 0) {
        timer.start(milliseconds: milliseconds) { self.finish(.failure(error)) }
    }

    /// Cancels the attempt without calling the completion.
    public func cancel() {
        completion = nil
        cleanUp()
    }

    private func resolve(_ host: String, _ port: UInt16) {
        if let address = SocketAddress.numeric(host, port: port) {
            return connect(to: [address])
        }
        if let cached = loop.lateLookups.removeValue(forKey: name),
            loop.now - cached.at < .seconds(30), !cached.addresses.isEmpty
        {
            return connect(to: cached.addresses)
        }
        let request = UnsafeMutablePointer<uv_getaddrinfo_t>.allocate(capacity: 1)
        request.pointee.data = Unmanaged.passRetained(self).toOpaque()
        var hints = SocketAddress.hints
        let status = uv_getaddrinfo(
            loop.raw, request,
            { request, status, list in
                let connector = Unmanaged<Connector>.fromOpaque(request!.pointee.data)
                    .takeRetainedValue()
                connector.lookup = nil
                request!.deallocate()
                let addresses = SocketAddress.list(list)
                uv_freeaddrinfo(list)
                if status == 0, connector.completion == nil {
                    connector.loop.lateLookups[connector.name] = (connector.loop.now, addresses)
                }
                connector.onResolved(status, addresses)
            }, host, String(port), &hints)
        guard status != 0 else {
            lookup = request
            return
        }
        Unmanaged<Connector>.fromOpaque(request.pointee.data).release()
        request.deallocate()
        fail(.unknownHost(status))
    }

    private func onResolved(_ status: Int32, _ addresses: [sockaddr_storage]) {
        guard completion != nil, !timer.isClosed else { return }
        guard status == 0, !addresses.isEmpty else {
            finish(.failure(.unknownHost(status)))
            return
        }
        connect(to: addresses)
    }

    private func connect(to addresses: [sockaddr_storage]) {
        fail(.timedOut, after: timeout)
        func rank(_ address: sockaddr_storage) -> Int {
            avoided.firstIndex(of: SocketAddress.text(address)) ?? -1
        }
        // `tryNext` takes addresses from the end.
        self.addresses = addresses.sorted { rank($0) < rank($1) }.reversed()
        tryNext()
    }

    private func tryNext() {
        guard let address = addresses.popLast() else {
            fail(.refused(lastError))
            return
        }
        tried.append(SocketAddress.text(address))
        let stream = Stream(loop: loop)
        attempt = stream
        let bound = source.map { SocketAddress.with($0) { uv_tcp_bind(stream.rawTCP, $0, 0) } } ?? 0
        guard bound == 0 else {
            onConnected(bound)
            return
        }
        let request = UnsafeMutablePointer<uv_connect_t>.allocate(capacity: 1)
        request.pointee.data = Unmanaged.passRetained(self).toOpaque()
        let status = SocketAddress.with(address) {
            uv_tcp_connect(request, stream.rawTCP, $0) { request, status in
                let connector = Unmanaged<Connector>.fromOpaque(request!.pointee.data)
                    .takeRetainedValue()
                request!.deallocate()
                connector.onConnected(status)
            }
        }
        guard status != 0 else { return }
        Unmanaged<Connector>.fromOpaque(request.pointee.data).release()
        request.deallocate()
        onConnected(status)
    }

    private func onConnected(_ status: Int32) {
        // libuv also calls back for an attempt that was closed after a cancel or a timeout.
        guard completion != nil, !timer.isClosed, let stream = attempt else { return }
        attempt = nil
        guard status == 0 else {
            lastError = status
            stream.close()
            tryNext()
            return
        }
        stream.configure()
        finish(.success(stream))
    }

    private func finish(_ result: Result<Stream, ConnectError>) {
        guard let completion else { return }
        self.completion = nil
        cleanUp()
        completion(result)
    }

    private func cleanUp() {
        attempt?.close()
        attempt = nil
        timer.close()
        // Dequeues a lookup that has not started yet. libuv calls its callback either way.
        lookup?.withMemoryRebound(to: uv_req_t.self, capacity: 1) { _ = uv_cancel($0) }
        lookup = nil
    }
}
