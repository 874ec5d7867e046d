/// Compares the image files with the log, and with what clients were told. It reports as
/// `UploadChecker`.
///
/// The expected bytes follow from an image's ID, and from which of its two files a client has sent;
/// see `imageContent`.
package struct ImageFileChecker: Sendable {
    /// The images that the operator has given up.
    private var givenUp: Set<String> = []
    /// The fewest voters that the cluster has had since an image got its first file, if they have
    /// changed since.
    private var fewestVoters = SortedMap<TextKey, Int>()
    /// For an image that a `POST` has created: whether a client was told that it has the other file.
    private var isOther = SortedMap<TextKey, Bool>()

    package init() {}

    // MARK: Contents

    /// The bytes with which an image may begin. Until a client has been told, they may be those of any
    /// attempt, but not a mix.
    package func contents(of id: String, count: UInt64) -> [[UInt8]] {
        let files =
            isPostedImage(id) ? isOther[TextKey(id)].map { [$0] } ?? [false, true] : [false]
        return files.map { imageContent(of: id, count: count, isOther: $0) }
    }

    /// True if each safe piece can be read from one of these files.
    package func isIntact(_ image: Image, _ id: String, in files: [[UInt8]]) -> Bool {
        let contents = contents(of: id, count: image.offset)
        return image.pieces.indices.allSatisfy { index in
            let range =
                Int(image.pieces.offset(of: index))..<Int(image.pieces.offset(of: index + 1))
            return contents.contains { content in
                // While no client has been told, the pieces of an attempt that has lost are no copy.
                (contents.count == 1
                    || imageHash(of: Array(content[range])) == image.pieces[index].hash)
                    && files.contains {
                        $0.count >= range.upperBound && $0[range] == content[range]
                    }
            }
        }
    }

    package func isIntact(_ image: Image, _ id: String, on disk: ImageFiles) -> Bool {
        isIntact(image, id, in: disk.files[TextKey(id)].map { [$0] } ?? [])
    }

    /// True if the first bytes of the image are synced and correct.
    private func has(_ count: UInt64, of id: String, _ disk: ImageDisk) -> Bool {
        begins(disk.images.synced[TextKey(id)] ?? [], with: count, of: id)
    }

    /// Like `has`, but also true if the file was removed or destroyed.
    private func hasHad(_ count: UInt64, of id: String, _ disk: ImageDisk) -> Bool {
        has(count, of: id, disk) || disk.hasLost(id)
            || disk.images.removed[TextKey(id)].map { begins($0, with: count, of: id) } == true
    }

    private func begins(_ file: [UInt8], with count: UInt64, of id: String) -> Bool {
        contents(of: id, count: count).contains { file.starts(with: $0) }
    }

    // MARK: Files

    /// Compares all files with the log.
    package func checkCopies(of images: Images, on disks: [ImageDisk]) -> [Violation] {
        var found: [Violation] = []
        for (key, image) in images.table.values
        where isSimulatedImage(key.text) && images[key.text] != nil {
            for disk in disks {
                if let violation = checkCopy(of: image, key.text, disk) { found.append(violation) }
            }
        }
        return found
    }

    /// Checks the file on which an operation has just completed. `latest` has all committed entries.
    package func checkFile(
        after step: ImageFileStep, _ disk: ImageDisk, latest: @autoclosure () -> Images?
    ) -> Violation? {
        switch step {
        case .write(let id, _, _, _, _), .remove(let id, _):
            guard isSimulatedImage(id), let image = latest()?[id] else { return nil }
            return checkCopy(of: image, id, disk)
        case .assignName(let id, let name):
            // In a shared directory, a late node may name a new image that has the same ID.
            guard isSimulatedImage(id), disk.images.names[TextKey(id)] != nil,
                !disk.hasLost(id), !disk.images.isShared, let image = latest()?[id],
                name != image.name || !has(image.length, of: id, disk)
            else { return nil }
            return .images("\(disk.node) names \(id) '\(name)', which is wrong or too early")
        case .read, .readPart, .list, .hash, .probe, .digest, .testWrite, .inspect, .claim:
            return nil
        }
    }

    /// A node has synced all bytes for which the log lists it, unless a fault has destroyed them.
    private func checkCopy(of image: Image, _ id: String, _ disk: ImageDisk) -> Violation? {
        guard let held = image.holders[disk.node], !has(held, of: id, disk), !disk.hasLost(id)
        else { return nil }
        return .images(
            "\(disk.node) is listed as having \(held) bytes of \(id), but has not synced "
                + "them, or has other bytes")
    }

    /// A node tells another that it has stored some bytes. Only the length is compared, because bytes
    /// that are not safe yet may be any.
    package static func checkStored(_ count: UInt64, of id: String, _ disk: ImageDisk) -> Violation?
    {
        let key = TextKey(id)
        guard isSimulatedImage(id), UInt64(disk.images.synced[key]?.count ?? 0) < count,
            !disk.images.removed.contains(key), !disk.hasLost(id)
        else { return nil }
        return .images("\(disk.node) acknowledges \(count) bytes of \(id), which it has not synced")
    }

    // MARK: Damage is never silent

    /// True if the node believes a file to be whole, and this read has found otherwise. Call it
    /// before the node gets the read's result, which may change what the node believes.
    package func revealsDamage(_ step: ImageFileStep, _ disk: ImageDisk, _ node: Node) -> Bool {
        guard let (id, range) = step.readRange, disk.hasLost(id), isSimulatedImage(id),
            disk.images.marks.isClaimed, node.base.session != nil,
            let image = node.base.state.images[id],
            image.isComplete, image.holders[disk.node] == image.length
        else { return false }
        let mode: ReadMode = if case .hash = step { .medium } else { .cached }
        let found = disk.images.read(id, range, mode)
        let isCorrect = contents(of: id, count: range.upperBound).contains {
            found?.starts(with: $0.suffix(range.count)) == true
        }
        return !isCorrect
    }

    /// A running node counts such an image as damaged, once it has the read's result.
    package static func checkIsReported(_ id: String, by node: Node, _ nodeID: NodeID) -> Violation?
    {
        guard node.base.state.images[id] != nil, !node.isDamaged(image: id) else { return nil }
        return .images("\(nodeID) has read a damaged piece of \(id), and does not report it")
    }

    /// A running node whose disk has refused a write has a finding until the disk has taken a new file.
    package static func checkFailureIsReported(by node: Node, _ id: NodeID) -> Violation? {
        guard node.base.halted == nil, node.imageDiskReport.trouble == nil else { return nil }
        return .images("the image disk of \(id) refuses writes, and that is not reported")
    }

    // MARK: Clients

    /// A majority of the members has synced the bytes that a client was told are safe. From now on,
    /// the image must have them.
    ///
    /// Copies that were destroyed or removed since then still count. The smallest membership
    /// applies that any node knows (`members`), or that the cluster has had during the upload.
    package mutating func confirmed(
        _ confirmation: ImageClient.Confirmation, on disks: [ImageDisk], members: Int
    ) -> Violation? {
        let id = confirmation.image
        let count = confirmation.offset
        if count > firstDifference(of: id) {
            guard isOther[TextKey(id)] != !confirmation.isOther else {
                return .images("two different files are reported safe as \(id)")
            }
            isOther[TextKey(id)] = confirmation.isOther
        }
        let holders = disks.filter { hasHad(count, of: id, $0) }.map(\.node)
        guard holders.count <= min(members, fewestVoters[TextKey(id)] ?? .max) / 2 else {
            return nil
        }
        return .images("\(count) bytes of \(id) are reported safe, but only on \(holders)")
    }

    /// The cluster has had this many voters until now.
    package mutating func votersWillChange(from count: Int, _ disks: [ImageDisk]) {
        guard count > 0 else { return }
        for (id, _) in disks.flatMap(\.images.files) {
            fewestVoters[id] = min(fewestVoters[id] ?? .max, count)
        }
    }

    /// The operator gives an image up; false if that has happened before.
    package mutating func gaveUp(_ id: String) -> Bool { givenUp.insert(id).inserted }

    // MARK: The end of a run

    /// The files that a member must still remove, name or repair. A late write may leave a file in a
    /// shared directory, which only that node knows of, so it counts only if all nodes attend to it.
    package func unfinishedWork(on disk: ImageDisk, _ images: Images, isAttended: Bool) -> [String]
    {
        var work: [String] = []
        let id = disk.node
        for (key, _) in disk.images.files
        where images[key.text] == nil && (!disk.images.isShared || isAttended) {
            work.append("\(id) keeps the file of the removed image \(key.text)")
        }
        for (key, _) in images.table.values where images[key.text] == nil {
            work.append("\(id) keeps \(key.text), whose room is deleted")
        }
        for (key, image) in images.table.values
        where isSimulatedImage(key.text) && image.length > 0 && image.holders[id] == image.length {
            if !isIntact(image, key.text, on: disk.images) || !has(image.length, of: key.text, disk)
            {
                work.append("\(id) is listed as having \(key.text), but its file is damaged")
            } else if disk.images.names[key] == nil {
                work.append("\(id) has no readable name for \(key.text)")
            }
        }
        return work
    }

    /// A repeated `POST` creates no second image, as long as its key is remembered.
    package static func checkPostsAreUnique(_ images: Images) throws(Violation) {
        let ids = images.table.values.map(\.key.text).filter(isSimulatedImage)
        try UploadChecker.require(
            Set(ids.map(uploadName)).count == ids.count, "a repeated POST has made two of \(ids)")
    }

    /// Every image that the client has completed and not removed is still in the final state and on
    /// one of the disks, unless the operator has given it up.
    package func checkUploads(of client: ImageClient, _ images: Images, on disks: [ImageDisk])
        throws(Violation)
    {
        for image in client.images
        where image.isComplete && !image.isShared && !givenUp.contains(image.id) {
            try UploadChecker.require(
                images[image.id]?.isComplete == true
                    && disks.contains { hasHad(image.length, of: image.id, $0) },
                "image \(image.id) was complete, but no node has it any more")
        }
    }
}

extension Violation {
    static func images(_ message: String) -> Violation { Violation(UploadChecker.name, message) }
}
