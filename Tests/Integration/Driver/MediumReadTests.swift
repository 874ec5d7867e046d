import Glibc
import LiveCodecs
import Protocols
import Testing

@testable import IntegrationSupport
@testable import LiveLoop

@Suite("reading the medium")
struct MediumReadTests {
    private let directory = TemporaryDirectory()

    @Test("any range of a file can be read, also before a sync, and none beyond its end")
    func ranges() {
        let bytes = randomBytes((4 << 20) + 9_000)
        let file = open(directory.path + "/a", O_RDWR | O_CREAT, 0o600)
        defer { close(file) }
        #expect(write(file, bytes, bytes.count) == bytes.count)
        let flags = fcntl(file, F_GETFL)
        let end = bytes.count
        for range in [0..<0, 0..<1, 4_095..<4_097, 4_096..<8_192, 1..<end, end - 1..<end] {
            let found = readAll(range.count, from: file, at: range.lowerBound, .medium)
            #expect(found == Array(bytes[range]), "\(range)")
        }
        for offset in [end - 1, end, end + 1, end + 8_192] {
            #expect(readAll(2, from: file, at: offset, .medium) == nil)
        }
        #expect(fcntl(file, F_GETFL) == flags)
    }

    @Test("a file is synced only while it has its name")
    func unlinked() {
        let file = open(directory.path + "/a", O_RDWR | O_CREAT, 0o600)
        defer { close(file) }
        #expect(syncFile("a", in: directory.path))
        unlink(directory.path + "/a")
        #expect(!syncFile("a", in: directory.path))
    }
}
