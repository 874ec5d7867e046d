import Glibc
import LiveLoop
import ParleyLog

/// The locked directory of a host.
struct HostDirectory {
    let executor: FileExecutor
    private var path: String { executor.path }

    init(path: String) throws(StorageError) {
        executor = try FileExecutor(path: path)
    }

    /// Reads all files, and makes them durable.
    ///
    /// After `kill -9`, unsynced writes are still in the page cache. A machine that acted on them
    /// could lose them to a later power loss.
    func recover() throws -> SortedMap<String, [UInt8]> {
        var files: SortedMap<String, [UInt8]> = [:]
        for name in try executor.names().sorted() where name != DataFile.lockName {
            var status = stat()
            // The root of a file system has a directory `lost+found`.
            if stat("\(path)/\(name)", &status) == 0, status.st_mode & S_IFMT != S_IFREG {
                continue
            }
            guard let bytes = executor.content(of: name) else {
                throw StorageFailure(
                    step: "read \(name)", directory: path, code: executor.readError ?? EIO)
            }
            // A sync alone would skip the pages of an earlier sync that failed.
            try executor.rewrite(name)
            try executor.perform([.sync(name)])
            files[name] = bytes
        }
        try executor.perform([.syncDirectory])
        try syncParents()
        return files
    }

    /// Makes the directory's own name durable, and those of parents that were created with it.
    private func syncParents() throws(StorageFailure) {
        var parent = path
        for _ in path.split(separator: "/") {
            parent += "/.."
            let descriptor = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
            // A host did not create a directory that it cannot read, or that cannot be synced.
            guard descriptor >= 0 else { return }
            defer { close(descriptor) }
            guard fsync(descriptor) != 0 else { continue }
            let code = errno
            if code == EINVAL || code == EROFS { return }
            throw StorageFailure(step: "sync the directory", directory: parent, code: code)
        }
    }

    /// The first name in the operations that would reach outside the directory, or touch its lock.
    static func invalidName(in operations: [FileOperation]) -> String? {
        operations.lazy.flatMap(names).first { name in
            ["", ".", "..", DataFile.lockName].contains(name)
                || name.utf8.contains { $0 == 0 || $0 == UInt8(ascii: "/") }
        }
    }

    private static func names(in operation: FileOperation) -> [String] {
        switch operation {
        case .create(let name), .append(let name, _), .write(let name, _, _),
            .overwrite(let name, _), .truncate(let name, _), .punchHole(let name, _),
            .sync(let name), .delete(let name):
            [name]
        case .rename(let from, let to): [from, to]
        case .syncDirectory: []
        }
    }
}
