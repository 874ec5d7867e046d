/// The bytes of a file that the kernel's cache still has, after a fault has changed them on the medium.
///
/// Everywhere else, the cache and the medium agree.
package struct PageCache: Equatable, Sendable {
    private struct Byte: Equatable, Sendable {
        let offset: Int
        let value: UInt8
    }

    private var hidden: [Byte] = []

    package init() {}

    /// A fault has changed the medium. Only a change that keeps the length can go unnoticed.
    package mutating func hideChanges(from old: [UInt8], to new: [UInt8]) {
        guard old.count == new.count else { return hidden = [] }
        let cached = read(old.indices, of: old)
        hidden = cached.indices.filter { cached[$0] != new[$0] }
            .map { Byte(offset: $0, value: cached[$0]) }
    }

    /// These bytes have been overwritten, or cut off.
    package mutating func forget(_ range: Range<Int>) {
        hidden.removeAll { range.contains($0.offset) }
    }

    /// What a read that may use the cache returns, given the file's content on the medium.
    package func read(_ range: Range<Int>, of medium: [UInt8]) -> [UInt8] {
        var bytes = Array(medium[range])
        for byte in hidden where range.contains(byte.offset) {
            bytes[byte.offset - range.lowerBound] = byte.value
        }
        return bytes
    }
}
