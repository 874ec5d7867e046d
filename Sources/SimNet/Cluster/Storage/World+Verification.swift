/// What a process must have found before it may say "verified", and fixed before it may say "repaired".
struct StorageClaims: Sendable {
    fileprivate typealias Copy = (name: BlockName, file: String, range: Range<Int>)

    /// What was damaged on the medium when each verification began; nil while there is none.
    fileprivate var blocks: [Copy]?
    fileprivate var images: [(id: String, lease: UInt64, file: [UInt8]?)]?
    fileprivate var files: [RecoveryError]?
    /// The damaged pieces that reads have shown to the node, and when.
    fileprivate var pieces: [(id: String, range: Range<UInt64>, at: Int64)] = []
}

// Judges a node's claims by the medium, whatever its cache holds.
extension World {
    /// The name in reports.
    static let verification = "verification"

    /// Follows each step. When a verification ends, the node must know of all the damage that was there
    /// at its start, and still is.
    mutating func checkVerification(_ host: Int) {
        guard environment.hosts[host].status == .up else { return }
        let claims = hosts[host].storage.claims
        if (nodes[host].base.storage.scrub.verifiedCount == nil) != (claims.blocks == nil) {
            hosts[host].storage.claims.blocks = claims.blocks == nil ? damagedCopies(host) : nil
            checkBlocksAreKnown(claims.blocks ?? [], host)
        }
        if nodes[host].isVerifyingImages != (claims.images != nil) {
            hosts[host].storage.claims.images = claims.images == nil ? damagedImages(host) : nil
            checkImagesAreKnown(claims.images ?? [], host)
        }
        if (nodes[host].base.storage.verifiedFileCount == nil) != (claims.files == nil) {
            let errors = obstaclesToStart(host)
            hosts[host].storage.claims.files = claims.files == nil ? errors : nil
            guard let error = claims.files?.first(where: errors.contains),
                nodes[host].base.storage.damagedFiles.isEmpty
            else { return }
            fail(World.verification, "\(hosts[host].id) has verified its files, but \(error)")
        }
    }

    // MARK: Blocks

    /// The blocks of the node's state that have no good copy in its packs. None while a copy may still
    /// be unwritten.
    private func damagedCopies(_ host: Int) -> [StorageClaims.Copy] {
        guard !hosts[host].packs.struck.isEmpty,
            let packs = hosts[host].storage.writer?.files.packs,
            hosts[host].storage.backgroundJobs.allSatisfy({ Array($0).isEmpty })
        else { return [] }
        let used = Set(nodes[host].base.state.storedBlocks.map(\.name))
        let struck = hosts[host].packs.struck.map(\.key).filter(used.contains)
        let files = DiskFiles(disk: environment.hosts[host].disk)
        let failed = packs.read(struck).perform(on: files).failed
        return packs.copies.filter { failed.contains($0.name) }
    }

    private mutating func checkBlocksAreKnown(_ before: [StorageClaims.Copy], _ host: Int) {
        guard !before.isEmpty, nodes[host].base.storage.scrub.isExhaustive else { return }
        let after = damagedCopies(host)
        for name in before.map(\.name) where !nodes[host].base.storage.isDamaged(name) {
            // A new copy may have been damaged after the verification has passed it.
            guard
                before.filter({ $0.name == name }).elementsEqual(
                    after.filter { $0.name == name }, by: { $0 == $1 })
            else { continue }
            fail(
                World.verification,
                "\(hosts[host].id) has verified the block \(name), which is damaged on its disk")
        }
    }

    // MARK: Images

    /// The complete images of which the medium has no good copy, for whatever reason.
    private func damagedImages(_ host: Int) -> [(id: String, lease: UInt64, file: [UInt8]?)] {
        let images = nodes[host].base.state.images
        return images.table.values.compactMap { key, image in
            // In a shared directory, a node that is ahead may have deleted the file, or be writing it.
            guard isSimulatedImage(key.text), images[key.text] != nil, image.isComplete,
                !hosts[host].images.isShared, !isIntact(image, key.text, on: [host])
            else { return nil }
            return (key.text, image.lease, hosts[host].images.files[key])
        }
    }

    private mutating func checkImagesAreKnown(
        _ before: [(id: String, lease: UInt64, file: [UInt8]?)], _ host: Int
    ) {
        guard !before.isEmpty else { return }
        for image in damagedImages(host)
        where before.contains(where: { $0 == image }) && !nodes[host].lacks(image: image.id) {
            fail(
                World.verification,
                "\(hosts[host].id) has verified \(image.id), of which its disk has no good copy")
        }
    }

    /// The node is about to learn from this read that the image is damaged.
    mutating func recordRevealed(_ step: ImageFileStep, of id: String, _ host: Int) {
        guard let range = step.readRange?.range else { return }
        hosts[host].storage.claims.pieces.append((id, range, now))
    }

    /// Those pieces must be right on the medium, unless a fault has struck again.
    mutating func checkImageIsRepaired(_ id: String, _ host: Int) {
        let pieces = hosts[host].storage.claims.pieces.filter { $0.id == id }
        hosts[host].storage.claims.pieces.removeAll { $0.id == id }
        guard let image = nodes[host].base.state.images[id], image.isComplete else { return }
        for piece in pieces
        where removals.imageDamagedAt[TextKey(id)] ?? .min < piece.at
            && piece.range.upperBound <= image.length
        {
            let found = hosts[host].images.read(id, piece.range, .medium) ?? []
            let contents = imageChecks.contents(of: id, count: piece.range.upperBound)
            guard !contents.contains(where: { $0.suffix(piece.range.count) == found[...] }) else {
                continue
            }
            fail(
                World.verification,
                "\(hosts[host].id) reports \(id) as repaired, but its disk has other bytes")
        }
    }

    // MARK: Other files

    /// Why the node would refuse to start after a power failure, if a fault has damaged its files.
    private func obstaclesToStart(_ host: Int) -> [RecoveryError] {
        guard hosts[host].isDamaged else { return [] }
        var disk = environment.hosts[host].disk
        var prng = stepFailures.prng
        _ = disk.crash(.unsynced, from: &prng)
        do throws(RecoveryError) {
            _ = try DataDirectory.recover(names: disk.listing, lostTail: .accept) { disk.read($0) }
            return []
        } catch {
            return [error]
        }
    }

    mutating func checkFileMayBeDamaged(_ name: String, _ host: Int) {
        guard !hosts[host].isDamaged, hosts[host].packs.struck.isEmpty,
            hosts[host].packs.files.isEmpty
        else { return }
        fail(World.verification, "\(hosts[host].id) reports \(name), which no fault has damaged")
    }
}
