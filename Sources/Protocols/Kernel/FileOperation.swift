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
