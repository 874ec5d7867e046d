import Foundation

extension Parley {
    /// An entry in the list of images.
    public struct ImageInfo: Sendable, Equatable {
        public let id: String
        public let name: String
        public let length: Int
        /// False for an unfinished upload.
        public let complete: Bool
        /// The issuer and the user of the token that uploaded it, such as "web/ann".
        public let owner: String?
        public let roomID: String?
        /// When the upload began. Nil if an older node has stored it.
        public let uploadedAt: Date?

        fileprivate init?(_ json: JSON) {
            guard let id = json["id"].string else { return nil }
            (self.id, name, length) = (id, json["name"].string ?? "", json["length"].int ?? 0)
            complete = json["complete"] == true
            (owner, roomID) = (json["owner"].string, json["room_id"].string)
            uploadedAt = Date(rfc3339: json["uploaded_at"].string)
        }
    }

    /// A downloaded image.
    public struct File: Sendable, Equatable {
        /// The uploader chose it, but a node has removed any directories.
        public let name: String?
        /// The media type. A node never reports one that can run a script.
        public let type: String
        public let content: Data

        fileprivate init(_ content: Data, _ answer: Answer) {
            // `filename*` comes last, and wins (RFC 6266, 4.3). A node puts no % or quote in `filename`.
            let pattern = #/filename(?:="([^"]*)"|\*=UTF-8''([\w%.~\-]+))$/#
            let found = answer.headers["content-disposition"]?.firstMatch(of: pattern)
            name = (found?.1 ?? found?.2)?.removingPercentEncoding
            (type, self.content) = (answer.headers["content-type"] ?? "", content)
        }
    }

    /// Uploads a file, and returns the image ID. After a failure it resumes at any node.
    ///
    /// The client's `timeout` restarts whenever the upload makes progress.
    ///
    /// - Parameters:
    ///   - name: its extension determines the image's `Content-Type`. Defaults to the file name.
    ///   - room: a room's ID. Its readers may download the image, which is deleted with it.
    ///   - user: for a backend, the user who will own the image.
    ///   - pieceSize: how many bytes are read and sent at a time.
    ///   - progress: receives the number of durable bytes, and the total.
    @discardableResult
    public func upload(
        _ path: String, name: String? = nil, room: String? = nil, user: String? = nil,
        pieceSize: Int = 4 << 20,
        progress: (_ done: Int, _ total: Int) -> Void = { _, _ in }
    ) async throws -> String {
        let url = URL(fileURLWithPath: path)
        let file = try FileHandle(forReadingFrom: url)
        defer { try? file.close() }
        return try await upload(
            file, name: name ?? url.lastPathComponent, room: room, user: user, pieceSize: pieceSize,
            progress: progress)
    }

    /// Uploads the rest of an open file, such as `.standardInput`. The file stays open.
    ///
    /// A pipe or a socket is first copied to a temporary file. Reading it blocks the task's thread.
    @discardableResult
    public func upload(
        _ file: FileHandle, name: String? = nil, room: String? = nil, user: String? = nil,
        pieceSize: Int = 4 << 20,
        progress: (_ done: Int, _ total: Int) -> Void = { _, _ in }
    ) async throws -> String {
        var source = file
        if !file.hasKnownLength {
            source = try .temporary()
            while let chunk = try file.read(upToCount: 1 << 20), !chunk.isEmpty {
                try Task.checkCancellation()
                try source.write(contentsOf: chunk)
            }
            try source.seek(toOffset: 0)
        }
        let start = try source.offset()
        let total = Int(max(start, try source.seekToEnd()) - start)
        return try await upload(total, name, room, user, pieceSize, progress) { range in
            try source.seek(toOffset: start + UInt64(range.lowerBound))
            guard let piece = try source.read(upToCount: range.count), piece.count == range.count
            else { throw ParleyError("\(name ?? "The file") was truncated during the upload.") }
            return piece
        }
    }

    /// Uploads the chunks of a stream.
    ///
    /// - Parameter length: the number of bytes in the stream. With it, pieces are sent as they
    ///   arrive, and a different length is an error. Without it, the stream is first copied to a
    ///   temporary file.
    @discardableResult
    public func upload<Chunks: AsyncSequence>(
        _ chunks: Chunks, length: Int? = nil, name: String? = nil, room: String? = nil,
        user: String? = nil,
        pieceSize: Int = 4 << 20,
        progress: (_ done: Int, _ total: Int) -> Void = { _, _ in }
    ) async throws -> String where Chunks.Element == Data {
        guard let length else {
            let file = try FileHandle.temporary()
            for try await chunk in chunks { try file.write(contentsOf: chunk) }
            // A stream may end early when its task is cancelled.
            try Task.checkCancellation()
            try file.seek(toOffset: 0)
            return try await upload(
                file, name: name, room: room, user: user, pieceSize: pieceSize, progress: progress)
        }
        guard length >= 0 else { throw ParleyError("length must be at least 0.") }
        var pieces = StreamPieces(chunks.makeAsyncIterator(), length: length)
        // An empty upload is complete as soon as it is created, so check the stream first.
        if length == 0 { _ = try await pieces.read(0..<0) }
        return try await upload(length, name, room, user, pieceSize, progress) {
            try await pieces.read($0)
        }
    }

    /// Uploads bytes from memory.
    @discardableResult
    public func upload(
        _ bytes: Data, name: String? = nil, room: String? = nil, user: String? = nil,
        pieceSize: Int = 4 << 20,
        progress: (_ done: Int, _ total: Int) -> Void = { _, _ in }
    ) async throws -> String {
        try await upload(bytes.count, name, room, user, pieceSize, progress) {
            bytes.dropFirst($0.lowerBound).prefix($0.count)
        }
    }

