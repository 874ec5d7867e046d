import Glibc
import Protocols
import Testing

@testable import IntegrationSupport
@testable import LiveServer

@Suite("the marks of an image directory")
struct DirectoryMarksTests {
    private let root = TemporaryDirectory()
    private var path: String { root.path + "/images" }
    private let write = ImageFileStep.write(id: "a", offset: 0, [1], lease: 1)

    private func mark(cluster: UInt64 = 1, _ node: UInt32, boot: UInt64 = 1, isLocked: Bool = false)
        -> DirectoryMark
    {
        DirectoryMark(
            cluster: ClusterID(cluster), node: NodeID(node), boot: Boot(boot), isLocked: isLocked)
    }

    private func claimed(by mark: DirectoryMark) -> ImageDirectory {
        let directory = ImageDirectory(path: path, mayBeShared: true)
        _ = directory.perform(.inspect)
        #expect(directory.perform(write) == .detached)
        #expect(directory.perform(.claim(mark, replacing: [])) == .done)
        return directory
    }

    @Test("a mark is locked while its node runs, and a copy of it is not")
    func locks() throws {
        let directory = claimed(by: mark(1))
        #expect(DirectoryMarks(in: path).read() == [mark(1, isLocked: true)])
        let copy = root.path + "/copy"
        for folder in [copy, copy + "/.cluster"] { mkdir(folder, 0o750) }
        #expect(link(path + "/.cluster/1_node1_1", copy + "/.cluster/1_node1_1") == 0)
        #expect(DirectoryMarks(in: copy).read() == [mark(1)])
        unlink(copy + "/.cluster/1_node1_1")
        directory.close()
        // A process that another test is starting has the descriptor until its `exec`.
        try eventually("the mark is unlocked") { DirectoryMarks(in: path).read() == [mark(1)] }
    }

    @Test("nothing is changed in a directory that has taken the place of the claimed one")
    func replaced() {
        let directory = claimed(by: mark(1))
        defer { directory.close() }
        #expect(rename(path, root.path + "/volume") == 0 && mkdir(path, 0o750) == 0)
        for step in [write, .remove(id: "a", absentAt: 1), .read(id: "a", offset: 0, count: 1)] {
            #expect(directory.perform(step) == .detached)
        }
        #expect(directory.perform(.inspect) == .inspected(ImageDirectoryContents()))
        #expect(DirectoryMarks(in: root.path + "/volume").read() == [mark(1, boot: 0)])
    }

    @Test("a deleted mark is told from a missing volume")
    func erased() {
        let directory = claimed(by: mark(1))
        defer { directory.close() }
        unlink(path + "/.cluster/1_node1_1")
        #expect(directory.perform(.inspect) == .inspected(ImageDirectoryContents(wasErased: true)))
    }

    @Test("of two clusters that have both found the directory empty, the second gives way")
    func race() {
        let second = ImageDirectory(path: path, mayBeShared: true)
        _ = second.perform(.inspect)
        let first = claimed(by: mark(1))
        #expect(second.perform(.claim(mark(cluster: 2, 1), replacing: [])) == .detached)
        #expect(DirectoryMarks(in: path).read() == [mark(1, isLocked: true)])
        for directory in [first, second] { directory.close() }
    }
}
