/// An erased text leaves all files within the erasure delay.
///
/// It follows a few messages through the memory and the files of one process. They are those of
/// `ArchiveWorkload`, whose texts begin with a unique word.
package struct ErasureChecker: Sendable {
    package static let name = "erasure"
    package static let archiveRooms = ["archive 0", "archive 1", "bot 0", "bot 1"]
    private static let maxSamples = 8

    /// The beginning of a message's text, as a node had it at some time.
    package struct Sample: Sendable {
        let room: UniqueID
        let sequence: UInt64
        let text: [UInt8]
        /// Since when the node has been free to remove the text from its files.
        var erasedAt: Int64?
    }

    /// The circumstances of one inspection.
    package struct Inspection {
        let now: Int64
        /// The time since the previous one.
        let period: Interval
        /// The node's erasure delay.
        let delay: Interval
        /// Nothing keeps the node from removing texts.
        let mayErase: Bool
        let isSavingSnapshot: Bool
        /// The run begins with nodes of an older version.
        let upgrades: Bool

        package init(
            now: Int64, period: Interval, delay: Interval, mayErase: Bool, isSavingSnapshot: Bool,
            upgrades: Bool
        ) {
            self.now = now
            self.period = period
            self.delay = delay
            self.mayErase = mayErase
            self.isSavingSnapshot = isSavingSnapshot
            self.upgrades = upgrades
        }
    }

    private var samples: [Sample] = []

    /// The texts that the node has erased from its state, and may still have in its files.
    package var erasedTexts: [[UInt8]] { samples.filter { $0.erasedAt != nil }.map(\.text) }

    /// Picks a message. If it is evicted, its text must be in the block, and so not in memory.
    package static func drawSample(
        from rooms: Rooms, of id: NodeID, _ library: BlockLibrary, _ prng: inout Prng
    ) -> (sample: Sample?, violation: Violation?) {
        let present = archiveRooms.compactMap(rooms.room(named:))
        guard !present.isEmpty, case let room = prng.pick(present),
            let history = rooms.table[room]?.history, history.count > 0,
            case let sequence = history.firstSequence + prng.below(UInt64(history.count)),
            let (message, block) = message(sequence, of: room, in: rooms, library),
            !message.isDeleted
        else { return (nil, nil) }
        let text = Array(message.content.utf8.prefix(32))
        var violation: Violation?
        if let block, !block.bytes.includes(text) {
            violation = Violation(
                MemoryChecker.name,
                "\(id) has evicted message \(sequence) of \(room), but keeps its text")
        }
        return (
            text.count < 16 ? nil : Sample(room: room, sequence: sequence, text: text), violation
        )
    }

    /// Follows a new sample, if there is room for it, and looks on the disk for those that are due.
    package mutating func inspect(
        adding new: Sample?, _ inspection: Inspection, _ rooms: Rooms, on disk: Disk, of id: NodeID,
        _ library: BlockLibrary
    ) -> [Violation] {
        if let new, samples.count < Self.maxSamples { samples.append(new) }
        let now = inspection.now
        var violations: [Violation] = []
        samples = samples.compactMap { sample in
            var sample = sample
            if sample.erasedAt == nil {
                let found = Self.message(sample.sequence, of: sample.room, in: rooms, library)
                // Trimming by count or size promises nothing, and never empties a history.
                let count = rooms.table.read(sample.room) { $0.history.count }
                guard found != nil || count == nil || count == 0 && !inspection.upgrades else {
                    return nil
                }
                if found?.message.content.utf8.starts(with: sample.text) == true { return sample }
            }
            var since = inspection.mayErase ? sample.erasedAt ?? now : now
            // The removal takes a snapshot, which may be slow.
            if inspection.isSavingSnapshot {
                since = min(now, since + inspection.period.nanoseconds)
            }
            sample.erasedAt = since
            guard now - since >= (inspection.delay + inspection.period * 6).nanoseconds else {
                return sample
            }
            if let violation = Self.checkIsGone(sample.text, from: disk, of: id) {
                violations.append(violation)
            }
            return nil
        }
        return violations
    }

    /// A message, with its block if it is evicted.
    private static func message(
        _ sequence: UInt64, of room: UniqueID, in rooms: Rooms, _ library: BlockLibrary
    )
        -> (message: ChatMessage, block: DataBlock?)?
    {
        var rooms = rooms
        var block = DataBlock?.none
        guard let history = rooms.table[room]?.history, sequence >= history.firstSequence else {
            return nil
        }
        if history.isEvicted(sequence) {
            guard let reference = rooms.blocks(of: room, holding: [sequence]).first,
                let found = library[reference.name]
            else { return nil }
            rooms.load(found, into: reference)
            block = found
        }
        return rooms.table[room]?.history.messages(from: sequence, limit: 1).first.map {
            ($0, block)
        }
    }

    private static func checkIsGone(_ text: [UInt8], from disk: Disk, of id: NodeID) -> Violation? {
        guard let file = disk.listing.first(where: { disk.read($0)?.includes(text) == true }) else {
            return nil
        }
        let quoted = String(decoding: text, as: UTF8.self)
        return Violation(name, "\(id) still has the erased text '\(quoted)' in \(file)")
    }
}

extension [UInt8] {
    func includes(_ part: [UInt8]) -> Bool {
        guard let first = part.first else { return true }
        return indices.contains { self[$0] == first && self[$0...].starts(with: part) }
    }
}
