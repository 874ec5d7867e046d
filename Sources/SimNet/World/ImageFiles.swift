/// The image files on one host, and the pending operations on them.
///
/// As in the real store, a write is durable only if it succeeds, and a removal only once the
/// directory is synced for another reason.
struct ImageFiles: Sendable {
    /// A damaged byte.
    struct Rot: Sendable {
        let id: String
        let offset: Int
        /// The running process has read it.
        var isSeen = false
    }

    /// What reads return, by image ID.
    var files = OrderedMap<TextKey, [UInt8]>()
    /// What was written and synced, without any later damage.
    private(set) var synced = OrderedMap<TextKey, [UInt8]>()
    /// The readable names.
    private(set) var names = OrderedMap<TextKey, String>()
    /// The synced contents of files that were removed.
    private(set) var removed = OrderedMap<TextKey, [UInt8]>()
    /// The files with writes that were not synced.
    private var dirty: [TextKey] = []
    /// The removals since the directory was last synced.
    private var unsyncedRemovals: [TextKey] = []
    private(set) var rotten: [Rot] = []
    /// The pending operations. The first one is in progress.
    var operations: [(number: UInt64, step: ImageFileStep, since: Int64)] = []
    /// The disk is full until this time.
    var fullUntil: Int64 = 0
    /// The images on disks that this host has lost.
    var lost: Set<String> = []
    /// The images whose files a fault has ever damaged or deleted.
    private(set) var corrupted: Set<String> = []

    // MARK: Operations

    /// Performs an operation as a live node does.
    mutating func perform(_ step: ImageFileStep, at now: Int64 = 0) -> ImageFileResult {
        switch step {
        case .write where now < fullUntil: return .failed
        case .write(let id, let offset, let bytes):
            write(bytes, to: TextKey(id), at: Int(offset))
            synced.update(TextKey(id), default: []) { $0.overwrite(at: Int(offset), with: bytes) }
            rotten.removeAll { $0.id == id && bytes.indices.contains($0.offset - Int(offset)) }
            return .done
        case .read(let id, let offset, let count):
            guard let file = files[TextKey(id)], Int(offset) + Int(count) <= file.count else {
                return .failed
            }
            let bytes = Array(file[Int(offset)..<Int(offset) + Int(count)])
            return .bytes(bytes, hash: imageHash(of: bytes))
        case .assignName(let id, let name):
            guard files.contains(TextKey(id)) else { return .failed }
            if names[TextKey(id)] == nil { unsyncedRemovals = [] }
            names[TextKey(id)] = name
            return .done
        case .remove(let id):
            if files.contains(TextKey(id)) { unsyncedRemovals.append(TextKey(id)) }
            unlink(TextKey(id))
            return .done
        case .list:
            let keys = files.map(\.key)
            return .names(keys.map(\.text), unnamed: keys.filter { names[$0] == nil }.map(\.text))
        }
    }

    /// Performs some or all of a write, without its sync. Other operations have no effect.
    mutating func interrupt(_ step: ImageFileStep, at now: Int64, from prng: inout Prng) {
        guard case .write(let id, let offset, let bytes) = step, now >= fullUntil else { return }
        let count = prng.chance(1, in: 2) ? bytes.count : prng.int(in: 0..<bytes.count + 1)
        write(Array(bytes.prefix(count)), to: TextKey(id), at: Int(offset))
        dirty.append(TextKey(id))
        rotten.removeAll { $0.id == id && (0..<count).contains($0.offset - Int(offset)) }
    }

    private mutating func write(_ bytes: [UInt8], to key: TextKey, at offset: Int) {
        if !files.contains(key) { unsyncedRemovals = [] }
        files.update(key, default: []) { $0.overwrite(at: offset, with: bytes) }
    }

    private mutating func unlink(_ key: TextKey) {
        if let content = synced.removeValue(forKey: key), removed[key] == nil {
            removed[key] = content
        }
        files.removeValue(forKey: key)
        names.removeValue(forKey: key)
        rotten.removeAll { $0.id == key.text }
    }

    /// Records that the process has received the bytes of a read.
    mutating func markRotAsSeen(by step: ImageFileStep) {
        guard case .read(let id, let offset, let count) = step else { return }
        for index in rotten.indices
        where rotten[index].id == id
            && (0..<Int(count)).contains(rotten[index].offset - Int(offset))
        {
            rotten[index].isSeen = true
        }
    }

    // MARK: Faults

    /// The process dies during its first pending operation.
    mutating func crash(_ loss: Loss, at now: Int64, from prng: inout Prng) {
        if let step = operations.first?.step { interrupt(step, at: now, from: &prng) }
        operations.removeAll()
        for index in rotten.indices { rotten[index].isSeen = false }
        guard loss.isPowerLoss else { return }
        for key in exchange(&dirty, with: []) where files.contains(key) {
            files[key] = synced[key] ?? []
            rotten.removeAll { $0.id == key.text }
        }
        for key in exchange(&unsyncedRemovals, with: []) where prng.chance(1, in: 2) {
            files[key] = removed[key] ?? []
        }
    }

    /// Replaces the disk by an empty one.
    mutating func wipe() {
        var empty = ImageFiles()
        empty.lost = lost.union(files.map(\.key.text))
        for (key, _) in files { unlink(key) }
        empty.removed = removed
        self = empty
    }

    /// Damages a byte of a random file; false if there is none.
    mutating func rot(from prng: inout Prng) -> Bool {
        let keys = files.filter { !$0.value.isEmpty }.map(\.key)
        guard !keys.isEmpty else { return false }
        damage(keys[prng.int(in: 0..<keys.count)], from: &prng)
        return true
    }

    /// Damages a byte of a file that is not empty.
    mutating func damage(_ key: TextKey, from prng: inout Prng) {
        let offset = prng.int(in: 0..<(files[key]?.count ?? 0))
        corrupted.insert(key.text)
        rotten.append(Rot(id: key.text, offset: offset))
        files.update(key) { $0[offset] &+= 1 }
    }

    /// Deletes a file behind the node's back.
    mutating func delete(_ key: TextKey) {
        corrupted.insert(key.text)
        unlink(key)
    }
}

extension [UInt8] {
    /// Writes as `pwrite` does: a gap before `offset` reads as zeros.
    fileprivate mutating func overwrite(at offset: Int, with bytes: [UInt8]) {
        let end = offset + bytes.count
        if count < end { self += [UInt8](repeating: 0, count: end - count) }
        replaceSubrange(offset..<end, with: bytes)
    }
}
