import Glibc
import LiveLoop
import LiveRoutes
import ProgramKit
import Protocols

/// Uploads one file with the tus protocol. After a failure it queries the offset and resumes there.
struct ImageUploader {
    /// The maximum size of one request body.
    static let partBytes = 8 << 20
    /// The number of consecutive failures that aborts an upload.
    private static let maxFailures = 20

    private let path: String
    private let name: String
    private let room: String?
    private var nodes: NodeClient
    private let startedAt = NodeClient.now

    /// - Parameters:
    ///   - path: A file, or `-` for standard input.
    ///   - name: The image's name. Defaults to the file's name, or `image` for standard input.
    ///   - room: The ID of the room that the image is attached to.
    init(_ path: String, name: String?, room: String?, _ nodes: NodeClient) {
        self.path = path
        self.room = room
        self.nodes = nodes
        let file = path == "-" ? "image" : path.split(separator: "/").last.map(String.init)
        self.name = name ?? file ?? path
    }

    private func fail(_ reason: String) -> Int32 {
        Output.error("parley: \(path): \(reason)")
        return 1
    }

    /// Opens the file. Input of unknown length, such as a pipe, is first copied to a temporary
    /// file.
    private func openFile() -> Int32 {
        let file = path == "-" ? dup(STDIN_FILENO) : open(path, O_RDONLY)
        var status = stat()
        guard file >= 0, fstat(file, &status) == 0 else { return -1 }
        let isAtStart = lseek(file, 0, SEEK_CUR) == 0
        guard status.st_mode & S_IFMT != S_IFREG || !isAtStart else { return file }
        defer { close(file) }
        guard let copy = tmpfile() else { return -1 }
        defer { fclose(copy) }
        while true {
            guard let part = Files.chunk(of: file) else { return -1 }
            guard !part.isEmpty else { break }
            guard fwrite(part, part.count, 1, copy) == 1 else { return -1 }
        }
        return fflush(copy) == 0 ? dup(fileno(copy)) : -1
    }

    /// Returns the exit code.
    mutating func send() throws -> Int32 {
        let file = openFile()
        var status = stat()
        guard file >= 0, fstat(file, &status) == 0 else {
            return fail(String(cString: strerror(errno)))
        }
        defer { close(file) }
        let length = Int(status.st_size)
        var metadata = "filename \(Base64.encode(Array(name.utf8)))"
        if let room { metadata += ",\(NewImage.roomKey) \(Base64.encode(Array(room.utf8)))" }
        nodes.headers = [
            "Tus-Resumable": ImageEdge.version, "Upload-Length": "\(length)",
            "Upload-Metadata": metadata,
        ]
        let interruption = Interruption()
        defer { interruption.end() }
        nodes.interruption = interruption
        let created = try create(length)
        guard let id = Self.id(in: created) else { return fail(created.detail) }
        // Do not use the location itself: a proxy may have added its own address and prefix.
        let result = Result { try upload(file, length, to: "/images/\(id)") }
        let isComplete = if case .success(nil) = result { true } else { keepIfComplete(id, length) }
        printResult(id, length, error: isComplete ? nil : try result.get())
        return isComplete ? 0 : 3
    }

    private static func id(in created: HTTPResponse) -> String? {
        guard created.status.code == 201 else { return nil }
        return created.fields["location"]?.split(separator: "/").last.map(String.init)
    }

    /// Begins the upload. With a key, a lost response leaves no second upload behind.
    private func create(_ length: Int) throws -> HTTPResponse {
        // Repeating the request for an empty image could create it after the command has failed.
        guard length > 0 else { return try nodes.request("POST", "/images") }
        return try nodes.requestGrant("/images") { response in
            if let id = Self.id(in: response) { _ = keepIfComplete(id, length) }
        }
    }

    /// Deletes an upload that has failed, which would count toward IMAGE_QUOTA for a day. Returns
    /// true instead if its last part has arrived after all.
    private func keepIfComplete(_ id: String, _ length: Int) -> Bool {
        var client = nodes.forCleanup
        client.headers = [:]
        let state = try? client.request("HEAD", "/images/\(id)")
        if state?.fields["upload-offset"] == "\(length)" { return true }
        client.headers = ["Tus-Resumable": ImageEdge.version]
        _ = try? client.request("DELETE", "/images/\(id)")
        return false
    }

