import ParleyLog
import Glibc

/// Reads exactly `count` bytes; nil on an error or at end of file.
///
/// `.medium` uses `O_DIRECT` (open(2)). Linux then writes the range's dirty pages first, and leaves
/// the cache as it is, so other reads stay fast. `POSIX_FADV_DONTNEED` would evict what clients are
/// reading, and silently keep dirty and partly covered pages (posix_fadvise(2)).
///
/// A file system without direct I/O gets an ordinary read: tmpfs before Linux 6.6, for example, whose
/// cache is its medium. overlayfs passes the flag on. ZFS and an NFS server may still answer from caches
/// of their own.
package func readAll(_ count: Int, from file: Int32, at offset: Int, _ mode: ReadMode) -> [UInt8]? {
    guard mode == .medium, count > 0, case let flags = fcntl(file, F_GETFL), flags >= 0,
        fcntl(file, F_SETFL, flags | __O_DIRECT) == 0
    else { return readAll(count, from: file, at: offset) }
    let (bytes, error) = readDirectly(offset..<offset + count, from: file)
    _ = fcntl(file, F_SETFL, flags)
    guard error != EINVAL else { return readAll(count, from: file, at: offset) }
    errno = error
    return bytes
}

/// The memory, the offset and the length must be aligned, so this reads whole blocks into a buffer.
private func readDirectly(_ range: Range<Int>, from file: Int32) -> ([UInt8]?, error: Int32) {
    // A multiple of the logical block size of common devices.
    let alignment = 4_096
    var position = range.lowerBound / alignment * alignment
    let end = (range.upperBound + alignment - 1) / alignment * alignment
    let buffer = UnsafeMutableRawBufferPointer.allocate(
        byteCount: min(end - position, 4 << 20), alignment: alignment)
    defer { buffer.deallocate() }
    var bytes: [UInt8] = []
    bytes.reserveCapacity(range.count)
    while bytes.count < range.count {
        let count = pread(file, buffer.baseAddress, min(buffer.count, end - position), position)
        if count < 0, errno == EINTR { continue }
        guard count >= 0 else { return (nil, errno) }
        let found = range.clamped(to: position..<position + count)
        bytes += buffer[found.lowerBound - position..<found.upperBound - position]
        position += count
        // Only the end of the file cuts a block short.
        if count == 0 || count % alignment != 0 { break }
    }
    return (bytes.count == range.count ? bytes : nil, 0)
}

/// Makes a file and its name durable. It goes by the path, because a descriptor would outlive the
/// deletion or replacement of either.
///
/// Even a sync without changes flushes the device, which can take longer than reading a small file. So
/// it is left out for a file that has not been written, linked or renamed for five minutes: Linux writes
/// changes back after 30 seconds (`vm.dirty_expire_centisecs`).
package func syncFile(_ name: String, in directory: String) -> Bool {
    var status = stat()
    guard stat("\(directory)/\(name)", &status) == 0 else { return false }
    guard status.st_ctim.tv_sec > Glibc.time(nil) - 300 else { return true }
    return ["\(directory)/\(name)", directory].allSatisfy { path in
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return false }
        defer { close(file) }
        // Read-only file systems, and the directories of some network file systems, have no sync.
        return fsync(file) == 0 || errno == EINVAL || errno == EROFS
    }
}
