/// A measurement of the file system that holds a node's images.
package struct ImageDiskUsage: Equatable, Sendable {
    /// In bytes.
    package let capacity: Int
    package let free: Int
    /// Both are 0 if the file system does not count them.
    private let inodes: Int
    private let freeInodes: Int

    /// Many small images would otherwise leave no inode for the next log segment.
    private static let reservedInodes = 256

    package init(capacity: Int, free: Int, inodes: Int = 0, freeInodes: Int = 0) {
        self.capacity = capacity
        self.free = free
        self.inodes = inodes
        self.freeInodes = freeInodes
    }

    /// Images must leave space for the log, which may be on the same disk.
    package var isFull: Bool {
        free < DiskUsage.imageMargin(capacity: capacity)
            || freeInodes < min(Self.reservedInodes, inodes / 4)
    }

    /// Of the bytes or the inodes, whichever is more.
    package var percentUsed: Int {
        func percent(free: Int, of total: Int) -> Int {
            total < 100 ? 0 : 100 - min(free / (total / 100), 100)
        }
        return max(percent(free: free, of: capacity), percent(free: freeInodes, of: inodes))
    }
}