    /// Sends the file part by part. Returns an error message, or nil on success.
    private mutating func upload(_ file: Int32, _ length: Int, to target: String) throws -> String?
    {
        var offset = 0
        var failures = 0
        while offset < length {
            showProgress(offset, length)
            nodes.headers = [
                "Tus-Resumable": ImageEdge.version, "Upload-Offset": "\(offset)",
                "Content-Type": "application/offset+octet-stream",
            ]
            let part = readPart(file, from: offset)
            guard !part.isEmpty else { return "the file was truncated during the upload" }
            var response: HTTPResponse?
            var cause = ""
            do {
                response = try nodes.request("PATCH", target, part, maxWait: .seconds(20))
            } catch let failure as HTTPClient.Failure { cause = failure.reason }
            if response?.status.code == 204,
                let next = response?.fields["upload-offset"].flatMap({ Int($0) })
            {
                offset = next
                failures = 0
                continue
            }
            failures += 1
            guard failures < Self.maxFailures, response?.status.code != 404 else {
                return response.map(\.detail) ?? "no node accepts the upload: \(cause)"
            }
            usleep(200_000)
            // Some of the part may already be durable. Without the tus header, a node that does not
            // know the offset answers 503, and the client fails over.
            nodes.headers = [:]
            if let state = try? nodes.request("HEAD", target),
                let durableOffset = state.fields["upload-offset"].flatMap({ Int($0) })
            {
                // On a poor connection few parts arrive complete, so any progress resets the count.
                if durableOffset > offset { failures = 0 }
                offset = durableOffset
            }
        }
        showProgress(length, length)
        return nil
    }

    private func readPart(_ file: Int32, from offset: Int) -> [UInt8] {
        [UInt8](unsafeUninitializedCapacity: Self.partBytes) { buffer, filled in
            while filled < Self.partBytes {
                let count = pread(
                    file, buffer.baseAddress! + filled, Self.partBytes - filled,
                    off_t(offset + filled))
                if count < 0, errno == EINTR { continue }
                guard count > 0 else { return }
                filled += count
            }
        }
    }

    // MARK: Output

    private func printResult(_ id: String, _ length: Int, error: String?) {
        guard !nodes.isJSON else {
            let line = JSONWriter.object {
                $0.field("id", id)
                $0.field("name", name)
                $0.field("length", length)
                $0.field("ok", error == nil)
            }
            return Output.line(String(decoding: line, as: UTF8.self))
        }
        if let error {
            return Output.line("[Client] ✗ FAILED: Image \(id) was rejected: \(error)")
        }
        var leader = ""
        if let response = try? nodes.request("GET", "/cluster"),
            let name = (try? NodeReport(response))?.activeCoordinator
        {
            leader = " to leader (\(ImagesCommand.title(name).lowercased()))"
        }
        Output.line("[Client] ✓ Sent image \(id)\(leader) — \(length) bytes")
        Output.line("[Client] ✓ SUCCESS: Image \(id) was accepted by the server")
    }

    /// Redraws the progress bar with percentage, rate and remaining time.
    private func showProgress(_ done: Int, _ length: Int) {
        guard isatty(STDERR_FILENO) == 1, length > 0 else { return }
        let fraction = Double(done) / Double(length)
        let bar = String(repeating: "#", count: Int(fraction * 25))
        let seconds = max(0.001, (NodeClient.now - startedAt).inSeconds)
        let rate = Double(done) / seconds
        let remaining = rate > 0 ? "\(Int(Double(length - done) / rate)) s left" : ""
        let line =
            "\r\(Output.sanitized(name)) [\(bar)\(String(repeating: ".", count: 25 - bar.count))] \(Int(fraction * 100))% "
            + "\(Int(rate / 1_048_576)) MiB/s \(remaining)\u{1B}[K\(done == length ? "\n" : "")"
        _ = line.withCString { write(STDERR_FILENO, $0, strlen($0)) }
    }
}
