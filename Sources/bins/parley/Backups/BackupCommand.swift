import Glibc
import LiveLoop
import ProgramKit
import Protocols

/// `parley backup`.
enum BackupCommand {
    static let usage = """
        usage: parley backup FILE [options]
               parley backup --confirm [options]

        Writes a consistent snapshot of a running cluster, with all completely uploaded images, to
        FILE. The nodes keep serving. FILE appears only once the backup is complete, synced and read
        back from disk. If FILE is -, the backup goes to standard output and is complete only if the
        exit code is 0. parley restore rejects a partial backup.
        A complete backup is confirmed to the nodes, which show its time in their metrics.

          --no-confirm     do not confirm it, because another program has yet to store it
          --confirm        only confirm a backup, once that program has succeeded
        \(NodeClient.usage)
        """

    /// Moves the leader to the end of the list. Encoding a large state can stall a node briefly,
    /// and a stalled leader would delay all the others.
    private static func leaderLast(_ nodes: NodeClient) throws -> NodeClient {
        func isLeader(_ node: HTTPClient) -> Bool {
            let response = try? node.requestWithToken("GET", "/cluster", within: .seconds(1))
            let report = response.flatMap { try? NodeReport($0) }
            return report?.leader != nil && report?.leader == report?.name
        }
        var nodes = nodes
        let all = try nodes.eachNode()
        let leader = all.first(where: isLeader)
        nodes.nodes = all.filter { $0.address != leader?.address } + [leader].compactMap { $0 }
        return nodes
    }

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        var files: [String] = []
        var confirms: Bool?
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            guard argument == "--confirm" || argument == "--no-confirm" else {
                return try parseFileArgument(argument, &arguments, &files)
            }
            confirms = argument == "--confirm"
            return true
        }
        if confirms == true {
            guard files.isEmpty else { throw UsageError("--confirm takes no file") }
            if try confirm(to: nodes) { return 0 }
            let response = try nodes.request("POST", confirmPath)
            return response.status == .ok ? 0 : response.reportFailure()
        }
        guard let path = files.first else { throw UsageError("the file name is missing") }
        do { try save(to: path, from: nodes) } catch let defect as BackupDefect {
            throw BackupError("the received backup \(defect)")
        }
        // The backup is good even if no node learns of it.
        if confirms == nil { _ = try? confirm(to: nodes) }
        return 0
    }

    private static let lossAdvice =
        "See what is lost with parley blocks verify, and delete it with: "
        + "parley blocks give-up --accept-image-loss"

    private static let confirmPath = "/backup/confirm"

    /// Tries each node once. Returns true if any has recorded the backup.
    private static func confirm(to nodes: NodeClient) throws -> Bool {
        let responses = try nodes.addresses().flatMap { $0.eachAddress() }.compactMap {
            try? $0.requestWithToken("POST", confirmPath, within: .seconds(2))
        }
        return responses.contains { $0.status == .ok }
    }

    private static func save(to path: String, from nodes: NodeClient) throws {
        guard path != "-" else {
            guard isatty(STDOUT_FILENO) == 0 else {
                throw BackupError(
                    "refusing to write a backup to a terminal: name a file or use a pipe")
            }
            let summary = try download(from: nodes, to: STDOUT_FILENO, path)
            // A network file system may report a failed write only now.
            guard close(dup(STDOUT_FILENO)) == 0 else { throw BackupError(at: path) }
            return Output.error(summary)
        }
        // The backup replaces whatever has this name, which must not be a device.
        var existing = stat()
        guard stat(path, &existing) != 0 || existing.st_mode & S_IFMT == S_IFREG else {
            throw BackupError("\(path) is not a regular file; use - for standard output")
        }
        // The backup contains all user data.
        let file = try PendingFile(path, mode: 0o600)
        let summary = try download(from: nodes, to: file.descriptor, path)
        try file.finish()
        try BackupFiles.syncDirectory(of: path)
        Output.line(summary)
    }

    /// Writes the whole backup, and returns its summary.
    private static func download(from nodes: NodeClient, to file: Int32, _ path: String) throws
        -> String
    {
        var output = BackupOutput(to: file, path: path)
        var hasBegun = false
        func add(_ bytes: [UInt8], isFirst: Bool) throws {
            hasBegun = true
            if isFirst {
                let reason = "the download of the backup broke off (the node's log may say why)"
                try output.rewind(to: BackupOutput(to: file, path: path), because: reason)
            }
            try output.add(bytes)
        }
        var sources = try leaderLast(nodes)
        for index in sources.nodes.indices { sources.nodes[index].onBinaryBody = add }
        let response: HTTPResponse
        do {
            response = try sources.request("GET", "/backup", maxWait: .seconds(60))
        } catch let error as HTTPClient.Failure where hasBegun {
            Output.error(
                "parley: a damaged block can end a backup early; see parley blocks list and the node's log"
            )
            throw error
        }
        guard response.status == .ok else { throw BackupError(response.detail) }
        // A proxy may have changed the content type.
        if !response.body.isEmpty { try add(response.body, isFirst: true) }
        let state = try output.state()
        let images = state.completeImages
        // Otherwise this would show only after all earlier images were downloaded.
        let lost = images.isEmpty ? [] : BlockReport.lostImages(at: nodes)
        let lostIDs = Set(lost.map(\.name))
        if let id = images.first(where: { lostIDs.contains($0.id) })?.id,
            let image = lost.first(where: { $0.name == id })
        {
            throw BackupError("\(image.contents) is lost: no member has a good copy. \(lossAdvice)")
        }
        for (number, image) in images.enumerated() {
            if isatty(STDERR_FILENO) == 1 { Output.error("image \(number + 1) of \(images.count)") }
            try append(image, to: &output, from: nodes)
        }
        try output.add(output.reader.endSection)
        guard output.reader.isComplete else { throw BackupDefect.truncated }
        try output.verifyStored()
        return "\(path): \(summary(of: state, images: output.reader.imageCount))"
    }

    /// Parses the command's single file argument. Returns false for an option.
    static func parseFileArgument(
        _ argument: String, _ arguments: inout Arguments, _ files: inout [String]
    ) throws(UsageError) -> Bool {
        if argument == "--" {
            files += arguments.takeRemaining()
        } else if argument.hasPrefix("-"), argument != "-" {
            return false
        } else {
            files.append(argument)
        }
        guard files.count < 2 else {
            throw UsageError("'\(files[1])' is an unexpected argument: the file is \(files[0])")
        }
        return true
    }

    private static func append(
        _ image: (id: String, name: String, length: UInt64), to output: inout BackupOutput,
        from nodes: NodeClient
    ) throws {
        var fields = ByteWriter()
        fields.write(fields: image.id, image.name, image.length)
        // The section waits for the first bytes, because the image may have been deleted.
        var section: [UInt8]? = Backup.section(.image, fields.bytes)
        let before = output
        let result: ImagesCommand.DownloadResult
        do {
            result = try ImagesCommand.download(image.id, nodes) { chunk in
                if let section = section.take() { try output.add(section) }
                try output.add(chunk)
                return output.reader.damagedImages.isEmpty
            }
        } catch let failure as HTTPClient.Failure {
            throw BackupError(
                "image \(image.id) (\(image.name)) cannot be read: \(failure.reason). "
                    + lossAdvice)
        }
        switch result {
        case .complete: break
        case .notFound:
            try output.rewind(
                to: before, because: "image \(image.id) was deleted during the backup")
        case .failed: throw BackupError("image \(image.id) cannot be read intact; try again")
        }
    }

    /// Counts the user-visible objects, so that an operator notices an empty backup.
    static func summary(of state: ReplicatedState, images: Int) -> String {
        let names = [
            Chat.name: "rooms", Registers.name: "registers", Locks.name: "locks",
            Queues.name: "queues", Cache.name: "cached values",
        ]
        let counts = state.services.sizes.compactMap { size in
            names[size.name].map { "\(size.count) \($0)" }
        }.joined(separator: ", ")
        return "state as of entry \(state.applied.index.rawValue): \(counts), \(images) images"
    }
}
