/// The snapshots of version 1. They are split into chunks like current ones, and their stream is:
///
/// ```
/// format (2) · length · head · nodes · sessions · clusters · rooms · memberships · registers
/// ```
struct FirstVersionSnapshot {
    private static let formatVersion: UInt8 = 2

    private var reader: SnapshotReader
    private var writer = SnapshotWriter()
    /// The rooms that are kept: those hosted here.
    private var hosted = OrderedMap<UniqueID, Nothing>()

    /// True for a snapshot in the format of version 1.
    static func matches(_ chunks: [[UInt8]]) -> Bool { chunks.first?.first == formatVersion }

    /// Converts to the current format. The cluster version in the state stays 1.
    static func translate(_ chunks: [[UInt8]]) throws(DecodeError) -> [[UInt8]] {
        var chunks = chunks
        chunks[0][0] = SnapshotReader.formatVersion
        var snapshot = FirstVersionSnapshot(reader: try SnapshotReader(chunks))
        try snapshot.translateHeader()
        try snapshot.translateSessions()
        try snapshot.translateChat()
        try snapshot.translateRegisters()
        try snapshot.reader.finish()
        return snapshot.writer.finish()
    }

    private init(reader: SnapshotReader) { self.reader = reader }

    // MARK: - Header and sessions

    private var limits = HistoryLimits(count: 1, bytes: 1, age: .zero)

    private mutating func translateHeader() throws(DecodeError) {
        let stamp: ClusterTime = try reader.stream.read()
        let applied: SnapshotPoint = try reader.stream.read()
        let version: UInt32 = try reader.stream.read()
        guard version == FirstVersion.number else { throw .malformed }
        let founders: [Member] = try reader.stream.read()
        limits = try reader.stream.read()
        // Digests of version 1 are not comparable with current ones.
        _ = try reader.stream.fixed64()
        for _ in 0..<(try reader.count()) {
            _ = try reader.stream.number()
            _ = try reader.stream.fixed64()
        }
        writer.item { stream in
            stream.write(byte: SnapshotReader.formatVersion)
            stream.write(fixed64: 0)  // the length, known at the end
            stream.write(fields: stamp, applied, FirstVersion.number, founders)
            stream.write(0)  // the epoch
            stream.write(fixed64: 0)
            stream.write(count: 0)
        }
    }

    private mutating func translateSessions() throws(DecodeError) {
        let nodes = try reader.count()
        writer.item { $0.write(count: nodes) }
        for _ in 0..<nodes {
            let node: NodeID = try reader.stream.read()
            let incarnation: Incarnation = try reader.stream.read()
            let boot: Boot = try reader.stream.read()
            let session: SessionID = try reader.stream.read()
            writer.item { $0.write(fields: node, incarnation, boot, session) }
        }
        writer.item { $0.write(count: 0) }  // no waiting commands
        let sessions = try reader.count()
        writer.item { $0.write(count: sessions) }
        for _ in 0..<sessions {
            let id: SessionID = try reader.stream.read()
            let owner = try reader.stream.number()
            let lastActive: ClusterTime = try reader.stream.read()
            let acknowledgedBelow = try reader.stream.number()
            let outcomes = try reader.count()
            writer.item {
                $0.write(fields: id, owner, lastActive, acknowledgedBelow, UInt64(outcomes))
            }
            for _ in 0..<outcomes {
                let sequence = try reader.stream.number()
                try skipOutcome()
                // No client can request this outcome anymore. It is only needed to recognize a
                // retry.
                writer.item { $0.write(fields: sequence, Outcome.done) }
            }
        }
    }

    private mutating func skipOutcome() throws(DecodeError) {
        switch try reader.stream.byte() {
        case 0, 10: break
        case 1, 6: _ = try reader.stream.number()
        case 2, 4, 9: try reader.stream.skip(16)
        case 3:
            try reader.stream.skip(16)
            _ = try reader.stream.number()
        case 5:
            try reader.stream.skip(32)
            _ = try reader.stream.number()
            try reader.stream.skip(8)
        case 7:
            _ = try reader.stream.number()
            _ = try reader.stream.byteString()
        case 8: try reader.stream.skip(1)
        default: throw .malformed
        }
    }

    // MARK: - Chat

    private mutating func translateChat() throws(DecodeError) {
        let clusters = try readClusters()
        let cursor: UniqueID = try reader.stream.read()
        let limits = limits
        writer.item { stream in
            stream.write(fields: Chat.number, 1 as UInt8, cursor, Optional(limits))
            stream.bytes += clusters
        }
        for _ in 0..<(try reader.count()) { try translateRoom() }
        while try reader.stream.flag() {
            let member: MemberConnection = try reader.stream.read()
            let room: UniqueID = try reader.stream.read()
            let users: [String] = try reader.stream.read()
            guard hosted.contains(room) else { continue }
            writer.item { $0.write(fields: 3 as UInt8, member, room, users) }
        }
        writer.item { $0.write(byte: 0) }
    }

