import Glibc
import LiveLoop
import Protocols

/// Reads and writes the marks of an image directory. `ImageVolume` decides what they mean.
///
/// ```
/// .cluster/9f3c52d1e07a44b8_node2_7     node2 of that cluster, in its seventh boot
/// ```
///
/// A mark is an empty file, so it cannot be torn, and a full disk can still rename it. The lock on it
/// belongs to the open file (fcntl(2)), which also works between the clients of an NFS server.
///
/// From the lock on a mark, the other nodes learn that its node shares their directory, and has no
/// copy of its own. A node that restarts learns that again only from the nodes that are running.
package struct DirectoryMarks {
    /// The mark that this process holds.
    private struct Claim {
        let mark: DirectoryMark
        let path: String
        /// Still lead to the mark once another volume is mounted over it.
        let file: Int32, folder: Int32
        let identity: stat
    }

    private let directory: String
    private var claim: Claim?
    /// The directory that was last inspected.
    private var inspected: stat?

    /// Glibc's module hides `F_OFD_GETLK` and `F_OFD_SETLK`.
    private static let getLock: Int32 = 36, setLock: Int32 = 37

    package init(in directory: String) { self.directory = directory }

    private var folder: String { directory + "/.cluster" }

    /// True if the nodes of any cluster have used the directory.
    package var isUsed: Bool { read()?.isEmpty == false || hasUnnamedUsers }

    private var hasUnnamedUsers: Bool { listDirectory(directory + "/.members")?.isEmpty == false }

    /// False from an inspection until the claim, and once the path no longer leads to the claimed mark.
    var isAttached: Bool {
        guard let claim else { return inspected == nil }
        return Self.status(of: claim.path)?.isSameFile(as: claim.identity) == true
    }

    // MARK: Reading

    /// Nil if the disk fails.
    func read() -> [DirectoryMark]? {
        guard let entries = listDirectory(folder) else { return errno == ENOENT ? [] : nil }
        return entries.map(\.name).sorted().compactMap { name in
            let parts = name.split(separator: "_").map(String.init)
            guard parts.count == 3, let cluster = UInt64(parts[0], radix: 16),
                let node = NodeID(name: parts[1]), let boot = UInt64(parts[2])
            else { return nil }
            return DirectoryMark(
                cluster: ClusterID(cluster), node: node, boot: Boot(boot), isLocked: isLocked(name))
        }
    }

    private func isLocked(_ name: String) -> Bool {
        let file = open("\(folder)/\(name)", O_RDONLY | O_NONBLOCK | O_CLOEXEC)
        guard file >= 0 else { return false }
        defer { Glibc.close(file) }
        var status = stat()
        var request = Self.lock(F_RDLCK)
        // A copy that consists of hard links has the original's locks.
        return fstat(file, &status) == 0 && status.st_nlink == 1
            && fcntl(file, Self.getLock, &request) == 0 && request.l_type != F_UNLCK
    }

    /// Gives up the claim, and returns the contents without the images; nil if the disk fails.
    mutating func inspect() -> ImageDirectoryContents? {
        let current = Self.status(of: directory)
        inspected = current ?? stat()
        var wasErased = false
        if let claim {
            var held = stat()
            wasErased =
                fstat(claim.file, &held) == 0 && held.st_nlink == 0
                && held.st_dev == current?.st_dev
            // The next boot must not take that directory for the one that the node used last.
            var former = claim.mark
            former.boot = Boot(0)
            renameat(claim.folder, Self.name(of: claim.mark), claim.folder, Self.name(of: former))
            close()
        }
        return read().map {
            ImageDirectoryContents(
                marks: $0, hasUnnamedUsers: hasUnnamedUsers, wasErased: wasErased)
        }
    }

    // MARK: Writing

    /// See `ImageFileStep.claim`.
    mutating func claim(_ mark: DirectoryMark, replacing outdated: [DirectoryMark])
        -> ImageFileResult
    {
        guard let inspected, Self.status(of: directory)?.isSameFile(as: inspected) == true else {
            return .detached
        }
        let path = "\(folder)/\(Self.name(of: mark))"
        mkdir(folder, 0o770)
        for old in outdated { rename("\(folder)/\(Self.name(of: old))", path) }
        let file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o640)
        var identity = stat()
        guard file >= 0, fstat(file, &identity) == 0 else { return .failed }
        // Without a lock, this node only counts as having a copy of its own.
        var request = Self.lock(F_WRLCK)
        _ = fcntl(file, Self.setLock, &request)
        let result = confirm(mark)
        guard result == .done else {
            Glibc.close(file)
            if result == .detached { unlink(path) }
            return result
        }
        claim = Claim(
            mark: mark, path: path, file: file, folder: Self.openFolder(folder), identity: identity)
        return .done
    }

    /// Of two clusters that claim a directory at once, at least one sees the other's mark.
    private func confirm(_ mark: DirectoryMark) -> ImageFileResult {
        guard Self.sync(folder), Self.sync(directory), let marks = read() else { return .failed }
        return marks.allSatisfy { $0.cluster == mark.cluster } ? .done : .detached
    }

    mutating func close() {
        guard let claim = claim.take() else { return }
        Glibc.close(claim.file)
        Glibc.close(claim.folder)
    }

    // MARK: Files

    private static func name(of mark: DirectoryMark) -> String {
        "\(String(mark.cluster.rawValue, radix: 16))_\(mark.node)_\(mark.boot.rawValue)"
    }

    private static func lock(_ type: Int32) -> flock {
        flock(l_type: Int16(type), l_whence: Int16(SEEK_SET), l_start: 0, l_len: 0, l_pid: 0)
    }

    private static func status(of path: String) -> stat? {
        var status = stat()
        return stat(path, &status) == 0 ? status : nil
    }

    private static func openFolder(_ path: String) -> Int32 {
        open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    }

    private static func sync(_ path: String) -> Bool {
        let folder = openFolder(path)
        guard folder >= 0 else { return false }
        defer { Glibc.close(folder) }
        return fsync(folder) == 0
    }
}

extension stat {
    fileprivate func isSameFile(as other: stat) -> Bool {
        st_dev == other.st_dev && st_ino == other.st_ino
    }
}
