import Glibc
import ParleyKernel

/// Whole files and directories.
public enum Files {
    /// The content of a file, or of the standard input for `-`; nil when it cannot be read.
    public static func content(of path: String) -> [UInt8]? {
        let file = path == "-" ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return nil }
        defer { close(file) }
        var bytes: [UInt8] = []
        while let part = part(of: file) {
            if part.isEmpty { return bytes }
            bytes += part
        }
        return nil
    }

    /// What can be read now of an open file or pipe; empty at its end, nil when it cannot be read.
    public static func part(of descriptor: Int32) -> [UInt8]? {
        while true {
            var count = 0
            let part = [UInt8](unsafeUninitializedCapacity: 65_536) { buffer, filled in
                count = read(descriptor, buffer.baseAddress, buffer.count)
                filled = max(0, count)
            }
            if count >= 0 { return part }
            guard errno == EINTR else { return nil }
        }
    }

    /// The text of a file, however it was saved.
    public static func text(of path: String) throws(UsageError) -> String {
        guard let bytes = content(of: path) else {
            throw UsageError("\(path) cannot be read: \(String(cString: strerror(errno)))")
        }
        do { return try SavedText.read(bytes) } catch { throw UsageError("\(path): \(error)") }
    }

    /// Writes a text file, or to the standard output for `-`; false when that fails.
    public static func write(_ text: String, to path: String) -> Bool {
        guard let file = path == "-" ? fdopen(dup(STDOUT_FILENO), "w") : fopen(path, "w") else {
            return false
        }
        fputs(text, file)
        return fclose(file) == 0
    }

    /// What is in a directory, by name; nothing when it cannot be read.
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
