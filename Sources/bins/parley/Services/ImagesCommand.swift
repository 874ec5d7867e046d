import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols
import TerminalClient

/// `parley images`: runs one command, or reads commands from a prompt.
enum ImagesCommand {
    static let usage = """
        usage: parley images [COMMAND] [options]

          status                who coordinates uploads
          discover              the same
          send-image PATH...    upload images; a PATH may be a pattern such as '*.png', if no file has that
                                name, or - for the standard input
          list                  all images that are whole
          uploads               all unfinished uploads, and the nodes that have their bytes
          get-image ID [PATH]   write an image to PATH, or to the standard output (-)
          delete-image ID       remove an image from all nodes

          --name NAME           what the uploaded image is to be called, if not as its file

        Without a command it asks for one after the other; help and quit are commands there, too. A name with
        spaces stands in quotes. An upload that fails goes on where it was, at another node if need be.

        The nodes are those of --node, PARLEY_HTTP_NODES, PEERS or CONFIG_FILE.

        \(NodeClient.usage)
        """

    static func run(_ words: inout Arguments) throws -> Int32 {
        var command: [String] = []
        var name: String?
        var nodes = try NodeClient(&words) { word, words throws(UsageError) in
            switch word {
            case "--": command += words.takeRest()
            case "--name": name = try words.value(of: word)
            case _ where word.hasPrefix("-") && word != "-": return false
            default: command.append(word)
            }
            return true
        }
        if nodes.nodes.isEmpty, NodeClient.namedNodes == nil { try findNodes(&nodes) }
        guard command.isEmpty else {
            guard name == nil || command[0] == "send-image" && command.count == 2 else {
                throw UsageError("--name is for one image that is sent")
            }
            guard let code = try perform(command, name: name, nodes) else {
                throw UsageError("images knows no \(command[0])")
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
        nodes.nodes = try NodeClient.endpoints(list, of: "PEERS")
    }

    private static func prompt(_ nodes: NodeClient) -> Int32 {
        let isTerminal = isatty(STDIN_FILENO) == 1
        var last: Int32 = 0
        if isTerminal { print("Type 'help' for the commands.") }
        let input = fdopen(STDIN_FILENO, "r")
        while true {
            if isTerminal { print("> ", terminator: "") }
            fflush(nil)
            guard let line = typedLine(input) else { return last }
            guard let words = Self.words(of: line) else {
                Output.error("parley: a quote has no end: \(SystemText.shown(line))")
                last = 2
                continue
            }
            guard let name = words.first else { continue }
            if name == "quit" || name == "exit" { return last }
            do {
                if words.dropFirst().contains("-") {
                    Output.error(
                        "parley: - has no meaning here: the standard input has the commands")
                    last = 2
                } else if let code = try perform(words, name: nil, nodes) {
                    last = code
                } else {
                    print("Unknown command: \(SystemText.shown(name)) (type 'help')")
                }
            } catch {
                Output.error("parley: \(error)")
                last = 3
            }
        }
    }

    /// Reads a line, preserving invalid UTF-8. Returns nil at end of input.
    private static func typedLine(_ input: UnsafeMutablePointer<FILE>?) -> String? {
        var line: UnsafeMutablePointer<CChar>?
        var size = 0
        defer { free(line) }
        guard let input, getline(&line, &size, input) >= 0, let line else { return nil }
        var text = SystemText.string(line)
        if text.last?.isNewline == true { text.removeLast() }
        return text
    }

    /// Splits a line into words. Returns nil for an unterminated quote.
    private static func words(of line: String) -> [String]? {
        let parts = line.split(maxSplits: 1, whereSeparator: \.isWhitespace).map(String.init)
        // A name with spaces needs no quotes if the file exists.
        if parts.count == 2, parts[0] == "send-image", isThere(parts[1]) { return parts }
        return PromptWords.split(line)
    }

    private static func isThere(_ path: String) -> Bool {
        SystemText.withBytes(of: path) { access($0, F_OK) == 0 }
    }

    /// Runs one command and returns its exit code; nil if the command is unknown.
    private static func perform(
        _ words: [String], name: String?, _ nodes: NodeClient
    ) throws -> Int32? {
        func used(_ form: String) -> Int32 {
            Output.error("Usage: \(form)")
            return 2
        }
        switch (words[0], words.count - 1) {
        case ("status", 0), ("discover", 0):
            let answer = try nodes.ask("GET", "/cluster")
            return try nodes.show(answer) { _ in
                guard let name = (try? NodeReport(answer))?.presentCoordinator else {
                    return "[Client] There is no leader."
                }
                return "[Client] Current leader: \(title(name))"
            }
        case ("send-image", 1...):
            var code: Int32 = 0
            for path in words.dropFirst().flatMap(expand) {
                var sender = ImageSender(path, name: name, nodes)
                code = max(code, try sender.send())
            }
            return code
        case ("send-image", _): return used("send-image <path>")
        case ("list", 0):
            return try nodes.list("/images", ["ID", "BYTES", "NAME"], of: "images") {
                [
                    $0.string("id") ?? "", "\($0.int64("length") ?? 0)", $0.string("name") ?? "",
                ]
            }
        case ("uploads", 0):
            return try nodes.list(
                "/images?unfinished=true", ["ID", "BYTES", "OF", "NODES", "NAME"], of: "uploads"
            ) {
                [
                    $0.string("id") ?? "", "\($0.int64("offset") ?? 0)",
                    "\($0.int64("length") ?? 0)",
                    ($0.strings("nodes") ?? []).joined(separator: ","), $0.string("name") ?? "",
                ]
            }
        case ("get-image", 1...2):
            return try get(try SystemText.checked(words[1]), to: words.dropFirst(2).first, nodes)
        case ("get-image", _): return used("get-image <id> [<path>]")
        case ("delete-image", 1):
            let answer = try nodes.ask(
                "DELETE", "/images/\(pathSegment(try SystemText.checked(words[1])))")
            guard answer.status.code != 204 else { return 0 }
            Output.error("parley: \(answer.detail)")
            return 1
        case ("delete-image", _): return used("delete-image <id>")
        case ("help", 0):
            Output.line(usage)
            return 0
        case ("status", _), ("discover", _), ("list", _), ("uploads", _), ("help", _):
            return used("\(words[0]), without '\(SystemText.shown(words[1]))'")
        default: return nil
        }
    }

    /// `Node 3` for `node3`.
    static func title(_ name: String) -> String {
        name.hasPrefix("node") ? "Node \(name.dropFirst(4))" : name
    }

    /// Expands `path` as a glob pattern, unless a file has that exact name.
    private static func expand(_ path: String) -> [String] {
        guard path != "-", !isThere(path) else { return [path] }
        var found = glob_t()
        defer { globfree(&found) }
        let status = SystemText.withBytes(of: path) {
            glob($0, GLOB_NOCHECK | GLOB_TILDE, nil, &found)
        }
        guard status == 0 else { return [path] }
        return (0..<Int(found.gl_pathc)).compactMap {
            found.gl_pathv[$0].map { SystemText.string($0) }
        }
    }

    // MARK: Downloading

    private static func get(_ id: String, to path: String?, _ nodes: NodeClient) throws -> Int32 {
        let path = path == "-" ? nil : path
        var file = path == nil ? STDOUT_FILENO : -1
        defer { if path != nil, file >= 0 { close(file) } }
        let end = try read(id, nodes) { part in
            if let path, file < 0 {
                file = SystemText.withBytes(of: path) {
                    open($0, O_WRONLY | O_CREAT | O_TRUNC, 0o640)
                }
            }
            if file >= 0, write(part, to: file) { return true }
            let why = String(cString: strerror(errno))
            Output.error("parley: \(path.map(SystemText.shown) ?? "standard output"): \(why)")
            return false
        }
        return end == .whole ? 0 : 1
    }

    /// The result of a download. A failure has already been reported to the user.
    enum ReadEnd { case whole, absent, failed }

    /// Downloads an image in ranges, so that it need not fit in memory.
    static func read(
        _ id: String, _ nodes: NodeClient, to take: ([UInt8]) -> Bool
    ) throws -> ReadEnd {
        var nodes = nodes
        var offset = 0
        var length = 1
        var part = ImageSender.partBytes
        while offset < length {
            nodes.fields = ["Range": "bytes=\(offset)-\(offset + part - 1)"]
            let answer: HTTPResponse
            do {
                answer = try nodes.ask("GET", "/images/\(pathSegment(id))", patience: .seconds(20))
            } catch let failure as HTTPClient.Failure {
                // On a poor connection large responses rarely arrive complete. If a short one does,
                // retry with a smaller range.
                var short = nodes
                short.fields = [:]
                short.timeout = .seconds(5)
                guard part > 64 << 10, (try? short.ask("HEAD", "/images/\(pathSegment(id))")) != nil
                else { throw failure }
                part /= 8
                continue
            }
            let total = answer.fields["content-range"]?.split(separator: "/").last
            length = total.flatMap { Int($0) } ?? offset
            // An empty image has no satisfiable range.
            if answer.status.code == 416, length == 0 { return take([]) ? .whole : .failed }
            guard [200, 206].contains(answer.status.code) else {
                Output.error("parley: \(answer.detail)")
                return answer.status == .notFound ? .absent : .failed
            }
            guard take(answer.body) else { return .failed }
            offset += answer.body.count
            length = max(length, offset)
        }
        return .whole
    }

    private static func write(_ bytes: [UInt8], to file: Int32) -> Bool {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.write(file, $0.baseAddress, $0.count) }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return false }
            rest = rest.dropFirst(count)
        }
        return true
    }
}
