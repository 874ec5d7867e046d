import ParleyKernel
import CUV
import Glibc

/// The owner of one libuv handle.
///
/// libuv holds a reference to the owner from `adopt` until the close callback, so an open handle
/// stays alive without any other reference. The memory is freed in that callback, never before.
public class Handle {
    /// The loop that runs the handle's callbacks.
    public let loop: Loop
    private var memory: UnsafeMutablePointer<uv_handle_t>?

    init(loop: Loop) { self.loop = loop }

    /// True once `close` has been called.
    public private(set) var isClosed = false

    /// Takes ownership of a handle that libuv has initialized.
    final func adopt<Kind>(_ handle: UnsafeMutablePointer<Kind>) {
        precondition(memory == nil)
        let memory = asHandle(handle)
        self.memory = memory
        memory.pointee.data = Unmanaged.passRetained(self).toOpaque()
    }

    /// The owner of the handle that libuv passes to a callback.
    static func owner<Kind>(of handle: UnsafeMutablePointer<Kind>?) -> Self {
        let owner = Unmanaged<Handle>.fromOpaque(asHandle(handle!).pointee.data)
        return unsafeDowncast(owner.takeUnretainedValue(), to: Self.self)
    }

    /// Closes the handle. Idempotent. The memory is freed in a later loop iteration.
    public func close() {
        guard !isClosed, let memory else { return }
        isClosed = true
        uv_close(memory) { handle in
            let owner = Unmanaged<Handle>.fromOpaque(handle!.pointee.data).takeRetainedValue()
            owner.memory = nil
            UnsafeMutableRawPointer(handle!).deallocate()
            owner.didClose()
        }
    }

    /// Called once, after the handle's memory was freed.
    func didClose() {}
}

/// Watches a signal for as long as the loop is open.
final class SignalHandle: Handle {
    private let handler: () -> Void

    init(loop: Loop, number: Int32, handler: @escaping () -> Void) {
        self.handler = handler
        super.init(loop: loop)
        let signal = UnsafeMutablePointer<uv_signal_t>.allocate(capacity: 1)
        requireSuccess(uv_signal_init(loop.raw, signal), "uv_signal_init")
        adopt(signal)
        requireSuccess(
            uv_signal_start(
                signal, { handle, _ in SignalHandle.owner(of: handle).handler() }, number),
            "uv_signal_start")
        // A signal watcher alone must not keep the loop running.
        uv_unref(asHandle(signal))
    }
}

/// A one-shot or repeating timer with millisecond precision.
public final class Timer: Handle {
    private let timer: UnsafeMutablePointer<uv_timer_t>
    private var handler: (() -> Void)?
    private var deferredAt: Instant?

    /// Creates a stopped timer. Close it when it is no longer needed.
    public override init(loop: Loop) {
        timer = .allocate(capacity: 1)
        super.init(loop: loop)
        requireSuccess(uv_timer_init(loop.raw, timer), "uv_timer_init")
        adopt(timer)
    }

    /// Starts or restarts the timer. It fires after `milliseconds`, then every `repeating`
    /// milliseconds unless that is 0.
    public func start(
        milliseconds: Int64, repeating: Int64 = 0, _ handler: @escaping () -> Void
    ) {
        precondition(!isClosed && milliseconds >= 0 && repeating >= 0)
        self.handler = handler
        // The loop's cached time may be stale after long work, which would shorten the wait.
        uv_update_time(loop.raw)
        deferredAt = nil
        arm(UInt64(milliseconds), repeating: UInt64(repeating))
    }

    private func arm(_ milliseconds: UInt64, repeating: UInt64) {
        uv_timer_start(timer, { Timer.owner(of: $0).onExpired() }, milliseconds, repeating)
    }

    private func onExpired() {
        if loop.defersTimeout(&deferredAt) {
            // With 0, libuv would call back again before it polls.
            arm(1, repeating: uv_timer_get_repeat(timer))
        } else {
            handler?()
        }
    }

    /// Stops the timer; it can be started again.
    public func stop() {
        guard !isClosed else { return }
        uv_timer_stop(timer)
        handler = nil
    }

    public override func close() {
        handler = nil
        super.close()
    }
}

/// Every libuv handle begins with the fields of `uv_handle_t`.
@inline(__always)
func asHandle<Kind>(_ handle: UnsafeMutablePointer<Kind>) -> UnsafeMutablePointer<uv_handle_t> {
    UnsafeMutableRawPointer(handle).assumingMemoryBound(to: uv_handle_t.self)
}

/// Traps if a libuv call failed. Only for calls that cannot fail unless memory or descriptors run
/// out at startup.
func requireSuccess(_ status: Int32, _ call: StaticString) {
    precondition(status == 0, "\(call) fails: \(uvErrorMessage(status))")
}

/// libuv's message for an error code.
func uvErrorMessage(_ code: Int32) -> String {
    uv_strerror(code).map { String(cString: $0) } ?? "error \(code)"
}
