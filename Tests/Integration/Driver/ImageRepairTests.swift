import Glibc
import Protocols
import Testing

@testable import IntegrationSupport
@testable import LiveLoop
@testable import LiveServer

@Suite("repairs in an image directory")
struct ImageRepairTests {
    private let root = TemporaryDirectory()
    private var file: String { root.path + "/.a.image" }

    private func repair(_ bytes: [UInt8], at offset: UInt64) -> ImageFileStep {
        .write(id: "a", offset: offset, bytes, lease: 5, isRepair: true)
    }

    private func content(_ directory: ImageDirectory) -> [UInt8]? {
        let result = directory.perform(.read(id: "a", offset: 0, count: 4))
        return if case .bytes(let bytes, _) = result { bytes } else { nil }
    }

    @Test("a repair writes only what the file lacks", arguments: [false, true])
    func writesOnlyDamage(isShared: Bool) {
        let directory = ImageDirectory(path: root.path, mayBeShared: isShared)
        defer { directory.close() }
        #expect(directory.perform(repair([1, 2, 9, 9], at: 0)) == .done)
        #expect(directory.sync().failed.isEmpty)
        // Any write would change this time.
        #expect(utimes(file, [timeval(), timeval()]) == 0)
        #expect(directory.perform(repair([1, 2], at: 0)) == .done)
        var status = stat()
        #expect(stat(file, &status) == 0)
        #expect(status.st_mtim.tv_sec == 0)
        #expect(directory.perform(repair([3, 4], at: 2)) == .done)
        #expect(directory.sync().failed.isEmpty)
        #expect(content(directory) == [1, 2, 3, 4])
    }

    @Test("a readable file remains the source of a repair that was interrupted")
    func interrupted() {
        let before = ImageDirectory(path: root.path, mayBeShared: false)
        #expect(before.perform(repair([1, 2, 3, 4], at: 0)) == .done)
        #expect(before.sync().failed.isEmpty)
        #expect(rename(file, root.path + "/a_cat.png") == 0)
        #expect(before.perform(repair([1, 2], at: 0)) == .done)
        #expect(before.sync().failed.isEmpty)
        before.close()

        let after = ImageDirectory(path: root.path, mayBeShared: false)
        defer { after.close() }
        #expect(after.findFiles())
        #expect(content(after) == [1, 2, 3, 4])
    }
}
