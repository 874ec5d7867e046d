/// Where each `DataBlock` is in the pack files of a data directory.
///
/// ## Overview
/// A pack is a concatenation of blocks. A dead block becomes a hole, and a pack without live blocks
/// is deleted. `PackIndexFile` stores the index, and `PackSurvey` compares it with the files.
///
/// ## Function
/// A block is dead once its last use is before the oldest snapshot that is kept, unless a backup
/// needs it. A block that is repaired or moved gets a new copy. The old one is dead once the index
/// has been saved, because until then recovery would look for the block there.
///
/// The index describes the files as they will be once all planned operations are performed.
public struct PackIndex: Equatable, Sendable {
    struct Location: Equatable, Sendable {
        let pack: UInt32
        let offset: UInt32
    }

    /// The current copy of each block.
    private(set) var locations = OrderedMap<BlockName, Location>()
    var packs = OrderedMap<UInt32, Pack>()
    var survey = PackSurvey()
    /// The pack that is being filled. Each boot begins a new one.
    var open: UInt32?
    private var openLength = 0
    var lastPack: UInt32 = 0
    var hasFile = false
    /// The index of the newest snapshot, which may not be durable yet.
    var snapshot = LogIndex.zero
    /// How often the index has been saved in this boot.
    private(set) var saves = 0
    /// A block has been repaired or moved since then.
    package private(set) var hasUnsavedCopies = false
    /// The size at which a pack accepts no more blocks.
    let packLimit: Int

    package init(packLimit: Int = 2 * LogWriter.defaultSegmentLimit) {
        self.packLimit = min(packLimit, 1 << 30)
    }

    package var isEmpty: Bool { locations.isEmpty }
    package var count: Int { locations.count }
    package var names: [BlockName] { locations.map(\.key) }
    package func contains(_ name: BlockName) -> Bool { locations.contains(name) }

    /// Every copy of every block, including those that wait to be freed.
    package var copies: [(name: BlockName, file: String, range: Range<Int>)] {
        packs.flatMap { number, pack in
            let file = DataFile.packName(number)
            return pack.entries.map { ($0.name, file, $0.range) }
        }
    }

    /// About how many entries one step visits: 65,536 with packs of the default size.
    var entriesPerStep: Int { max(packLimit / 512, 64) }

    // MARK: Writing

    /// The operations that make the blocks durable. See `BlockRequest.write`.
    package mutating func write(
        _ blocks: [DataBlock], usedAt index: LogIndex, damaged: Bool = false
    ) -> [FileOperation] {
        var operations: [FileOperation] = []
        var bytes: [UInt8] = []
        func flush() {
            guard let open, !bytes.isEmpty else { return }
            // The blocks must get their offsets even if another program has changed the file.
            let file = DataFile.packName(open)
            operations.append(.truncate(file, length: openLength - bytes.count))
            operations += [.append(file, exchange(&bytes, with: [])), .sync(file)]
        }
        for block in blocks where damaged || !use(block.name, at: index) {
            // Without the file, recovery could not tell new packs from ones whose index is lost.
            if !hasFile { operations += save() }
            let count = open.flatMap { packs.read($0) { $0.entries.count } }
            if count ?? .max >= Pack.maxEntries || openLength >= packLimit {
                flush()
                lastPack += 1
                open = lastPack
                openLength = 0
                operations.append(.create(DataFile.packName(lastPack)))
            }
            if bytes.isEmpty, let last = packs[lastPack]?.entries.last {
                survey.probes.append(BlockRead.Source(last, in: lastPack))
            }
            let old = damaged ? replace(block.name) : nil
            let entry = Pack.Entry(
                name: block.name, firstUse: damaged ? old?.firstUse ?? .zero : index,
                lastUse: max(old?.lastUse ?? index, index), offset: UInt32(openLength))
            add(entry, to: lastPack)
            if damaged { hasUnsavedCopies = true }
            openLength += block.bytes.count
            bytes += block.bytes
            // A log write may have to wait for one operation, so keep them short.
            if bytes.count >= 1 << 20 { flush() }
        }
        flush()
        // Also for an old pack, which the driver creates again if it was deleted.
        return operations.isEmpty ? [] : operations + [.syncDirectory]
    }

    mutating func add(_ entry: Pack.Entry, to pack: UInt32) {
        if !packs.contains(pack) { packs[pack] = Pack() }
        packs.update(pack) { $0.append(entry) }
        if !entry.isReplaced { locations[entry.name] = Location(pack: pack, offset: entry.offset) }
    }

