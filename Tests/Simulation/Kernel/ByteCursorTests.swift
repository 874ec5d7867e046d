import Protocols
import Testing

@Suite("ByteCursor")
struct ByteCursorTests {
    private static let numbers: [UInt64] =
        (0..<64).flatMap { (bit: UInt64) -> [UInt64] in [1 << bit, 1 << bit - 1] } + [9, 10, .max]

    @Test("it appends only what was written, and leaves copies of the array alone")
    func append() {
        var bytes = Array("a".utf8)
        bytes.reserveCapacity(200)
        let copy = bytes
        bytes.append(atMost: 100) {
            $0.put("bc")
            $0.put(utf8: "é")
            $0.put(Array("wxyz".utf8), in: 1..<3)
            $0.put(fixed: UInt16(0x4241))
            $0.put(decimal: 7, width: 3)
        }
        #expect(bytes == Array("abcéxyAB007".utf8))
        #expect(copy == Array("a".utf8))
    }

    @Test("numbers of every length fit the space that is reserved for them")
    func lengths() throws {
        for number in Self.numbers {
            var text: [UInt8] = []
            text.append(atMost: ByteCursor.decimalLimit) { $0.put(decimal: number) }
            #expect(text == Array("\(number)".utf8))
            #expect(number.encoded().count == ByteWriter.length(of: number))
            #expect(try UInt64(decoding: number.encoded()) == number)
        }
    }

    @Test("a mask repeats over bytes of any length", arguments: 0..<20)
    func mask(length: Int) {
        let plain = (0..<length).map { UInt8($0 * 7) }
        var masked: [UInt8] = [9]
        plain.withSpan(in: plain.indices) { plain in
            masked.append(atMost: length) { $0.put(plain, xor: 0x0807_0605_0403_0201) }
        }
        #expect(masked == [9] + plain.indices.map { plain[$0] ^ UInt8($0 % 8 + 1) })
    }

    @Test("a checksum covers exactly the bytes that follow it")
    func checksum() {
        var bytes: [UInt8] = []
        bytes.append(atMost: 20) {
            $0.put("a")
            $0.putWithChecksum(seed: 0) { $0.put("123456789") }
            $0.put("z")
        }
        // The check value of CRC-32C is E3069283.
        #expect(bytes == Array("a".utf8) + [0x83, 0x92, 0x06, 0xE3] + Array("123456789z".utf8))
    }

    @Test("writing or reading out of bounds traps")
    func bounds() async {
        await #expect(processExitsWith: .failure) {
            var bytes: [UInt8] = []
            bytes.append(atMost: 7) { $0.putWithChecksum(seed: 0) { $0.put(fixed: UInt32(0)) } }
        }
        await #expect(processExitsWith: .failure) {
            print([UInt8](repeating: 0, count: 8).load64(at: 1))
        }
        await #expect(processExitsWith: .failure) {
            print("abcdef".withSpan { $0.load32(at: 3) })
        }
        await #expect(processExitsWith: .failure) {
            var bytes: [UInt8] = []
            bytes.append(atMost: 3) { $0.put(fixed: UInt32(0)) }
        }
        await #expect(processExitsWith: .failure) {
            var bytes: [UInt8] = []
            bytes.append(bytes: [1, 2], in: 1..<3)
        }
    }
}
