/// Where each `DataBlock` is in the pack files of a data directory (decision 0040).
///
/// ## Overview
/// A pack is a concatenation of blocks. Blocks never move: a dead one becomes a hole, and a pack
/// without live blocks is deleted. The file `blocks` is replaced before each snapshot gets its name:
///
/// ```
/// file  = FileHeader("PARLEYBL"): index of the newest snapshot 8, entries 8, their CRC-32C 4;
///         entry, entry, ...
/// entry = BlockName 16, pack 4, offset 4, index of the last use 8, is replaced 1
/// ```
///
/// ## Function
/// A block is dead once its last use is before the oldest snapshot that is kept. The file may still
/// list it then. Blocks that the file does not list are in no snapshot, so recovery removes both.
public struct PackIndex: Equatable, Sendable {
    struct Location: Equatable, Sendable {
        let pack: UInt32
        let offset: UInt32
        var lastUse: LogIndex
        /// A damaged copy that only waits to be freed, under a made-up name.
        var isReplaced = false

        func range(of name: BlockName) -> Range<Int> { Int(offset)..<Int(offset) + name.length }
    }

    private(set) var locations = OrderedMap<BlockName, Location>()
    /// The pack that is being filled. Each boot begins a new one.
    private var open: UInt32?
    private var openLength = 0
    private var lastPack: UInt32 = 0
    private var hasFile = false
    /// The index of the newest snapshot, which may not be durable yet.
    private var snapshot = LogIndex.zero
    /// The size at which a pack accepts no more blocks.
    private let packLimit: Int

    package static let fileName = "blocks"
    private static let magic: StaticString = "PARLEYBL"
    private static let fieldBytes = 20

    package init(packLimit: Int = 2 * LogWriter.defaultSegmentLimit) {
        self.packLimit = min(packLimit, 1 << 30)
    }

    package var isEmpty: Bool { locations.isEmpty }
    package var names: [BlockName] { locations.map(\.key) }

    // MARK: Changes

    /// The operations that make the blocks durable. See `BlockRequest.write`.
    package mutating func write(
        _ blocks: [DataBlock], usedAt index: LogIndex, damaged: Bool = false
    ) -> [FileOperation] {
        var operations: [FileOperation] = []
        var bytes: [UInt8] = []
        func flush() {
            guard let open, !bytes.isEmpty else { return }
            let file = DataFile.packName(open)
            operations += [.append(file, exchange(&bytes, with: [])), .sync(file)]
        }
        for block in blocks {
            var lastUse = index
            if var old = locations[block.name] {
                lastUse = max(old.lastUse, index)
                guard damaged else {
                    locations.update(block.name) { $0.lastUse = lastUse }
                    continue
                }
                // The file still points at the damaged copy, so it is freed with a later snapshot.
                let key = ~(UInt64(old.pack) << 32 | UInt64(old.offset))
                old.isReplaced = true
                locations[BlockName(key: key, like: block.name)] = old
            }
            // Without the file, recovery could not tell new packs from ones whose index is lost.
            if !hasFile { operations += saveOperations() }
            if open == nil || openLength >= packLimit {
                flush()
                lastPack += 1
                (open, openLength) = (lastPack, 0)
                operations += [.create(DataFile.packName(lastPack)), .syncDirectory]
            }
            locations[block.name] = Location(
                pack: lastPack, offset: UInt32(openLength), lastUse: lastUse)
            openLength += block.bytes.count
            bytes += block.bytes
            // A log write may have to wait for one operation, so keep them short.
            if bytes.count >= 1 << 20 { flush() }
        }
        flush()
        return operations
    }

    /// Records that a snapshot refers to the blocks. Returns those that no pack has.
    mutating func use(_ names: [BlockName], at index: LogIndex) -> [BlockName] {
        names.filter { locations.update($0) { $0.lastUse = max($0.lastUse, index) } == nil }
    }

    /// The operations that must precede the renaming of a snapshot.
    package mutating func willSave(snapshot index: LogIndex) -> [FileOperation] {
        snapshot = max(snapshot, index)
        return hasFile ? saveOperations() : []
    }

