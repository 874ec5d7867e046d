/// The files of one data directory on a disk with a volatile cache.
///
/// ## Overview
/// Content is durable after a `sync`, names after a `syncDirectory`. What a crash does to the rest
/// is random. A process crash loses nothing that reached the kernel. A power loss drops, tears or
/// reorders unsynced sectors, and reverts unsynced directory changes.
package struct Disk: Sendable {
    /// The unit that a disk writes atomically.
    static let sectorBytes = 512

    struct File: Equatable, Sendable {
        var bytes: [UInt8] = []
        /// How many bytes at the start of the file are durable.
        var syncedLength = 0
        /// The durable content, if it is not a prefix of `bytes`: after a truncation or an
        /// overwrite without a sync.
        var durable: [UInt8]?
        /// A fault changed durable content that recovery must verify.
        var isCorrupted = false
        /// How many bytes have become holes, which take no space.
        var holeBytes = 0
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
    private var names: [DirectoryEntry] = []
    private var durableNames: [DirectoryEntry] = []
    private var changes: [DirectoryChange] = []
    /// Indexes of files that can be reused, because no name refers to them, not even a durable one.
    private var free: [Int] = []

    /// The size of the disk, and the part that other programs use. The driver must ask `hasSpace`.
    package var capacity = Int.max
    package var foreignBytes = 0

    package init() {}

    /// A deleted file counts until its deletion is durable.
    package var usedBytes: Int { files.reduce(0) { $0 + $1.bytes.count - $1.holeBytes } }
    package var freeBytes: Int { capacity - foreignBytes - usedBytes }

    package func hasSpace(for operation: FileOperation) -> Bool {
        if case .append(_, let bytes) = operation { bytes.count <= freeBytes } else { true }
    }

    /// The names of all files, in order of creation.
    package var listing: [String] { names.map(\.name) }

    package func read(_ name: String) -> [UInt8]? {
        index(of: name).map { files[names[$0].file].bytes }
    }

    /// True if a fault changed durable content that recovery must verify.
    package func isCorrupted(_ name: String) -> Bool {
        index(of: name).map { files[names[$0].file].isCorrupted } ?? false
    }

    // MARK: Operations

    /// Performs one operation as the kernel would.
    package mutating func perform(_ operation: FileOperation) {
        switch operation {
        case .create(let name): create(name)
        case .append(let name, let bytes):
            files[file(name)].bytes.append(contentsOf: bytes)
        case .overwrite(let name, let bytes): overwrite(file(name), bytes)
        case .truncate(let name, let length): truncate(file(name), to: length)
        case .punchHole(let name, let range): punchHole(file(name), range)
        case .sync(let name):
            let number = file(name)
            files[number].syncedLength = files[number].bytes.count
            files[number].durable = nil
        case .rename(let from, let to):
            guard let index = index(of: from) else { preconditionFailure("\(from) does not exist") }
            let number = names[index].file
            names.remove(at: index)
            set(to, number, in: &names)
            changes.append(.rename(from: from, to: to, file: number))
        case .delete(let name):
            guard let index = index(of: name) else { preconditionFailure("\(name) does not exist") }
            names.remove(at: index)
            changes.append(.unlink(name))
        case .syncDirectory:
            changes.removeAll(keepingCapacity: true)
            durableNames = names
            freeUnlinkedFiles()
        }
    }

    /// Performs part of an append, as when a crash or a full disk cuts it short.
    package mutating func performPartially(_ operation: FileOperation, from prng: inout Prng) {
        guard case .append(let name, let bytes) = operation, !bytes.isEmpty else { return }
        let count = prng.int(in: 0..<bytes.count)
        files[file(name)].bytes.append(contentsOf: bytes[..<count])
    }

    private mutating func create(_ name: String) {
        let number = free.popLast() ?? files.count
        if number == files.count { files.append(File()) }
        set(name, number, in: &names)
        changes.append(.link(name, file: number))
    }

    private mutating func overwrite(_ number: Int, _ bytes: [UInt8]) {
        if files[number].durable == nil {
            files[number].durable = Array(files[number].bytes.prefix(files[number].syncedLength))
        }
        let count = min(bytes.count, files[number].bytes.count)
        files[number].bytes.replaceSubrange(0..<count, with: bytes)
    }

    private mutating func punchHole(_ number: Int, _ range: Range<Int>) {
        var bytes = files[number].bytes
        for offset in range.clamped(to: bytes.indices) where bytes[offset] != 0 {
            bytes[offset] = 0
            files[number].holeBytes += 1
        }
        overwrite(number, bytes)
    }

    private mutating func truncate(_ number: Int, to length: Int) {
        precondition(length <= files[number].bytes.count, "truncation cannot extend a file")
        if length < files[number].syncedLength, files[number].durable == nil {
            files[number].durable = Array(files[number].bytes[..<files[number].syncedLength])
        }
        files[number].bytes.removeLast(files[number].bytes.count - length)
        files[number].syncedLength = min(files[number].syncedLength, length)
    }

    private func index(of name: String) -> Int? { names.lastIndex { $0.name == name } }

    private func file(_ name: String) -> Int {
        guard let index = index(of: name) else { preconditionFailure("\(name) does not exist") }
        return names[index].file
    }

    private func set(_ name: String, _ file: Int, in names: inout [DirectoryEntry]) {
        if let index = names.firstIndex(where: { $0.name == name }) {
            names[index].file = file
        } else {
            names.append(DirectoryEntry(name: name, file: file))
        }
    }

    /// Frees files without a name. Call it only when the names are durable.
    private mutating func freeUnlinkedFiles() {
        free.removeAll(keepingCapacity: true)
        for number in files.indices where !names.contains(where: { $0.file == number }) {
            files[number] = File()
            free.append(number)
        }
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
        switch loss {
        case .nothing, .torn: break
        case .power:
            for number in files.indices {
                let before = ablation.faults.isEmpty ? nil : files[number].bytes
                let previousCount = faults.count
                damageContent(number, from: &prng, faults: &faults)
                if let before, faults.count > previousCount,
                    ablation.excludes(faults[previousCount])
                {
                    files[number].bytes = before
                    faults.removeLast()
                }
            }
            if !ablation.excludes(.directoryLost) { damageNames(from: &prng, faults: &faults) }
        case .unsynced:
            for number in files.indices {
                let file = files[number]
                let durable = file.durable ?? Array(file.bytes.prefix(file.syncedLength))
                if file.durable != nil || durable.count < file.bytes.count {
                    faults.append(.writeLost)
                }
                files[number].bytes = durable
            }
            if !changes.isEmpty { faults.append(.directoryLost) }
            names = durableNames
        }
        for number in files.indices {
            files[number].syncedLength = files[number].bytes.count
            files[number].durable = nil
        }
        changes.removeAll()
        durableNames = names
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
        names = result
    }

    // MARK: Corruption

    /// Flips one bit of a file between `start` and `limit`; false if the file has no byte there.
    package mutating func rot(
        _ name: String, start: Int = 0, below limit: Int, from prng: inout Prng
    ) -> Bool {
        guard let index = index(of: name) else { return false }
        let number = names[index].file
        let count = min(limit, files[number].bytes.count)
        guard count > start else { return false }
        let offset = prng.int(in: start..<count)
        let bit = UInt8(1 << prng.int(in: 0..<8))
        files[number].bytes[offset] ^= bit
        files[number].isCorrupted = start == 0
        if files[number].durable != nil { files[number].durable![offset] ^= bit }
        return true
    }

    /// Overwrites a part of a file below `limit` with bytes that belong elsewhere.
    package mutating func misdirect(
        _ bytes: [UInt8], onto name: String, below limit: Int, from prng: inout Prng
    ) -> Bool {
        guard let index = index(of: name) else { return false }
        let number = names[index].file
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
