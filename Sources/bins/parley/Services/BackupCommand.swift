import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols

/// `parley backup` and `parley restore`.
enum BackupCommand {
    static let usage = """
        usage: parley backup FILE [options]

        Writes everything that a running cluster knows to FILE, with all whole images: a state that was
        once true. No node stops for it. The file gets its name when it is whole and safe on the disk. With -
        the backup goes to the standard output, for another program or machine. It is whole only if the exit
        code is 0; parley restore refuses a part of one.

        \(NodeClient.usage)
        """

    static let restoreUsage = """
        usage: parley restore FILE --data-dir DIR [--node node1] [--members NAMES] [--round N]
                              [--images-from DIR] [--images DIR] [--forget-images]

        Makes a data directory with which a node begins a new cluster in the state of the backup. The node is
        alone at first: start others with empty directories, and add them (parley cluster add node2). Or
        give all members the same FILE, each on its machine, and name them all with --members. Restore it with
        the same version of parley everywhere: members that other versions have made refuse each other.
        FILE may be -, the standard input.
        FILE may also be the data directory of a member, if nothing else is left of a cluster: what other
        members had acknowledged without it is missing then, and what was never committed may be there.

          --data-dir DIR   the new directory; it must be empty
          --node NAME      the node that it is for (node1)
          --members NAMES  all nodes that get this FILE, such as node1,node2,node3 (this one alone)
          --images-from DIR  with a member's directory: where its images lie, if it had a SHARED_DIR
          --images DIR     where the images go (DIR/images of the data directory)
          --forget-images  go on without images that are not there; else nothing is restored then
          --round N        if any backup was restored since this one was made give 2, if two were 3, and
                           so on, on all machines: no number that clients know is given twice then (1)
        """

    // MARK: Backup

    /// Moves the leader to the end of the list. Encoding a large state can stall a node briefly,
    /// and a stalled leader would delay all the others.
    private static func leaderLast(_ nodes: NodeClient) throws -> NodeClient {
        func leads(_ node: HTTPClient) -> Bool {
            let answer = try? node.askWithToken("GET", "/cluster", within: .seconds(1))
            let report = answer.flatMap { try? NodeReport($0) }
            return report?.leader != nil && report?.leader == report?.name
        }
        var nodes = nodes
        let all = try nodes.addresses()
        let leader = all.first(where: leads)
        nodes.nodes = all.filter { $0.endpoint != leader?.endpoint } + [leader].compactMap { $0 }
        return nodes
    }

    static func run(_ words: inout Arguments) throws -> Int32 {
        var files: [String] = []
        let nodes = try NodeClient(&words) { word, words throws(UsageError) in
            try takeFile(word, &words, &files)
        }
        guard let path = files.first else { throw UsageError("the name of the file is missing") }
        let isStream = path == "-"
        // The backup replaces whatever has this name, which must not be a device.
        var present = stat()
        guard isStream || stat(path, &present) != 0 || present.st_mode & S_IFMT == S_IFREG else {
            return fail("\(path) is no plain file; for the standard output name -")
        }
        guard !isStream || isatty(STDOUT_FILENO) == 0 else {
            return fail("a backup is no text for a terminal: name a file, or send it on with |")
        }
        let answer = try leaderLast(nodes).ask("GET", "/backup", patience: .seconds(60))
        guard answer.status == .ok else { return fail(answer.detail) }
        var backup = Backup()
        let state: ReplicatedState
        do {
            try backup.add(sections: answer.body)
            state = try backup.wholeState()
        } catch {
            return fail("what came cannot be used: \(error)")
        }
        let temporary = path + ".part"
        // The backup contains all user data.
        umask(0o077)
        guard let file = isStream ? fdopen(dup(STDOUT_FILENO), "w") : fopen(temporary, "w") else {
            return fail(path, errno)
        }
        defer { if !isStream { unlink(temporary) } }
        guard write(answer.body, file) else { return fail(path, errno) }
        let saved: Int
        do { saved = try saveImages(of: state, to: file, path, nodes) } catch let problem as Problem
        {
            return fail(problem.description)
        }
        guard write(Backup.section(.end, []), file), fflush(file) == 0 else {
            return fail(path, errno)
        }
        let summary =
            "\(path): all up to entry \(state.applied.index.rawValue): \(contents(of: state)), "
            + "\(saved) images"
        if isStream {
            guard fclose(file) == 0 else { return fail(path, errno) }
            Output.error(summary)
            return 0
        }
        // A deleted image may have left bytes beyond the end of what overwrote it.
        let isSafe = ftruncate(fileno(file), ftello(file)) == 0 && fsync(fileno(file)) == 0
        guard fclose(file) == 0, isSafe, rename(temporary, path) == 0 else {
            return fail(path, errno)
        }
        Output.line(summary)
        return 0
    }