    /// The clusters, without their outboxes.
    private mutating func readClusters() throws(DecodeError) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(try reader.stream.number())
        let count = try reader.count()
        writer.write(count: count)
        for _ in 0..<count {
            let name: ClusterName = try reader.stream.read()
            let visit: SessionID = try reader.stream.read()
            let outgoingVisit = try reader.stream.number()
            let isAway = try reader.stream.flag()
            let watermark = (try reader.stream.number(), try reader.stream.number())
            let lastNumber = try reader.stream.number()
            for _ in 0..<(try reader.count()) {
                _ = try reader.stream.number()
                try skipOutboxItem()
            }
            writer.write(
                fields: name, visit, outgoingVisit, isAway, watermark.0, watermark.1, lastNumber)
            writer.write(count: 0)
        }
        return writer.bytes
    }

    private mutating func skipOutboxItem() throws(DecodeError) {
        let kind = try reader.stream.byte()
        try reader.stream.skip(16)
        switch kind {
        case 1:
            _ = try reader.stream.string()
            let _: MemberConnection? = try reader.stream.read()
            let _: UInt64? = try reader.stream.read()
        case 2:
            _ = try reader.stream.string()
            try reader.stream.skip(1)
        case 3: _ = try reader.stream.number()
        case 4: _ = try MemberEvent(from: &reader.stream)
        case 5:
            try reader.stream.skip(16)
            _ = try reader.stream.string()
        case 6: try reader.stream.skip(16)
        default: throw .malformed
        }
    }

    private mutating func translateRoom() throws(DecodeError) {
        let creation: RoomCreation = try reader.stream.read()
        let host: ClusterName? = try reader.stream.read()
        let deletion: Deletion? = try reader.stream.read()
        let prepared: UniqueID? = try reader.stream.read()
        if host != nil {
            for _ in 0..<(try reader.count()) {
                _ = try reader.stream.string()
                _ = try reader.stream.flag()
            }
        } else {
            hosted[creation.id] = Nothing()
            // The old snapshot does not record which entry created the room.
            writer.item {
                $0.write(
                    fields: 2 as UInt8, creation, LogIndex.zero.rawValue, host, deletion, prepared)
            }
        }
        try translateMessages(isKept: host == nil)
    }

    /// Copies the history and the client message IDs, whose formats are unchanged.
    private mutating func translateMessages(isKept: Bool) throws(DecodeError) {
        func keep(_ body: (inout ByteWriter) -> Void) { if isKept { writer.item(body) } }
        let blocks = try reader.count()
        let first = try reader.stream.number()
        keep { $0.write(fields: UInt64(blocks), first) }
        for _ in 0..<blocks {
            let count = try reader.stream.number()
            let oldest: ClusterTime = try reader.stream.read()
            let newest: ClusterTime = try reader.stream.read()
            let block = try reader.block()
            keep { $0.write(fields: count, oldest, newest) }
            if isKept { writer.block(block) }
        }
        let keys = try reader.count()
        let sweepAt: ClusterTime? = try reader.stream.read()
        keep { $0.write(fields: UInt64(keys), sweepAt) }
        for _ in 0..<keys {
            let user: String = try reader.stream.read()
            let name: String = try reader.stream.read()
            let id: UniqueID = try reader.stream.read()
            let sequence = try reader.stream.number()
            let at: WallTime = try reader.stream.read()
            let stamp: ClusterTime = try reader.stream.read()
            keep { $0.write(fields: user, name, id, sequence, at, stamp) }
        }
    }

    // MARK: - Registers

    private mutating func translateRegisters() throws(DecodeError) {
        var registers = FirstVersionRegisters()
        writer.item { $0.write(byte: Registers.number) }
        for _ in 0..<(try reader.count()) {
            let key = TextKey(try reader.stream.string())
            let version = try reader.stream.number()
            registers.add(try reader.stream.byteString(), version, key, to: &writer)
        }
        registers.finish(&writer)
        // The end of the registers, and of all services.
        writer.item { $0.write(fields: 0 as UInt8, 0 as UInt8) }
    }
}

/// Packs registers into blocks whose boundaries depend only on the registers. Members must have
/// equal snapshots, even if their blocks were split at different keys before.
struct FirstVersionRegisters {
    private var block = RegisterBlock()

    mutating func add(
        _ value: [UInt8], _ version: UInt64, _ key: TextKey, to writer: inout SnapshotWriter
    ) {
        block.write(value, version, to: key)
        if block.isFull(StateLimits()) { finish(&writer) }
    }

    /// Flushes the current block, if it is not empty.
    mutating func finish(_ writer: inout SnapshotWriter) {
        guard block.count > 0 else { return }
        writer.item { $0.write(byte: 1) }
        writer.block(block.bytes)
        block = RegisterBlock()
    }

    /// The same registers, packed into such blocks.
    static func repacked(_ registers: Registers) -> Registers {
        do throws(DecodeError) {
            var writer = SnapshotWriter()
            writer.item { stream in
                stream.write(byte: SnapshotReader.formatVersion)
                stream.write(fixed64: 0)
            }
            var ordered = FirstVersionRegisters()
            for (_, block) in registers.blocks {
                var reader = ByteReader(block.bytes)
                while !reader.isAtEnd {
                    let lengths = (Int(try reader.fixed32()), Int(try reader.fixed32()))
                    let version = try reader.fixed64()
                    let key = TextKey(try reader.string(length: lengths.0))
                    ordered.add(try reader.take(lengths.1), version, key, to: &writer)
                }
            }
            ordered.finish(&writer)
            var result = Registers()
            var reader = try SnapshotReader(writer.finish())
            while !reader.stream.isAtEnd {
                try result.restore(try reader.stream.byte(), from: &reader, at: .zero)
            }
            return result
        } catch {
            preconditionFailure("cannot decode repacked registers: \(error)")
        }
    }
}
