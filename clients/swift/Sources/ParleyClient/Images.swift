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
            self.id = id
            name = json["name"].string ?? ""
            length = json["length"].int ?? 0
            complete = json["complete"] == true
            owner = json["owner"].string
            roomID = json["room_id"].string
            uploadedAt = Date(rfc3339: json["uploaded_at"].string)
        }

        init(finished id: String, name: String, length: Int, owner: String?, roomID: String?) {
            self.id = id
            self.name = name
            self.length = length
            complete = true
            self.owner = owner
            self.roomID = roomID
            uploadedAt = nil
        }
    }

    /// The `room` of an ordinary image. That parameter is not optional, so that a failed lookup such
    /// as `findRoom(name)?.id` cannot publish an attachment.
    public static let noRoom = "(no room)"

    /// Uploads a file, and returns the image ID. After a failure it resumes at any node.
    ///
    /// The client's `timeout` restarts whenever the upload makes progress.
    ///
    /// - Parameters:
    ///   - name: its extension determines the image's `Content-Type`. Defaults to the file name.
    ///   - room: a room's ID. Its readers may download the image, which is deleted with it.
    ///   - user: for a backend, the user who will own the image.
    ///   - pieceSize: how many bytes are read and sent at a time. By default, that follows the
    ///     speed of the link, up to 8 MiB.
    ///   - progress: receives the number of durable bytes, and the total.
    @discardableResult
    public func upload(
        _ path: String, name: String? = nil, room: String = noRoom, user: String? = nil,
        pieceSize: Int? = nil,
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
        _ file: FileHandle, name: String? = nil, room: String = noRoom, user: String? = nil,
        pieceSize: Int? = nil,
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
        var upload = try Upload(
            self, total: total, name: name, room: room, user: user, pieceSize: pieceSize)
        return try await upload.run(readsAhead: true, progress: progress) { range in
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
        _ chunks: Chunks, length: Int? = nil, name: String? = nil, room: String = noRoom,
        user: String? = nil,
        pieceSize: Int? = nil,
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
        var transfer = try Upload(
            self, total: length, name: name, room: room, user: user, pieceSize: pieceSize)
        return try await transfer.run(readsAhead: false, progress: progress) {
            try await pieces.read($0)
        }
    }

    /// Uploads bytes from memory.
    @discardableResult
    public func upload(
        _ bytes: Data, name: String? = nil, room: String = noRoom, user: String? = nil,
        pieceSize: Int? = nil,
        progress: (_ done: Int, _ total: Int) -> Void = { _, _ in }
    ) async throws -> String {
        var upload = try Upload(
            self, total: bytes.count, name: name, room: room, user: user, pieceSize: pieceSize)
        return try await upload.run(readsAhead: false, progress: progress) {
            bytes.dropFirst($0.lowerBound).prefix($0.count)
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

    /// The complete images of all owners and rooms. It needs `read image*:`.
    public func allImages() -> Listing<ImageInfo> {
        Listing { [cluster] after in
            let request = try Request("image.list", nil, ["after": after])
            return try await cluster.perform(request).page("images", ImageInfo.init)
        }
    }

    /// Deletes an image or an unfinished upload, if it exists.
    public func deleteImage(_ id: String) async throws {
        try await cluster.perform(Request("image.delete", id)).checked(allowing: 404)
    }
}
