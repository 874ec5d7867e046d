import Protocols
import Testing

@Suite("Text files")
struct TextFileTests {
    private let text = "name: Müller\n\nrooms = 3\n"

    /// The text in the encodings and line endings that editors, Windows and spreadsheets produce.
    private var files: [(how: String, bytes: [UInt8])] {
        let windows = text.utf8.flatMap { $0 == 0x0A ? [0x0D, 0x0A] : [$0] }
        let units = Array(text.utf16)
        return [
            ("UTF-8", Array(text.utf8)), ("BOM", [0xEF, 0xBB, 0xBF] + Array(text.utf8)),
            ("CR LF", windows), ("BOM and CR LF", [0xEF, 0xBB, 0xBF] + windows),
            ("CR", text.utf8.map { $0 == 0x0A ? 0x0D : $0 }),
            ("UTF-16", [0xFF, 0xFE] + units.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }),
            (
                "UTF-16, big-endian",
                [0xFE, 0xFF] + units.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
            ),
        ]
    }

    @Test("a file decodes to the same text however it was saved")
    func same() throws {
        for file in files { #expect(try TextFile.read(file.bytes) == text, "\(file.how)") }
    }

    @Test("binary data and invalid encodings are rejected, with the line number")
    func refused() {
        let cases: [([UInt8], TextFile.Fault)] = [
            (Array("a\r\nM".utf8) + [0xFC] + Array("ller".utf8), .notUTF8(line: 2)),
            (Array("a\nb\n".utf8) + [0, 1], .binary(line: 3)),
            ([0xFF, 0xFE, 0x41], .brokenUTF16), ([0xFF, 0xFE, 0x00, 0xD8], .brokenUTF16),
        ]
        for (bytes, fault) in cases {
            #expect(throws: fault) { try TextFile.read(bytes) }
        }
    }

    @Test("lines are split at LF, CR LF or CR, and are not trimmed")
    func lines() {
        let parts = TextFile.lines(of: Array("a \r\n\r\rb\n\n c".utf8))
        #expect(parts.map { String(decoding: $0, as: UTF8.self) } == ["a ", "", "", "b", "", " c"])
        #expect(TextFile.lines(of: []).count == 1)
    }
}
