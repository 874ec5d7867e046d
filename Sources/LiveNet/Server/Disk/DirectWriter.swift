import Glibc
import LiveLoop

/// Writes long runs of bytes to files without going through the page cache.
///
/// The bytes of an upload are synced at once and are rarely read soon, so allocating and filling
/// cache pages for them is wasted work. `O_DIRECT` needs the memory, the offset and the length to
/// be aligned (open(2)), so the bytes pass through an aligned buffer, and their unaligned ends are
/// written normally. The caller must still sync the file.
final class DirectWriter {
    /// A multiple of the logical block size of common devices.
    private static let alignment = 4096
    private static let bufferLength = 1 << 20
    /// Shorter writes stay in the page cache, so that small images are served from memory.
    private static let minimumLength = 256 << 10

    private let buffer = UnsafeMutableRawBufferPointer.allocate(
        byteCount: bufferLength, alignment: alignment)
    /// False once the file system has refused direct I/O.
    private var isSupported = true

    deinit { buffer.deallocate() }

    /// Writes all bytes at `offset`. Returns false and leaves the cause in `errno` if that fails.
    func write(_ bytes: UnsafeRawBufferPointer, to file: Int32, at offset: Int) -> Bool {
        guard isSupported, bytes.count >= Self.minimumLength else {
            return Self.writeAll(bytes[...], to: file, at: offset)
        }
        let start = (Self.alignment - offset % Self.alignment) % Self.alignment
        let end = bytes.count - (bytes.count - start) % Self.alignment
        guard Self.writeAll(bytes[..<start], to: file, at: offset) else { return false }
        if writeDirectly(bytes[start..<end], to: file, at: offset + start) {
            return Self.writeAll(bytes[end...], to: file, at: offset + end)
        }
        guard errno == EINVAL else { return false }
        isSupported = false
        return Self.writeAll(bytes[start...], to: file, at: offset + start)
    }

    private func writeDirectly(
        _ bytes: Slice<UnsafeRawBufferPointer>, to file: Int32, at offset: Int
    ) -> Bool {
        let flags = fcntl(file, F_GETFL)
        guard flags >= 0, fcntl(file, F_SETFL, flags | __O_DIRECT) == 0 else { return false }
        // A call that succeeds leaves `errno` as it is.
        defer { _ = fcntl(file, F_SETFL, flags) }
        return stride(from: 0, to: bytes.count, by: buffer.count).allSatisfy { done in
            let part = UnsafeRawBufferPointer(rebasing: bytes.dropFirst(done).prefix(buffer.count))
            buffer.copyMemory(from: part)
            return Self.writeAll(
                UnsafeRawBufferPointer(buffer)[..<part.count], to: file, at: offset + done)
        }
    }

    private static func writeAll(
        _ slice: Slice<UnsafeRawBufferPointer>, to file: Int32, at offset: Int
    ) -> Bool {
        let bytes = UnsafeRawBufferPointer(rebasing: slice)
        return transferAll(bytes.count) {
            pwrite(file, bytes.baseAddress! + $0, bytes.count - $0, off_t(offset + $0))
        }
    }
}