    /// The operations that free the blocks whose last use is before a durable snapshot.
    mutating func free(before index: LogIndex) -> [FileOperation] {
        var dead: [(pack: UInt32, range: Range<Int>)] = []
        for (name, location) in locations where location.lastUse < index {
            dead.append((location.pack, location.range(of: name)))
        }
        guard !dead.isEmpty else { return [] }
        // Building a new map is faster than removing many entries.
        for (name, location) in exchange(&locations, with: OrderedMap())
        where location.lastUse >= index {
            locations[name] = location
        }
        dead.sort { ($0.pack, $0.range.lowerBound) < ($1.pack, $1.range.lowerBound) }
        let live = packs
        var operations: [FileOperation] = []
        var holeStart: Int?
        for (position, (pack, range)) in dead.enumerated() {
            let next = position + 1 < dead.count ? dead[position + 1] : nil
            let start = exchange(&holeStart, with: nil) ?? range.lowerBound
            if next?.pack == pack, next?.range.lowerBound == range.upperBound {
                holeStart = start
                continue
            }
            let (file, isLive) = (DataFile.packName(pack), live.contains(pack))
            if isLive { operations.append(.punchHole(file, start..<range.upperBound)) }
            if next?.pack != pack { operations.append(isLive ? .sync(file) : .delete(file)) }
        }
        if let open, !live.contains(open) { self.open = nil }
        return operations + [.syncDirectory]
    }

    /// The packs that have blocks.
    private var packs: Set<UInt32> { Set(locations.lazy.map(\.value.pack)) }

    // MARK: The file

    private mutating func saveOperations() -> [FileOperation] {
        hasFile = true
        var entries = ByteWriter(capacity: 33 * locations.count)
        for (name, location) in locations {
            name.write(to: &entries)
            entries.write(fixed64: UInt64(location.offset) << 32 | UInt64(location.pack))
            entries.write(fixed64: location.lastUse.rawValue)
            entries.write(location.isReplaced)
        }
        var fields = ByteWriter(capacity: Self.fieldBytes)
        fields.write(fixed64: snapshot.rawValue)
        fields.write(fixed64: UInt64(locations.count))
        fields.write(fixed32: CRC32C.checksum(entries.bytes))
        let content = FileHeader.seal(Self.magic, fields.bytes) + entries.bytes
        return DataFile.replaceOperations(Self.fileName, content)
    }

    private mutating func decode(_ bytes: [UInt8]) throws {
        var fields = try FileHeader.open(Self.magic, bytes, fieldBytes: Self.fieldBytes)
        snapshot = LogIndex(try fields.fixed64())
        let (count, checksum) = (try fields.fixed64(), try fields.fixed32())
        let body = FileHeader.overhead + Self.fieldBytes..<bytes.count
        guard CRC32C.extend(0, bytes, in: body) == checksum else { throw DecodeError.malformed }
        var entries = ByteReader(bytes, in: body)
        for _ in 0..<count {
            let name = try BlockName(from: &entries)
            let (pack, offset) = (try entries.fixed32(), try entries.fixed32())
            let lastUse = LogIndex(try entries.fixed64())
            locations[name] = Location(
                pack: pack, offset: offset, lastUse: lastUse, isReplaced: try entries.flag())
            lastPack = max(lastPack, pack)
        }
        try entries.finish()
    }

    /// Reads the index of a directory whose newest snapshot is at `index`. Returns the operations
    /// that remove all other bytes from its packs. A lost pack comes back empty, so that the scan
    /// finds its blocks damaged.
    package mutating func recover(
        names: [String], snapshot index: LogIndex, read: (String) -> [UInt8]?
    ) throws(RecoveryError) -> [FileOperation] {
        let existing = names.compactMap(DataFile.packNumber).sorted()
        hasFile = names.contains(Self.fileName)
        guard hasFile else {
            snapshot = index
            if existing.isEmpty { return [] }
            throw .corrupt(file: Self.fileName, offset: 0, reason: .missing)
        }
        guard let bytes = read(Self.fileName) else { throw .unreadable(file: Self.fileName) }
        guard (try? decode(bytes)) != nil else {
            throw .corrupt(file: Self.fileName, offset: 0, reason: .malformed)
        }
        guard snapshot >= index else {
            throw .corrupt(file: Self.fileName, offset: 0, reason: .outdated)
        }
        let (listed, present) = (packs, Set(existing))
        var operations = Array(listed.subtracting(present)).sorted().map {
            FileOperation.create(DataFile.packName($0))
        }
        // Only the last pack can have grown since the file was written.
        let ends = locations.filter { $0.value.pack == lastPack }.map {
            $1.range(of: $0).upperBound
        }
        if let end = ends.max() {
            let file = DataFile.packName(lastPack)
            operations += [.punchHole(file, end..<Int(UInt32.max)), .sync(file)]
        }
        for pack in existing where !listed.contains(pack) {
            operations.append(.delete(DataFile.packName(pack)))
        }
        lastPack = max(lastPack, existing.last ?? 0)
        return operations + free(before: index) + [.syncDirectory]
    }
}