    /// Parses the command's single file argument. Returns false for an option.
    private static func takeFile(
        _ word: String, _ words: inout Arguments, _ files: inout [String]
    ) throws(UsageError) -> Bool {
        if word == "--" {
            files += words.takeRest()
        } else if word.hasPrefix("-"), word != "-" {
            return false
        } else {
            files.append(word)
        }
        guard files.count < 2 else {
            throw UsageError("'\(files[1])' is one word too many: the file is \(files[0])")
        }
        return true
    }

    /// Appends all images after the state and returns their count.
    private static func saveImages(
        of state: ReplicatedState, to file: UnsafeMutablePointer<FILE>, _ path: String,
        _ nodes: NodeClient
    ) throws -> Int {
        let images = state.wholeImages
        var saved = 0
        for (number, image) in images.enumerated() {
            if isatty(STDERR_FILENO) == 1 { Output.error("image \(number + 1) of \(images.count)") }
            var head = ByteWriter()
            head.write(image.id)
            head.write(image.name)
            head.write(image.length)
            /// The image's offset in the file; nil until its first bytes arrive.
            var start: Int?
            var isWritten = true
            let end: ImagesCommand.ReadEnd
            do {
                end = try ImagesCommand.read(image.id, nodes) { part in
                    if start == nil {
                        start = ftello(file)
                        isWritten = write(Backup.section(.image, head.bytes), file)
                    }
                    isWritten = isWritten && write(part, file)
                    return isWritten
                }
            } catch let failure as HTTPClient.Failure {
                throw Problem(
                    "image \(image.id) (\(image.name)) cannot be read: \(failure.reason). If no member has it any "
                        + "more: parley images delete-image \(image.id)")
            }
            switch end {
            case .whole: saved += 1
            // The image was deleted during the backup.
            case .absent:
                guard let start else { continue }
                // A pipe cannot be rewound.
                guard path != "-", fseeko(file, start, SEEK_SET) == 0 else {
                    throw Problem("image \(image.id) was removed while it was read; try again")
                }
            case .failed where isWritten:
                throw Problem("image \(image.id) cannot be read; try again")
            case .failed: throw Problem("\(path): \(String(cString: strerror(errno)))")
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

    static func restore(_ words: inout Arguments) throws -> Int32 {
        var files: [String] = []
        var directory: String?
        var images: String?
        var oldImages: String?
        var forgetsImages = false
        var node = NodeID(1)
        var members: [NodeID] = []
        var round = 1
        while let word = words.next() {
            switch word {
            case "--data-dir": directory = try words.value(of: word)
            case "--images": images = try words.value(of: word)
            case "--images-from": oldImages = try words.value(of: word)
            case "--forget-images": forgetsImages = true
            case "--node": node = try id(try words.value(of: word), word)
            case "--members":
                for name in try words.list(of: word) { members.append(try id(name, word)) }
            case "--round": round = try words.number(of: word, in: 1...1_000)
            default:
                guard try takeFile(word, &words, &files) else { throw UsageError.unknown(word) }
            }
        }
        guard let source = files.first, let directory else {
            throw UsageError("restore takes FILE and --data-dir DIR")
        }
        if members.isEmpty { members = [node] }
        guard members.contains(node) else {
            throw UsageError("--members must name \(node) as well")
        }
        let target = images ?? directory + "/images"
        var information = stat()
        guard source == "-" || stat(source, &information) == 0 else { return fail(source, errno) }
        guard isEmpty(directory) else { return fail("\(directory) is not empty; name another one") }
        let state: ReplicatedState
        var found: Set<String> = []
        do {
            if information.st_mode & S_IFMT == S_IFDIR {
                state = try Backup(try Storage.read(path: source)).wholeState()
                found = try copyImages(
                    from: oldImages ?? source + "/images", to: target, state, forgetsImages)
            } else {
                (state, found) = try read(source, images: target)
            }
            try Restorer.found(
                node, of: members, in: directory, with: state, images: found,
                round: UInt64(round))
        } catch {
            switch error {
            // The directory is in use, so leave its contents alone.
            case StorageError.inUse, StorageError.notEmpty: break
            default: clear(directory)
            }
            return fail("\(error)")
        }
        let missing = state.wholeImages.count - found.count
        if missing > 0 {
            Output.error("parley: \(missing) images are not there, and are forgotten")
        }
        Output.line(
            "\(directory): \(node) can begin a new cluster with all up to entry "
                + "\(state.applied.index.rawValue), \(found.count) images")
        if members == [node] {
            Output.line(
                "It begins alone: start the others with empty directories, and add them. Or restore on all "
                    + "machines with --members node1,node2,node3, else each of them is a cluster of its own."
            )
        }
        return 0
    }

    private static func id(_ name: String, _ option: String) throws(UsageError) -> NodeID {
        guard let id = NodeID(name: Int(name) == nil ? name : "node\(name)") else {
            throw UsageError("\(option) \(name): a node is called node1")
        }
        return id
    }

    private struct Problem: Error, CustomStringConvertible {
        let description: String
        init(_ text: String) { description = text }
    }

    /// Reads a backup file and extracts its images into the directory `images`.
    private static func read(
        _ path: String, images: String
    ) throws -> (ReplicatedState, Set<String>) {
        let name = path == "-" ? "the standard input" : path
        guard let file = path == "-" ? fdopen(dup(STDIN_FILENO), "r") : fopen(path, "r") else {
            throw Problem("\(path) cannot be read: \(String(cString: strerror(errno)))")
        }
        defer { fclose(file) }
        func take(_ count: Int) throws -> [UInt8] {
            var bytes = [UInt8](repeating: 0, count: count)
            guard count == 0 || fread(&bytes, count, 1, file) == 1 else {
                throw Problem("\(name) is not whole: it ends too early")
            }
            return bytes
        }
        var backup = Backup()
        var found: Set<String> = []
        while true {
            guard let head = Backup.Head(try take(Backup.Head.length)) else {
                throw Problem("\(name) is no backup, or damaged")
            }
            let body = try take(head.length)
            do { try backup.add(head, body) } catch { throw BackupProblem.unreadable }
            if head.kind == .end { return (try backup.wholeState(), found) }
            guard head.kind == .image else { continue }
            var reader = ByteReader(body)
            let id = try reader.string()
            _ = try reader.string()
            var left = Int(try reader.number())
            makeDirectories(images)
            var part = try take(min(left, 1 << 20))
            let place = "\(images)/\(ImageName.own(of: id))"
            let problem = Problem("\(images) cannot be written")
            guard let copy = fopen(place, "w") else { throw problem }
            defer { fclose(copy) }
            while !part.isEmpty {
                guard write(part, copy) else { throw problem }
                left -= part.count
                part = try take(min(left, 1 << 20))
            }
            guard fflush(copy) == 0, fsync(fileno(copy)) == 0 else { throw problem }
            found.insert(id)
        }
    }

    /// Links or copies the images of a member's data directory, and returns their IDs.
    private static func copyImages(
        from old: String, to new: String, _ state: ReplicatedState, _ forgets: Bool
    ) throws -> Set<String> {
        let images = state.wholeImages
        let found = images.filter { image in
            var information = stat()
            // An empty image has no file.
            return image.length == 0
                || stat("\(old)/\(ImageName.own(of: image.id))", &information) == 0
                    && UInt64(information.st_size) == image.length
        }
        // The new node deletes the files of images that it does not know, so write nothing until
        // this check has passed.
        guard found.count == images.count || forgets else {
            throw Problem(
                "\(images.count - found.count) of \(images.count) images are not in \(old): say with "
                    + "--images-from where they lie, or forget them with --forget-images")
        }
        for image in found where image.length > 0 {
            let name = ImageName.own(of: image.id)
            makeDirectories(new)
            // The file already exists if both directories are the same.
            if link("\(old)/\(name)", "\(new)/\(name)") == 0 || errno == EEXIST { continue }
            // The target is on another file system, or hard links are unsupported. Copy under a
            // temporary name, so that a partial image never has the final one.
            let part = "\(new)/\(name).part"
            guard copy("\(old)/\(name)", to: part), rename(part, "\(new)/\(name)") == 0 else {
                let problem = Problem("\(new)/\(name): \(String(cString: strerror(errno)))")
                unlink(part)
                throw problem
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
        var part = [UInt8](repeating: 0, count: 1 << 20)
        while case let count = fread(&part, 1, part.count, source), count > 0 {
            guard fwrite(part, count, 1, file) == 1 else { return false }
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
        var made = path.hasPrefix("/") ? "" : "."
        for part in path.split(separator: "/") {
            made += "/\(part)"
            mkdir(made, 0o750)
        }
    }

    private static func fail(_ why: String) -> Int32 {
        Output.error("parley: \(why)")
        return 1
    }

    private static func fail(_ path: String, _ code: Int32) -> Int32 {
        fail("\(path): \(String(cString: strerror(code)))")
    }
}

/// Why a state cannot be restored.
private enum BackupProblem: Error, CustomStringConvertible {
    case unreadable
    case otherVersion(UInt32)

    var description: String {
        switch self {
        case .unreadable:
            "this is damaged, or of another version of Parley: take the parley of the cluster that it is from"
        case .otherVersion(let version):
            "this is of cluster version \(version), and this program knows \(NodeConfiguration.oldestVersion) "
                + "to \(NodeConfiguration.newestVersion): take the parley of the cluster that it is from"
        }
    }
}

extension Backup {
    /// Decodes the state. Rejects an unsupported cluster version, which could silently lose data.
    fileprivate func wholeState() throws(BackupProblem) -> ReplicatedState {
        guard let state = try? state() else { throw .unreadable }
        let known = NodeConfiguration.oldestVersion...NodeConfiguration.newestVersion
        guard known.contains(state.clusterVersion) else {
            throw .otherVersion(state.clusterVersion)
        }
        return state
    }
}
