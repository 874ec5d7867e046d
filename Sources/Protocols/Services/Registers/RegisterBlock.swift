/// A run of registers in binary form, ascending by key. All numbers are little-endian.
///
/// ```
/// register = key length 4, value length 4, version 8, key, value
/// ```
///
/// A block keeps all its registers in one array. Copying the state therefore copies only a
/// reference, and the next write copies the block's bytes once.
package struct RegisterBlock: Equatable, Sendable {
    /// The encoded registers, concatenated.
    package private(set) var bytes: [UInt8] = []
    /// Where each register begins in `bytes`.
    private var offsets: [UInt32] = []

    package var count: Int { offsets.count }

    private static let headerBytes = 16
    /// Estimated memory use per register beyond its encoding, including spare array capacity.
    private static let overhead = 80

    package init() {}

    /// Estimated memory use. Depends only on the registers, not on actual capacity.
    var byteCount: Int { bytes.count + offsets.count * RegisterBlock.overhead }

    /// The content of a register; nil if it is not in this block.
    subscript(key: TextKey) -> RegisterValue? {
        let position = position(of: key)
        return position.isFound ? content(of: position.index) : nil
    }

    /// The registers whose key is greater than or equal to `start`, in order.
    func registers(from start: TextKey) -> some Sequence<(key: TextKey, content: RegisterValue)> {
        (position(of: start).index..<count).lazy.map { (key(of: $0), content(of: $0)) }
    }

    private func content(of index: Int) -> RegisterValue {
        RegisterValue(
            value: Array(bytes[keyRange(of: index).upperBound..<end(of: index)]),
            version: version(at: Int(offsets[index])))
    }

    /// The version of a register; 0 if it is not in this block.
    func version(of key: TextKey) -> UInt64 {
        let position = position(of: key)
        return position.isFound ? version(at: Int(offsets[position.index])) : 0
    }

    package mutating func write(_ value: [UInt8], _ version: UInt64, to key: TextKey) {
        let (index, isFound) = position(of: key)
        let start = index < offsets.count ? Int(offsets[index]) : bytes.count
        let old = start..<(isFound ? end(of: index) : start)
        var register = ByteWriter(
            capacity: RegisterBlock.headerBytes + key.text.utf8.count + value.count)
        register.write(fixed32: UInt32(key.text.utf8.count))
        register.write(fixed32: UInt32(value.count))
        register.write(fixed64: version)
        register.bytes.append(contentsOf: key.text.utf8)
        register.bytes.append(contentsOf: value)
        let growth = register.bytes.count - old.count
        // An array would double its capacity on its own; growing by an eighth is enough here.
        let size = bytes.count + growth
        if size > bytes.capacity { bytes.reserveCapacity(size + size / 8) }
        bytes.replaceSubrange(old, with: register.bytes)
        if !isFound { offsets.insert(UInt32(start), at: index) }
        if growth != 0 { moveOffsets(from: index + 1, by: growth) }
    }

    /// The register must be in this block.
    mutating func remove(_ key: TextKey) {
        let index = position(of: key).index
        let old = Int(offsets[index])..<end(of: index)
        bytes.removeSubrange(old)
        offsets.remove(at: index)
        moveOffsets(from: index, by: -old.count)
        // An array keeps its capacity, which `byteCount` does not count. A copy has none to spare.
        guard bytes.count < bytes.capacity / 2 else { return }
        bytes = bytes.map { $0 }
        offsets = offsets.map { $0 }
    }

    private mutating func moveOffsets(from first: Int, by change: Int) {
        for later in first..<offsets.count { offsets[later] = UInt32(Int(offsets[later]) + change) }
    }

    /// True when the block should be split.
    package func isFull(_ limits: StateLimits) -> Bool {
        bytes.count > limits.registerBlockBytes && offsets.count > 1
    }

    /// Removes and returns roughly the upper half. Registers are bounded in size, so each half fits
    /// in a snapshot chunk.
    mutating func split() -> RegisterBlock {
        let half = UInt32(bytes.count / 2)
        let index = offsets.firstIndex { $0 > half } ?? offsets.count - 1
        let start = offsets[index]
        var upper = RegisterBlock()
        upper.bytes = Array(bytes[Int(start)...])
        upper.offsets = offsets[index...].map { $0 - start }
        bytes = Array(bytes[..<Int(start)])
        offsets = Array(offsets[..<index])
        return upper
    }

    // MARK: - Lookup

    var firstKey: TextKey { key(of: 0) }
    var lastKey: TextKey { key(of: offsets.count - 1) }

    private func key(of index: Int) -> TextKey {
        TextKey(bytes.withSpan(in: keyRange(of: index)) { $0.text })
    }

    private func keyRange(of index: Int) -> Range<Int> {
        let start = Int(offsets[index])
        let key = start + RegisterBlock.headerBytes
        return key..<key + Int(bytes.load32(at: start))
    }

    private func version(at start: Int) -> UInt64 { bytes.load64(at: start + 8) }

    private func end(of index: Int) -> Int {
        index + 1 < offsets.count ? Int(offsets[index + 1]) : bytes.count
    }

    /// The index of a register, or the index at which it would be inserted.
    private func position(of key: TextKey) -> (index: Int, isFound: Bool) {
        var low = 0
        var high = offsets.count
        while low < high {
            let middle = (low + high) >> 1
            let order = bytes.withSpan(in: keyRange(of: middle)) { key.compare(to: $0) }
            if order == 0 { return (middle, true) }
            if order > 0 { low = middle + 1 } else { high = middle }
        }
        return (low, false)
    }
}

extension RegisterBlock {
    /// Creates a block from snapshot bytes, validating every register.
    init(checking bytes: [UInt8]) throws(DecodeError) {
        self.bytes = bytes
        var reader = ByteReader(bytes)
        var last: TextKey?
        repeat {
            offsets.append(UInt32(reader.offset))
            let keyLength = Int(try reader.fixed32())
            let valueLength = Int(try reader.fixed32())
            let version = try reader.fixed64()
            guard version > 0, version <= .max >> 1,
                keyLength + valueLength <= Registers.registerLimit
            else { throw .malformed }
            let key = TextKey(try reader.string(length: keyLength))
            if let last, !(last < key) { throw .malformed }
            try reader.skip(valueLength)
            last = key
        } while !reader.isAtEnd
    }
}
