import Glibc
import LiveCodecs
import LiveLoop
import LiveServer
import ProgramKit
import Protocols

/// `parley restore`.
enum RestoreCommand {
    static let usage = """
        usage: parley restore FILE --data-dir DIR [--node node1] [--members NAMES]
                              [--images-from DIR] [--images DIR] [--forget-images] [--before-entry N]
                              [--accept-loss]
               parley restore FILE --check

        Creates a data directory from which a node founds a new cluster with the backup's state.
        Restore the same FILE on every machine, with one version of parley, and list all nodes with
        --members. Or restore on one, start the others with empty directories, and add them (parley
        cluster add node2). The cluster begins once all PEERS have answered. If some are gone for
        good, run parley cluster create. FILE may be - for standard input.
        If nothing else is left of a cluster, FILE may also be a member's data directory. Writes
        that were acknowledged without that member are then lost, and uncommitted ones may appear.

          --check            verify every byte of FILE, as a restore does, but create nothing
          --data-dir DIR     the new data directory, which must be empty except for lost+found
          --node NAME        the node that will use it (default node1)
          --members NAMES    all nodes restored from FILE, such as node1,node2,node3 (default: this one)
          --images-from DIR  if FILE is a data directory: its images, if the member had a SHARED_DIR
          --images DIR       where to put the images (default: images in the data directory)
          --forget-images    drop missing or damaged images instead of failing
          --accept-loss      if FILE is a data directory: drop damaged blocks of chat history and jobs
                             instead of failing, and list what is lost
          --before-entry N   if FILE is a data directory: discard entry N and all later ones, and list
                             their requests. Use this if the nodes crash or hang at that entry. Stop all
                             nodes first, and choose one whose last log line names N
        """

    private struct Options {
        var files: [String] = []
        var directory: String?
        var images: String?
        var oldImages: String?
        var forgetsImages = false
        var acceptsLoss = false
        var isCheck = false
        var node = NodeID(1)
        var namesNode = false
        var members: [NodeID] = []
        var firstDiscarded: UInt64?

        init(_ arguments: inout Arguments) throws {
            while let argument = arguments.next() {
                switch argument {
                case "--data-dir": directory = try arguments.value(of: argument)
                case "--images": images = try arguments.value(of: argument)
                case "--images-from": oldImages = try arguments.value(of: argument)
                case "--forget-images": forgetsImages = true
                case "--accept-loss": acceptsLoss = true
                case "--check": isCheck = true
                case "--node":
                    node = try id(try arguments.value(of: argument), argument)
                    namesNode = true
                case "--members":
                    for name in try arguments.list(of: argument) {
                        members.append(try id(name, argument))
                    }
                case "--before-entry":
                    firstDiscarded = UInt64(try arguments.number(of: argument, in: 2...Int.max))
                default:
                    guard try BackupCommand.parseFileArgument(argument, &arguments, &files) else {
                        throw UsageError.unknown(argument)
                    }
                }
            }
            guard directory != "", images != "" else {
                throw UsageError("--data-dir and --images must not be empty")
            }
            members = members.isEmpty ? [node] : Set(members).sorted()
            guard members.contains(node) else { throw UsageError("--members must include \(node)") }
        }
    }

    private static func id(_ name: String, _ option: String) throws(UsageError) -> NodeID {
        guard let id = NodeID(name: Int(name) == nil ? name : "node\(name)") else {
            throw UsageError("\(option) \(name): expected a node name such as node1")
        }
        return id
    }

