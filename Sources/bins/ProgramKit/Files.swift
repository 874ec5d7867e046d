import Glibc
import ParleyKernel

/// Blocking helpers for files and directories.
public enum Files {
    /// The contents of a file, or of standard input for `-`; nil on error. It reads no further once
    /// it has more than `limit` bytes.
    public static func contents(of path: String, stoppingAfter limit: Int = .max) -> [UInt8]? {
        let file = path == "-" ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return nil }
        defer { close(file) }
        var bytes: [UInt8] = []
        while let chunk = chunk(of: file) {
            bytes += chunk
            if chunk.isEmpty || bytes.count > limit { return bytes }
        }
        return nil
    }

    /// Reads up to 64 KiB from a file or pipe. Returns an empty array at end of file and nil on
    /// error.
    public static func chunk(of descriptor: Int32) -> [UInt8]? {
        while true {
            var count = 0
            let chunk = [UInt8](unsafeUninitializedCapacity: 65_536) { buffer, filled in
                count = read(descriptor, buffer.baseAddress, buffer.count)
                filled = max(0, count)
            }
            if count >= 0 { return chunk }
            guard errno == EINTR else { return nil }
        }
    }

    /// Reads a text file in UTF-8.
    public static func text(of path: String) throws(UsageError) -> String {
        guard let bytes = contents(of: path) else {
            throw UsageError("\(path) cannot be read: \(String(cString: strerror(errno)))")
        }
        do { return try TextFile.read(bytes) } catch { throw UsageError("\(path): \(error)") }
    }

    /// Writes a text file, or standard output for `-`. Returns false on error.
    public static func write(_ text: String, to path: String) -> Bool {
        guard let file = path == "-" ? fdopen(dup(STDOUT_FILENO), "w") : fopen(path, "w") else {
            return false
        }
        fputs(text, file)
        return fclose(file) == 0
    }

    /// The sorted names in a directory; empty if it cannot be read.
    public static func names(in path: String) -> [String] {
        guard let directory = opendir(path) else { return [] }
        defer { closedir(directory) }
        var names: [String] = []
        while let entry = readdir(directory) {
            let name = withUnsafePointer(to: &entry.pointee.d_name) {
                $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names.sorted()
    }
}
