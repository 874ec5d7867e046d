import ParleyLog
import Glibc

/// A failed file operation. The node stops, because after a failed write or sync the disk's content
/// is unknown (Rebello et al., "Can applications recover from fsync failures?", ATC 2020).
public struct StorageFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// The operation that failed, such as `sync log-0000000000000001`.
    public let step: String
    /// The data directory.
    public let directory: String
    /// The `errno` value.
    public let code: Int32

    package init(step: String, directory: String, code: Int32) {
        self.step = step
        self.directory = directory
        self.code = code
    }

    /// One line that says what failed, why, and what the operator can do.
    public var description: String {
        let what = "\(step) in \(directory) fails: \(errnoMessage(code))"
        return switch code {
        case ENOSPC: "disk full: \(what); free space there and start the node again"
        case EDQUOT: "disk quota exceeded: \(what); raise it and start the node again"
        case EROFS: "read-only file system: \(what)"
        case EIO: "disk error: \(what); check the disk before the node is started again"
        case EACCES, EPERM: "permission denied: \(what); make this user the owner of the directory"
        default: "storage error: \(what)"
        }
    }
}

/// Why a data directory cannot be opened. Except for `failed`, nothing in it was changed.
public enum StorageError: Error, Equatable, Sendable, CustomStringConvertible {
    /// It does not exist and cannot be created.
    case cannotCreate(path: String, code: Int32)
    /// It cannot be read or is not a directory.
    case unreadable(path: String, code: Int32)
    /// Another process has locked it. `process` is its ID, if known.
    case inUse(path: String, process: Int32?)
    /// Recovery rejected its content.
    case refused(path: String, RecoveryError)
    /// It already holds data, but must be empty.
    case notEmpty(path: String)
    /// A file operation failed during startup.
    case failed(StorageFailure)

    /// One line with the directory, the cause and the remedy.
    public var description: String {
        switch self {
        case .cannotCreate(let path, let code):
            "the data directory \(path) cannot be created: \(errnoMessage(code))"
        case .unreadable(let path, let code):
            "the data directory \(path) cannot be read: \(errnoMessage(code))"
        case .inUse(let path, let process):
            "the data directory \(path) is in use by "
                + (process.map { "process \($0)" } ?? "another process")
                + "; each node needs a directory of its own"
        case .refused(let path, let error):
            "the data directory \(path) cannot be used: \(error)"
        case .notEmpty(let path): "\(path) is already a data directory; choose another one"
        case .failed(let failure):
            failure.description
        }
    }
}
