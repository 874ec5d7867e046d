/// The content of a segment's `LogFill`, and what recovery learns from it.
///
/// Damage often reads as zeros, so the pattern has none. It depends on the segment's checksum seed, so a
/// client cannot put it into an entry. Hence a batch that has the pattern in one of its sectors was never
/// written completely, and its loss needs no repair.
package struct FillPattern {
    let seed: UInt32

    /// A write that is lost or torn leaves the old content of whole sectors.
    private static let sectorBytes = 512
    /// The fill ends this far before the end of a sector, which tells its end from a damaged length.
    private static let endGap = 3
    /// Fewer bytes of a batch could equal the pattern by chance.
    private static let minEvidenceBytes = 4

    /// Where fill that should reach about this far ends.
    static func end(before offset: Int) -> Int { offset / sectorBytes * sectorBytes - endGap }

    /// The fill at these offsets of the segment.
    package func bytes(in range: Range<Int>) -> [UInt8] {
        // Unlike `map`, this loop is vectorized.
        var bytes = [UInt8](repeating: 0, count: range.count)
        for index in bytes.indices { bytes[index] = byte(at: range.lowerBound &+ index) }
        return bytes
    }

    private func byte(at offset: Int) -> UInt8 {
        let mixed = (UInt32(truncatingIfNeeded: offset) &+ seed) &* 0x9E37_79B1
        return UInt8(truncatingIfNeeded: ((mixed ^ mixed >> 15) &* 0x85EB_CA6B) >> 24) | 0x80
    }

    /// How far a segment whose log ends at `end` has been written: to `end` if only fill follows, and
    /// otherwise to the end of the last sector that has anything else. Sectors may arrive in any order.
    func writtenLength(of bytes: [UInt8], after end: Int) -> Int {
        guard let last = (end..<bytes.count).last(where: { bytes[$0] != byte(at: $0) }) else {
            return end
        }
        return min((last / Self.sectorBytes + 1) * Self.sectorBytes, bytes.count)
    }

    /// True if the write of a batch to these offsets has not completed: one of its sectors still has the
    /// fill, or the file still ends with the fill.
    func isUnfinished(_ batch: Range<Int>, in bytes: [UInt8]) -> Bool {
        let size = Self.sectorBytes
        if batch.upperBound > bytes.count, (bytes.count + Self.endGap) % size == 0 { return true }
        let present = batch.clamped(to: bytes.indices)
        let sectors = stride(
            from: present.lowerBound / size * size, to: present.upperBound, by: size)
        return sectors.lazy.map { present.clamped(to: $0..<$0 + size) }.contains { part in
            part.count >= Self.minEvidenceBytes && part.allSatisfy { bytes[$0] == byte(at: $0) }
        }
    }
}
