/// The files of one data directory on a disk with a volatile cache.
///
/// ## Overview
/// Content is durable after a `sync`, names after a `syncDirectory`. What a crash does to the rest
/// is random. A process crash loses nothing that reached the kernel. A power loss drops, tears or
/// reorders unsynced sectors, and reverts unsynced directory changes.
///
/// With `hidesDamage`, flipped bits do not show in `readCached` until the power fails.
///
/// Files take whole pages, and a hole frees only the pages that it covers entirely.
package struct Disk: Sendable {
    /// The unit that a disk writes atomically.
    package static let sectorBytes = 512

    struct File: Equatable, Sendable {
        var bytes: [UInt8] = []
        /// How many bytes at the start of the file are durable.
        var syncedLength = 0
        /// The durable content after a truncation or an atomic overwrite without a sync.
        var durable: [UInt8]?
        /// What the writes at an offset have replaced since the last sync.
        var overwrites = Overwrites()
        /// A fault changed durable content that recovery must verify.
        var isCorrupted = false
        /// The numbers of the pages that take no space, in ascending order.
        var holes: [Int] = []
        var cache = PageCache()

        /// What remains if everything since the last sync is lost.
        var durableBytes: [UInt8] {
            durable ?? overwrites.undone(in: Array(bytes.prefix(syncedLength)))
        }

        mutating func markDurable() {
            syncedLength = bytes.count
            durable = nil
            overwrites.removeAll()
        }

        func isZero(_ range: Range<Int>) -> Bool {
            range.clamped(to: bytes.indices).allSatisfy { bytes[$0] == 0 }
        }
    }

    /// A directory change that no `syncDirectory` has made durable yet.
    private enum DirectoryChange: Equatable, Sendable {
        case link(String, file: Int)
        case unlink(String)
        case rename(from: String, to: String, file: Int)
    }

    /// A directory entry: a name and the index of its file.
    private struct DirectoryEntry: Equatable, Sendable {
        var name: String
        var file: Int
    }

    private var files: [File] = []
    private var entries: [DirectoryEntry] = []
    private var durableNames: [DirectoryEntry] = []
    private var changes: [DirectoryChange] = []
    /// Indexes of files that can be reused, because no name refers to them, not even a durable one.
    private var free: [Int] = []

    /// The driver must ask `hasSpace` before it writes.
    package var capacity: Int
    package let pageBytes: Int
    package var hidesDamage = false
    /// The space that other programs use.
    package var foreignBytes = 0
    /// The space that the driver has preallocated.
    package var ballastBytes = 0
    /// The space that the files take. A deleted one counts until its deletion is durable.
    package private(set) var usedBytes = 0

    package init(capacity: Int = .max, pageBytes: Int = 4_096) {
        self.capacity = capacity
        self.pageBytes = pageBytes
    }

    package var freeBytes: Int { max(capacity - foreignBytes - ballastBytes - usedBytes, 0) }

    package func hasSpace(for operation: FileOperation) -> Bool {
        guard let (name, bytes) = operation.written, bytes.count + pageBytes > freeBytes else {
            return true
        }
        let length = read(name)?.count ?? 0
        let start = if case .write(_, let offset, _) = operation { offset } else { length }
        return (pages(start + bytes.count) - pages(length)) * pageBytes <= freeBytes
    }

    package func allocatedBytes(of name: String) -> Int? {
        index(of: name).map { allocatedBytes(entries[$0].file) }
    }

    /// The size of the whole pages of a file that take space, but hold only zeros. Pages that
    /// overlap `used` do not count, because data may begin or end with zeros.
    package func emptyPageBytes(of name: String, outside used: [Range<Int>] = []) -> Int {
        guard let file = index(of: name).map({ files[entries[$0].file] }) else { return 0 }
        var holes = file.holes[...]
        let count = (0..<file.bytes.count / pageBytes).count { page in
            let isHole = holes.first == page
            if isHole { holes.removeFirst() }
            let range = page * pageBytes..<(page + 1) * pageBytes
            return !isHole && file.isZero(range) && !used.contains { $0.overlaps(range) }
        }
        return count * pageBytes
    }

    private func allocatedBytes(_ number: Int) -> Int {
        (pages(files[number].bytes.count) - files[number].holes.count) * pageBytes
    }

    private func pages(_ bytes: Int) -> Int { (bytes + pageBytes - 1) / pageBytes }

    /// The names of all files, in order of creation.
    package var listing: [String] { entries.map(\.name) }

    package func read(_ name: String) -> [UInt8]? {
        index(of: name).map { files[entries[$0].file].bytes }
    }

    /// Like `read`, but through the cache; nil if the file is too short.
    package func readCached(_ name: String, _ range: Range<Int>) -> [UInt8]? {
        guard let file = index(of: name).map({ files[entries[$0].file] }),
            range.upperBound <= file.bytes.count
        else { return nil }
        return file.cache.read(range, of: file.bytes)
    }

    /// Forgets what the cache hides, as a restart of the machine does.
    package mutating func emptyCache() {
        for number in files.indices { files[number].cache = PageCache() }
    }

    /// True if a fault changed durable content that recovery must verify.
    package func isCorrupted(_ name: String) -> Bool {
        index(of: name).map { files[entries[$0].file].isCorrupted } ?? false
    }

    // MARK: Operations

    /// Performs one operation as the kernel would.
    package mutating func perform(_ operation: FileOperation) {
        switch operation {
        case .delete(let name) where isLostPack(name): break
        case .create(let name): create(name)
        case .append(let name, let bytes): change(name) { $0.append($1, bytes) }
        case .write(let name, let offset, let bytes):
            change(name) { $0.write($1, bytes, at: offset) }
        case .overwrite(let name, let bytes):
            change(name) { $0.overwrite($1, bytes) }
            files[file(name)].cache.forget(bytes.indices)
        case .truncate(let name, let length): change(name) { $0.truncate($1, to: length) }
        case .punchHole(let name, let range): change(name) { $0.punchHole($1, range) }
        case .sync(let name):
            let number = file(name)
            files[number].markDurable()
        case .rename(let from, let to):
            guard let index = index(of: from) else { preconditionFailure("\(from) does not exist") }
            let number = entries[index].file
            entries.remove(at: index)
            set(to, number, in: &entries)
            changes.append(.rename(from: from, to: to, file: number))
        case .delete(let name):
            guard let index = index(of: name) else { preconditionFailure("\(name) does not exist") }
            entries.remove(at: index)
            changes.append(.unlink(name))
        case .syncDirectory:
            changes.removeAll(keepingCapacity: true)
            durableNames = entries
            freeUnlinkedFiles()
        }
    }

    /// Performs part of an append or a write, as when a crash or a full disk cuts it short.
    package mutating func performPartially(_ operation: FileOperation, from prng: inout Prng) {
        guard let bytes = operation.written?.bytes, !bytes.isEmpty else { return }
        let count = prng.int(in: 0..<bytes.count)
        perform(operation.writing(Array(bytes[..<count])))
    }

    /// Keeps `usedBytes` current while `body` changes the file with the given index.
    private mutating func change(_ name: String, _ body: (inout Disk, Int) -> Void) {
        let number = file(name)
        usedBytes -= allocatedBytes(number)
        body(&self, number)
        usedBytes += allocatedBytes(number)
    }

    private mutating func append(_ number: Int, _ bytes: [UInt8]) {
        if let last = files[number].holes.last, last == files[number].bytes.count / pageBytes {
            files[number].holes.removeLast()
        }
        files[number].bytes.append(contentsOf: bytes)
    }

    private mutating func write(_ number: Int, _ bytes: [UInt8], at offset: Int) {
        let length = files[number].bytes.count
        precondition(offset <= length, "a write at \(offset) in a file of \(length) bytes")
        let replaced = offset..<min(offset + bytes.count, length)
        let old = Array(files[number].bytes[replaced])
        files[number].overwrites.record(old, at: offset)
        files[number].bytes.replaceSubrange(replaced, with: bytes.prefix(replaced.count))
        files[number].cache.forget(replaced)
        if replaced.count < bytes.count { append(number, Array(bytes[replaced.count...])) }
        if !files[number].holes.isEmpty { updateHoles(number) }
    }

    private mutating func create(_ name: String) {
        let number = free.popLast() ?? files.count
        if number == files.count { files.append(File()) }
        set(name, number, in: &entries)
        changes.append(.link(name, file: number))
    }

    private mutating func overwrite(_ number: Int, _ bytes: [UInt8]) {
        files[number].durable = files[number].durableBytes
        let count = min(bytes.count, files[number].bytes.count)
        files[number].bytes.replaceSubrange(0..<count, with: bytes)
    }

    private mutating func punchHole(_ number: Int, _ range: Range<Int>) {
        var bytes = files[number].bytes
        let zeroed = range.clamped(to: bytes.indices)
        bytes.replaceSubrange(zeroed, with: repeatElement(0, count: zeroed.count))
        overwrite(number, bytes)
        files[number].cache.forget(zeroed)
        let first = pages(zeroed.lowerBound)
        let end = max(first, min(range.upperBound / pageBytes, pages(bytes.count)))
        let old = files[number].holes
        files[number].holes = old.filter { $0 < first } + (first..<end) + old.filter { $0 >= end }
    }

    /// Drops the holes that are beyond the end of a file, or have content again.
    private mutating func updateHoles(_ number: Int) {
        let file = files[number]
        let size = pageBytes
        files[number].holes.removeAll {
            $0 * size >= file.bytes.count || !file.isZero($0 * size..<($0 + 1) * size)
        }
    }

    private mutating func truncate(_ number: Int, to length: Int) {
        let count = files[number].bytes.count
        guard length < count else {
            files[number].holes += pages(count)..<pages(length)
            return files[number].bytes += repeatElement(0, count: length - count)
        }
        if length < files[number].syncedLength {
            files[number].durable = files[number].durableBytes
        }
        files[number].bytes.removeLast(files[number].bytes.count - length)
        files[number].cache.forget(length..<count)
        files[number].syncedLength = min(files[number].syncedLength, length)
        updateHoles(number)
    }

    private func index(of name: String) -> Int? { entries.lastIndex { $0.name == name } }

    private func isLostPack(_ name: String) -> Bool {
        name.utf8.starts(with: "pack-".utf8) && index(of: name) == nil
    }

    /// Creates a pack that is lost, as the real driver does.
    private mutating func file(_ name: String) -> Int {
        if isLostPack(name) { create(name) }
        guard let index = index(of: name) else { preconditionFailure("\(name) does not exist") }
        return entries[index].file
    }

    private func set(_ name: String, _ file: Int, in entries: inout [DirectoryEntry]) {
        if let index = entries.firstIndex(where: { $0.name == name }) {
            entries[index].file = file
        } else {
            entries.append(DirectoryEntry(name: name, file: file))
        }
    }

    /// Frees files without a name. Call it only when the names are durable.
    private mutating func freeUnlinkedFiles() {
        free.removeAll(keepingCapacity: true)
        for number in files.indices where !entries.contains(where: { $0.file == number }) {
            files[number] = File()
            free.append(number)
        }
        usedBytes = files.indices.reduce(0) { $0 + allocatedBytes($1) }
    }

    // MARK: Crashes

    /// Applies a crash; see `Loss`. The remaining content then counts as durable.
    ///
    /// Returns the faults that took effect. Faults that the ablation disables are drawn but not
    /// applied, so that they do not change the other faults.
    package mutating func crash(
        _ loss: Loss, excluding ablation: Ablation = Ablation(), from prng: inout Prng
    ) -> [Fault] {
        var faults: [Fault] = []
        if loss.isPowerLoss { emptyCache() }
        switch loss {
        case .nothing, .torn: break
        case .power:
            for number in files.indices {
                let before = ablation.faults.isEmpty ? nil : files[number].bytes
                let previousCount = faults.count
                damageContent(number, from: &prng, faults: &faults)
                if let before, faults[previousCount...].contains(where: ablation.excludes) {
                    files[number].bytes = before
                    faults.removeSubrange(previousCount...)
                }
            }
            if !ablation.excludes(.directoryLost) { damageNames(from: &prng, faults: &faults) }
        case .unsynced:
            for number in files.indices {
                let file = files[number]
                let durable = file.durableBytes
                if file.durable != nil || !file.overwrites.isEmpty
                    || durable.count < file.bytes.count
                {
                    faults.append(.writeLost)
                }
                files[number].bytes = durable
            }
            if !changes.isEmpty { faults.append(.directoryLost) }
            entries = durableNames
        }
        for number in files.indices {
            files[number].markDurable()
            updateHoles(number)
        }
        changes.removeAll()
        durableNames = entries
        freeUnlinkedFiles()
        return faults
    }

    private mutating func damageContent(
        _ number: Int, from prng: inout Prng, faults: inout [Fault]
    ) {
        if let durable = files[number].durable, prng.chance(1, in: 2) {
            files[number].bytes = durable
            faults.append(.writeLost)
            return
        }
        let overwrites = files[number].overwrites
        if let fault = overwrites.tear(&files[number].bytes, &prng) { faults.append(fault) }
        let synced = files[number].syncedLength
        let count = files[number].bytes.count
        guard synced < count else { return }
        switch prng.int(in: 0..<8) {
        case 0, 1:
            files[number].bytes.removeLast(count - synced)
            faults.append(.writeLost)
        case 2, 3, 4:
            var kept = prng.int(in: synced..<count)
            if prng.chance(3, in: 4) {
                kept = max(synced, kept / Disk.sectorBytes * Disk.sectorBytes)
            }
            files[number].bytes.removeLast(count - kept)
            faults.append(.writeTorn)
        case 5, 6:
            if loseSectors(number, from: synced, &prng) { faults.append(.writeReordered) }
        default: break
        }
    }

    /// Loses each sector after `synced` with a chance of one half. A lost sector reads as zeros.
    private mutating func loseSectors(_ number: Int, from synced: Int, _ prng: inout Prng) -> Bool {
        var isDamaged = false
        var start = synced
        while start < files[number].bytes.count {
            let next = (start / Disk.sectorBytes + 1) * Disk.sectorBytes
            let end = min(next, files[number].bytes.count)
            if prng.chance(1, in: 2) {
                isDamaged = true
                for offset in start..<end { files[number].bytes[offset] = 0 }
            }
            start = end
        }
        return isDamaged
    }

    private mutating func damageNames(from prng: inout Prng, faults: inout [Fault]) {
        guard !changes.isEmpty else { return }
        // A journaling file system keeps the changes in order; others may not.
        let ordered = prng.chance(2, in: 3)
        let kept = prng.int(in: 0..<changes.count + 1)
        var result = durableNames
        for (position, change) in changes.enumerated() {
            guard ordered ? position < kept : prng.chance(1, in: 2) else {
                faults.append(.directoryLost)
                continue
            }
            switch change {
            case .link(let name, let file): set(name, file, in: &result)
            case .unlink(let name): result.removeAll { $0.name == name }
            case .rename(let from, let to, let file):
                result.removeAll { $0.name == from }
                set(to, file, in: &result)
            }
        }
        entries = result
    }

    // MARK: Corruption

    /// Changes a file behind the back of its writer. No crash undoes that.
    package mutating func damage(_ name: String, _ body: (inout [UInt8]) -> Void) {
        change(name) { disk, number in
            let old = disk.files[number].bytes
            body(&disk.files[number].bytes)
            disk.hideChanges(number, from: old)
            disk.updateHoles(number)
        }
        perform(.sync(name))
    }

    private mutating func hideChanges(_ number: Int, from old: [UInt8]) {
        guard hidesDamage else { return }
        let new = files[number].bytes
        files[number].cache.hideChanges(from: old, to: new)
    }

    /// Allocates all holes, as a copy of the directory does.
    package mutating func fillHoles() {
        for name in listing { change(name) { $0.files[$1].holes = [] } }
    }

    /// Flips one bit of a file between `start` and `limit`; false if the file has no byte there.
    package mutating func rot(
        _ name: String, start: Int = 0, below limit: Int, from prng: inout Prng
    ) -> Bool {
        guard let index = index(of: name) else { return false }
        let number = entries[index].file
        let count = min(limit, files[number].bytes.count)
        guard count > start else { return false }
        let offset = prng.int(in: start..<count)
        let bit = UInt8(1 << prng.int(in: 0..<8))
        let old = files[number].bytes
        files[number].bytes[offset] ^= bit
        hideChanges(number, from: old)
        files[number].isCorrupted = start == 0
        if files[number].durable != nil { files[number].durable![offset] ^= bit }
        return true
    }

    /// Overwrites a part of a file below `limit` with bytes that belong elsewhere.
    package mutating func misdirect(
        _ bytes: [UInt8], onto name: String, below limit: Int, from prng: inout Prng
    ) -> Bool {
        guard let index = index(of: name) else { return false }
        let number = entries[index].file
        let count = min(limit, files[number].bytes.count)
        guard count > 0, !bytes.isEmpty else { return false }
        let offset = prng.int(in: 0..<count)
        var changed = false
        for (position, byte) in bytes.enumerated() where offset + position < count {
            changed = changed || files[number].bytes[offset + position] != byte
            files[number].bytes[offset + position] = byte
        }
        if changed { files[number].isCorrupted = true }
        return changed
    }
}
