import LiveCodecs
import ParleyKernel
import ParleyWeb
import CUV
import Glibc

/// A connection in transit between two loops.
package struct Socket {
    fileprivate let descriptor: Int32
    fileprivate let tls: TLSSession?
}

/// One TCP connection.
///
/// ## Overview
/// All streams of a loop read into one shared buffer. Writes are buffered until the loop iteration
/// ends; then one system call sends as much as the kernel accepts. The rest stays in the stream as
/// its backlog. The stream does not limit the backlog: it reports the size, and the handler
/// decides.
///
/// ## Function
/// Short writes are copied into one buffer, which is borrowed from the loop while there is
/// something to send. A long payload is kept by reference, so that fanning it out to many streams
/// copies nothing. When the socket's send buffer is full, libuv gets a small copy of the next bytes
/// (the head) and waits until the socket accepts them; then the stream tries to send the rest. That
/// way no pointer into an array outlives the call that borrows it.
///
/// The stream retains its handler until it has called `stream(_:closed:)`.
public final class Stream: Handle {
    /// Payloads of at least this length are kept by reference instead of being copied. Measured:
    /// below it, the copy costs less than the reference counting and the longer system call.
    package static let sharedPayloadLength = 2048
    /// The maximum number of bytes copied for libuv when the send buffer is full.
    private static let headLength = 4096
    /// The maximum number of bytes of long payloads that are encrypted at a time.
    private static let encryptionChunkLength = 64 << 10
    /// The maximum number of parts in one system call.
    private static let maximumParts = 64

    /// A queued run of bytes.
    private struct Part {
        var bytes: [UInt8]
        var sent = 0
        /// True if the buffer is borrowed from the loop and must be returned.
        var isBorrowed = false
        /// Set if other streams may send the same bytes. `ticket` is set once this stream has
        /// claimed them.
        var shared: SharedPayload?
        var ticket: Int?
        var count: Int { bytes.count - sent }
        /// The memory that the part occupies until its last byte is sent, excluding shared bytes.
        var exclusiveBytes: Int { MemoryLayout<Part>.stride + (shared == nil ? bytes.capacity : 0) }
    }

    private let tcp: UnsafeMutablePointer<uv_tcp_t>
    private var handler: (any StreamHandler)?
    /// Accumulates short writes.
    private var tail: [UInt8] = []
    /// Bytes to send before `tail`, oldest first. Empty unless a long payload was written, the
    /// stream uses TLS or the send buffer is full.
    private var parts: [Part] = []
    private var partBytes = 0
    /// The length of the copy that libuv is sending; 0 if there is none.
    private var headInFlight = 0
    var isDirty = false
    package var flushState = FlushState()
    private var isReading = false
    private var reportedBacklog = false
    private var isClosing = false
    private var isShutDown = false
    private var isLingering = false
    private var sawEndOfStream = false
    private var linger: Timer?
    /// The TLS session; nil while the connection is not encrypted.
    private var tls: TLSSession?
    /// Bytes to encrypt next.
    private var plaintext: [UInt8] = []
    /// Payloads to encrypt after `plaintext`. Each stream needs its own encrypted copy of a long
    /// payload, so it is encrypted incrementally, as the socket accepts the bytes.
    private var deferredParts: [Part] = []
    private var deferredBytes = 0
    /// The memory of `parts` and `deferredParts`, including the shared payloads that this stream
    /// pays for.
    private var retainedBytes = 0
    /// The number of those parts that have a shared payload but no ticket yet.
    private var unclaimed = 0
    /// The server's certificate. Cleared once the first byte has shown whether the client uses TLS.
    package var certificate: TLSContext?
    private var end = StreamEnd.closedLocally

    /// Creates an unconnected stream.
    override init(loop: Loop) {
        tcp = .allocate(capacity: 1)
        super.init(loop: loop)
        requireSuccess(uv_tcp_init(loop.raw, tcp), "uv_tcp_init")
        adopt(tcp)
    }

    /// Adopts a connection that another stream has released.
    package convenience init(loop: Loop, _ socket: Socket) {
        self.init(loop: loop)
        tls = socket.tls
        requireSuccess(uv_tcp_open(tcp, socket.descriptor), "uv_tcp_open")
    }

    /// True if the peer has closed or reset its end, even if bytes before that are still unread.
    package var hasPeerClosed: Bool {
        var request = pollfd(fd: -1, events: Int16(PARLEY_POLLRDHUP), revents: 0)
        guard !isClosed, uv_fileno(asHandle(tcp), &request.fd) == 0 else { return true }
        return poll(&request, 1, 0) > 0
    }

