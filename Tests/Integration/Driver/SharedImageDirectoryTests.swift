import Protocols
import Testing

@testable import IntegrationSupport
@testable import LiveLoop
@testable import LiveServer

@Suite("a shared image directory")
struct SharedImageDirectoryTests {
    private let directory = TemporaryDirectory()

    /// Runs `body` with two nodes' views of the directory.
    private func withNodes(_ body: (ImageDirectory, ImageDirectory) -> Void) {
        let nodes = (0..<2).map { _ in ImageDirectory(path: directory.path, mayBeShared: true) }
        body(nodes[0], nodes[1])
        for node in nodes {
            _ = node.sync()
            node.close()
        }
    }

    private func write(_ bytes: [UInt8], lease: UInt64) -> ImageFileStep {
        .write(id: "a", offset: 0, bytes, lease: lease)
    }

    private func content(_ node: ImageDirectory) -> [UInt8]? {
        let result = node.perform(.read(id: "a", offset: 0, count: 2))
        return if case .bytes(let bytes, _) = result { bytes } else { nil }
    }

    @Test("a write under an older lease changes nothing, and succeeds only with the same bytes")
    func lateWrite() {
        withNodes { late, prompt in
            #expect(late.perform(write([9, 9], lease: 5)) == .done)
            #expect(prompt.perform(write([1, 2], lease: 6)) == .done)
            #expect(late.perform(write([9, 9], lease: 5)) == .fenced)
            #expect(late.perform(write([1, 2], lease: 5)) == .done)
            #expect(content(prompt) == [1, 2])
        }
    }

    @Test("a late node spares a new image with the ID of a removed one")
    func reusedID() {
        withNodes { late, prompt in
            #expect(late.perform(write([9, 9], lease: 5)) == .done)
            _ = prompt.perform(.remove(id: "a", absentAt: 6))
            #expect(content(prompt) == nil)
            #expect(prompt.perform(write([1, 2], lease: 7)) == .done)
            // It still has the removed file open.
            #expect(late.perform(write([1, 2], lease: 7)) == .fenced)
            _ = late.perform(.remove(id: "a", absentAt: 6))
            #expect(content(prompt) == [1, 2])
            _ = late.perform(.remove(id: "a", absentAt: 8))
            #expect(content(prompt) == nil)
            #expect(listDirectory(directory.path + "/.leases")?.isEmpty == true)
        }
    }
}
