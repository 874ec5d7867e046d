/// A node says "verified" or "repaired" only of what is on its disk, whatever its cache holds.
///
/// It follows one process. When a verification ends, the node must know of all the damage that was
/// there at its start, and still is.
package struct VerificationChecker: Sendable {
    package static let name = "verification"

    private typealias Copy = (name: BlockName, file: String, range: Range<Int>)
    private typealias ImageCopy = (id: String, lease: UInt64, file: [UInt8]?)

    /// What was damaged on the medium when each verification began; nil while there is none.
    private var blocks: [Copy]?
    private var images: [ImageCopy]?
    private var files: [RecoveryError]?
    /// The damaged pieces that reads have shown to the node, and when.
    private var pieces: [(id: String, range: Range<UInt64>, at: Int64)] = []

    /// True if a verification has begun or ended. Ask after each step; `check` is then due.
    package func isDue(_ node: Node) -> Bool {
        hasChanged(blocksOf: node) || hasChanged(imagesOf: node) || hasChanged(filesOf: node)
    }

    private func hasChanged(blocksOf node: Node) -> Bool {
        (node.base.storage.scrub.verifiedCount == nil) != (blocks == nil)
    }

    private func hasChanged(imagesOf node: Node) -> Bool {
        node.isVerifyingImages != (images != nil)
    }

    private func hasChanged(filesOf node: Node) -> Bool {
        (node.base.storage.verifiedFileCount == nil) != (files == nil)
    }

    package mutating func check(
        _ node: Node, _ directory: DirectoryView, _ imageFiles: ImageFiles,
        _ contents: ImageFileChecker, _ prng: Prng
    ) -> [Violation] {
        var problems: [String] = []
        if hasChanged(blocksOf: node) {
            let before = blocks
            blocks = before == nil ? Self.damagedCopies(node, directory) : nil
            problems += Self.overlookedBlocks(before ?? [], node, directory).map {
                "has verified the block \($0), which is damaged on its disk"
            }
        }
        if hasChanged(imagesOf: node) {
            let before = images
            images = before == nil ? Self.damagedImages(node, imageFiles, contents) : nil
            if let before, !before.isEmpty {
                for image in Self.damagedImages(node, imageFiles, contents)
                where before.contains(where: { $0 == image }) && !node.lacks(image: image.id) {
                    problems.append("has verified \(image.id), of which its disk has no good copy")
                }
            }
        }
        if hasChanged(filesOf: node) {
            let before = files
            let errors = Self.obstaclesToStart(directory, prng)
            files = before == nil ? errors : nil
            if let error = before?.first(where: errors.contains),
                node.base.storage.damagedFiles.isEmpty
            {
                problems.append("has verified its files, but \(error)")
            }
        }
        return problems.map { Violation(Self.name, "\(directory.id) \($0)") }
    }

    // MARK: Blocks

    /// The blocks of the node's state that have no good copy in its packs. None while a copy may still
    /// be unwritten.
    private static func damagedCopies(_ node: Node, _ directory: DirectoryView) -> [Copy] {
        guard !directory.packs.struck.isEmpty, let packs = directory.writer?.files.packs,
            directory.jobs.allSatisfy({ Array($0).isEmpty })
        else { return [] }
        let used = Set(node.base.state.storedBlocks.map(\.name))
        let struck = directory.packs.struck.map(\.key).filter(used.contains)
        let failed = packs.read(struck).perform(on: DiskFiles(disk: directory.disk)).failed
        return packs.copies.filter { failed.contains($0.name) }
    }

    private static func overlookedBlocks(_ before: [Copy], _ node: Node, _ directory: DirectoryView)
        -> [BlockName]
    {
        guard !before.isEmpty, node.base.storage.scrub.isExhaustive else { return [] }
        let after = damagedCopies(node, directory)
        return before.map(\.name).filter { name in
            // A new copy may have been damaged after the verification has passed it.
            !node.base.storage.isDamaged(name)
                && before.filter { $0.name == name }.elementsEqual(
                    after.filter { $0.name == name }, by: { $0 == $1 })
        }
    }

    // MARK: Images

    /// The complete images of which the medium has no good copy, for whatever reason.
    private static func damagedImages(
        _ node: Node, _ disk: ImageFiles, _ contents: ImageFileChecker
    ) -> [ImageCopy] {
        let images = node.base.state.images
        return images.table.values.compactMap { key, image in
            // In a shared directory, a node that is ahead may have deleted the file, or be writing it.
            guard isSimulatedImage(key.text), images[key.text] != nil, image.isComplete,
                !disk.isShared, !contents.isIntact(image, key.text, on: disk)
            else { return nil }
            return (key.text, image.lease, disk.files[key])
        }
    }

    /// The node is about to learn from a read of this range that the image is damaged.
    package mutating func revealed(_ range: Range<UInt64>, of id: String, at now: Int64) {
        pieces.append((id, range, now))
    }

    /// Those pieces must be right on the medium, unless a fault has struck again at `damagedAt`.
    package mutating func repairReported(
        of id: String, _ image: Image?, by node: NodeID, _ disk: ImageFiles, damagedAt: Int64?,
        _ contents: ImageFileChecker
    ) -> [Violation] {
        let repaired = pieces.filter { $0.id == id }
        pieces.removeAll { $0.id == id }
        guard let image, image.isComplete else { return [] }
        var violations: [Violation] = []
        for piece in repaired
        where damagedAt ?? .min < piece.at && piece.range.upperBound <= image.length {
            let found = disk.read(id, piece.range, .medium) ?? []
            let expected = contents.contents(of: id, count: piece.range.upperBound)
            guard !expected.contains(where: { $0.suffix(piece.range.count) == found[...] }) else {
                continue
            }
            violations.append(
                Violation(
                    Self.name, "\(node) reports \(id) as repaired, but its disk has other bytes"))
        }
        return violations
    }

    // MARK: Other files

    /// Why the node would refuse to start after a power failure, if a fault has damaged its files.
    private static func obstaclesToStart(_ directory: DirectoryView, _ prng: Prng)
        -> [RecoveryError]
    {
        guard directory.isDamaged else { return [] }
        let disk = directory.diskAfterPowerFailure(prng)
        do throws(RecoveryError) {
            _ = try DataDirectory.recover(names: disk.listing, lostTail: .accept) { disk.read($0) }
            return []
        } catch {
            return [error]
        }
    }

    /// A node reports a file as damaged only after a fault.
    package static func checkMayBeDamaged(_ file: String, _ directory: DirectoryView) -> Violation?
    {
        guard !directory.isDamaged, directory.packs.struck.isEmpty, directory.packs.files.isEmpty
        else { return nil }
        return Violation(name, "\(directory.id) reports \(file), which no fault has damaged")
    }
}
