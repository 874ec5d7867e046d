import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols

/// `parley backup` and `parley restore`.
enum BackupCommand {
    static let usage = """
        usage: parley backup FILE [options]

        Writes a consistent snapshot of a running cluster, with all completely uploaded images, to
        FILE. The nodes keep serving. FILE appears only once the backup is complete and synced to
        disk. If FILE is -, the backup goes to standard output and is complete only if the exit
        code is 0. parley restore rejects a partial backup.

        \(NodeClient.usage)
        """

    static let restoreUsage = """
        usage: parley restore FILE --data-dir DIR [--node node1] [--members NAMES] [--round N]
                              [--images-from DIR] [--images DIR] [--forget-images] [--before-entry N]

        Creates a data directory from which a node starts a new cluster with the backup's state.
        The node starts alone: start the others with empty directories and add them (parley cluster
        add node2). Alternatively, restore the same FILE on every machine and list all nodes with
        --members. Use one version of parley for this: nodes restored by different versions reject
        each other. FILE may be - for standard input.
        If nothing else is left of a cluster, FILE may also be a member's data directory. Writes
        that were acknowledged without that member are then lost, and uncommitted ones may appear.

          --data-dir DIR     the new data directory, which must be empty
          --node NAME        the node that will use it (default node1)
          --members NAMES    all nodes restored from FILE, such as node1,node2,node3 (default: this one)
          --images-from DIR  if FILE is a data directory: its images, if the member had a SHARED_DIR
          --images DIR       where to put the images (default: images in the data directory)
          --forget-images    drop missing images instead of failing
          --before-entry N   if FILE is a data directory: discard entry N and all later ones, and list
                             their requests. Use this if the nodes crash or hang at that entry. Stop all
                             nodes first, and choose one whose last log line names N
          --round N          1 plus the number of restores since this backup was made (default 1). Use
                             the same N on all machines; it keeps numbers that clients saw from being reused
        """

    // MARK: Backup

