import Glibc
import LiveCodecs
import LiveLoop
import LiveServer
import ProgramKit
import Protocols
import TerminalClient

/// `parley images`: runs one command, or reads commands from a prompt.
enum ImagesCommand {
    static let usage = """
        usage: parley images [COMMAND] [options]

          status                show which node coordinates uploads
          discover              same as status
          send-image PATH...    upload images. PATH may be - for standard input, or a pattern such
                                as '*.png' if no file has that exact name
          list                  list the completely uploaded images
          uploads               list unfinished uploads and the nodes that hold their data
          get-image ID [PATH]   download an image to PATH, or to standard output (-)
          delete-image ID       delete an image from all nodes

          --name NAME           the name of the uploaded image (default: its file name)
          --room ROOM           attach the uploaded images to the room with this ID or name: its readers
                                may download them, and they are deleted with it
          --owner ISSUER/USER   list only what this user uploaded; list then includes unfinished uploads

        Without a COMMAND, reads commands from a prompt, which also accepts help and quit. Quote
        names that contain spaces. An interrupted upload resumes, on another node if necessary.

        The nodes are taken from --node, PARLEY_HTTP_NODES, PEERS or CONFIG_FILE.

        \(NodeClient.usage)
        """

    /// The prompt takes none of these.
    private struct Options {
        var name: String?
        var room: String?
        var owner: String?
    }

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        var command: [String] = []
        var options = Options()
        var nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch argument {
            case "--": command += arguments.takeRemaining()
            case "--name": options.name = try arguments.value(of: argument)
            case "--room": options.room = try arguments.value(of: argument)
            case "--owner": options.owner = try arguments.value(of: argument)
            case _ where argument.hasPrefix("-") && argument != "-": return false
            default: command.append(argument)
            }
            return true
        }
        guard options.room == nil || command.first == "send-image" else {
            throw UsageError("--room applies only to send-image")
        }
        guard options.room != "" else { throw UsageError("--room expects a room, not ''") }
        guard options.owner != "" else {
            throw UsageError("--owner expects ISSUER/USER, such as web/ann, not ''")
        }
        guard options.owner == nil || command == ["list"] || command == ["uploads"] else {
            throw UsageError("--owner applies only to list and uploads")
        }
        if nodes.nodes.isEmpty, NodeClient.environmentNodes == nil { try findNodes(&nodes) }
        guard command.isEmpty else {
            guard options.name == nil || command[0] == "send-image" && command.count == 2 else {
                throw UsageError("--name applies only to send-image with a single path")
            }
            guard let code = try perform(command, options, nodes) else {
                throw UsageError("unknown images command '\(command[0])'")
            }
            return code
        }
        return prompt(nodes)
    }

    /// Uses the addresses in PEERS, whose ports also accept HTTP requests.
    private static func findNodes(_ nodes: inout NodeClient) throws {
        let peers: [Endpoint]
        do { peers = try NodeSettings.peers(in: Setting.environment) } catch {
            throw UsageError("\(error)")
        }
        let list = peers.map(\.description).joined(separator: ",")
        nodes.nodes = try ClusterLocator.clients(list, of: "PEERS")
    }

    private static func prompt(_ nodes: NodeClient) -> Int32 {
        let isTerminal = isatty(STDIN_FILENO) == 1
        var exitCode: Int32 = 0
        if isTerminal { print("Type 'help' for a list of commands.") }
        var reader = InputLines(limit: 64 << 10)
        var pending: ArraySlice<InputLines.Line> = []
        while true {
            if isTerminal { print("> ", terminator: "") }
            fflush(nil)
            while pending.isEmpty, let part = Files.chunk(of: STDIN_FILENO) {
                pending += part.isEmpty ? reader.end() : reader.append(part)
                if part.isEmpty { break }
            }
            guard let input = pending.popFirst() else { return exitCode }
            guard let line = input.text else {
                Output.error("parley: \(input.error ?? "")")
                exitCode = 2
                continue
            }
            guard let words = Self.tokenize(of: line) else {
                Output.error("parley: unterminated quote: \(line)")
                exitCode = 2
                continue
            }
            guard let name = words.first else { continue }
            if name == "quit" || name == "exit" { return exitCode }
            do {
                if words.dropFirst().contains("-") {
                    Output.error(
                        "parley: - is not allowed here: commands are read from standard input")
                    exitCode = 2
                } else if let code = try perform(words, Options(), nodes) {
                    // A later success must not hide a failure from a script.
                    if code != 0 || isTerminal { exitCode = code }
                } else {
                    Output.line("Unknown command: \(name) (type 'help')")
                    exitCode = 2
                }
            } catch {
                Output.error("parley: \((error as? UsageError)?.message ?? "\(error)")")
                exitCode = error is UsageError ? 2 : 3
            }
        }
    }

    /// Splits a line into words. Returns nil for an unterminated quote.
    private static func tokenize(of line: String) -> [String]? {
        let parts = line.split(maxSplits: 1, whereSeparator: \.isWhitespace).map(String.init)
        // A name with spaces needs no quotes if the file exists.
        if parts.count == 2, parts[0] == "send-image", fileExists(parts[1]) { return parts }
        return PromptWords.split(line)
    }

    private static func fileExists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    /// Any dash counts, because editors turn `--` into a long one.
    private static func looksLikeOption(_ word: String) -> Bool {
        word != "-" && word.unicodeScalars.first?.properties.isDash == true && !fileExists(word)
    }

    /// Runs one command and returns its exit code; nil if the command is unknown.
    private static func perform(
        _ words: [String], _ options: Options, _ nodes: NodeClient
    ) throws -> Int32? {
        func reportUsage(_ synopsis: String) -> Int32 {
            Output.error("Usage: \(synopsis)")
            return 2
        }
        switch (words[0], words.count - 1) {
        case ("status", 0), ("discover", 0):
            let response = try nodes.request("GET", "/cluster")
            return try nodes.show(response) { _ in
                guard let name = (try? NodeReport(response))?.activeCoordinator else {
                    return "[Client] There is no leader."
                }
                return "[Client] Current leader: \(title(name))"
            }
        case ("send-image", 1...):
            let paths = try words.dropFirst().flatMap(expand)
            // As a path, a misplaced or misspelled --room would fail only after the others were
            // sent without a room.
            if let option = paths.first(where: looksLikeOption) {
                throw UsageError(
                    "'\(option)' is not a file; options work only on the command line, before --")
            }
            let room = try options.room.map(nodes.roomID(of:))
            if let room, UniqueID(room) == nil {
                throw UsageError("--room: no room is named '\(room)'; parley room list lists them")
            }
            var code: Int32 = 0
            for path in paths {
                var uploader = ImageUploader(path, name: options.name, room: room, nodes)
                code = max(code, try uploader.send())
            }
            return code
        case ("send-image", _): return reportUsage("send-image <path>")
        case ("list", 0): return try listImages(of: options.owner, nodes)
        case ("uploads", 0): return try listUploads(of: options.owner, nodes)
        case ("get-image", 1...2):
            return try get(words[1], to: words.dropFirst(2).first ?? "-", nodes)
        case ("get-image", _): return reportUsage("get-image <id> [<path>]")
        case ("delete-image", 1):
            let response = try nodes.request("DELETE", "/images/\(pathSegment(words[1]))")
            guard response.status.code != 204 else { return 0 }
            Output.error("parley: \(response.detail)")
            return 1
        case ("delete-image", _): return reportUsage("delete-image <id>")
        case ("help", 0):
            Output.line(usage)
            return 0
        case ("status", _), ("discover", _), ("list", _), ("uploads", _), ("help", _):
            return reportUsage("\(words[0]), without '\(words[1])'")
        default: return nil
        }
    }

    private static func listImages(of owner: String?, _ nodes: NodeClient) throws -> Int32 {
        let query = owner.map { "?owner=\(pathSegment($0))" } ?? ""
        let header = ["ID", "BYTES", "OWNER", "ROOM", "UPLOADED", "NAME"]
        return try nodes.list("/images" + query, header, of: "images") { image in
            let isUnfinished = image.bool("complete") == false
            let length = isUnfinished ? "unfinished" : "\(image.int64("length") ?? 0)"
            return [image.string("id") ?? "", length] + commonCells(of: image)
        }
    }

    private static func listUploads(of owner: String?, _ nodes: NodeClient) throws -> Int32 {
        let query = owner.map { "&owner=\(pathSegment($0))" } ?? ""
        let header = ["ID", "BYTES", "OF", "NODES", "OWNER", "ROOM", "UPLOADED", "NAME"]
        return try nodes.list("/images?unfinished=true" + query, header, of: "uploads") { upload in
            let cells: [String] = [
                upload.string("id") ?? "", "\(upload.int64("offset") ?? 0)",
                "\(upload.int64("length") ?? 0)",
                (upload.strings("nodes") ?? []).joined(separator: ","),
            ]
            return cells + commonCells(of: upload)
        }
    }

    /// A dash for a missing value keeps the fields in place for `awk`.
    private static func commonCells(of image: JSONReader) -> [String] {
        let cells = [image.string("owner"), image.string("room_id"), image.string("uploaded_at")]
        return cells.map { $0 ?? "-" } + [image.string("name") ?? ""]
    }

    /// `Node 3` for `node3`.
    static func title(_ name: String) -> String {
        name.hasPrefix("node") ? "Node \(name.dropFirst(4))" : name
    }

    /// Expands `path` as a glob pattern, unless a file has that exact name.
    private static func expand(_ path: String) throws -> [String] {
        guard path != "-", !fileExists(path) else { return [path] }
        var found = glob_t()
        defer { globfree(&found) }
        guard glob(path, GLOB_NOCHECK | GLOB_TILDE, nil, &found) == 0 else { return [path] }
        return try (0..<Int(found.gl_pathc)).compactMap {
            try found.gl_pathv[$0].map { try String(utf8: $0) }
        }
    }

    // MARK: Downloading

    private static func get(_ id: String, to path: String, _ nodes: NodeClient) throws -> Int32 {
        do {
            let target = try DownloadTarget(path)
            let result = try download(id, nodes) {
                try target.add($0)
                return true
            }
            guard result == .complete else { return 1 }
            try target.finish()
            return 0
        } catch let error as BackupError {
            Output.error("parley: \(error)")
            return 1
        }
    }

    /// The result of a download. A failure has already been reported to the user.
    enum DownloadResult {
        case complete
        case notFound
        case failed
    }

    /// Downloads an image in ranges, so that it need not fit in memory.
    static func download(
        _ id: String, _ nodes: NodeClient, to consume: ([UInt8]) throws -> Bool
    ) throws -> DownloadResult {
        var nodes = nodes
        var offset = 0
        var length = 1
        var rangeSize = ImageUploader.partBytes
        while offset < length {
            nodes.headers = ["Range": "bytes=\(offset)-\(offset + rangeSize - 1)"]
            let response: HTTPResponse
            do {
                response = try nodes.request(
                    "GET", "/images/\(pathSegment(id))", maxWait: .seconds(20))
            } catch let failure as HTTPClient.Failure {
                // On a poor connection large responses rarely arrive complete. If a short one does,
                // retry with a smaller range.
                var probe = nodes
                probe.headers = [:]
                probe.timeout = .seconds(5)
                guard rangeSize > 64 << 10,
                    !BlockReport.lostImages(at: nodes).contains(where: { $0.name == id }),
                    (try? probe.request("HEAD", "/images/\(pathSegment(id))")) != nil
                else { throw failure }
                rangeSize /= 8
                continue
            }
            let total = response.fields["content-range"]?.split(separator: "/").last
            length = total.flatMap { Int($0) } ?? offset
            // An empty image has no satisfiable range.
            if response.status.code == 416, length == 0 {
                return try consume([]) ? .complete : .failed
            }
            guard [200, 206].contains(response.status.code) else {
                Output.error("parley: \(response.detail)")
                return response.isAbsent ? .notFound : .failed
            }
            guard try consume(response.body) else { return .failed }
            offset += response.body.count
            length = max(length, offset)
        }
        return .complete
    }
}
