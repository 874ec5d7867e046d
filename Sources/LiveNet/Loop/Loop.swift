import LiveCodecs
import ParleyKernel
import ParleyWeb
import CUV
import Glibc

/// The event loop: a clock, signals, one deadline, and hooks at the end of each iteration.
///
/// ## Overview
/// Everything in this module runs on the thread that calls `run`, except for work that has its own
/// thread (`startThread`) or belongs to another loop. An iteration is what libuv does between two
/// waits for events. It ends with these steps, in order:
///
/// 1. the `onMessageExchange` handlers
/// 2. `onDeadline`, if the deadline has passed
/// 3. the `onIterationEnd` handlers
/// 4. a flush of every stream that was written to
///
/// They run after the events of a poll (`uv_check`) and again before the next poll (`uv_prepare`),
/// because timers run in between.
///
/// A timeout must not expire while what it waits for is already in a socket or a mailbox. So a loop
/// that has not polled for a while polls once more before it fires the deadline or a `Timer`.
///
/// ## Function
/// Handles are allocated manually and freed only in their close callbacks. `shutDown` closes all of
/// them, runs the remaining callbacks and checks that libuv has no open handle left.
public final class Loop {
    /// The size in bytes of the read buffer that all streams share.
    static let readBufferSize = 64 * 1024

    let raw: UnsafeMutablePointer<uv_loop_t>
    let readBuffer: UnsafeMutablePointer<CChar>
    private let prepare: UnsafeMutablePointer<uv_prepare_t>
    private let check: UnsafeMutablePointer<uv_check_t>
    private let timer: UnsafeMutablePointer<uv_timer_t>
    private let async: UnsafeMutablePointer<uv_async_t>
    private var isClosed = false

    /// Streams that were written to since their last flush.
    private var dirty: [Stream] = []
    private var flushing: [Stream] = []
    private var flushQueue = FlushQueue<Stream>()
    /// A pool of empty buffers for streams that have something to write. An idle stream holds no
    /// buffer.
    private var spareBuffers: [[UInt8]] = []
    /// Compresses messages for all connections of the loop, so that none needs its own compressor.
    package private(set) lazy var deflate = MessageDeflate()

    private var deadline: Instant?
    private var armedDeadline: Instant?
    private var deadlineDeferredAt: Instant?
    private var pollBeganAt = Instant.zero
    /// All input that arrived before this time has been handled.
    private var polledThrough = Instant.zero
    /// Ordinary load must stay below this, because the deadline also flushes the log.
    private static let maxInputAge = Interval.milliseconds(500)

    /// Called once, on the loop's thread, when the deadline has passed. The handler may set the
    /// next deadline.
    public var onDeadline: ((Instant) -> Void)?
    /// Called on the loop's thread after one or more calls of `Waker.wake`.
    private var wakeHandlers: [() -> Void] = []
    private var wakers = 0
    private var iterationEndHandlers: [() -> Void] = []
    private var exchangeHandlers: [() -> Void] = []
    /// Set when an exchange handler has posted messages for another handler on this loop.
    package var hasPendingMessages = false

    /// Creates a loop and makes the process ignore SIGPIPE, so that a write to a closed connection
    /// returns an error instead of killing the process.
    public init() {
        signal(SIGPIPE, SIG_IGN)
        raw = .allocate(capacity: 1)
        requireSuccess(uv_loop_init(raw), "uv_loop_init")
        readBuffer = .allocate(capacity: Self.readBufferSize)
        prepare = .allocate(capacity: 1)
        check = .allocate(capacity: 1)
        timer = .allocate(capacity: 1)
        async = .allocate(capacity: 1)
        requireSuccess(uv_prepare_init(raw, prepare), "uv_prepare_init")
        requireSuccess(uv_check_init(raw, check), "uv_check_init")
        requireSuccess(uv_timer_init(raw, timer), "uv_timer_init")
        requireSuccess(
            uv_async_init(raw, async) { Loop.of($0!.pointee.loop).onWake() }, "uv_async_init")
        raw.pointee.data = Unmanaged.passUnretained(self).toOpaque()
        for handle in internalHandles { handle.pointee.data = nil }
        requireSuccess(
            uv_prepare_start(prepare) { Loop.of($0!.pointee.loop).beforePoll() },
            "uv_prepare_start")
        requireSuccess(
            uv_check_start(check) { Loop.of($0!.pointee.loop).afterPoll() }, "uv_check_start")
        // These four handles alone must not keep `run` from returning.
        for handle in internalHandles { uv_unref(handle) }
        polledThrough = now
    }

