/// The bytes of a file that writes have replaced since its last sync, so that a power failure can bring
/// them back. Each sector reaches the medium by itself, in any order.
struct Overwrites: Equatable, Sendable {
    private struct Replaced: Equatable, Sendable {
        let offset: Int
        let bytes: [UInt8]

        var range: Range<Int> { offset..<offset + bytes.count }
    }

    /// Oldest first.
    private var writes: [Replaced] = []

    var isEmpty: Bool { writes.isEmpty }

    mutating func record(_ old: [UInt8], at offset: Int) {
        if !old.isEmpty { writes.append(Replaced(offset: offset, bytes: old)) }
    }

    mutating func removeAll() { writes.removeAll(keepingCapacity: true) }

    /// The content without any of the writes.
    func undone(in content: [UInt8]) -> [UInt8] {
        var content = content
        undo(after: 0, in: content.indices, of: &content)
        return content
    }

    /// Applies a power failure, and returns the fault, if the content has changed.
    func tear(_ content: inout [UInt8], _ prng: inout Prng) -> Fault? {
        guard let start = writes.map(\.offset).min(), let end = writes.map(\.range.upperBound).max()
        else { return nil }
        let before = content
        let size = Disk.sectorBytes
        let fault = [Fault.writeLost, .writeTorn, .writeReordered, nil][prng.int(in: 0..<4)]
        switch fault {
        case .writeLost: undo(after: 0, in: start..<end, of: &content)
        case .writeTorn:
            // A device may also stop within a sector.
            let kept = prng.int(in: start..<end)
            undo(
                after: 0, in: (prng.chance(3, in: 4) ? kept / size * size : kept)..<end,
                of: &content)
        case .writeReordered:
            for sector in stride(from: start / size * size, to: end, by: size) {
                let kept = prng.int(in: 0..<writes.count + 1)
                undo(after: kept, in: sector..<sector + size, of: &content)
            }
        default: break
        }
        return content == before ? nil : fault
    }

    /// Within the range, undoes all writes but the first `count`.
    private func undo(after count: Int, in range: Range<Int>, of content: inout [UInt8]) {
        for write in writes.dropFirst(count).reversed() {
            for offset in write.range.clamped(to: range).clamped(to: content.indices) {
                content[offset] = write.bytes[offset - write.offset]
            }
        }
    }
}
