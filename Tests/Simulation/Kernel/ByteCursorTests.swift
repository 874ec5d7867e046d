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

    @Test("writing or reading out of bounds traps")
    func bounds() async {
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
