/// The body or the result of a job, on its way to another block.
public struct MovedPayload: Wire {
    package let job: UInt64
    package let isResult: Bool
    package let bytes: [UInt8]

    package init(job: UInt64, isResult: Bool, bytes: [UInt8]) {
        self.job = job
        self.isResult = isResult
        self.bytes = bytes
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: job, isResult, bytes) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(job: try reader.read(), isResult: try reader.read(), bytes: try reader.read())
    }
}

/// A block that also holds the payloads of jobs that are gone.
package struct SparseBlock: Equatable, Sendable {
    package let queue: TextKey
    package let number: UInt64
    package let liveBytes, deadBytes: Int
}

// Jobs that finish out of order leave a few payloads in many blocks. Repacking moves those to a smaller
// block. Applying an entry never reads a block, so the command carries the payloads.
//
//     block 7   | a | b | c | d |   a, b and d are gone   ──►   block 12   | c |
//
// Appends a block to `payloads`, and points the moved jobs' bodies and results at it.
extension Queues {
    /// Visits up to `limit` blocks, and sets `position` to the next one, or to nil at the end.
    package func sparseBlocks(
        from position: inout Pair<TextKey, UInt64>?, limit: Int, at time: ClusterTime
    ) -> [SparseBlock] {
        let start = position.take() ?? Pair(TextKey(""), 0)
        var found = [SparseBlock]()
        var visited = 0
        for (name, _) in sealedQueues.elements(from: start.first) {
            guard case let uses?? = table.read(name, { $0.blocks?.value.uses }) else { continue }
            for (number, use) in uses.elements(from: name == start.first ? start.second : 0) {
                guard visited < limit else {
                    position = Pair(name, number)
                    return found
                }
                visited += 1
                let dead = payloads.releasableBytes(of: number, at: time) - use.bytes
                guard dead > 0 else { continue }
                found.append(
                    SparseBlock(queue: name, number: number, liveBytes: use.bytes, deadBytes: dead))
            }
        }
        return found
    }

    /// False if the block has lost further payloads since it was found.
    package func isUnchanged(_ block: SparseBlock) -> Bool {
        table.read(block.queue) { $0.blocks?.value.uses[block.number]?.bytes } == block.liveBytes
    }

    /// The command that empties a block, which must be in memory.
    package func command(repacking block: SparseBlock) -> QueueCommand {
        let moved = table.read(block.queue) { $0.payloads(in: block.number, of: payloads) }
        return .repack(block: block.number, moved ?? [])
    }

    /// Skips the payloads that have left the block since the command was proposed.
    mutating func repack(
        _ moved: [MovedPayload], from block: UInt64, of name: TextKey, _ entry: inout AppliedEntry
    ) {
        guard sealedQueues.contains(name) else { return }
        let target = payloads.nextBlock
        let bytes = update(name) { $0.move(moved, from: block, to: target) }
        payloads.append(bytes, at: entry.stamp)
        entry.work += moved.count * Work.item + Work.copying(bytes.count)
        if !bytes.isEmpty { entry.marks.insert(.payloadsRepacked) }
    }
}

extension Queue {
    fileprivate func payloads(in block: UInt64, of store: PayloadStore) -> [MovedPayload] {
        guard let users = users(of: block, name: "") else { return [] }
        let places = users.bodies.map { ($0, false) } + users.results.map { ($0, true) }
        return places.compactMap { job, isResult in
            guard let span = message(job)?.span(isResult: isResult), let bytes = store[span] else {
                return nil
            }
            return MovedPayload(job: job, isResult: isResult, bytes: bytes)
        }
    }

    /// Returns the bytes of the block `target`.
    fileprivate mutating func move(_ moved: [MovedPayload], from block: UInt64, to target: UInt64)
        -> [UInt8]
    {
        var bytes: [UInt8] = []
        for payload in moved {
            guard let old = message(payload.job), let span = old.span(isResult: payload.isResult),
                span.blocks == block...block, span.length == payload.bytes.count
            else { continue }
            let place = PayloadSpan(block: target, offset: bytes.count, length: span.length)
            var new = old
            if payload.isResult {
                new.details.result = .sealed(place)
            } else {
                new.body = .sealed(place)
            }
            replace(old, with: new, payload.job)
            bytes += payload.bytes
        }
        return bytes
    }
}

extension QueuedMessage {
    fileprivate func span(isResult: Bool) -> PayloadSpan? { isResult ? result?.span : body.span }
}
