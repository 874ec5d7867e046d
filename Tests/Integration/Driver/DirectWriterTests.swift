import Glibc
import LiveCodecs
import Testing

@testable import LiveServer

@Suite struct DirectWriterTests {
    /// The directories are usually on a disk and in memory, where direct I/O may be refused.
    @Test(arguments: ["/var/tmp", "/dev/shm"])
    func writesOfAnyAlignmentAreReadBack(directory: String) throws {
        var path = Array("\(directory)/parley-direct-XXXXXX".utf8CString)
        let file = mkstemp(&path)
        try #require(file >= 0)
        defer {
            unlink(path)
            close(file)
        }
        let writer = DirectWriter()
        var expected: [UInt8] = []
        // Appends that are aligned, unaligned, short and longer than the buffer, then overwrites.
        let writes = [
            (0, 1 << 20), (1 << 20, 300_001), (1_348_577, 7), (1_348_584, 2_500_000),
            (4095, 262_144), (8192, 262_145), (1_348_000, 600_000),
        ]
        for (offset, count) in writes {
            let bytes = randomBytes(count)
            #expect(bytes.withUnsafeBytes { writer.write($0, to: file, at: offset) })
            expected.replaceSubrange(offset..<min(offset + count, expected.count), with: bytes)
            var stored = [UInt8](repeating: 0, count: expected.count + 1)
            #expect(pread(file, &stored, expected.count + 1, 0) == expected.count)
            stored.removeLast()
            let isEqual = stored == expected
            #expect(isEqual, "after writing \(count) bytes at \(offset)")
        }
    }
}
