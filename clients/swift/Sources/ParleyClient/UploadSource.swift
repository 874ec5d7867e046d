import Foundation

/// Reads the pieces of an upload from a stream, and buffers those that may have to be resent.
struct StreamPieces<Chunks: AsyncIteratorProtocol> where Chunks.Element == Data {
    private var chunks: Chunks
    private let length: Int
    /// The bytes that have been read but are not yet durable in the cluster.
    private var buffer = Data()
    private var bufferOffset = 0

    init(_ chunks: Chunks, length: Int) {
        self.chunks = chunks
        self.length = length
    }

    /// Discards all bytes before the range. The last piece is only returned once the stream has
    /// ended, so that a stream of the wrong length never becomes an image.
    mutating func read(_ range: Range<Int>) async throws -> Data {
        guard (0...buffer.count).contains(range.lowerBound - bufferOffset) else {
            throw ParleyError("The upload must resume at a byte that the stream no longer has.")
        }
        buffer = Data(buffer.dropFirst(range.lowerBound - bufferOffset))
        bufferOffset = range.lowerBound
        while buffer.count < range.count || range.upperBound == length {
            guard let chunk = try await chunks.next() else {
                // A stream may end early when its task is cancelled.
                try Task.checkCancellation()
                break
            }
            buffer += chunk
            guard bufferOffset + buffer.count <= length else {
                throw ParleyError("The stream has more than the \(length) bytes of `length`.")
            }
        }
        guard buffer.count >= range.count else {
            throw ParleyError(
                "The stream ended after \(bufferOffset + buffer.count) of \(length) bytes.")
        }
        return buffer.prefix(range.count)
    }
}

extension FileHandle {
    /// An unlinked file for buffering input of unknown length, which an upload must declare first.
    static func temporary() throws -> FileHandle {
        let folder = FileManager.default.temporaryDirectory.path
        var path = Array("\(folder)/parley-upload-XXXXXX".utf8CString)
        let descriptor = mkstemp(&path)
        guard descriptor >= 0 else {
            throw ParleyError(
                "Cannot create a file in \(folder): \(String(cString: strerror(errno)))")
        }
        unlink(path)
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        return FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    }

    /// False for a pipe, a socket or a device, and for files of /proc, which claim to be empty.
    var hasKnownLength: Bool {
        var status = stat()
        return fstat(fileDescriptor, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
            && status.st_size > 0
    }
}