    /// What was read from a backup or a data directory.
    private struct Content {
        let state: ReplicatedState
        /// The IDs of the intact images.
        let images: Set<String>
        /// Says what was left out.
        var report: [String] = []
    }

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let options = try Options(&arguments)
        let node = options.node
        let members = options.members
        guard let source = options.files.first, options.directory != nil || options.isCheck else {
            throw UsageError("restore requires FILE and --data-dir DIR, or FILE and --check")
        }
        guard source == "-" || access(source, F_OK) == 0 else { throw BackupError(at: source) }
        guard let directory = options.directory, !options.isCheck else {
            let content = try read(source, options, ScratchBlocks(), RestoredImages(directory: nil))
            let summary = BackupCommand.summary(of: content.state, images: content.images.count)
            for line in ["\(source) can be restored: \(summary)"] + content.report {
                Output.line(line)
            }
            return 0
        }
        let content = try restore(source, into: directory, options)
        Output.line(
            "\(directory): \(node) can start a new cluster from the state as of entry "
                + "\(content.state.applied.index.rawValue), \(content.images.count) images")
        if !options.namesNode {
            Output.line(
                "Only \(node) can use this directory. For another node, restore into an empty "
                    + "directory again, with an option such as --node node2.")
        }
        for line in content.report { Output.line(line) }
        if members == [node] {
            Output.line(
                "It waits until its PEERS run with empty directories; then add them. If they are gone "
                    + "for good, run parley cluster create. To restore on all machines, use --members "
                    + "node1,node2,node3.")
        }
        return 0
    }

    private static func restore(_ source: String, into directory: String, _ options: Options)
        throws(BackupError) -> Content
    {
        let target: RestoreTarget
        do { target = try RestoreTarget(directory) } catch { throw BackupError("\(error)") }
        do {
            let images = try RestoredImages(directory: options.images ?? directory + "/images")
            let content = try read(source, options, target.packs, images)
            try images.finish()
            try target.packs.close()
            try Restorer.bootstrap(
                options.node, of: options.members, in: directory, with: content.state,
                images: content.images)
            try target.finish()
            return content
        } catch {
            target.discard()
            throw BackupError("\(error)")
        }
    }

    private static func read(
        _ source: String, _ options: Options, _ blocks: some BlockStore, _ images: RestoredImages
    ) throws(BackupError) -> Content {
        var status = stat()
        let isDirectory =
            source != "-" && stat(source, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
        guard isDirectory || options.firstDiscarded == nil && !options.acceptsLoss else {
            let option = options.acceptsLoss ? "--accept-loss" : "--before-entry"
            throw BackupError("\(option) needs a data directory, and \(source) is not one")
        }
        do {
            let content =
                try isDirectory
                ? readDirectory(source, options, blocks, images)
                : readFile(source, options, blocks, images)
            let missing = content.state.completeImages.count - content.images.count
            if missing > 0 {
                Output.error("parley: \(missing) images are missing and were dropped")
            }
            return content
        } catch let defect as BackupDefect {
            throw BackupError("\(source == "-" ? "the standard input" : source) \(defect)")
        } catch {
            throw BackupError("\(error)")
        }
    }

    private static func readFile(
        _ path: String, _ options: Options, _ blocks: some BlockStore, _ images: RestoredImages
    ) throws -> Content {
        let file = path == "-" ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { throw BackupError(at: "\(path) cannot be read") }
        defer { close(file) }
        var reader = BackupReader(store: blocks, hash: { sha256($0) })
        var found = Set<String>()
        // A restore ignores what follows the end, such as the padding of a tape.
        while !reader.isComplete || options.isCheck && reader.trailingBytes == 0 {
            let chunk = options.isCheck ? BackupFiles.storedChunk(of: file) : Files.chunk(of: file)
            guard let bytes = chunk else { throw BackupError(at: path) }
            if bytes.isEmpty { break }
            try reader.add(bytes) { id, piece, isLast in
                try images.add(to: id, piece, isLast: isLast)
                if isLast { found.insert(id) }
            }
            if let id = reader.damagedImages.first, !options.forgetsImages {
                throw BackupError(
                    "image \(id) is damaged: use another backup, or drop it with --forget-images")
            }
        }
        guard reader.isComplete else { throw BackupDefect.truncated }
        guard !options.isCheck || reader.trailingBytes == 0 else {
            throw BackupError("other data follows the end of the backup; a restore would ignore it")
        }
        let state = try reader.state()
        found.formUnion(state.completeImages.filter { $0.length == 0 }.map(\.id))
        return Content(state: state, images: found)
    }

    /// Reads the blocks of a member's data directory, and writes elsewhere.
    private struct DirectoryBlocks<Target: BlockStore>: BlockStore {
        let source: OfflinePacks
        var target: Target

        var keepsAllBlocks: Bool { target.keepsAllBlocks }

        mutating func read(_ name: BlockName) throws -> DataBlock? {
            try target.read(name) ?? source.read(name)
        }

        mutating func write(_ block: DataBlock) throws { try target.write(block) }
    }

    private static func readDirectory(
        _ path: String, _ options: Options, _ blocks: some BlockStore, _ images: RestoredImages
    ) throws -> Content {
        var durable = try Storage.read(path: path)
        let discarded = try options.firstDiscarded.map {
            try DiscardedEntries(from: $0, of: &durable)
        }
        // An entry that is fatal to the nodes is fatal to this program too.
        CrashReporter.install(log: Log())
        var replay = try BackupReplay(exchange(&durable, with: DurableState()))
        var store = DirectoryBlocks(
            source: try OfflinePacks(path: path, isReadOnly: true), target: blocks)
        let losses = try replay.salvage(with: &store).map { "  \($0)" }
        guard losses.isEmpty || options.acceptsLoss else {
            let advice =
                "\(path) has damaged blocks. Use another member's directory or a backup, "
                + "or add --accept-loss to lose this data:"
            throw BackupError(([advice] + losses).joined(separator: "\n"))
        }
        let state = replay.state
        let old = options.oldImages ?? path + "/images"
        let all = state.completeImages.map(\.id)
        let found = try all.filter { id in
            try state.images[id].map { try images.copy(id, $0.pieces, from: old) } == true
        }
        guard found.count == all.count || options.forgetsImages else {
            throw BackupError(
                "\(all.count - found.count) of \(all.count) images are not in \(old), or are damaged: give their "
                    + "location with --images-from, or drop them with --forget-images")
        }
        let report = losses.isEmpty ? [] : ["Lost with damaged blocks:"] + losses
        return Content(state: state, images: Set(found), report: (discarded?.report ?? []) + report)
    }
}