    /// Moves the leader to the end of the list. Encoding a large state can stall a node briefly,
    /// and a stalled leader would delay all the others.
    private static func leaderLast(_ nodes: NodeClient) throws -> NodeClient {
        func isLeader(_ node: HTTPClient) -> Bool {
            let response = try? node.requestWithToken("GET", "/cluster", within: .seconds(1))
            let report = response.flatMap { try? NodeReport($0) }
            return report?.leader != nil && report?.leader == report?.name
        }
        var nodes = nodes
        let all = try nodes.addresses()
        let leader = all.first(where: isLeader)
        nodes.nodes = all.filter { $0.endpoint != leader?.endpoint } + [leader].compactMap { $0 }
        return nodes
    }

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        var files: [String] = []
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            try parseFileArgument(argument, &arguments, &files)
        }
        guard let path = files.first else { throw UsageError("the file name is missing") }
        let isStream = path == "-"
        // The backup replaces whatever has this name, which must not be a device.
        var existing = stat()
        guard isStream || stat(path, &existing) != 0 || existing.st_mode & S_IFMT == S_IFREG else {
            return fail("\(path) is not a regular file; use - for standard output")
        }
        guard !isStream || isatty(STDOUT_FILENO) == 0 else {
            return fail("refusing to write a backup to a terminal: name a file or use a pipe")
        }
        let temporary = path + ".part"
        // The backup contains all user data.
        umask(0o077)
        guard let file = isStream ? fdopen(dup(STDOUT_FILENO), "w") : fopen(temporary, "w") else {
            return fail(path, errno)
        }
        defer { if !isStream { unlink(temporary) } }
        let (state, saved): (ReplicatedState, Int)
        do {
            state = try download(from: nodes, to: file, path)
            saved = try saveImages(of: state, to: file, path, nodes)
        } catch let failure as BackupError {
            return fail(failure.description)
        }
        guard write(Backup.section(.end, []), file), fflush(file) == 0 else {
            return fail(path, errno)
        }
        let summary =
            "\(path): state as of entry \(state.applied.index.rawValue): \(contents(of: state)), "
            + "\(saved) images"
        if isStream {
            guard fclose(file) == 0 else { return fail(path, errno) }
            Output.error(summary)
            return 0
        }
        // A deleted image may have left bytes beyond the end of what overwrote it.
        let isDurable = ftruncate(fileno(file), ftello(file)) == 0 && fsync(fileno(file)) == 0
        guard fclose(file) == 0, isDurable, rename(temporary, path) == 0 else {
            return fail(path, errno)
        }
        Output.line(summary)
        return 0
    }

    private static func download(
        from nodes: NodeClient, to file: UnsafeMutablePointer<FILE>, _ path: String
    ) throws -> ReplicatedState {
        var download = BackupDownload(to: file, path: path)
        var sources = try leaderLast(nodes)
        for index in sources.nodes.indices {
            sources.nodes[index].onBinaryBody = { try download.add($0, isFirst: $1) }
        }
        let response = try sources.request("GET", "/backup", maxWait: .seconds(60))
        guard response.status == .ok else { throw BackupError(response.detail) }
        // A proxy may have changed the content type.
        if !response.body.isEmpty { try download.add(response.body, isFirst: true) }
        return try download.finish()
    }

    /// Parses the command's single file argument. Returns false for an option.
    private static func parseFileArgument(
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

    /// Appends all images after the state and returns their count.
    private static func saveImages(
        of state: ReplicatedState, to file: UnsafeMutablePointer<FILE>, _ path: String,
        _ nodes: NodeClient
    ) throws -> Int {
        let images = state.completeImages
        var saved = 0
        for (number, image) in images.enumerated() {
            if isatty(STDERR_FILENO) == 1 { Output.error("image \(number + 1) of \(images.count)") }
            var header = ByteWriter()
            header.write(image.id)
            header.write(image.name)
            header.write(image.length)
            /// The image's offset in the file; nil until its first bytes arrive.
            var start: Int?
            var isWritten = true
            let result: ImagesCommand.DownloadResult
            do {
                result = try ImagesCommand.download(image.id, nodes) { chunk in
                    if start == nil {
                        start = ftello(file)
                        isWritten = write(Backup.section(.image, header.bytes), file)
                    }
                    isWritten = isWritten && write(chunk, file)
                    return isWritten
                }
            } catch let failure as HTTPClient.Failure {
                throw BackupError(
                    "image \(image.id) (\(image.name)) cannot be read: \(failure.reason). If no member has it, "
                        + "run: parley images delete-image \(image.id)")
            }
            switch result {
            case .complete: saved += 1
            // The image was deleted during the backup.
            case .notFound:
                guard let start else { continue }
                // A pipe cannot be rewound.
                guard path != "-", fseeko(file, start, SEEK_SET) == 0 else {
                    throw BackupError("image \(image.id) was deleted during the backup; try again")
                }
            case .failed where isWritten:
                throw BackupError("image \(image.id) cannot be read; try again")
            case .failed: throw BackupError("\(path): \(String(cString: strerror(errno)))")
            }
        }
        return saved
    }

    /// Counts the user-visible objects, so that an operator notices an empty backup.
    private static func contents(of state: ReplicatedState) -> String {
        let names = [
            Chat.name: "rooms", Registers.name: "registers", Locks.name: "locks",
            Queues.name: "queues", Cache.name: "cached values",
        ]
        return state.services.sizes.compactMap { size in
            names[size.name].map { "\(size.count) \($0)" }
        }.joined(separator: ", ")
    }

    private static func write(_ bytes: [UInt8], _ file: UnsafeMutablePointer<FILE>) -> Bool {
        bytes.isEmpty || fwrite(bytes, bytes.count, 1, file) == 1
    }

    // MARK: Restore

    private struct RestoreOptions {
        var files: [String] = []
        var directory: String?
        var images: String?
        var oldImages: String?
        var forgetsImages = false
        var node = NodeID(1)
        var members: [NodeID] = []
        var round = 1
        var firstDiscarded: UInt64?

        init(_ arguments: inout Arguments) throws {
            while let argument = arguments.next() {
                switch argument {
                case "--data-dir": directory = try arguments.value(of: argument)
                case "--images": images = try arguments.value(of: argument)
                case "--images-from": oldImages = try arguments.value(of: argument)
                case "--forget-images": forgetsImages = true
                case "--node": node = try id(try arguments.value(of: argument), argument)
                case "--members":
                    for name in try arguments.list(of: argument) {
                        members.append(try id(name, argument))
                    }
                case "--round": round = try arguments.number(of: argument, in: 1...1_000)
                case "--before-entry":
                    firstDiscarded = UInt64(try arguments.number(of: argument, in: 2...Int.max))
                default:
                    guard try parseFileArgument(argument, &arguments, &files) else {
                        throw UsageError.unknown(argument)
                    }
                }
            }
            if members.isEmpty { members = [node] }
            guard members.contains(node) else { throw UsageError("--members must include \(node)") }
        }
    }

    static func restore(_ arguments: inout Arguments) throws -> Int32 {
        let options = try RestoreOptions(&arguments)
        let (node, members) = (options.node, options.members)
        guard let source = options.files.first, let directory = options.directory else {
            throw UsageError("restore requires FILE and --data-dir DIR")
        }
        let target = options.images ?? directory + "/images"
        var status = stat()
        guard source == "-" || stat(source, &status) == 0 else { return fail(source, errno) }
        guard isEmpty(directory) else {
            return fail("\(directory) is not empty; choose another directory")
        }
        let state: ReplicatedState
        var found: Set<String> = []
        var discarded: DiscardedEntries?
        do {
            if status.st_mode & S_IFMT == S_IFDIR {
                var durable = try Storage.read(path: source)
                discarded = try options.firstDiscarded.map {
                    try DiscardedEntries(from: $0, of: &durable)
                }
                // An entry that is fatal to the nodes is fatal to this program too.
                CrashReporter.install(log: Log())
                var backup = Backup(durable).streamed
                try copyBlocks(of: &backup, from: source, to: directory)
                state = try backup.validatedState()
                found = try copyImages(
                    from: options.oldImages ?? source + "/images", to: target, state,
                    options.forgetsImages)
            } else if options.firstDiscarded != nil {
                throw BackupError("--before-entry needs a data directory, and \(source) is not one")
            } else {
                (state, found) = try read(source, into: directory, images: target)
            }
            try Restorer.bootstrap(
                node, of: members, in: directory, with: state, images: found,
                round: UInt64(options.round))
        } catch {
            switch error {
            // The directory is in use, so leave its contents alone.
            case StorageError.inUse, StorageError.notEmpty: break
            default: clear(directory)
            }
            return fail("\(error)")
        }
        let missing = state.completeImages.count - found.count
        if missing > 0 {
            Output.error("parley: \(missing) images are missing and were dropped")
        }
        Output.line(
            "\(directory): \(node) can start a new cluster from the state as of entry "
                + "\(state.applied.index.rawValue), \(found.count) images")
        for line in discarded?.report ?? [] { Output.line(line) }
        if members == [node] {
            Output.line(
                "It starts alone: start the others with empty directories and add them. Or restore on all "
                    + "machines with --members node1,node2,node3; otherwise each one forms its own cluster."
            )
        }
        return 0
    }

    private static func id(_ name: String, _ option: String) throws(UsageError) -> NodeID {
        guard let id = NodeID(name: Int(name) == nil ? name : "node\(name)") else {
            throw UsageError("\(option) \(name): expected a node name such as node1")
        }
        return id
    }

    struct BackupError: Error, CustomStringConvertible {
        let description: String
        init(_ text: String) { description = text }
    }

    /// Copies the chat history that the snapshot of a member's data directory refers to.
    private static func copyBlocks(of backup: inout Backup, from old: String, to new: String) throws
    {
        let names = backup.blockNames
        guard !names.isEmpty else { return }
        let source = try OfflinePacks(path: old, isReadOnly: true)
        let target = try OfflinePacks(path: new)
        for name in names {
            guard let block = source.read(name) else {
                throw BackupError("\(old): chat history is damaged; use another member's directory")
            }
            try backup.add(block)
            try target.add(block)
        }
        try target.close()
    }

    /// Reads a backup file. Extracts its blocks into `directory`, and its images into `images`.
    private static func read(
        _ path: String, into directory: String, images: String
    ) throws -> (ReplicatedState, Set<String>) {
        let name = path == "-" ? "the standard input" : path
        guard let file = path == "-" ? fdopen(dup(STDIN_FILENO), "r") : fopen(path, "r") else {
            throw BackupError("\(path) cannot be read: \(String(cString: strerror(errno)))")
        }
        defer { fclose(file) }
        func readExactly(_ count: Int) throws -> [UInt8] {
            var bytes = [UInt8](repeating: 0, count: count)
            guard count == 0 || fread(&bytes, count, 1, file) == 1 else {
                throw BackupError("\(name) is incomplete: unexpected end of file")
            }
            return bytes
        }
        var backup = Backup().streamed
        var found: Set<String> = []
        var packs: OfflinePacks?
        while true {
            guard let header = Backup.Header(try readExactly(Backup.Header.length)) else {
                let isFirst = backup == Backup().streamed
                throw BackupError("\(name) is " + (isFirst ? "not a backup" : "damaged"))
            }
            let body = try readExactly(header.length)
            do { try backup.add(header, body) } catch { throw BackupError("\(name) is damaged") }
            if header.kind == .block {
                packs = try packs ?? OfflinePacks(path: directory)
                try packs?.add(DataBlock(decoding: body))
            } else if header.kind == .end {
                try packs?.close()
                return (try backup.validatedState(), found)
            }
            guard header.kind == .image else { continue }
            var reader = ByteReader(body)
            let id = try reader.string()
            _ = try reader.string()
            var remaining = Int(try reader.number())
            makeDirectories(images)
            var chunk = try readExactly(min(remaining, 1 << 20))
            let imagePath = "\(images)/\(ImageName.internalName(of: id))"
            let failure = BackupError("\(images) cannot be written")
            guard let copy = fopen(imagePath, "w") else { throw failure }
            defer { fclose(copy) }
            while !chunk.isEmpty {
                guard write(chunk, copy) else { throw failure }
                remaining -= chunk.count
                chunk = try readExactly(min(remaining, 1 << 20))
            }
            guard fflush(copy) == 0, fsync(fileno(copy)) == 0 else { throw failure }
            found.insert(id)
        }
    }

    /// Links or copies the images of a member's data directory, and returns their IDs.
    private static func copyImages(
        from old: String, to new: String, _ state: ReplicatedState, _ forgetsImages: Bool
    ) throws -> Set<String> {
        let images = state.completeImages
        let found = images.filter { image in
            var status = stat()
            // An empty image has no file.
            return image.length == 0
                || stat("\(old)/\(ImageName.internalName(of: image.id))", &status) == 0
                    && UInt64(status.st_size) == image.length
        }
        // The new node deletes the files of images that it does not know, so write nothing until
        // this check has passed.
        guard found.count == images.count || forgetsImages else {
            throw BackupError(
                "\(images.count - found.count) of \(images.count) images are not in \(old): give their location with "
                    + "--images-from, or drop them with --forget-images")
        }
        for image in found where image.length > 0 {
            let name = ImageName.internalName(of: image.id)
            makeDirectories(new)
            // The file already exists if both directories are the same.
            if link("\(old)/\(name)", "\(new)/\(name)") == 0 || errno == EEXIST { continue }
            // The target is on another file system, or hard links are unsupported. Copy under a
            // temporary name, so that a partial image never has the final one.
            let temporary = "\(new)/\(name).part"
            guard copy("\(old)/\(name)", to: temporary), rename(temporary, "\(new)/\(name)") == 0
            else {
                let failure = BackupError("\(new)/\(name): \(String(cString: strerror(errno)))")
                unlink(temporary)
                throw failure
            }
        }
        return Set(found.map(\.id))
    }

    /// Copies and syncs a file. Sets `errno` on failure.
    private static func copy(_ old: String, to new: String) -> Bool {
        guard let source = fopen(old, "r") else { return false }
        defer { fclose(source) }
        guard let file = fopen(new, "w") else { return false }
        defer { fclose(file) }
        var chunk = [UInt8](repeating: 0, count: 1 << 20)
        while case let count = fread(&chunk, 1, chunk.count, source), count > 0 {
            guard fwrite(chunk, count, 1, file) == 1 else { return false }
        }
        return ferror(source) == 0 && fflush(file) == 0 && fsync(fileno(file)) == 0
    }

    /// Removes what a failed restore wrote, so that the next attempt finds the directory empty.
    private static func clear(_ directory: String) {
        let images = directory + "/images"
        for name in Files.names(in: images) { unlink("\(images)/\(name)") }
        rmdir(images)
        for name in Files.names(in: directory) { unlink("\(directory)/\(name)") }
    }

    /// True if the directory is empty or does not exist.
    private static func isEmpty(_ path: String) -> Bool {
        guard let stream = opendir(path) else { return errno == ENOENT }
        defer { closedir(stream) }
        var count = 0
        while readdir(stream) != nil { count += 1 }
        return count <= 2
    }

    private static func makeDirectories(_ path: String) {
        var prefix = path.hasPrefix("/") ? "" : "."
        for chunk in path.split(separator: "/") {
            prefix += "/\(chunk)"
            mkdir(prefix, 0o750)
        }
    }

    private static func fail(_ reason: String) -> Int32 {
        Output.error("parley: \(reason)")
        return 1
    }

    private static func fail(_ path: String, _ code: Int32) -> Int32 {
        fail("\(path): \(String(cString: strerror(code)))")
    }
}

/// Why a state cannot be restored.
enum BackupStateError: Error, CustomStringConvertible {
    case unreadable
    case incomplete
    case unsupportedVersion(UInt32)

    var description: String {
        switch self {
        case .unreadable:
            "the state has a format that this program cannot read: use the same parley as its cluster"
        case .incomplete: "a part of the chat history is missing"
        case .unsupportedVersion(let version):
            "the state has cluster version \(version), but this program supports \(NodeConfiguration.oldestVersion) "
                + "to \(NodeConfiguration.newestVersion): use the same parley as its cluster"
        }
    }
}

extension Backup {
    /// Decodes the state. Rejects an unsupported cluster version, which could silently lose data.
    func validatedState() throws(BackupStateError) -> ReplicatedState {
        guard !lacksBlocks else { throw .incomplete }
        guard let state = try? state() else { throw .unreadable }
        let supported = NodeConfiguration.oldestVersion...NodeConfiguration.newestVersion
        guard supported.contains(state.clusterVersion) else {
            throw .unsupportedVersion(state.clusterVersion)
        }
        return state
    }
}
