import ParleyLog
import Glibc

/// Reads parts of a directory's files on any thread. It keeps no file open.
package struct DirectoryReader: FileSource {
    package let path: String

    package init(path: String) { self.path = path }

    package func length(of name: String) -> Int? { size(of: name)?.length }
    package func allocatedBytes(of name: String) -> Int? { size(of: name)?.allocated }

    package func size(of name: String) -> (length: Int, allocated: Int)? {
        var status = stat()
        guard stat("\(path)/\(name)", &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
            return nil
        }
        return (Int(status.st_size), Int(status.st_blocks) * 512)
    }

    package func sync(_ name: String) -> Bool { syncFile(name, in: path) }

    package func read(_ name: String, _ range: Range<Int>) -> [UInt8]? {
        read(name, range, .cached)
    }

    package func read(_ name: String, _ range: Range<Int>, _ mode: ReadMode) -> [UInt8]? {
        let file = open("\(path)/\(name)", O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return nil }
        defer { close(file) }
        return readAll(range.count, from: file, at: range.lowerBound, mode)
    }
}