    /// Closes the stream but keeps its connection open. The handler gets no more calls. Returns nil
    /// and drops the connection if the queued bytes cannot be sent immediately or no descriptor is
    /// available.
    package func release() -> Socket? {
        handler = nil
        flush()
        defer { close() }
        var original: uv_os_fd_t = -1
        guard !isClosed, backlog == 0, uv_fileno(asHandle(tcp), &original) == 0 else { return nil }
        let descriptor = fcntl(original, F_DUPFD_CLOEXEC, 0)
        return descriptor < 0 ? nil : Socket(descriptor: descriptor, tls: tls)
    }

    var rawTCP: UnsafeMutablePointer<uv_tcp_t> { tcp }
    var rawStream: UnsafeMutablePointer<uv_stream_t> {
        UnsafeMutableRawPointer(tcp).assumingMemoryBound(to: uv_stream_t.self)
    }

    /// Sets the handler and starts reading.
    public func start(_ handler: any StreamHandler) {
        self.handler = handler
        resumeReading()
    }

    /// Queued bytes that the kernel has not accepted yet.
    public var backlog: Int {
        partBytes + tail.count + headInFlight + plaintext.count + deferredBytes
    }

    /// The memory that unsent bytes occupy. A shared payload counts for only one of its streams.
    package var heldBytes: Int { retainedBytes + tail.count + headInFlight + plaintext.count }
    /// True if the peer has a loopback address. Only the first use takes a system call.
    package private(set) lazy var isLoopback =
        peerAddress.flatMap { Endpoint($0) }?.isLoopback == true
    /// True if its bytes cross a network unencrypted.
    package var isExposed: Bool { tls == nil && !isLoopback }

    /// The memory of the TLS session, if there is one.
    package var sessionBytes: Int { tls?.heldBytes ?? 0 }
    /// True while the socket's send buffer is full.
    package var isStalled: Bool { headInFlight > 0 }

    /// Starts TLS as the client; call it right after connecting.
    public func encrypt(_ context: TLSContext, host: String) {
        tls = TLSSession(context, host: host)
        markDirty()
    }

    // MARK: - Reading

    /// Stops reading. TCP flow control then slows down the peer.
    public func pauseReading() {
        guard isReading, !isClosed else { return }
        isReading = false
        uv_read_stop(rawStream)
    }

    public func resumeReading() {
        guard !isReading, !isClosed, !sawEndOfStream else { return }
        isReading = true
        let status = uv_read_start(
            rawStream,
            { handle, _, buffer in
                let loop = Loop.of(handle!.pointee.loop)
                buffer!.pointee = uv_buf_init(loop.readBuffer, UInt32(Loop.readBufferSize))
            },
            { raw, count, _ in Stream.owner(of: raw).onRead(count) })
        if status != 0 { fail(status) }
    }

    private func onRead(_ count: Int) {
        if count > 0 {
            guard !isLingering else { return }
            let bytes = UnsafeRawBufferPointer(start: loop.readBuffer, count: count)
            if let certificate {
                if TLSSession.isHandshakeStart(bytes[0]) { tls = TLSSession(certificate) }
                self.certificate = nil
            }
            guard let tls else {
                handler?.stream(self, received: bytes)
                return
            }
            onEncrypted(bytes, tls)
        } else if count == Int(UV_EOF.rawValue) {
            onEnd()
        } else if count < 0 {
            fail(Int32(count))
        }
    }

    private func onEnd() {
        isReading = false
        sawEndOfStream = true
        uv_read_stop(rawStream)
        if isLingering {
            if isShutDown { finish(.closedLocally) }
        } else {
            handler?.streamReachedEnd(self)
        }
    }

    private func onEncrypted(_ bytes: UnsafeRawBufferPointer, _ tls: TLSSession) {
        do throws(TLSError) {
            let plaintext = try tls.open(bytes)
            markDirty()
            plaintext.withUnsafeBytes { if !$0.isEmpty { handler?.stream(self, received: $0) } }
            // A released stream must no longer touch the session.
            if !isClosed, !sawEndOfStream, tls.hasEnded { onEnd() }
        } catch {
            // Send the TLS alert, which gives the peer the reason.
            flush()
            close()
            end = .tlsFailed(error)
        }
    }

    // MARK: - Writing

