import Protocols
import Testing

@Suite("Byte searches")
struct ByteSearchTests {
    @Test("any byte is classified correctly at each position of a word and of the remainder")
    func everyPosition() {
        for byte in UInt8.min...UInt8.max where byte != 0x20 {
            for index in 1..<20 {
                var bytes = [byte] + [UInt8](repeating: 0x20, count: 19) + [0]
                bytes[index] = byte
                let isControl = byte < 0x20 || byte == 0x7F
                #expect(bytes.firstIndex(of: byte, from: 1) == index)
                #expect(bytes.firstControl(in: 1..<20) == (isControl ? index : 20))
                #expect(bytes.hasNoControls(in: 1..<20) == (!isControl || byte == 0x09))
            }
        }
    }
}
