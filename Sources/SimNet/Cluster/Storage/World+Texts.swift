/// The beginning of a message's text, as a node had it at some time.
struct TextSample: Sendable {
    let room: UniqueID
    let sequence: UInt64
    let text: [UInt8]
    /// Since when the node has been free to remove the text from its files.
    var erasedAt: Int64?
}

// Follows a few messages through a node's memory and files. They are those of `ArchiveWorkload`,
// whose texts begin with a unique word.
extension World {
    /// The name in reports.
    static let erasure = "erasure"
    static let archiveRooms = ["archive 0", "archive 1", "bot 0", "bot 1"]
    private static let maxSamples = 8

    mutating func inspectTexts(_ host: Int, isHealthy: Bool) {
        guard options.load.archiveBytes + options.load.streamBytes > 0 else { return }
        let rooms = nodes[host].base.state.rooms
        var samples = hosts[host].storage.inspection.samples
        let new = drawSample(host, rooms)
        let delay = options.limits.erasureDelay
        guard delay > .zero, delay < options.duration else { return }
        if let new, samples.count < Self.maxSamples { samples.append(new) }
        // A purge needs an entry after the closed segment. In an idle cluster, that is the next
        // renewal of a session.
        let awaitsEntry = hosts[host].storage.closed?.highest ?? .zero >= checkers.lastCommitted
        let isSaving =
            nodes[host].base.storage.isTakingSnapshot || hosts[host].storage.isSavingSnapshot
        hosts[host].storage.inspection.samples = samples.compactMap { sample in
            var sample = sample
            if sample.erasedAt == nil {
                let found = message(sample.sequence, of: sample.room, in: rooms)
                // Trimming by count or size promises nothing, and never empties a history.
                let count = rooms.table.read(sample.room) { $0.history.count }
                guard found != nil || count == nil || count == 0 && !options.upgrades else {
                    return nil
                }
                if found?.message.content.utf8.starts(with: sample.text) == true { return sample }
            }
            var since = isHealthy && hasSpace(host) && !awaitsEntry ? sample.erasedAt ?? now : now
            // The removal takes a snapshot, which may be slow.
            if isSaving { since = min(now, since + inspectionPeriod.nanoseconds) }
            sample.erasedAt = since
            guard now - since >= (delay + inspectionPeriod * 6).nanoseconds else { return sample }
            checkIsGone(sample.text, host)
            return nil
        }
    }

    /// Picks a message. If it is evicted, its text must be in the block, and so not in memory.
    private mutating func drawSample(_ host: Int, _ rooms: Rooms) -> TextSample? {
        let present = Self.archiveRooms.compactMap(rooms.room(named:))
        guard !present.isEmpty, case let room = backupStream.pick(present),
            let history = rooms.table[room]?.history, history.count > 0,
            case let sequence = history.firstSequence + backupStream.below(UInt64(history.count)),
            let (message, block) = message(sequence, of: room, in: rooms), !message.isDeleted
        else { return nil }
        let text = Array(message.content.utf8.prefix(32))
        if let block, !block.bytes.includes(text) {
            fail(
                MemoryChecker.name,
                "\(hosts[host].id) has evicted message \(sequence) of \(room), but keeps its text")
        }
        return text.count < 16 ? nil : TextSample(room: room, sequence: sequence, text: text)
    }

    /// A message, with its block if it is evicted.
    private func message(_ sequence: UInt64, of room: UniqueID, in rooms: Rooms)
        -> (message: ChatMessage, block: DataBlock?)?
    {
        var rooms = rooms
        var block = DataBlock?.none
        guard let history = rooms.table[room]?.history, sequence >= history.firstSequence else {
            return nil
        }
        if history.isEvicted(sequence) {
            guard let reference = rooms.blocks(of: room, holding: [sequence]).first,
                let found = checkers.blocks[reference.name]
            else { return nil }
            rooms.load(found, into: reference)
            block = found
        }
        return rooms.table[room]?.history.messages(from: sequence, limit: 1).first.map {
            ($0, block)
        }
    }

    private mutating func checkIsGone(_ text: [UInt8], _ host: Int) {
        let disk = environment.hosts[host].disk
        guard let file = disk.listing.first(where: { disk.read($0)?.includes(text) == true }) else {
            return
        }
        let quoted = String(decoding: text, as: UTF8.self)
        fail(World.erasure, "\(hosts[host].id) still has the erased text '\(quoted)' in \(file)")
    }
}

extension [UInt8] {
    func includes(_ part: [UInt8]) -> Bool {
        guard let first = part.first else { return true }
        return indices.contains { self[$0] == first && self[$0...].starts(with: part) }
    }
}
