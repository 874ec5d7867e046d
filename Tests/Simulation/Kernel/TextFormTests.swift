import Protocols
import Testing

@Suite("The text forms of IDs, times and strings")
struct TextFormTests {
    private func json(_ value: some JSONValue) -> String {
        var bytes: [UInt8] = []
        value.appendJSON(to: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    @Test("an ID accepts only its hyphens, and hex digits of either case")
    func uniqueID() {
        let text = "01234567-89ab-cdef-fedc-ba9876543210"
        let id = UniqueID(high: 0x0123_4567_89AB_CDEF, low: 0xFEDC_BA98_7654_3210)
        #expect(UniqueID(text) == id && json(id) == "\"\(text)\"")
        #expect(UniqueID(text + "0") == nil && UniqueID("") == nil)
        for offset in 0..<36 {
            for byte in UInt8.min ... .max {
                var bytes = Array(text.utf8)
                let isValid = bytes[offset] == 0x2D ? byte == 0x2D : byte.hexadecimalValue != nil
                bytes[offset] = byte
                let parsed = bytes.withUnsafeBufferPointer { UniqueID(reading: $0) }
                let expected = isValid ? String(decoding: bytes, as: UTF8.self).lowercased() : nil
                #expect(parsed?.description == expected)
            }
        }
    }

    @Test("times are right around leap days and at both ends of their range")
    func times() throws {
        for day in ["1900-03-01", "1969-12-31", "2000-02-29", "2024-02-29", "2100-03-01"] {
            let text = day + "T23:59:58.007+00:00"
            let time = try #require(CivilTime.parse(text))
            #expect(json(time) == "\"\(text)\"")
        }
        #expect(CivilTime(WallTime(milliseconds: .min)).text == "0001-01-01T00:00:00.000+00:00")
        #expect(CivilTime(WallTime(milliseconds: .max)).text == "9999-12-31T23:59:59.999+00:00")
    }

    @Test("a character is escaped at any offset of a string of any length")
    func escaping() {
        let forms = [("\"", #"\""#), ("\\", #"\\"#), ("\u{1F}", #"\u001f"#), ("¢!#", "¢!#")]
        let paddings = (0...17).map { String(repeating: " ", count: $0) }
        for (raw, escaped) in forms {
            for before in paddings {
                for after in paddings {
                    #expect(json("\(before)\(raw)\(after)") == "\"\(before)\(escaped)\(after)\"")
                }
            }
        }
    }
}