    deinit {
        precondition(isClosed, "a loop was released before shutDown")
        readBuffer.deallocate()
        raw.deallocate()
    }

    /// DNS results, by `host:port`, that arrived after their connector timed out or was canceled.
    /// The next connector to that host uses them: while a name server is unresponsive, every lookup
    /// may exceed its timeout.
    var lateLookups: [String: (at: Instant, addresses: [sockaddr_storage])] = [:]

    /// The current monotonic time, not libuv's cached time. It keeps advancing while the machine is
    /// suspended.
    public var now: Instant { readClock(CLOCK_BOOTTIME) }
    /// A clock that advances only while the calling thread runs.
    package var cpuTime: Instant { readClock(CLOCK_THREAD_CPUTIME_ID) }

    /// The wall clock, for display.
    public var wallTime: WallTime { .now }

    /// Runs until `stop` is called or nothing is left to wait for.
    public func run() {
        precondition(!isClosed)
        uv_run(raw, UV_RUN_DEFAULT)
    }

    /// Runs one iteration. Blocks for an event unless `waiting` is false.
    public func runOnce(waiting: Bool = true) {
        precondition(!isClosed)
        uv_run(raw, waiting ? UV_RUN_ONCE : UV_RUN_NOWAIT)
    }

    /// Makes `run` return after the current iteration.
    public func stop() { uv_stop(raw) }

    /// Sets or clears the time of the next `onDeadline`. Cheap enough to call after every event. A
    /// deadline in the past fires at the end of this iteration or the next.
    public func setDeadline(_ deadline: Instant?) { self.deadline = deadline }

    /// Calls `handler` on the loop's thread whenever the process receives this signal.
    public func onSignal(_ number: Int32, _ handler: @escaping () -> Void) {
        _ = SignalHandle(loop: self, number: number, handler: handler)
    }

    /// Adds a handler for wake-ups from other threads and returns the waker. `run` does not return
    /// while there is a waker.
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

    /// Calls `handler` at the end of each iteration, before streams are flushed. It must be cheap.
    /// `shutDown` releases it. Avoid weak captures: they slow every retain of their target.
    public func onIterationEnd(_ handler: @escaping () -> Void) {
        iterationEndHandlers.append(handler)
    }

    /// Calls `handler` whenever the node and its client loops exchange their batched messages.
    package func onMessageExchange(_ handler: @escaping () -> Void) {
        exchangeHandlers.append(handler)
    }

    /// Calls the exchange handlers until none has pending messages for another handler on this
    /// loop.
    package func exchangeMessages() {
        repeat {
            hasPendingMessages = false
            for handler in exchangeHandlers { handler() }
        } while hasPendingMessages
    }

    /// Closes every handle, runs the loop until the last close callback, and frees it.
    ///
    /// Unsent bytes are lost, so flush and close streams first if that matters. Close storage
    /// first. Call it once, and not from a callback.
    public func shutDown() {
        precondition(!isClosed, "the loop is already shut down")
        precondition(wakers == 0, "storage must be closed before its loop is shut down")
        onDeadline = nil
        wakeHandlers = []
        iterationEndHandlers = []
        exchangeHandlers = []
        uv_walk(
            raw,
            { handle, _ in
                guard uv_is_closing(handle) == 0, let owner = handle!.pointee.data else { return }
                Unmanaged<Handle>.fromOpaque(owner).takeUnretainedValue().close()
            }, nil)
        // Owners may close more handles from their close callbacks, so the internal handles go
        // last.
        while uv_run(raw, UV_RUN_NOWAIT) != 0 || hasOpenHandles {
            uv_run(raw, UV_RUN_ONCE)
        }
        for handle in internalHandles {
            uv_close(handle) { UnsafeMutableRawPointer($0!).deallocate() }
        }
        while uv_run(raw, UV_RUN_DEFAULT) != 0 {}
        let status = uv_loop_close(raw)
        precondition(status == 0, "the loop still has open handles")
        isClosed = true
    }