    /// Downloads an image in pieces of 4 MiB. The client's `timeout` applies to each piece.
    public func download(_ id: String) async throws -> Data { try await downloadFile(id).content }

    /// Downloads an image with its name and its media type.
    public func downloadFile(_ id: String) async throws -> File {
        var bytes = Data()
        while true {
            let range = "bytes=\(bytes.count)-\(bytes.count + (4 << 20) - 1)"
            var answer = try await cluster.perform(Request("image.get", id, ["Range": range]))
            // An empty image satisfies no range.
            if answer.status == 416, bytes.isEmpty {
                answer = try await cluster.perform(Request("image.get", id))
            }
            guard try answer.checked().status == 206 else { return File(answer.bytes, answer) }
            let total = answer.headers["content-range"]?.split(separator: "/").last
            bytes += try answer.required(answer.bytes.isEmpty ? nil : answer.bytes)
            if try bytes.count >= answer.required(total.flatMap { Int($0) }) {
                return File(bytes, answer)
            }
        }
    }

    /// The images and unfinished uploads of an owner, such as "web/ann".
    public func images(owner: String) -> Listing<ImageInfo> {
        Listing { [cluster] after in
            let request = try Request("image.list", nil, ["owner": owner, "after": after])
            return try await cluster.perform(request).page("images", ImageInfo.init)
        }
    }

    /// The attachments of the room with this ID, including unfinished ones. For its moderators.
    public func images(room: String) -> Listing<ImageInfo> {
        Listing { [cluster] after in
            let request = try Request("image.list", nil, ["room": room, "after": after])
            return try await cluster.perform(request).page("images", ImageInfo.init)
        }
    }

    /// Deletes an image or an unfinished upload, if it exists.
    public func deleteImage(_ id: String) async throws {
        try await cluster.perform(Request("image.delete", id)).checked(allowing: 404)
    }

    private func upload(
        _ total: Int, _ name: String?, _ room: String?, _ user: String?, _ pieceSize: Int,
        _ progress: (Int, Int) -> Void,
        read: (Range<Int>) async throws -> Data
    ) async throws -> String {
        guard pieceSize > 0 else { throw ParleyError("pieceSize must be greater than 0.") }
        let id = try await begin(total, name, room, user)
        progress(0, total)
        var (done, deadline, backoff) = (0, now() + cluster.timeout, Backoff())
        while done < total {
            let readAt = now()
            let piece: Data
            do {
                piece = try await read(done..<done + min(pieceSize, total - done))
            } catch {
                // The unfinished upload would count against the quota for a day.
                try? await deleteImage(id)
                throw error
            }
            // Time spent reading the source does not count toward the timeout.
            deadline += now() - readAt
            let (offset, failure) = try await append(piece, at: done, to: id, until: deadline)
            if offset > done {
                progress(offset, total)
                (deadline, backoff) = (now() + cluster.timeout, Backoff())
            } else {
                try await cluster.sleep(until: min(deadline, now() + backoff.next()))
                guard now() < deadline else {
                    let cause = failure.map { ": \($0.detail)" } ?? "."
                    throw ParleyError(
                        "Upload \(id) makes no progress\(cause)", kind: .unavailable,
                        status: failure?.status, node: failure?.node)
                }
            }
            done = offset
        }
        return id
    }

    /// Safe to retry: the cluster removes abandoned uploads.
    private func begin(_ total: Int, _ name: String?, _ room: String?, _ user: String?) async throws
        -> String
    {
        let name = name == "" ? nil : name
        let pairs = [("filename", name), ("parley-room", room), ("parley-user", user)].compactMap {
            key, value in value.map { "\(key) \(Data($0.utf8).base64EncodedString())" }
        }
        let metadata = pairs.isEmpty ? nil : pairs.joined(separator: ",")
        let request = try Request(
            "image.begin", nil, ["Upload-Length": total, "Upload-Metadata": metadata])
        let answer = try await cluster.perform(request).checked()
        let id = String(try answer.required(answer.headers["location"]?.split(separator: "/").last))
        // An older node makes the caller the owner, so erasing the user would miss the image.
        guard user != nil, answer.headers["parley-owner"] == nil else { return id }
        try? await deleteImage(id)
        throw ParleyError(
            "This node is too old for uploads for a user: update the cluster.", status: 501,
            node: answer.node)
    }

    /// Returns the new upload offset, and the error if the piece was not accepted.
    private func append(
        _ piece: Data, at offset: Int, to id: String, until deadline: Double
    ) async throws -> (offset: Int, failure: ParleyError?) {
        var request = try Request("image.append", id, ["Upload-Offset": offset])
        try request.setBody(piece)
        (request.isRetryable, request.timeout) = (false, deadline - now())
        request.attemptTimeout = .infinity
        var answer: Answer
        var failure: ParleyError?
        do {
            answer = try await cluster.perform(request).checked()
        } catch let error as ParleyError
            where [.outcomeUnknown, .conflict, .locked].contains(error.kind)
        {
            // Part of the piece may be durable. Without Tus-Resumable, HEAD gets 503, not 423.
            failure = error
            do {
                answer = try await cluster.perform(Request("image.progress", id)).checked()
            } catch let later as ParleyError where later.isTemporary {
                throw error.kind == .outcomeUnknown ? error : later
            }
        }
        let durable = answer.headers["upload-offset"].flatMap { Int($0) }.flatMap {
            $0 < 0 ? nil : $0
        }
        return (try answer.required(durable), failure)
    }
}
