import CUV

/// Polls a descriptor for readability, for libraries that do their own reading.
public final class DescriptorWatch: Handle {
    private let onReadable: () -> Void

    /// Watches the descriptor until `close`. It must stay open that long and support epoll. Do not
    /// share its open file description: libuv makes it non-blocking.
    public init(loop: Loop, descriptor: Int32, onReadable: @escaping () -> Void) {
        self.onReadable = onReadable
        let poll = UnsafeMutablePointer<uv_poll_t>.allocate(capacity: 1)
        super.init(loop: loop)
        requireSuccess(uv_poll_init(loop.raw, poll, descriptor), "uv_poll_init")
        adopt(poll)
        requireSuccess(
            uv_poll_start(
                poll, Int32(UV_READABLE.rawValue),
                { handle, _, _ in DescriptorWatch.owner(of: handle).onReadable() }),
            "uv_poll_start")
    }
}