    /// Queues bytes to be sent at the end of the loop iteration. Ignored once the stream is
    /// closing.
    public func write(_ bytes: [UInt8]) {
        guard mayWrite, !bytes.isEmpty else { return }
        if tls != nil {
            if deferredParts.isEmpty, bytes.count < Self.sharedPayloadLength {
                plaintext += bytes
            } else {
                appendDeferred(Part(bytes: bytes))
            }
        } else if bytes.count >= Self.sharedPayloadLength {
            queueTail()
            append(Part(bytes: bytes))
        } else {
            borrowTail()
            tail.append(bytes: bytes)
        }
        markDirty()
    }

    /// Like `write`, for an array that nothing else keeps, such as one from `Loop.takeBuffer`.
    package func write(adopting bytes: [UInt8]) {
        guard mayWrite, tls == nil, tail.isEmpty, 1..<Self.sharedPayloadLength ~= bytes.count
        else { return write(bytes) }
        tail = bytes
        markDirty()
    }

    /// Queues bytes that other streams may also send. They count toward `heldBytes` after the next
    /// flush or `claimShared`.
    package func write(shared payload: SharedPayload) {
        guard mayWrite, payload.bytes.count >= Self.sharedPayloadLength else {
            return write(payload.bytes)
        }
        let part = Part(bytes: payload.bytes, shared: payload)
        unclaimed += 1
        if tls != nil {
            appendDeferred(part)
        } else {
            queueTail()
            append(part)
        }
        markDirty()
    }

    /// Lets `body` append directly to the stream's buffer, which saves a copy. `body` is not called
    /// once the stream is closing.
    public func write(_ body: (inout [UInt8]) -> Void) {
        guard mayWrite else { return }
        if tls != nil {
            guard !deferredParts.isEmpty else {
                body(&plaintext)
                return markDirty()
            }
            var bytes: [UInt8] = []
            body(&bytes)
            appendDeferred(Part(bytes: bytes))
        } else {
            borrowTail()
            body(&tail)
        }
        markDirty()
    }

    private var mayWrite: Bool { !isClosed && !isClosing }

    private func appendDeferred(_ part: Part) {
        deferredParts.append(part)
        deferredBytes += part.count
        retainedBytes += part.exclusiveBytes
    }

    private func append(_ part: Part) {
        parts.append(part)
        partBytes += part.count
        retainedBytes += part.exclusiveBytes
    }

    /// Stops counting a part that is about to be removed.
    private func uncharge(_ part: Part) {
        retainedBytes -= part.exclusiveBytes
        guard let shared = part.shared else { return }
        if let ticket = part.ticket { shared.release(ticket) } else { unclaimed -= 1 }
    }

    /// Claims the shared payloads that are still queued. Most are sent by the first flush and never
    /// claimed.
    package func claimShared() {
        func claim(_ queue: inout [Part]) {
            for index in queue.indices.reversed() {
                guard unclaimed > 0 else { return }
                guard let shared = queue[index].shared, queue[index].ticket == nil else { continue }
                queue[index].ticket = shared.claim(by: self)
                unclaimed -= 1
            }
        }
        claim(&deferredParts)
        claim(&parts)
    }

    /// Starts counting a shared payload, or stops if `bytes` is negative.
    func charge(_ bytes: Int) {
        retainedBytes += bytes
        // The flush notifies the handler.
        if bytes > 0, !isClosed { markDirty() }
    }

    /// Moves the next chunk from `deferredParts` to `plaintext`. Returns false if earlier bytes are
    /// still unsent.
    private func takeDeferred() -> Bool {
        guard headInFlight == 0, plaintext.isEmpty else { return false }
        var done = 0
        while done < deferredParts.count, plaintext.count < Self.encryptionChunkLength {
            let part = deferredParts[done]
            let end = part.sent + min(part.count, Self.encryptionChunkLength - plaintext.count)
            plaintext += part.bytes[part.sent..<end]
            deferredParts[done].sent = end
            if end == part.bytes.count { done += 1 }
        }
        deferredBytes -= plaintext.count
        for index in 0..<done { uncharge(deferredParts[index]) }
        deferredParts.removeFirst(done)
        if deferredParts.isEmpty { deferredParts = [] }
        return true
    }

    private func borrowTail() {
        // Growing would copy the tail, and make it too large for the loop to reuse.
        if tail.capacity > 32 << 10, tail.capacity - tail.count < Self.sharedPayloadLength {
            queueTail()
        }
        if tail.capacity == 0 { tail = loop.takeBuffer() }
    }

    private func queueTail() {
        guard !tail.isEmpty else { return }
        append(Part(bytes: tail, isBorrowed: true))
        tail = []
    }

    /// Reports the backlog after the next flush, even if it is 0.
    public func reportFlush() {
        reportedBacklog = true
        // While libuv is sending the head there is nothing to flush; `onHeadSent` schedules the
        // flush.
        if headInFlight == 0 { markDirty() }
    }

