/// The image files on one host, and the pending operations on them.
///
/// As in the real store, a write is durable only if it succeeds, and a removal only once the
/// directory is synced for another reason.
package struct ImageFiles: Sendable {
    /// What reads of the medium return, by image ID.
    package var files = OrderedMap<TextKey, [UInt8]>()
    /// The damage that other reads do not see.
    private var caches = OrderedMap<TextKey, PageCache>()
    /// What was written and synced, without any later damage.
    package private(set) var synced = OrderedMap<TextKey, [UInt8]>()
    /// The readable names.
    package private(set) var names = OrderedMap<TextKey, String>()
    /// The synced contents of files that were removed.
    package private(set) var removed = OrderedMap<TextKey, [UInt8]>()
    /// Other hosts use the same directory. It is on a file server that never fails.
    package var isShared = false
    package var marks = ImageMarks()
    /// The newest lease that has written to each shared file.
    private var leases = OrderedMap<TextKey, UInt64>()
    /// The files with writes that were not synced.
    private var dirty: [TextKey] = []
    /// The removals since the directory was last synced.
    private var unsyncedRemovals: [TextKey] = []
    /// The pending operations. The first one is in progress.
    package private(set) var operations: [(number: UInt64, step: ImageFileStep)] = []
    /// The pending hashes, which have a thread of their own.
    private var digests: [(number: UInt64, step: ImageFileStep)] = []
    /// The disk is full until this time.
    package var fullUntil: Int64 = 0
    /// How many bytes all files may have together.
    package var capacity = Int.max
    /// A write of the running process has failed, and no test write has succeeded since.
    package private(set) var hasFailed = false
    /// The images of which a read has failed although the file may be intact.
    package var misread: Set<String> = []
    /// The images on disks that this host has lost.
    package var lost: Set<String> = []
    /// The images whose files a fault has ever damaged or deleted.
    package private(set) var corrupted: Set<String> = []
    /// How many bytes this host has written to the files.
    package private(set) var writtenBytes = 0

    package init() {}

    // MARK: Operations

    /// Queues an operation. Returns true if it is the next of the disk; a hash never is.
    package mutating func enqueue(_ step: ImageFileStep, _ number: UInt64) -> Bool {
        if case .digest = step {
            digests.append((number, step))
            return false
        }
        operations.append((number, step))
        return operations.count == 1
    }

    /// Removes the operation in progress.
    package mutating func takeOperation() -> (number: UInt64, step: ImageFileStep)? {
        operations.isEmpty ? nil : operations.removeFirst()
    }

    /// Performs the oldest pending hash.
    package mutating func completeDigest() -> (number: UInt64, result: ImageFileResult)? {
        guard !digests.isEmpty else { return nil }
        let (number, step) = digests.removeFirst()
        return (number, perform(step))
    }

    /// Performs an operation as a live node does.
    package mutating func perform(_ step: ImageFileStep, at now: Int64 = 0) -> ImageFileResult {
        switch step {
        case .inspect, .claim, .digest: return performAnywhere(step, at: now)
        case .read, .readPart, .hash:
            let result = marks.standIn == nil ? performAnywhere(step, at: now) : .failed
            return result == .failed && !marks.isAttached ? .detached : result
        default: return marks.isAttached ? performAnywhere(step, at: now) : .detached
        }
    }

    private mutating func performAnywhere(_ step: ImageFileStep, at now: Int64) -> ImageFileResult {
        switch step {
        case .inspect: return .inspected(marks.inspect(images: files.map(\.key.text)))
        case .claim(let mark, let outdated): return marks.claim(mark, replacing: outdated)
        case .write where isFull(for: step, at: now): return .failed
        case .write(let id, let offset, let bytes, let lease, let isRepair):
            if admits(lease, to: TextKey(id)) {
                if !isRepair || !isOnDisk(bytes, of: TextKey(id), at: offset) {
                    write(bytes, to: TextKey(id), at: Int(offset))
                }
            } else if !isOnDisk(bytes, of: TextKey(id), at: offset) {
                return .fenced
            }
            synced.update(TextKey(id), default: []) { $0.overwrite(at: Int(offset), with: bytes) }
            return .done
        case .read(let id, let offset, let count):
            guard let bytes = read(id, offset..<offset + count, .cached) else { return .failed }
            return .bytes(bytes, hash: imageHash(of: bytes))
        case .hash(let id, let offset, let count):
            guard let bytes = read(id, offset..<offset + count, .medium) else { return .failed }
            if dirty.contains(TextKey(id)) {
                synced.update(TextKey(id), default: []) {
                    $0.overwrite(at: Int(offset), with: bytes)
                }
            }
            return .bytes([], hash: imageHash(of: bytes))
        case .readPart(let id, let part, let piece, let start, _):
            let whole = perform(.read(id: id, offset: start, count: piece.length))
            guard case .bytes(let bytes, let hash) = whole else { return .failed }
            return .bytes(
                Array(bytes.dropFirst(Int(part.lowerBound - start)).prefix(part.count)), hash: hash)
        case .testWrite(let count): return lacksSpace(for: count, at: now) ? .failed : .done
        case .digest(let bytes): return .bytes([], hash: imageHash(of: bytes))
        case .probe(let id, let length):
            let isPresent = files[TextKey(id)].map { $0.count >= length } ?? false
            return .probed(isPresent: isPresent, hasLostName: false, marks: marks.all)
        case .assignName(let id, let name):
            guard files.contains(TextKey(id)) else { return .failed }
            names[TextKey(id)] = name
            return .done
        case .remove(let id, let position):
            guard leases[TextKey(id)] ?? 0 <= position else { return .done }
            if files.contains(TextKey(id)) { unsyncedRemovals.append(TextKey(id)) }
            unlink(TextKey(id))
            return .done
        case .list:
            let keys = files.map(\.key)
            return .names(keys.map(\.text), unnamed: keys.filter { names[$0] == nil }.map(\.text))
        }
    }

    /// Call it before the node gets the result.
    package mutating func recordResult(_ result: ImageFileResult, of step: ImageFileStep) {
        if case .write = step, result == .failed { hasFailed = true }
        if case .testWrite = step, result == .done { hasFailed = false }
    }

    /// Nil if the file is missing or too short.
    package func read(_ id: String, _ range: Range<UInt64>, _ mode: ReadMode) -> [UInt8]? {
        guard let file = files[TextKey(id)], range.upperBound <= file.count else { return nil }
        let cache = mode == .cached ? caches[TextKey(id)] : nil
        return (cache ?? PageCache()).read(Int(range.lowerBound)..<Int(range.upperBound), of: file)
    }

    /// True for a write that needs space, if there is none.
    package func isFull(for step: ImageFileStep, at now: Int64) -> Bool {
        guard case .write(let id, let offset, let bytes, _, _) = step else { return false }
        let growth = Int(offset) + bytes.count - (files[TextKey(id)]?.count ?? 0)
        return growth > 0 && lacksSpace(for: growth, at: now)
    }

    private func lacksSpace(for bytes: Int, at now: Int64) -> Bool {
        now < fullUntil || capacity < .max && files.reduce(bytes) { $0 + $1.value.count } > capacity
    }

    /// Performs some or all of a write, without its sync. Other operations have no effect.
    package mutating func interrupt(_ step: ImageFileStep, at now: Int64, from prng: inout Prng) {
        guard case .write(let id, let offset, let bytes, let lease, let isRepair) = step,
            marks.isAttached, !isFull(for: step, at: now), admits(lease, to: TextKey(id)),
            !isRepair || !isOnDisk(bytes, of: TextKey(id), at: offset)
        else { return }
        let count = prng.chance(1, in: 2) ? bytes.count : prng.int(in: 0..<bytes.count + 1)
        write(Array(bytes.prefix(count)), to: TextKey(id), at: Int(offset))
        dirty.append(TextKey(id))
        // A faulty disk tears the sector that it was writing.
        if count < bytes.count, hasFaultyCopy(of: TextKey(id)) {
            damage(TextKey(id), at: Int(offset) + count)
        }
    }

    /// True if a fault may have destroyed this host's copy of the image.
    package func hasLost(_ id: String) -> Bool { corrupted.contains(id) || lost.contains(id) }

    /// True if the file was complete, and a fault has damaged it at some time.
    package func hasFaultyCopy(of key: TextKey) -> Bool {
        corrupted.contains(key.text) && names.contains(key)
    }

    private func isOnDisk(_ bytes: [UInt8], of key: TextKey, at offset: UInt64) -> Bool {
        files[key]?.dropFirst(Int(offset)).starts(with: bytes) == true
    }

    /// Takes over the contents of the shared directory after another host has changed them.
    package mutating func mirror(_ other: ImageFiles) {
        files = other.files
        synced = other.synced
        names = other.names
        removed = other.removed
        leases = other.leases
        marks.all = other.marks.all
    }

    /// Records the lease, unless a newer one has written to the file. See `LeaseFence`.
    private mutating func admits(_ lease: UInt64, to key: TextKey) -> Bool {
        guard isShared else { return true }
        guard leases[key] ?? 0 <= lease else { return false }
        leases[key] = lease
        return true
    }

    private mutating func write(_ bytes: [UInt8], to key: TextKey, at offset: Int) {
        if !files.contains(key) { unsyncedRemovals = [] }
        writtenBytes += bytes.count
        caches[key]?.forget(offset..<offset + bytes.count)
        files.update(key, default: []) { $0.overwrite(at: offset, with: bytes) }
    }

    private mutating func unlink(_ key: TextKey) {
        if let content = synced.removeValue(forKey: key), removed[key] == nil {
            removed[key] = content
        }
        files.removeValue(forKey: key)
        caches.removeValue(forKey: key)
        names.removeValue(forKey: key)
        leases.removeValue(forKey: key)
    }

    // MARK: Faults

    /// The process dies during its first pending operation.
    package mutating func crash(_ loss: Loss, at now: Int64, from prng: inout Prng) {
        if let step = operations.first?.step { interrupt(step, at: now, from: &prng) }
        operations.removeAll()
        digests.removeAll()
        hasFailed = false
        marks.onProcessEnded()
        guard loss.isPowerLoss, !isShared else { return }
        caches = OrderedMap()
        for key in exchange(&dirty, with: []) where files.contains(key) {
            files[key] = synced[key] ?? []
        }
        for key in exchange(&unsyncedRemovals, with: []) where prng.chance(1, in: 2) {
            files[key] = removed[key] ?? []
        }
    }

    /// Replaces the disk by an empty one, which is not shared.
    package mutating func wipe() {
        var empty = ImageFiles()
        empty.capacity = capacity
        empty.lost = lost.union(files.map(\.key.text))
        for (key, _) in files { unlink(key) }
        empty.removed = removed
        self = empty
    }

    /// Changes a byte of a file, or cuts it short there.
    ///
    /// - Parameter isHidden: The cache keeps the byte, until the power fails.
    package mutating func damage(
        _ key: TextKey, at offset: Int, truncates: Bool = false, isHidden: Bool = false
    ) {
        corrupted.insert(key.text)
        let old = files[key] ?? []
        defer {
            var cache = caches[key] ?? PageCache()
            cache.hideChanges(from: old, to: files[key] ?? [])
            caches[key] = isHidden ? cache : nil
        }
        files.update(key) {
            guard offset < $0.count else { return }
            if truncates { $0.removeLast($0.count - offset) } else { $0[offset] &+= 1 }
        }
    }

    /// Deletes a file behind the node's back.
    package mutating func delete(_ key: TextKey) {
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
