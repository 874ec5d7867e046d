import Protocols
import Testing

@Suite("Text files")
struct TextFileTests {
    private let text = "name: Müller\n\nrooms = 3\n"

    /// The text with the marks and line endings that editors add.
    private var files: [(how: String, bytes: [UInt8])] {
        let windows = text.utf8.flatMap { $0 == 0x0A ? [0x0D, 0x0A] : [$0] }
        return [
            ("UTF-8", Array(text.utf8)), ("BOM", [0xEF, 0xBB, 0xBF] + Array(text.utf8)),
            ("CR LF", windows), ("BOM and CR LF", [0xEF, 0xBB, 0xBF] + windows),
            ("CR", text.utf8.map { $0 == 0x0A ? 0x0D : $0 }),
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
            // UTF-16, with and without a byte order mark.
            ([0xFF, 0xFE, 0x41, 0], .binary(line: 1)), ([0x41, 0, 0x0A, 0], .binary(line: 1)),
        ]
        for (bytes, fault) in cases {
            #expect(throws: fault) { try TextFile.read(bytes) }
        }
    }
}