    // MARK: - Iterations

    private func beforePoll() {
        endIteration()
        pollBeganAt = now
    }

    private func afterPoll() {
        polledThrough = pollBeganAt
        endIteration()
    }

    /// True if a timeout that is due must wait for the next poll. It waits for only one, which
    /// `deferredAt` keeps track of.
    func defersTimeout(_ deferredAt: inout Instant?) -> Bool {
        if let time = deferredAt {
            if polledThrough >= time { deferredAt = nil }
        } else if now - polledThrough > Self.maxInputAge {
            deferredAt = now
        }
        return deferredAt != nil
    }

    private func isDeadlineDue() -> Bool {
        if let deadline, now >= deadline { return !defersTimeout(&deadlineDeferredAt) }
        deadlineDeferredAt = nil
        return false
    }

    private func endIteration() {
        // A flush may report a backlog, and the stream's handler may then write again, so this
        // takes several rounds. Too many would starve the sockets; the rest waits for the next
        // iteration.
        var rounds = 0
        if !flushQueue.isEmpty {
            for stream in flushQueue.nextSlice(backlog: { $0.backlog }) { stream.flush() }
        }
        repeat {
            exchangeMessages()
            // Run the deadline handler only in the first round, so that sockets are not starved.
            if rounds == 0, isDeadlineDue() {
                deadline = nil
                onDeadline?(now)
                exchangeMessages()
            }
            for handler in iterationEndHandlers { handler() }
            if dirty.isEmpty { break }
            flushDirty()
            rounds += 1
        } while rounds < 8
        if rounds == 8 || !flushQueue.isEmpty { uv_async_send(async) }
        armTimer()
    }

    private func flushDirty() {
        swap(&dirty, &flushing)
        for stream in flushing {
            let waits = flushQueue.take(
                stream, &stream.flushState, backlog: stream.backlog, heldBytes: stream.heldBytes)
            if waits { stream.isDirty = false } else { stream.flush() }
        }
        flushing.removeAll(keepingCapacity: true)
    }

    private func armTimer() {
        guard deadline != armedDeadline else { return }
        armedDeadline = deadline
        guard let deadline else {
            uv_timer_stop(timer)
            return
        }
        // Timers count milliseconds of the loop's cached time; rounding up keeps them from firing
        // before the deadline.
        let remaining = deadline.nanoseconds - now.nanoseconds
        let due = (Int64(bitPattern: uv_hrtime()) + remaining + 999_999) / 1_000_000
        let wait = max(0, due - Int64(bitPattern: uv_now(raw)))
        uv_timer_start(timer, { Loop.of($0!.pointee.loop).timerFired() }, UInt64(wait), 0)
    }

    private func timerFired() {
        // This callback only ends the wait: `endIteration` compares the deadline with the clock.
        armedDeadline = nil
    }

    private func onWake() {
        for handler in wakeHandlers { handler() }
    }

    func addDirty(_ stream: Stream) { dirty.append(stream) }

    package func takeBuffer() -> [UInt8] { spareBuffers.popLast() ?? [] }

    func returnBuffer(_ buffer: inout [UInt8]) {
        // A burst must not pin its memory forever.
        if buffer.capacity <= 64 * 1024 && spareBuffers.count < 64 {
            buffer.removeAll(keepingCapacity: true)
            spareBuffers.append(buffer)
        }
        buffer = []
    }

    private var internalHandles: [UnsafeMutablePointer<uv_handle_t>] {
        [asHandle(prepare), asHandle(check), asHandle(timer), asHandle(async)]
    }

    /// True while any handle other than the internal ones is open.
    private var hasOpenHandles: Bool {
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

/// Wakes a loop from another thread. Wake-ups in quick succession are coalesced.
package struct Waker: @unchecked Sendable {
    // uv_async_send is the one libuv function that any thread may call.
    private let async: UnsafeMutablePointer<uv_async_t>

    init(_ async: UnsafeMutablePointer<uv_async_t>) { self.async = async }

    package func wake() { uv_async_send(async) }
}
