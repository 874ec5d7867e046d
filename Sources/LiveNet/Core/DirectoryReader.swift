import Glibc

/// Reads parts of a directory's files on any thread. It keeps no file open.
package struct DirectoryReader: FileSource {
    package let path: String

    package init(path: String) { self.path = path }

    package func length(of name: String) -> Int? { status(of: name).map { Int($0.st_size) } }

    /// The space that a file takes, which is less than its length if it has holes.
    package func allocatedBytes(of name: String) -> Int? {
        status(of: name).map { min(Int($0.st_size), Int($0.st_blocks) * 512) }
    }

    private func status(of name: String) -> stat? {
        var status = stat()
        guard stat("\(path)/\(name)", &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
            return nil
        }
        return status
    }

    package func read(_ name: String, _ range: Range<Int>) -> [UInt8]? {
        let file = open("\(path)/\(name)", O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return nil }
        defer { close(file) }
        let size = range.count
        let bytes = [UInt8](unsafeUninitializedCapacity: size) { buffer, count in
            let isComplete = transferAll(size) {
                pread(file, buffer.baseAddress! + $0, size - $0, off_t(range.lowerBound + $0))
            }
            count = isComplete ? size : 0
        }
        return bytes.count == size ? bytes : nil
    }
}
