import Glibc
import LiveServer
import ProgramKit
import Protocols

/// The data directory that a restore writes.
///
/// It has a marker file until the restore is complete. If the restore is killed, no node starts from
/// the directory, and the next restore knows that it may delete the files.
final class RestoreTarget {
    let packs: OfflinePacks
    private let path: String
    private let isNew: Bool
    /// Stays locked, because the directory's own lock is released between the steps of a restore.
    private let marker: Int32

    init(_ path: String) throws {
        // `missing/..` does not exist yet, but then leads to a directory that does.
        let names = path.split(separator: "/", omittingEmptySubsequences: false)
        if let last = names.lastIndex(of: ".."),
            access(names[...last].joined(separator: "/"), F_OK) != 0
        {
            throw BackupError(at: path)
        }
        self.path = path
        isNew = access(path, R_OK) != 0
        guard !isNew || errno == ENOENT else { throw BackupError(at: path) }
        let markerPath = "\(path)/\(Restorer.markerName)"
        let previous = access(markerPath, F_OK) == 0 ? try Self.lock(markerPath) : nil
        // An older node ignores the marker. If one has run here, it has left other files too.
        func mayReplace(_ name: String) -> Bool {
            ["lost+found", DataFile.lockName, Restorer.markerName].contains(name)
                || previous != nil && (name == "images" || DataFile(name: name) != .other)
        }
        guard Files.names(in: path).allSatisfy(mayReplace) else {
            throw BackupError("\(path) is not empty; choose another directory")
        }
        if previous != nil {
            let lock = try Self.lock("\(path)/\(DataFile.lockName)")
            Self.deleteData(in: path)
            close(lock)
        }
        packs = try OfflinePacks(path: path)
        marker = try previous ?? Self.lock(markerPath)
        try BackupFiles.syncDirectory(of: markerPath)
    }

    deinit { close(marker) }

    /// Lets a node start from the directory.
    func finish() throws(BackupError) {
        guard unlink("\(path)/\(Restorer.markerName)") == 0 else { throw BackupError(at: path) }
        try BackupFiles.syncDirectory(of: path + "/")
    }

    /// Removes what the restore has written.
    func discard() {
        Self.deleteData(in: path)
        for name in [DataFile.lockName, Restorer.markerName] { unlink("\(path)/\(name)") }
        if isNew { rmdir(path) }
    }

    private static func lock(_ path: String) throws(BackupError) -> Int32 {
        let file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o640)
        guard file >= 0 else { throw BackupError(at: path) }
        guard flock(file, LOCK_EX | LOCK_NB) == 0 else {
            close(file)
            throw BackupError(
                "\(path) is locked: another restore or a node is using this directory")
        }
        return file
    }

    private static func deleteData(in path: String) {
        let images = path + "/images"
        for name in Files.names(in: images) { unlink("\(images)/\(name)") }
        rmdir(images)
        for name in Files.names(in: path) where DataFile(name: name) != .other {
            unlink("\(path)/\(name)")
        }
    }
}
