import CParleyClient
import Foundation

/// A connection failed. Callers fail over to another node; programs never see this error.
struct ConnectionError: Error {
    let cause: String
    /// The status of a response that refused a WebSocket.
    let status: Int?

    init(_ cause: String, status: Int? = nil) {
        self.cause = cause
        self.status = status
    }
}

/// A byte stream to a node. libcurl only connects and handles TLS.
///
/// HTTP and WebSocket are done here, for these reasons:
/// - libcurl sends a POST again if a reused connection closes without a response. The caller would
///   not learn that an attempt is in doubt, and a request without a key could take effect twice.
/// - A canceled wait must stop sending and still read the response. `URLSession` hides its socket.
/// - The libcurl of Debian 12 has no WebSocket, so `URLSession` has none there either.
@Loop
final class Connection {
    private final class Stream: @unchecked Sendable {
        let handle: UnsafeMutableRawPointer
        let socket: Int32

        init(_ handle: UnsafeMutableRawPointer) {
            self.handle = handle
            socket = parley_socket(handle)
        }

        deinit { parley_close(handle) }
    }

    private static var scratch = [UInt8](repeating: 0, count: 65_536)

    private var stream: Stream?
    private let changed = AsyncCondition()
    /// Why it was closed.
    private(set) var cause: String?
    /// Received bytes. Readers remove what they have consumed.
    var input: ArraySlice<UInt8> = []
    var bulkLoad = Bulk.Load()
    /// While it is not nil, it gets a copy of all received bytes, so that a reader can start over.
    var transcript: [UInt8]?

    func open(
        _ address: Address, ip: String?, caFile: String?, handshakeTimeout: Double,
        until deadline: Double
    ) async throws {
        // Resolving a name and loading certificates both block, so they run on a new thread.
        Thread.detachNewThread {
            let result = Self.connect(
                address, ip: ip, caFile: caFile, handshakeTimeout: handshakeTimeout)
            spawn {
                switch result {
                case .success(let stream): if self.cause == nil { self.stream = stream }
                case .failure(let failure): self.close(failure.cause)
                }
                self.changed.notify()
            }
        }
        try await changed.wait(until: deadline) { stream != nil || cause != nil }
        guard stream != nil else { throw ConnectionError(cause ?? "timed out while connecting") }
    }

    private nonisolated static func connect(
        _ address: Address, ip: String?, caFile: String?, handshakeTimeout: Double
    ) -> Result<Stream, ConnectionError> {
        var cause = [UInt8](repeating: 0, count: PARLEY_CAUSE_SIZE)
        let handshake = Int32((handshakeTimeout * 1_000).rounded(.up))
        guard let handle = parley_connect(address.url, ip, caFile, handshake, 5_000, &cause) else {
            return .failure(
                ConnectionError(String(decoding: cause.prefix { $0 != 0 }, as: UTF8.self)))
        }
        return .success(Stream(handle))
    }

    /// Closes the socket immediately. Pending reads and writes throw `ConnectionError(cause)`.
    func close(_ cause: String = "the connection was closed") {
        self.cause = self.cause ?? cause
        stream = nil
        changed.notify()
    }

    /// Makes the node end a wait. A response that it has already sent can still be read.
    func stopSending() {
        if let stream { shutdown(stream.socket, Int32(SHUT_WR)) }
    }

    /// False if the node has closed this idle connection, or has sent something.
    var isUsable: Bool { input.isEmpty && (try? readOnce()) == false }

    func write(_ bytes: [UInt8], until deadline: Double) async throws {
        var remaining = bytes[...]
        while !remaining.isEmpty {
            let count = try remaining.withUnsafeBytes {
                parley_write(try openStream().handle, $0.baseAddress, $0.count)
            }
            guard count != PARLEY_BROKEN else { throw ConnectionError("the connection broke") }
            if count > 0 {
                remaining = remaining.dropFirst(count)
            } else {
                guard now() < deadline else { throw ConnectionError("timed out while writing") }
                try await sleep(until: deadline, orFor: POLLOUT)
            }
        }
    }

    /// Appends to `input`. Returns false if nothing arrived before the deadline.
    func read(until deadline: Double) async throws -> Bool {
        // Yield, so that a busy socket cannot starve the others.
        try await changed.sleep(until: 0)
        while try !readOnce() {
            guard now() < deadline else { return false }
            try await sleep(until: deadline, orFor: POLLIN)
        }
        return true
    }

    private func readOnce() throws -> Bool {
        let count = parley_read(try openStream().handle, &Self.scratch, 65_536)
        if count == PARLEY_AGAIN { return false }
        guard count > 0 else {
            throw ConnectionError(count == 0 ? Self.ended : "the connection broke")
        }
        input += Self.scratch[..<count]
        transcript? += Self.scratch[..<count]
        return true
    }

    /// The cause that is reported after a clean end of the stream.
    static let ended = "the node closed the connection"

    private func sleep(until deadline: Double, orFor event: Int32) async throws {
        let socket = pollfd(fd: try openStream().socket, events: Int16(event), revents: 0)
        try await changed.sleep(until: deadline, orFor: socket) { stream == nil }
    }

    private func openStream() throws -> Stream {
        guard let stream else { throw ConnectionError(cause ?? "not connected") }
        return stream
    }
}