    private func markDirty() {
        guard !isDirty else { return }
        isDirty = true
        loop.addDirty(self)
    }

    /// Sends as much as the kernel accepts. Called by the loop at the end of an iteration.
    package func flush() {
        isDirty = false
        guard !isClosed else { return }
        repeat {
            if let tls { seal(tls) }
            if headInFlight == 0 && partBytes + tail.count > 0 {
                let status = parts.isEmpty ? sendTail() : sendParts()
                if status < 0 {
                    fail(status)
                    return
                }
            }
        } while !deferredParts.isEmpty && takeDeferred()
        if tls?.hasFailed == true { return fail(UV_EPROTO.rawValue) }
        if unclaimed > 0 { claimShared() }
        let backlog = backlog
        flushState.didFlush(backlog: backlog)
        if backlog > 0 || reportedBacklog {
            reportedBacklog = backlog > 0
            handler?.stream(self, backlog: backlog)
        }
        handler?.streamDidFlush(self)
        // Check again: the handler may have written more in the calls above, or closed the stream.
        if isClosing && !isClosed && self.backlog == 0 { shutDownWriting() }
    }

    private func seal(_ tls: TLSSession) {
        tls.seal(&plaintext)
        if isClosing, plaintext.isEmpty, deferredParts.isEmpty { tls.end() }
        let sealed = tls.output
        if !sealed.isEmpty { append(Part(bytes: sealed)) }
    }

    /// The fast path: one buffer, sent completely by one system call.
    private func sendTail() -> Int32 {
        let written = tail.withUnsafeMutableBytes { bytes in
            var buffer = uv_buf_init(
                bytes.baseAddress!.assumingMemoryBound(to: CChar.self), UInt32(bytes.count))
            return uv_try_write(rawStream, &buffer, 1)
        }
        if written == tail.count {
            loop.returnBuffer(&tail)
            return 0
        }
        if written < 0 && written != UV_EAGAIN.rawValue { return written }
        let sent = max(0, Int(written))
        queueTail()
        parts[0].sent = sent
        partBytes -= sent
        return waitUntilWritable()
    }

    private func sendParts() -> Int32 {
        queueTail()
        while partBytes > 0 {
            let partCount = min(parts.count, Self.maximumParts)
            let written = withUnsafeTemporaryAllocation(of: uv_buf_t.self, capacity: partCount) {
                sendParts(partCount, buffers: $0, at: 0)
            }
            if written < 0 && written != UV_EAGAIN.rawValue { return written }
            if written <= 0 { return waitUntilWritable() }
            dropSent(Int(written))
        }
        return 0
    }

    /// Borrows one part per level of recursion, so that all pointers are valid during the system
    /// call.
    private func sendParts(
        _ partCount: Int, buffers: UnsafeMutableBufferPointer<uv_buf_t>, at position: Int
    ) -> Int32 {
        if position == partCount {
            return uv_try_write(rawStream, buffers.baseAddress, UInt32(partCount))
        }
        let part = parts[position]
        return part.bytes.withUnsafeBytes { bytes in
            let start = UnsafeMutableRawPointer(mutating: bytes.baseAddress! + part.sent)
            buffers[position] = uv_buf_init(
                start.assumingMemoryBound(to: CChar.self), UInt32(part.count))
            return sendParts(partCount, buffers: buffers, at: position + 1)
        }
    }

    private func dropSent(_ sent: Int) {
        partBytes -= sent
        var remaining = sent
        var done = 0
        while remaining > 0 {
            let count = parts[done].count
            if remaining < count {
                parts[done].sent += remaining
                break
            }
            remaining -= count
            done += 1
        }
        for position in 0..<done {
            uncharge(parts[position])
            if parts[position].isBorrowed { loop.returnBuffer(&parts[position].bytes) }
        }
        parts.removeFirst(done)
        if parts.isEmpty { parts = [] }
    }

    /// Gives libuv a copy of the next bytes, which it sends when the socket becomes writable.
    private func waitUntilWritable() -> Int32 {
        let part = parts[0]
        let count = min(part.count, Self.headLength)
        let size = MemoryLayout<uv_write_t>.stride
        let memory = UnsafeMutableRawPointer.allocate(byteCount: size + count, alignment: 16)
        let request = memory.bindMemory(to: uv_write_t.self, capacity: 1)
        let copy = (memory + size).bindMemory(to: CChar.self, capacity: count)
        part.bytes.withUnsafeBytes {
            (memory + size).copyMemory(from: $0.baseAddress! + part.sent, byteCount: count)
        }
        var buffer = uv_buf_init(copy, UInt32(count))
        let status = uv_write(request, rawStream, &buffer, 1) { request, status in
            let stream = Stream.owner(of: request!.pointee.handle)
            UnsafeMutableRawPointer(request!).deallocate()
            stream.onHeadSent(status)
        }
        guard status == 0 else {
            memory.deallocate()
            return status
        }
        headInFlight = count
        dropSent(count)
        return 0
    }

