/// The checksum of Parley's files: CRC-32C, the Castagnoli polynomial (RFC 3720, section 12.1).
///
/// Uses one table for each byte of a block ("slicing": Kounavis and Berry, 2005).
public enum CRC32C {
    public static func checksum(_ bytes: [UInt8]) -> UInt32 { extend(0, bytes, in: bytes.indices) }

    /// Extends `crc` with `bytes[range]`. The range must be in bounds.
    public static func extend(_ crc: UInt32, _ bytes: [UInt8], in range: Range<Int>) -> UInt32 {
        bytes.withUnsafeBytes { extend(crc, UnsafeRawBufferPointer(rebasing: $0[range])) }
    }

    public static func extend(_ crc: UInt32, _ raw: UnsafeRawBufferPointer) -> UInt32 {
        // Load the tables once per call, to keep the lazy-initialization check out of the loop.
        tables.withUnsafeBufferPointer { tables in
            guard let bytes = raw.baseAddress, let table = tables.baseAddress else { return crc }
            return run(crc, bytes, raw.count, table)
        }
    }

    /// Extends `crc` with the eight little-endian bytes of `number`.
    public static func extend(_ crc: UInt32, _ number: UInt64) -> UInt32 {
        withUnsafeBytes(of: number.littleEndian) { extend(crc, $0) }
    }

    /// Extends `crc` with the four little-endian bytes of `number`.
    public static func extend(_ crc: UInt32, fixed32 number: UInt32) -> UInt32 {
        withUnsafeBytes(of: number.littleEndian) { extend(crc, $0) }
    }

    private static func run(
        _ crc: UInt32, _ bytes: UnsafeRawPointer, _ count: Int, _ table: UnsafePointer<UInt32>
    ) -> UInt32 {
        var state = ~crc
        var offset = 0
        // Only four bytes of a block depend on the state. The others take two instructions each.
        @inline(__always) func addBlock(of length: Int) {
            let block = bytes + offset
            let first = state ^ UInt32(littleEndian: block.loadUnaligned(as: UInt32.self))
            state = 0
            for position in 4..<length {
                let byte = block.load(fromByteOffset: position, as: UInt8.self)
                state ^= (table + 256 &* (length &- 1 &- position))[Int(byte)]
            }
            for position in 0..<4 {
                let byte = UInt8(truncatingIfNeeded: first &>> UInt32(8 &* position))
                state ^= (table + 256 &* (length &- 1 &- position))[Int(byte)]
            }
            offset &+= length
        }
        while count &- offset >= 16 { addBlock(of: 16) }
        while count &- offset >= 4 { addBlock(of: 4) }
        while offset < count {
            let byte = bytes.load(fromByteOffset: offset, as: UInt8.self)
            state = table[Int((state ^ UInt32(byte)) & 0xFF)] ^ state >> 8
            offset &+= 1
        }
        return ~state
    }

    /// Table `k` starts at `256 * k` and holds the contribution of a byte followed by `k` more.
    private static let tables: [UInt32] = {
        var tables = [UInt32](repeating: 0, count: 16 * 256)
        for byte in 0..<256 {
            var state = UInt32(byte)
            for _ in 0..<8 { state = state & 1 == 1 ? state >> 1 ^ 0x82F6_3B78 : state >> 1 }
            tables[byte] = state
        }
        for slot in 256..<16 * 256 {
            let shorter = tables[slot - 256]
            tables[slot] = tables[Int(shorter & 0xFF)] ^ shorter >> 8
        }
        return tables
    }()
}
