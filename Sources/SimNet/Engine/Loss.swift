/// What a crash does to unsynced data.
public enum Loss: String, CaseIterable, Sendable {
    /// Only the process dies: data that reached the kernel stays.
    case nothing
    /// The power fails: unsynced data is lost, torn or reordered, depending on the fault's salt.
    case power
    /// The power fails, and all unsynced data is lost.
    case unsynced
    /// The process dies during a write: only part of the append reaches the disk.
    case torn

    package var isPowerLoss: Bool { self == .power || self == .unsynced }
}
