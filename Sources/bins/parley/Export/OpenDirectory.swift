import Glibc

/// A directory whose entries are reached by their plain names, without following links.
final class OpenDirectory {
    let descriptor: Int32
    /// For error messages.
    let path: String

    convenience init(_ path: String) throws(BackupError) {
        try self.init(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), path)
    }

    private init(_ descriptor: Int32, _ path: String) throws(BackupError) {
        guard descriptor >= 0 else { throw BackupError(at: path) }
        self.descriptor = descriptor
        self.path = path
    }

    deinit { close(descriptor) }

    func contains(_ name: String) -> Bool {
        var status = stat()
        return fstatat(descriptor, name, &status, AT_SYMLINK_NOFOLLOW) == 0
    }

    /// Opens a subdirectory. Anything else with that name, such as a link, is replaced.
    func makeSubdirectory(_ name: String) throws(BackupError) -> OpenDirectory {
        unlinkat(descriptor, name, 0)
        let path = "\(path)/\(name)"
        guard mkdirat(descriptor, name, 0o700) == 0 || errno == EEXIST else {
            throw BackupError(at: path)
        }
        let flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC
        return try OpenDirectory(openat(descriptor, name, flags), path)
    }

    func move(_ name: String, to target: OpenDirectory, as new: String) throws(BackupError) {
        guard renameat(descriptor, name, target.descriptor, new) == 0 else {
            throw BackupError(at: "\(target.path)/\(new)")
        }
    }

    /// Removes a file or link, if it exists.
    func remove(_ name: String) throws(BackupError) {
        guard unlinkat(descriptor, name, 0) == 0 || errno == ENOENT else {
            throw BackupError(at: "\(path)/\(name)")
        }
    }

    /// Removes a subdirectory with its files, or whatever else has that name.
    func removeSubdirectory(_ name: String) throws(BackupError) {
        guard contains(name), unlinkat(descriptor, name, 0) != 0 else { return }
        try makeSubdirectory(name).removeFiles()
        guard unlinkat(descriptor, name, AT_REMOVEDIR) == 0 else {
            throw BackupError(at: "\(path)/\(name)")
        }
    }

    /// Removes all files, without listing them in memory. Fails at a subdirectory.
    func removeFiles() throws(BackupError) {
        guard let list = fdopendir(dup(descriptor)) else { throw BackupError(at: path) }
        defer { closedir(list) }
        // The duplicate shares its position with earlier ones.
        rewinddir(list)
        while let entry = readdir(list) {
            let name = withUnsafePointer(to: &entry.pointee.d_name) {
                $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            if name != ".", name != ".." { try remove(name) }
        }
    }

    /// Makes the names in it durable.
    func sync() throws(BackupError) {
        // Some network file systems cannot sync a directory.
        guard fsync(descriptor) == 0 || errno == EINVAL else { throw BackupError(at: path) }
    }
}
