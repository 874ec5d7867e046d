/// Decides when a driver syncs the `SyncMark`: once a log with fill has been idle for a while.
///
/// A disk that drops a write after it has reported it as synced leaves the fill. Only a later batch or
/// the mark shows that, and Linux would keep the mark in memory for half a minute.
package struct MarkSyncer: Equatable, Sendable {
    private var isUnsynced = false
    private var isIdle = true

    package init() {}

    /// Call it for every operation on the directory.
    package mutating func record(_ operation: FileOperation) {
        guard case .write = operation else { return }
        isUnsynced = true
        isIdle = false
    }

    /// Call it a few times a second, between log writes, and perform the operations.
    package mutating func tick() -> [FileOperation] {
        guard exchange(&isIdle, with: true), exchange(&isUnsynced, with: false) else { return [] }
        return [.sync(DataFile.syncMarkName)]
    }
}