    /// Gives up the current copy of a block, and returns it.
    private mutating func replace(_ name: BlockName) -> Pack.Entry? {
        guard let location = locations.removeValue(forKey: name) else { return nil }
        return packs.update(location.pack) { [saves] pack in
            let position = pack.position(of: location.offset)
            pack.entries[position].isReplaced = true
            pack.replacedAt = saves
            return pack.entries[position]
        }
    }

    /// Records that a snapshot refers to the blocks. Returns those that no pack has.
    mutating func use(_ names: [BlockName], at index: LogIndex) -> [BlockName] {
        names.filter { !use($0, at: index) }
    }

    private mutating func use(_ name: BlockName, at index: LogIndex) -> Bool {
        guard let location = locations[name] else { return false }
        packs.update(location.pack) { pack in
            let position = pack.position(of: location.offset)
            pack.entries[position].firstUse = min(pack.entries[position].firstUse, index)
            pack.entries[position].lastUse = max(pack.entries[position].lastUse, index)
        }
        return true
    }

    // MARK: Saving

    /// The operations that must precede the renaming of a snapshot; nil if there were never packs.
    package mutating func willSave(snapshot index: LogIndex) -> PackIndexFile? {
        snapshot = max(snapshot, index)
        return hasFile ? save() : nil
    }

    mutating func save() -> PackIndexFile {
        hasFile = true
        hasUnsavedCopies = false
        saves += 1
        return PackIndexFile(packs, snapshot: snapshot)
    }

    // MARK: Freeing

    /// Forgets the blocks whose last use is before `index`, although a durable snapshot may name
    /// them. They can be freed once the index is saved.
    mutating func abandon(before index: LogIndex, pinned: [ClosedRange<LogIndex>]) {
        guard index > .zero else { return }
        for (_, pack) in packs {
            for entry in pack.entries
            where entry.lastUse < index && !entry.isReplaced && !entry.isUsed(inAnyOf: pinned) {
                _ = replace(entry.name)
                survey.moving[entry.name] = nil
            }
        }
    }

    /// The operations that free the dead blocks, given the oldest durable snapshot that is kept and
    /// the pins of backups. After about `work` entries, it returns the pack with which to continue.
    package mutating func free(
        before index: LogIndex, pinned: [ClosedRange<LogIndex>] = [], from first: UInt32 = 0,
        work: Int = .max
    ) -> (operations: [FileOperation], next: UInt32?) {
        var operations = [FileOperation]()
        var left = work
        var next = UInt32?.none
        for case (let number, var pack) in packs.elements(from: first) {
            guard left > 0 else {
                next = number
                break
            }
            let isSaved = pack.replacedAt < saves
            let (dead, holes) = pack.remove {
                ($0.lastUse < index || $0.isReplaced && isSaved && !survey.moving.contains($0.name))
                    && !$0.isUsed(inAnyOf: pinned)
            }
            left -= pack.entries.count + 8 * dead.count
            guard !dead.isEmpty else { continue }
            for entry in dead where !entry.isReplaced {
                locations[entry.name] = nil
                survey.moving[entry.name] = nil
            }
            packs[number] = pack.entries.isEmpty ? nil : pack
            if pack.entries.isEmpty {
                survey.deadBytes -= pack.deadBytes
                operations.append(.delete(DataFile.packName(number)))
            } else {
                operations += Pack.punch(holes, in: number)
            }
        }
        return (operations.isEmpty ? [] : operations + [.syncDirectory], next)
    }
}

extension PackIndex {
    func checkInvariants(_ check: inout Invariants) {
        var current = 0
        var deadBytes = 0
        for (number, pack) in packs {
            check("a pack without blocks is deleted", !pack.entries.isEmpty)
            var end = 0
            var bytes = 0
            for entry in pack.entries {
                check("the blocks of a pack are in order and do not overlap", end <= entry.offset)
                end = entry.range.upperBound
                bytes += entry.name.length
                guard !entry.isReplaced else { continue }
                check(
                    "a block is found at its current copy",
                    locations[entry.name] == Location(pack: number, offset: entry.offset))
                current += 1
            }
            check("the sizes of a pack's blocks add up", pack.bytes == bytes)
            check("new blocks follow all others", number != open || end <= openLength)
            deadBytes += pack.deadBytes
        }
        check("a freed block has no location", locations.count == current)
        check("the dead space of the packs adds up", survey.deadBytes == deadBytes)
        check("a freed block is not being moved", survey.moving.allSatisfy { contains($0.key) })
        check(
            "no pack is newer than the open one",
            packs.lastKey ?? 0 <= lastPack && open ?? lastPack == lastPack)
    }
}