    private func onHeadSent(_ status: Int32) {
        headInFlight = 0
        guard !isClosed else { return }
        guard status == 0 else {
            fail(status)
            return
        }
        // The flush at the end of this iteration sends the rest.
        markDirty()
    }

    // MARK: - Closing

    /// Sends what is queued, then shuts down the sending side. Reading continues.
    public func endWriting() {
        guard mayWrite else { return }
        isClosing = true
        flushState.addReply()
        markDirty()
    }

    /// Sends what is queued, shuts down the sending side, waits for the peer to do the same, then
    /// closes.
    ///
    /// Closing immediately while the peer is still sending would make the kernel reset the
    /// connection, and the last bytes could be lost (RFC 1122, section 4.2.2.13). Bytes that arrive
    /// in the meantime are discarded. The wait times out after `milliseconds`. A slow reader gets
    /// more time: the stream stays open until the backlog has not shrunk for `stallTimeout`.
    public func closeAfterFlush(within milliseconds: Int64 = 2000, stallTimeout: Interval = .zero) {
        guard !isClosed, !isLingering else { return }
        isLingering = true
        linger = Timer(loop: loop)
        awaitPeerClose(
            milliseconds, stallTimeout, previousBacklog: backlog, lastProgressAt: loop.now)
        if isShutDown && sawEndOfStream {
            finish(.closedLocally)
            return
        }
        endWriting()
        resumeReading()
    }

    private func awaitPeerClose(
        _ milliseconds: Int64, _ stallTimeout: Interval, previousBacklog: Int,
        lastProgressAt: Instant
    ) {
        linger?.start(milliseconds: milliseconds) { [unowned self] in
            let lastProgressAt = backlog < previousBacklog ? loop.now : lastProgressAt
            guard previousBacklog > 0, loop.now - lastProgressAt < stallTimeout else {
                return finish(.lingerTimedOut)
            }
            awaitPeerClose(
                milliseconds, stallTimeout, previousBacklog: backlog, lastProgressAt: lastProgressAt
            )
        }
    }

    /// Closes immediately and drops what is queued.
    public override func close() {
        linger?.close()
        linger = nil
        super.close()
    }

    private func shutDownWriting() {
        guard !isShutDown else { return }
        isShutDown = true
        let request = UnsafeMutablePointer<uv_shutdown_t>.allocate(capacity: 1)
        let status = uv_shutdown(request, rawStream) { request, status in
            let stream = Stream.owner(of: request!.pointee.handle)
            request!.deallocate()
            guard !stream.isClosed else { return }
            if status != 0 {
                stream.fail(status)
            } else if stream.isLingering && stream.sawEndOfStream {
                stream.finish(.closedLocally)
            }
        }
        if status != 0 {
            request.deallocate()
            fail(status)
        }
    }

    private func finish(_ end: StreamEnd) {
        guard !isClosed else { return }
        self.end = end
        close()
    }

    private func fail(_ code: Int32) { finish(.failed(code)) }

    /// Closes immediately, and frees the queued bytes now rather than in a later iteration.
    package func discard() {
        close()
        for part in parts + deferredParts { uncharge(part) }
        parts = []
        deferredParts = []
        tail = []
        plaintext = []
        partBytes = 0
        deferredBytes = 0
    }

    override func didClose() {
        discard()
        handler.take()?.stream(self, closed: end)
    }

    // MARK: - The socket

    /// Turns off Nagle's algorithm and turns on keep-alive. Errors are ignored: they mean that the
    /// connection is already broken.
    func configure() {
        uv_tcp_nodelay(tcp, 1)
        uv_tcp_keepalive(tcp, 1, 60)
    }

    /// The peer's address, such as `127.0.0.1:8080`; `nil` once the connection is gone.
    public var peerAddress: String? {
        guard !isClosed else { return nil }
        return SocketAddress.text { uv_tcp_getpeername(tcp, $0, $1) }
    }

    package var localAddress: String? {
        guard !isClosed else { return nil }
        return SocketAddress.text { uv_tcp_getsockname(tcp, $0, $1) }
    }
}
