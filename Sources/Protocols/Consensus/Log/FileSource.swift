/// Where the bytes of a read may come from.
public enum ReadMode: Equatable, Sendable {
    /// The kernel's cache will do. It can hold good bytes long after the disk has lost them.
    case cached
    /// Only the disk, as after a restart of the machine.
    case medium
}

/// Reads parts of the files in a data directory.
public protocol FileSource: Sendable {
    /// The length of a file; nil if it cannot be read.
    func length(of name: String) -> Int?
    /// Exactly these bytes of a file; nil if they cannot be read. They may come from a cache.
    func read(_ name: String, _ range: Range<Int>) -> [UInt8]?
    /// The space that a file takes, which is less than its length if it has holes; nil if unknown.
    func allocatedBytes(of name: String) -> Int?

    // A source without a cache need not implement the rest.

    /// Like `read`, but says whether the cache may be used.
    func read(_ name: String, _ range: Range<Int>, _ mode: ReadMode) -> [UInt8]?
    /// Makes a file and its name durable, since an operator may just have copied it there.
    func sync(_ name: String) -> Bool
}

extension FileSource {
    public func allocatedBytes(of name: String) -> Int? { nil }
    public func sync(_ name: String) -> Bool { true }

    public func read(_ name: String, _ range: Range<Int>, _ mode: ReadMode) -> [UInt8]? {
        read(name, range)
    }
}
