import ParleyLog

/// Lets a `StorageThread` survive a full disk. It is called on that thread, between file operations.
package protocol SpaceManager: Sendable {
    /// Measures the disk. Returns how many bytes may be written before the next call.
    func measure(_ executor: FileExecutor, _ reason: MeasurementReason) -> Int
    /// Frees preallocated space for a write of this size. Retry the write while this returns true.
    func release(_ bytes: Int, _ executor: FileExecutor) -> Bool
}
