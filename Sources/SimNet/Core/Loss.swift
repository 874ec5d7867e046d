/// What a crash leaves of data that was not synced.
public enum Loss: String, CaseIterable, Sendable {
    /// Only the process dies: data that reached the kernel stays.
    case nothing
    /// The power fails: unsynced data is lost, torn or reordered, as the salt draws.
    case power
    /// The power fails, and all unsynced data is lost.
    case unsynced
    /// The process dies in the middle of a write: a part of the append under way is on disk.
    case torn
}
