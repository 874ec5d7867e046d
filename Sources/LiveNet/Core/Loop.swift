import CUV
import Glibc

/// The event loop: time, signals, one deadline, and the end of each turn.
///
/// ## Overview
/// Everything in this module runs on the thread that calls `run`, except for work with a thread of its
/// own (`startThread`) and what belongs to another loop. A turn is what libuv does between two waits for events. It ends with these steps,
/// in this order: the `onMail` handlers, `onDeadline` if the deadline has passed, the `onTurnEnd` handlers, a flush
/// of every stream that was written to. That happens after the events of a poll (`uv_check`) and once more before
/// the next (`uv_prepare`), because timers run in between.
///
/// ## Function
/// Handles are allocated by hand and freed in their close callbacks only. `shutDown` closes all of them,
/// runs the remaining callbacks and checks that libuv has no open handle left.
public final class Loop {
    /// The size in bytes of the read buffer that all streams share.
    static let readBufferSize = 64 * 1024

    let raw: UnsafeMutablePointer<uv_loop_t>
    let readBuffer: UnsafeMutablePointer<CChar>
    private let prepare: UnsafeMutablePointer<uv_prepare_t>
    private let check: UnsafeMutablePointer<uv_check_t>
    private let timer: UnsafeMutablePointer<uv_timer_t>
    private let async: UnsafeMutablePointer<uv_async_t>
    private var signals: [SignalHandle] = []
    private var isClosed = false

    /// Streams that were written to since their last flush.
    private var dirty: [Stream] = []
    private var flushing: [Stream] = []
    /// Empty buffers with capacity, lent to streams that have something to write. An idle stream has no buffer.
    private var spareBuffers: [[UInt8]] = []
    /// Compresses messages for all connections of the loop, so that none needs its own compressor.
    package private(set) lazy var deflate = MessageDeflate()

    private var deadline: Instant?
    private var armed: Instant?

    /// Called once, on the loop's thread, when the deadline has passed. Set the next deadline from inside.
    public var onDeadline: ((Instant) -> Void)?
    /// Called on the loop's thread after one or more calls of `Waker.wake`.
    private var wakeHandlers: [() -> Void] = []
    private var wakers = 0
    private var turnEndHandlers: [() -> Void] = []
    private var mailHandlers: [() -> Void] = []
    /// A mail handler has left something for another one of this loop.
    package var hasMail = false

    /// Makes a loop. From then on the process ignores SIGPIPE: a write to a closed connection returns an
    /// error and does not end the process.
    public init() {
        signal(SIGPIPE, SIG_IGN)
        raw = .allocate(capacity: 1)
        must(uv_loop_init(raw), "uv_loop_init")
        readBuffer = .allocate(capacity: Self.readBufferSize)
        prepare = .allocate(capacity: 1)
        check = .allocate(capacity: 1)
        timer = .allocate(capacity: 1)
        async = .allocate(capacity: 1)
        must(uv_prepare_init(raw, prepare), "uv_prepare_init")
        must(uv_check_init(raw, check), "uv_check_init")
        must(uv_timer_init(raw, timer), "uv_timer_init")
        must(uv_async_init(raw, async) { Loop.of($0!.pointee.loop).woken() }, "uv_async_init")
        raw.pointee.data = Unmanaged.passUnretained(self).toOpaque()
        for handle in innerHandles { handle.pointee.data = nil }
        must(uv_prepare_start(prepare) { Loop.of($0!.pointee.loop).endTurn() }, "uv_prepare_start")
        must(uv_check_start(check) { Loop.of($0!.pointee.loop).endTurn() }, "uv_check_start")
        // These four alone do not keep `run` going.
        for handle in innerHandles { uv_unref(handle) }
    }

    deinit {
        precondition(isClosed, "a loop was released before shutDown")
        readBuffer.deallocate()
        raw.deallocate()
    }

    /// Addresses, by `host:port`, that the resolver found after the connector had given up. The next connector
    /// to that host uses them: while a name server is silent, every lookup may take longer than its time limit.
    var lateHosts: [String: (at: Instant, addresses: [sockaddr_storage])] = [:]

    /// The monotonic clock, read now and not from the loop's cache. It also counts the time while the
    /// machine is suspended.
    public var now: Instant {
        var now = timespec()
        clock_gettime(CLOCK_BOOTTIME, &now)
        return Instant(nanoseconds: Int64(now.tv_sec) * 1_000_000_000 + Int64(now.tv_nsec))
    }

    /// The wall clock, for display.
    public var wallTime: WallTime { .now }

    /// Runs until `stop` is called or nothing is left to wait for.
    public func run() {
        precondition(!isClosed)
        uv_run(raw, UV_RUN_DEFAULT)
    }

    /// Runs one turn; waits for an event unless `waiting` is false.
    public func runOnce(waiting: Bool = true) {
        precondition(!isClosed)
        uv_run(raw, waiting ? UV_RUN_ONCE : UV_RUN_NOWAIT)
    }

    /// Makes `run` return after the current turn.
    public func stop() { uv_stop(raw) }

    /// Sets the time of the next `onDeadline`, or none; cheap enough to call after every event. A
    /// deadline in the past fires at the end of this turn or of the next one.
    public func setDeadline(_ deadline: Instant?) { self.deadline = deadline }

    /// Calls `handler` on the loop whenever the process gets this signal.
    public func onSignal(_ number: Int32, _ handler: @escaping () -> Void) {
        signals.append(SignalHandle(loop: self, number: number, handler: handler))
    }

