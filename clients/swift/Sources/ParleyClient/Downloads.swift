import Foundation

extension Parley {
    /// A downloaded image.
    public struct File: Sendable, Equatable {
        /// The uploader chose it, but a node has removed any directories.
        public let name: String?
        /// The media type. A node never reports one that can run a script.
        public let type: String
        public let content: Data
    }

    /// What `download(_:to:)` has written.
    public struct FileInfo: Sendable, Equatable {
        /// The uploader chose it, but a node has removed any directories.
        public let name: String?
        /// The media type. A node never reports one that can run a script.
        public let type: String
        public let length: Int

        fileprivate init(_ answer: Answer, length: Int) {
            // Foundation parses this header only in FoundationNetworking, which is not linked.
            // `filename*` comes last, and wins (RFC 6266, 4.3). A node puts no % or quote in `filename`.
            let pattern = #/filename(?:="([^"]*)"|\*=UTF-8''([\w%.~\-]+))$/#
            let found = answer.headers["content-disposition"]?.firstMatch(of: pattern)
            name = (found?.1 ?? found?.2)?.removingPercentEncoding
            type = answer.headers["content-type"] ?? ""
            self.length = length
        }
    }

    /// Downloads an image in pieces of 4 MiB. The client's `timeout` applies to each piece.
    public func download(_ id: String) async throws -> Data { try await downloadFile(id).content }

    /// Downloads an image with its name and its media type.
    public func downloadFile(_ id: String) async throws -> File {
        var bytes = Data()
        let info = try await download(id, to: { bytes += $0 })
        return File(name: info.name, type: info.type, content: bytes)
    }

    /// Writes an image of any size to a path, which is only created or replaced once the download
    /// is complete.
    ///
    /// - Parameter progress: receives the number of written bytes, and the total, after each piece.
    @discardableResult
    public func download(
        _ id: String, to path: String, progress: (_ done: Int, _ total: Int) -> Void = { _, _ in }
    ) async throws -> FileInfo {
        let draft = try Draft(for: path)
        do {
            let info = try await download(id, to: draft.file, progress: progress)
            try Task.checkCancellation()
            try draft.commit()
            return info
        } catch {
            draft.discard()
            throw error
        }
    }

    /// Writes an image to an open file, such as `.standardOutput`. The file stays open.
    ///
    /// Writing blocks the task's thread.
    @discardableResult
    public func download(
        _ id: String, to file: FileHandle,
        progress: (_ done: Int, _ total: Int) -> Void = { _, _ in }
    ) async throws -> FileInfo {
        try await download(id, to: { try file.write(contentsOf: $0) }, progress: progress)
    }

    /// Passes the pieces of an image to `write`, in order. Any node can serve the next one.
    @discardableResult
    public func download(
        _ id: String, to write: (Data) async throws -> Void,
        progress: (_ done: Int, _ total: Int) -> Void = { _, _ in }
    ) async throws -> FileInfo {
        var first: (tag: String?, info: FileInfo)?
        var done = 0
        while true {
            var request = try Request("image.get", id)
            request.headers["Range"] = "bytes=\(done)-\(done + (4 << 20) - 1)"
            request.headers["If-Match"] = first?.tag
            var answer = try await cluster.perform(request)
            // An empty image satisfies no range.
            if answer.status == 416, done == 0 {
                answer = try await cluster.perform(Request("image.get", id))
            }
            let (start, length) = try answer.checked().required(answer.position)
            // A proxy may weaken the tag, and `If-Match` accepts only a strong one.
            let tag = answer.headers["etag"].map { String($0.trimmingPrefix("W/")) }
            let expected = first ?? (tag, FileInfo(answer, length: length))
            let end = min(start, done) + answer.bytes.count
            let isNext = length == 0 || start <= done && done < end && end <= length
            guard tag == expected.tag, length == expected.info.length, isNext else {
                throw ParleyError(
                    "The response does not continue the download of \(id).", status: answer.status,
                    node: answer.node)
            }
            if length > 0 {
                try await write(
                    start == done ? answer.bytes : Data(answer.bytes[(done - start)...]))
            }
            first = expected
            done = end
            progress(done, length)
            if done >= length { return expected.info }
        }
    }
}

extension Parley.Answer {
    /// The offset of the body in the image, and the image's length.
    fileprivate var position: (start: Int, length: Int)? {
        // A proxy may ignore the range.
        guard status == 206 else { return (0, bytes.count) }
        guard let found = headers["content-range"]?.wholeMatch(of: #/bytes (\d+)-\d+/(\d+)/#),
            let start = Int(found.1), let length = Int(found.2)
        else { return nil }
        return (start, length)
    }
}

/// A hidden file beside the target, which gets the target's name only when it is complete.
private struct Draft {
    let file: FileHandle
    private let path: String
    private let target: String
    /// The permissions of the file that it replaces.
    private let mode: mode_t?

    init(for given: String) throws {
        var status = stat()
        let exists = stat(given, &status) == 0
        guard !exists || status.st_mode & S_IFMT == S_IFREG else {
            throw ParleyError("\(given) is not a regular file. Open it, and pass the handle.")
        }
        let url = URL(fileURLWithPath: given).resolvingSymlinksInPath()
        target = url.path
        mode = exists ? status.st_mode & 0o777 : nil
        path = "\(url.deletingLastPathComponent().path)/.parley-download-\(uniqueName())"
        let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, exists ? 0o600 : 0o666)
        guard descriptor >= 0 else { throw Self.error(errno, given) }
        file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    }

    func commit() throws {
        if let mode, fchmod(file.fileDescriptor, mode) != 0 { throw Self.error(errno, target) }
        // Otherwise a power cut could leave an empty file in place of the old one.
        try file.synchronize()
        guard rename(path, target) == 0 else { throw Self.error(errno, target) }
    }

    func discard() { unlink(path) }

    private static func error(_ code: Int32, _ path: String) -> ParleyError {
        ParleyError("Cannot write \(path): \(String(cString: strerror(code)))")
    }
}
