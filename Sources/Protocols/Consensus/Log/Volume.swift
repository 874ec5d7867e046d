/// The file system of a data directory, as `SpaceKeeper` sees it. Sizes are in bytes.
package protocol Volume {
    /// `unused` includes the space that only root may use. Nil if the size is unknown.
    var space: (capacity: Int, free: Int, unused: Int)? { get }
    /// The process may use all of the `unused` space.
    var isRoot: Bool { get }
    /// The files of the directory; nil if it cannot be read.
    var names: [String]? { get }
    /// The space that deleted files still take.
    var bytesToFree: Int { get }
    var ballastBytes: Int { get }

    /// Nil if the file is missing.
    func size(of name: String) -> (length: Int, allocated: Int)?
    /// Allocates or frees the difference; false if that has failed.
    mutating func resizeBallast(to bytes: Int) -> Bool
    /// Allocates space beyond the end of a file if possible, without changing its length.
    mutating func preallocate(_ range: Range<Int>, of name: String)
}

/// Why the disk is measured.
package enum MeasurementReason: Sendable {
    case periodic
    /// Many bytes were written, or files were deleted.
    case changed
    /// A write waits for space.
    case blocked
}
