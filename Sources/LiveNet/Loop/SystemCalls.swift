import ParleyKernel
import Glibc

/// Repeats a read or write that may be partial until all `count` bytes are transferred. `call`
/// receives the number of bytes transferred so far. Returns false on an error or at end of file.
package func transferAll(_ count: Int, _ call: (_ done: Int) -> Int) -> Bool {
    var done = 0
    while done < count {
        let part = call(done)
        if part < 0, errno == EINTR { continue }
        guard part > 0 else { return false }
        done += part
    }
    return true
}

/// Reads exactly `count` bytes; nil on an error or at end of file.
package func readAll(_ count: Int, from file: Int32, at offset: Int) -> [UInt8]? {
    let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, filled in
        let isComplete = transferAll(count) {
            pread(file, buffer.baseAddress! + $0, count - $0, off_t(offset + $0))
        }
        filled = isComplete ? count : 0
    }
    return bytes.count == count ? bytes : nil
}

/// A directory's entries, without `.` and `..`. Returns nil and leaves the cause in `errno` if it
/// cannot be read.
package func listDirectory(_ path: String) -> [(inode: UInt, name: String)]? {
    guard let stream = opendir(path) else { return nil }
    defer { closedir(stream) }
    var entries: [(inode: UInt, name: String)] = []
    while true {
        errno = 0
        guard let entry = readdir(stream) else { return errno == 0 ? entries : nil }
        let name = withUnsafePointer(to: &entry.pointee.d_name) {
            $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
        }
        if name != ".", name != ".." { entries.append((UInt(entry.pointee.d_ino), name)) }
    }
}

func readClock(_ clock: clockid_t) -> Instant {
    var now = timespec()
    clock_gettime(clock, &now)
    return Instant(nanoseconds: Int64(now.tv_sec) * 1_000_000_000 + Int64(now.tv_nsec))
}
