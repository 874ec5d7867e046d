/// Recovers the index from a data directory, even if its files are damaged. It writes nothing itself,
/// but returns the file operations that the caller must perform.
extension PackIndex {
    /// What recovery has found wrong with the files of the index.
    public enum Fault: Equatable, Sendable {
        /// A file was damaged, outdated or missing, and the index is rebuilt from what was left.
        case repaired
        /// No whole file belongs to the newest snapshot, and some of its blocks cannot be located.
        case lost(Damage)
    }

    private typealias Listed = (pack: UInt32, entry: Pack.Entry)

    /// Reads the index of a directory whose newest snapshot is at `index`, and names the blocks in
    /// `manifest`. Returns the operations that remove all other bytes from its packs.
    ///
    /// The file may still list dead blocks. Blocks that it does not list are in no snapshot.
    package mutating func recover(
        names: [String], snapshot index: LogIndex, manifest: @autoclosure () -> [BlockName]? = nil,
        read: (String) -> [UInt8]?
    ) throws(RecoveryError) -> (operations: [FileOperation], fault: Fault?) {
        let existing = names.compactMap(DataFile.packNumber).sorted()
        let files = Self.fileNames.filter(names.contains).map { (name: $0, bytes: read($0)) }
        snapshot = index
        lastPack = existing.last ?? 0
        guard !files.isEmpty || !existing.isEmpty else { return ([], nil) }
        var contents: [PackIndexFile.Content] = []
        for case (let name, let bytes?) in files {
            let content = try PackIndexFile.decode(bytes, of: name)
            contents.append(content)
            guard content.isIntact, let saved = content.snapshot, saved >= index else { continue }
            snapshot = saved
            hasFile = true
            load(content.entries) { _, _ in true }
            // The other file goes first, because it may point at copies that are about to be freed.
            let stale = files.filter { $0.bytes != bytes }.map { FileOperation.delete($0.name) }
            var operations = stale + [.syncDirectory] + match(existing)
            // Only the last pack can have grown since the file was written.
            if let (number, pack) = packs.last { operations += Pack.punch([pack.tail], in: number) }
            operations += free(before: index).operations + [.syncDirectory]
            // The file has no first uses, and only this snapshot can still be backed up.
            _ = use(manifest() ?? [], at: index)
            if files.count - stale.count < Self.fileNames.count { operations += save() }
            return (operations, name == Self.fileName ? nil : .repaired)
        }
        if let file = files.first(where: { $0.bytes == nil }) { throw .unreadable(file: file.name) }
        let needed = manifest()
        try salvage(
            contents.flatMap(\.entries), needed.map(Set.init), in: Set(existing), read: read)
        var operations = match(existing) + packs.flatMap { Pack.punch($1.gaps, in: $0) }
        operations += [.syncDirectory] + Array(save())
        let snapshots = contents.compactMap(\.snapshot)
        guard needed?.allSatisfy(contains) == false, snapshots.allSatisfy({ $0 < index }) else {
            return (operations, .repaired)
        }
        return (
            operations, .lost(files.isEmpty ? .missing : snapshots.isEmpty ? .malformed : .outdated)
        )
    }

    /// Adds the entries that `accepts` and that do not overlap, in the order of their locations.
    private mutating func load(_ listed: [Listed], if accepts: (UInt32, Pack.Entry) -> Bool) {
        var end = (pack: UInt32(0), offset: 0)
        let sorted = listed.sorted { ($0.pack, $0.entry.offset) < ($1.pack, $1.entry.offset) }
        for (pack, entry) in sorted
        where (pack, Int(entry.offset)) >= end && !contains(entry.name) && accepts(pack, entry) {
            add(entry, to: pack)
            end = (pack, entry.range.upperBound)
        }
        packs.updateAll { $0.mayLackHoles = true }
        lastPack = max(lastPack, end.pack)
    }

    /// Keeps those entries of unusable files whose blocks are where they say. This reads all packs.
    private mutating func salvage(
        _ listed: [Listed], _ wanted: Set<BlockName>?, in present: Set<UInt32>,
        read: (String) -> [UInt8]?
    ) throws(RecoveryError) {
        var candidates = listed.filter {
            present.contains($0.pack) && wanted?.contains($0.entry.name) ?? !$0.entry.isReplaced
        }
        for position in candidates.indices {
            candidates[position].entry.firstUse = snapshot
            candidates[position].entry.lastUse = snapshot
            candidates[position].entry.isReplaced = false
        }
        var current: (pack: UInt32, bytes: [UInt8]?)?
        var unreadable: String?
        load(candidates) { pack, entry in
            if current?.pack != pack { current = (pack, read(DataFile.packName(pack))) }
            guard let bytes = current?.bytes else {
                unreadable = DataFile.packName(pack)
                return false
            }
            return entry.range.upperBound <= bytes.count
                && DataBlock(entry.name, verifying: Array(bytes[entry.range])) != nil
        }
        if let unreadable { throw .unreadable(file: unreadable) }
    }

    /// Deletes the packs that the index does not list. A lost pack comes back empty.
    private func match(_ existing: [UInt32]) -> [FileOperation] {
        let present = Set(existing)
        let lost = packs.map(\.key).filter { !present.contains($0) }.map(DataFile.packName)
        let unlisted = existing.filter { !packs.contains($0) }.map(DataFile.packName)
        return unlisted.map(FileOperation.delete) + lost.map(FileOperation.create)
    }
}
