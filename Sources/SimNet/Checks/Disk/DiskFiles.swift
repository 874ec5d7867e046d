/// A host's disk, possibly with one bit flipped in whatever is read.
package struct DiskFiles: FileSource {
    let disk: Disk
    /// True for the node's reads. Checkers see the medium.
    let hasCache: Bool
    var flippedBit: Int?

    package init(disk: Disk, hasCache: Bool = false) {
        self.disk = disk
        self.hasCache = hasCache
    }

    package func length(of name: String) -> Int? { disk.read(name)?.count }
    package func allocatedBytes(of name: String) -> Int? { disk.allocatedBytes(of: name) }

    package func read(_ name: String, _ range: Range<Int>) -> [UInt8]? {
        read(name, range, .cached)
    }

    package func read(_ name: String, _ range: Range<Int>, _ mode: ReadMode) -> [UInt8]? {
        guard let file = disk.read(name), range.upperBound <= file.count else { return nil }
        let cached = hasCache && mode == .cached ? disk.readCached(name, range) : nil
        var bytes = cached ?? Array(file[range])
        if let flippedBit { bytes[flippedBit / 8 % bytes.count] ^= 1 << UInt8(flippedBit % 8) }
        return bytes
    }
}

extension Disk {
    package var packs: [String] { listing.filter { DataFile.packNumber($0) != nil } }

    /// True if the copy is intact.
    package func holds(_ copy: (name: BlockName, file: String, range: Range<Int>)) -> Bool {
        DiskFiles(disk: self).read(copy.file, copy.range).flatMap {
            DataBlock(copy.name, verifying: $0)
        } != nil
    }
}
