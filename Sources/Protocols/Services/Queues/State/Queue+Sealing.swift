/// The blocks of the `PayloadStore` that hold a queue's payloads.
struct QueueBlocks: Sendable {
    struct Use: Sendable {
        /// How many payloads the block has left.
        var count = 0
        /// Their size. A payload that spans several blocks counts fully in each.
        var bytes = 0
        /// These include the numbers of all jobs whose body, or result, is in the block. They are
        /// narrower after a snapshot is restored, so no result may depend on their bounds.
        var bodies: ClosedRange<UInt64>?
        var results: ClosedRange<UInt64>?
    }

    /// Derived from the messages.
    private(set) var uses = OrderedMap<UInt64, Use>()
    /// The blocks that have lost their last payload during the current change.
    var unused: [UInt64] = []
    /// The blocks that an answer of the current change refers to, and for how long.
    var kept: [(block: UInt64, until: ClusterTime)] = []

    mutating func count(_ span: PayloadSpan, of job: UInt64, isResult: Bool, _ change: Int) {
        func extend(_ range: inout ClosedRange<UInt64>?) {
            range = min(range?.lowerBound ?? job, job)...max(range?.upperBound ?? job, job)
        }
        for block in span.blocks {
            var use = uses[block] ?? Use()
            use.count += change
            use.bytes += change * span.length
            if isResult { extend(&use.results) } else { extend(&use.bodies) }
            uses[block] = use.count > 0 ? use : nil
            if use.count == 0 { unused.append(block) }
        }
    }

    mutating func removeAll() { unused += exchange(&uses, with: OrderedMap()).map(\.key) }
}

/// Sealing moves the oldest payloads of a long queue into a block, which a node may then evict.
/// Changes `unsealed`, `unsealedBytes`, `blocks` and the payloads of messages. Appends blocks to
/// the `PayloadStore`, and keeps or releases them there.
extension Queue {
    /// A queue keeps as many bytes inline as this many blocks hold.
    private static let inlineBlocks = 4
    /// Bounds the work for a block of tiny payloads.
    private static let maxPayloadsPerBlock = 512

    @inline(__always)
    func needsSealing(_ entry: borrowing AppliedEntry) -> Bool {
        unsealedBytes / Self.inlineBlocks > entry.limits.jobBlockBytes
            && !entry.replays(.unsealedJobs)
    }

    /// Must follow the addition of a message to a table, or its removal.
    @inline(__always)
    mutating func countPayloads(of message: borrowing QueuedMessage, _ number: UInt64, _ sign: Int)
    {
        if case let bytes = message.unsealedBytes, bytes > 0 {
            unsealedBytes += sign * bytes
            unsealed[number] = sign > 0 ? Nothing() : nil
        }
        if let span = message.body.span {
            blocks.update(default: QueueBlocks()) {
                $0.count(span, of: number, isResult: false, sign)
            }
        }
        if let span = message.result?.span {
            blocks.update(default: QueueBlocks()) {
                $0.count(span, of: number, isResult: true, sign)
            }
        }
    }

    /// Replaces the oldest inline payloads with spans of the block `block`, and returns its bytes.
    /// Only a single payload may exceed `StateLimits.jobBlockBytes`.
    mutating func seal(as block: UInt64, _ entry: inout AppliedEntry) -> [UInt8] {
        let limit = min(entry.limits.jobBlockBytes, maximumSnapshotChunk)
        var bytes: [UInt8] = []
        var isFull = false
        func seal(_ payload: Payload) -> Payload {
            guard let content = payload.bytes, !content.isEmpty else { return payload }
            isFull = isFull || !bytes.isEmpty && bytes.count + content.count > limit
            guard !isFull else { return payload }
            defer { bytes += content }
            return .sealed(PayloadSpan(block: block, offset: bytes.count, length: content.count))
        }
        for _ in 0..<Self.maxPayloadsPerBlock where !isFull {
            guard let number = unsealed.first?.key, let old = message(number) else { break }
            var new = old
            new.body = seal(new.body)
            if let result = new.keptResult { new.details.result = seal(result) }
            replace(old, with: new, number)
            entry.work += Work.item
        }
        return bytes
    }
}

extension QueuedMessage {
    /// The result, unless the job stays only for the lookups that are already waiting.
    @inline(__always) fileprivate var keptResult: Payload? {
        jobState == .done && isKept ? result : nil
    }

    /// The size of the payloads that can still be sealed.
    @inline(__always) var unsealedBytes: Int {
        (body.bytes?.count ?? 0) + (keptResult?.bytes?.count ?? 0)
    }
}

extension Queues {
    /// Seals up to two blocks, so that a queue with too many inline bytes catches up.
    mutating func seal(_ name: TextKey, _ entry: inout AppliedEntry) {
        for _ in 0..<2 where table.read(name, { $0.needsSealing(entry) }) == true {
            let block = payloads.nextBlock
            let bytes = update(name) { $0.seal(as: block, &entry) }
            payloads.append(bytes, at: entry.stamp)
            entry.work += Work.copying(bytes.count)
            entry.marks.insert(.payloadsSealed)
        }
    }
}

extension PayloadStore {
    /// Takes over what a change of a queue has done to its blocks.
    mutating func settle(_ blocks: inout QueueBlocks) {
        for (block, end) in exchange(&blocks.kept, with: []) { keep(block, until: end) }
        // A job that is kept leaves one table before it enters the other.
        for block in exchange(&blocks.unused, with: []) where !blocks.uses.contains(block) {
            release(block)
        }
    }
}
