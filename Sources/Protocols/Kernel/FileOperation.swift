/// One operation on the files of a data directory. All decisions about files are made in
/// `Protocols`; LiveNet's storage thread and SimNet's disk execute the same lists of operations.
///
/// Operations run sequentially, and lists run in the order in which they were created. A failed
/// operation stops the node: it is not retried, and no later operation runs. Only a write that finds
/// no space may wait for it.
public enum FileOperation: Equatable, Sendable {
    /// Creates an empty file, or truncates an existing one.
    case create(String)
    case append(String, [UInt8])
    /// Overwrites bytes at an offset, which must not be beyond the end of the file, and appends the
    /// rest. Until the file is synced, a machine crash may undo any of the sectors.
    case write(String, at: Int, [UInt8])
    /// Atomically overwrites the start of the file. A machine crash may undo it until the file is
    /// synced.
    case overwrite(String, [UInt8])
    case truncate(String, length: Int)
    /// Replaces these bytes with zeros, and frees their space if the file system can. The length of
    /// the file stays the same.
    case punchHole(String, Range<Int>)
    /// Makes the file's content and length durable (`fdatasync`).
    case sync(String)
    /// Atomically replaces any file that already has the new name.
    case rename(from: String, to: String)
    case delete(String)
    /// Makes all earlier creations, renames and deletions durable (`fsync` of the directory).
    case syncDirectory
}

extension FileOperation {
    /// The file and the content of an `append` or a `write`, which a crash may cut short.
    package var written: (file: String, bytes: [UInt8])? {
        switch self {
        case .append(let name, let bytes), .write(let name, _, let bytes): (name, bytes)
        default: nil
        }
    }

    /// The same `append` or `write` with other content.
    package func writing(_ bytes: [UInt8]) -> FileOperation {
        switch self {
        case .append(let name, _): .append(name, bytes)
        case .write(let name, let offset, _): .write(name, at: offset, bytes)
        default: preconditionFailure("only an append or a write can be cut short")
        }
    }
}