    /// Adds a handler for wake-ups from other threads and returns the waker. `run` does not return while
    /// there is a waker.
    package func addWaker(_ handler: @escaping () -> Void) -> Waker {
        wakeHandlers.append(handler)
        wakers += 1
        uv_ref(asHandle(async))
        return Waker(async)
    }

    /// Call this once for each waker that is no longer used, so that `run` can return.
    package func retireWaker() {
        wakers -= 1
        if wakers == 0 { uv_unref(asHandle(async)) }
    }

    /// Calls `handler` at the end of each turn, before streams are flushed. It must be cheap.
    public func onTurnEnd(_ handler: @escaping () -> Void) { turnEndHandlers.append(handler) }

    /// Calls `handler` whenever the parts of a node hand each other what has gathered.
    package func onMail(_ handler: @escaping () -> Void) { mailHandlers.append(handler) }

    /// Calls the mail handlers until none has anything left for another one of this loop.
    package func exchangeMail() {
        repeat {
            hasMail = false
            for handler in mailHandlers { handler() }
        } while hasMail
    }

    /// Closes every handle, runs the loop until the last close callback, and frees it.
    ///
    /// Unsent bytes are lost: flush and close streams first where that matters. Close storage first. Call
    /// it once, and not from a callback.
    public func shutDown() {
        precondition(!isClosed, "a loop is shut down once")
        precondition(wakers == 0, "storage is closed before its loop is shut down")
        onDeadline = nil
        wakeHandlers = []
        turnEndHandlers = []
        mailHandlers = []
        uv_walk(
            raw,
            { handle, _ in
                guard uv_is_closing(handle) == 0, let owner = handle!.pointee.data else { return }
                Unmanaged<Handle>.fromOpaque(owner).takeUnretainedValue().close()
            }, nil)
        // Owners may close more handles from their close callbacks, so the loop's own go last.
        while uv_run(raw, UV_RUN_NOWAIT) != 0 || hasOwners {
            uv_run(raw, UV_RUN_ONCE)
        }
        for handle in innerHandles {
            uv_close(handle) { UnsafeMutableRawPointer($0!).deallocate() }
        }
        while uv_run(raw, UV_RUN_DEFAULT) != 0 {}
        let status = uv_loop_close(raw)
        precondition(status == 0, "the loop still has open handles")
        isClosed = true
    }

    // MARK: - Turns

    private func endTurn() {
        // A flush may report a backlog, and the stream's handler may write again: hence rounds. More than
        // a few would starve the sockets, so the rest waits for the next turn.
        var rounds = 0
        repeat {
            exchangeMail()
            // Run the deadline handler once per turn, so that sockets are not starved.
            if rounds == 0, let deadline, now >= deadline {
                self.deadline = nil
                onDeadline?(now)
                exchangeMail()
            }
            for handler in turnEndHandlers { handler() }
            if dirty.isEmpty { break }
            flushDirty()
            rounds += 1
        } while rounds < 8
        if rounds == 8 { uv_async_send(async) }
        armTimer()
    }

    private func flushDirty() {
        swap(&dirty, &flushing)
        for stream in flushing { stream.flush() }
        flushing.removeAll(keepingCapacity: true)
    }

    private func armTimer() {
        guard deadline != armed else { return }
        armed = deadline
        guard let deadline else {
            uv_timer_stop(timer)
            return
        }
        // Timers count milliseconds of the loop's cached time; rounding up keeps them from firing
        // before the deadline.
        let left = deadline.nanoseconds - now.nanoseconds
        let due = (Int64(bitPattern: uv_hrtime()) + left + 999_999) / 1_000_000
        let wait = max(0, due - Int64(bitPattern: uv_now(raw)))
        uv_timer_start(timer, { Loop.of($0!.pointee.loop).timerFired() }, UInt64(wait), 0)
    }

    private func timerFired() {
        // This callback only ends the wait: `endTurn` compares the deadline with the clock.
        armed = nil
    }

    private func woken() {
        for handler in wakeHandlers { handler() }
    }

    func addDirty(_ stream: Stream) { dirty.append(stream) }

    func takeBuffer() -> [UInt8] { spareBuffers.popLast() ?? [] }

    func giveBack(_ buffer: inout [UInt8]) {
        // One burst must not pin its memory for ever.
        if buffer.capacity <= 64 * 1024 && spareBuffers.count < 64 {
            buffer.removeAll(keepingCapacity: true)
            spareBuffers.append(buffer)
        }
        buffer = []
    }

    private var innerHandles: [UnsafeMutablePointer<uv_handle_t>] {
        [asHandle(prepare), asHandle(check), asHandle(timer), asHandle(async)]
    }

    /// True while any handle but the loop's own is not closed.
    private var hasOwners: Bool {
        var count = 0
        withUnsafeMutablePointer(to: &count) {
            uv_walk(
                raw,
                { handle, count in
                    if handle!.pointee.data != nil {
                        count!.assumingMemoryBound(to: Int.self).pointee += 1
                    }
                }, $0)
        }
        return count > 0
    }

    static func of(_ raw: UnsafeMutablePointer<uv_loop_t>) -> Loop {
        Unmanaged<Loop>.fromOpaque(raw.pointee.data).takeUnretainedValue()
    }
}

/// Wakes a loop from another thread; wake-ups that come close together count as one.
package struct Waker: @unchecked Sendable {
    // uv_async_send is the one libuv function that any thread may call.
    private let async: UnsafeMutablePointer<uv_async_t>

    init(_ async: UnsafeMutablePointer<uv_async_t>) { self.async = async }

    package func wake() { uv_async_send(async) }
}
