import LiveCodecs

/// Why a stream closed.
public enum StreamEnd: Equatable, Sendable, CustomStringConvertible {
    /// This side closed it, immediately or after flushing.
    case closedLocally
    /// The peer did not close its half of the connection in time.
    case lingerTimedOut
    /// Reading or writing failed; a libuv error code such as `UV_ECONNRESET`.
    case failed(Int32)
    /// The TLS handshake failed, or a later TLS record was invalid.
    case tlsFailed(TLSError)

    public var description: String {
        switch self {
        case .closedLocally: "closed locally"
        case .lingerTimedOut: "the other side did not close in time"
        case .failed(let code): uvErrorMessage(code)
        case .tlsFailed(let error): error.description
        }
    }
}

/// Receives the events of one stream. Called only on the loop's thread.
public protocol StreamHandler: AnyObject {
    /// Bytes arrived. The buffer belongs to the loop and is valid only during the call.
    func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer)
    /// The peer has shut down its sending side. This side may still send.
    func streamReachedEnd(_ stream: Stream)
    /// `bytes` bytes are still unsent. Called after each flush that leaves a backlog, and once with
    /// 0 when the backlog has drained.
    func stream(_ stream: Stream, backlog bytes: Int)
    /// The last call: the stream is closed.
    func stream(_ stream: Stream, closed end: StreamEnd)
    /// Called after every flush, which may have changed the memory that the stream holds.
    func streamDidFlush(_ stream: Stream)
}

extension StreamHandler {
    public func stream(_ stream: Stream, backlog bytes: Int) {}
    public func streamDidFlush(_ stream: Stream) {}
}
