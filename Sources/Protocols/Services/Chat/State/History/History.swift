/// The messages of one room, numbered from 1 without gaps. The oldest are dropped block by block.
///
/// A restore from a backup raises the epoch of all numbers. Clients may have seen messages that the
/// backup lacks, and would otherwise confuse them with new messages that have the same numbers.
///
/// A block is dropped if the remaining blocks still reach the count or byte limit, so a room keeps
/// at most one block more than configured. A block is also dropped when its newest message exceeds
/// the age limit. No block spans more than an eighth of that age.
///
/// An edit or deletion replaces the message in its block, which splits if it grows too much. Only
/// `revisions` and `deletions` stay in memory: for the changes after a revision, and for badges.
public struct History: Equatable, Sendable {
    private(set) var blocks: [HistoryBlock] = []
    /// The number of the newest message; 0 before the first.
    public private(set) var lastSequence: UInt64 = 0
    /// The number of messages kept.
    public private(set) var count = 0
    /// Estimated memory use of the messages while none is evicted.
    public private(set) var byteCount = 0
    private(set) var blockSizes = BlockSizes()
    /// How many edits and deletions there have been.
    public private(set) var revision: UInt64 = 0
    private(set) var changes = MessageChanges()
    /// Its revisions are higher than those of `changes`.
    private(set) var revisions = RevisionIndex()
    /// Lacks those under `OldRule.untrackedDeletions`, which therefore count as readable.
    private(set) var deletions = DeletionIndex()

    /// The maximum encoded size of a message, chosen to fit in a snapshot chunk.
    public static let messageLimit = 64 << 10
    static let blockBytes = 128

    public init() {}

    /// The number of the oldest message, or of the next message if the history is empty.
    public var firstSequence: UInt64 { blocks.first?.firstSequence ?? lastSequence + 1 }

    /// The time of the newest message, even if it is evicted; nil if the history is empty.
    @inline(__always)
    var lastStamp: ClusterTime? { blocks.isEmpty ? nil : blocks[blocks.count - 1].lastStamp }

    /// True when a message is short enough to be kept.
    static func fits(_ message: ChatMessage) -> Bool { size(of: message) <= messageLimit }

    private static func size(of message: ChatMessage) -> Int {
        Int(message.userLength) + message.payloadBytes + 40
    }

    /// Appends a message, which must satisfy `fits` and be `unchanged`. Returns true if old messages
    /// were dropped.
    mutating func append(
        _ message: ChatMessage, stamp: ClusterTime, limits: StateLimits
    ) -> Bool {
        let size = History.size(of: message)
        let limit = min(limits.historyBlockBytes, maximumSnapshotChunk)
        if let last = blocks.indices.last, blocks[last].length + size <= limit,
            limits.historyAge == .zero || stamp - blocks[last].firstStamp <= limits.historyAge / 8
        {
            // There is room in the open block.
        } else {
            if !blocks.isEmpty { blocks[blocks.count - 1].close() }
            blocks.append(HistoryBlock(firstSequence: lastSequence + 1, at: stamp))
            byteCount += History.blockBytes
        }
        update(blocks.count - 1) { $0.append(message, at: stamp) }
        lastSequence += 1
        count += 1
        return trim(limits)
    }

    /// Changes a block, and keeps the sizes up to date.
    @inline(__always)
    mutating func update(_ index: Int, _ body: (inout HistoryBlock) -> Void) {
        let bytes = blocks[index].byteCount
        let sizes = blocks[index].sizes
        body(&blocks[index])
        byteCount += blocks[index].byteCount - bytes
        blockSizes.replace(sizes, with: blocks[index].sizes)
    }

    private mutating func trim(_ limits: StateLimits) -> Bool {
        guard blocks.count > 1 else { return false }
        var dropped = 0
        while dropped < blocks.count - 1 {
            let oldest = blocks[dropped]
            let bytes = oldest.byteCount
            guard
                count - oldest.count >= limits.historyCount
                    || byteCount - bytes >= limits.historyBytes
            else { break }
            count -= oldest.count
            byteCount -= bytes
            dropped += 1
        }
        if dropped > 0 { removeFirstBlocks(dropped) }
        return dropped > 0
    }

    private mutating func removeFirstBlocks(_ count: Int) {
        for block in blocks[..<count] { blockSizes.replace(block.sizes) }
        blocks.removeFirst(count)
        let dropped = 0..<History.numberInEpoch(of: firstSequence)
        deletions.remove(below: dropped.upperBound)
        guard revision > 0 else { return }
        changes.remove(numbers: dropped)
        revisions.remove(numbers: dropped)
    }

    /// Drops the messages of a mirror before `sequence`. Returns true if there were any.
    mutating func drop(before sequence: UInt64) -> Bool {
        guard count > 0, sequence > firstSequence else { return false }
        let dropped = blockIndex(of: sequence)
        count -= Int(min(sequence, lastSequence + 1) - firstSequence)
        byteCount -= blocks[..<dropped].reduce(0) { $0 + $1.byteCount }
        if dropped < blocks.count { update(dropped) { $0.drop(before: sequence) } }
        removeFirstBlocks(dropped)
        return true
    }

    /// Drops the blocks whose newest message is too old. Returns true if there were any.
    package mutating func expire(at stamp: ClusterTime, age: Interval) -> Bool {
        var dropped = 0
        while dropped < blocks.count, stamp - blocks[dropped].lastStamp >= age {
            count -= blocks[dropped].count
            byteCount -= blocks[dropped].byteCount
            dropped += 1
        }
        if dropped > 0 { removeFirstBlocks(dropped) }
        return dropped > 0
    }

    /// Up to `limit` messages starting at `sequence`, oldest first.
    public func messages(from sequence: UInt64, limit: Int) -> [ChatMessage] {
        let start = max(sequence, firstSequence)
        guard limit > 0, start <= lastSequence else { return [] }
        var messages: [ChatMessage] = []
        messages.reserveCapacity(min(limit, Int(lastSequence - start) + 1))
        var index = blockIndex(of: start)
        for sequence in (start..<lastSequence + 1).prefix(limit) {
            if sequence == blocks[index].endSequence { index += 1 }
            messages.append(blocks[index].message(sequence))
        }
        changes.apply(to: &messages)
        return messages
    }

    /// Decodes messages only as they are read, for a reader that stops at a number of bytes.
    /// Ends before the first one that is evicted.
    package func lazyMessages(_ sequences: some Sequence<UInt64>) -> some Sequence<ChatMessage> {
        sequences.lazy.prefix { !isEvicted($0) }.compactMap { self[$0] }
    }

    func contains(_ sequence: UInt64) -> Bool {
        sequence >= firstSequence && sequence <= lastSequence
    }

    /// True if the message must be loaded before it is read.
    package func isEvicted(_ sequence: UInt64) -> Bool {
        blockSizes.evicted > 0 && contains(sequence)
            && blocks[blockIndex(of: sequence)].isEvicted(sequence)
    }

    /// True if the message is in the copy of its block, and not in the tail.
    func isStored(_ sequence: UInt64) -> Bool {
        guard contains(sequence), case let index = blockIndex(of: sequence) else { return false }
        return sequence - blocks[index].firstSequence < blocks[index].storedCount
    }

    /// False also if the message is evicted.
    package func isDeleted(_ sequence: UInt64) -> Bool {
        !isEvicted(sequence) && self[sequence]?.isDeleted == true
    }

    /// The message with this sequence number, if it is still kept.
    package subscript(sequence: UInt64) -> ChatMessage? {
        guard contains(sequence) else { return nil }
        var message = blocks[blockIndex(of: sequence)].message(sequence)
        changes.byNumber[History.numberInEpoch(of: sequence)]?.apply(to: &message)
        return message
    }

    /// The newest messages, at most `limit`, oldest first.
    public func last(_ limit: Int) -> [ChatMessage] {
        guard limit > 0 else { return [] }
        let back = UInt64(min(limit, count))
        return messages(from: lastSequence + 1 - back, limit: limit)
    }

    func blockIndex(of sequence: UInt64) -> Int {
        blocks.indices.partitioningIndex { blocks[$0].endSequence > sequence }
    }

    /// Adds the next block of a snapshot.
    mutating func append(_ block: HistoryBlock) throws(DecodeError) {
        guard block.count > 0, blocks.isEmpty || block.firstSequence == lastSequence + 1 else {
            throw .malformed
        }
        blocks.append(block)
        lastSequence = block.endSequence - 1
        count += block.count
        byteCount += block.byteCount
        blockSizes.replace(with: block.sizes)
    }

    /// Creates an empty history that continues after `sequence`.
    init(after sequence: UInt64) { lastSequence = sequence }

    // MARK: Changes

    /// The message after an edit, or after its deletion if `edit` is nil.
    func applying(_ edit: MessageEdit?, to message: ChatMessage, at: WallTime) -> ChatMessage {
        let change = MessageChange(
            revision: revision + 1, content: edit?.content ?? message.content,
            data: edit?.data.applied(to: message.data), editedAt: edit == nil ? nil : at)
        var changed = message
        change.apply(to: &changed)
        return changed
    }

    /// Stores the result of `applying`, which must satisfy `fits`. Its whole block must be loaded.
    mutating func replace(
        _ old: ChatMessage, with new: ChatMessage, at stamp: ClusterTime, limits: StateLimits
    ) {
        let index = blockIndex(of: new.sequence)
        let number = History.numberInEpoch(of: new.sequence)
        revision = new.revision
        removeChanges(of: number..<number + 1, in: index)
        revisions.remove(revision: old.revision)
        revisions.append(RevisionIndex.Item(revision: revision, number: number))
        update(index) { block in
            block.replace(new)
            if !new.isDeleted { block.lastEdit.time = stamp }
        }
        splitIfLong(index, limits)
    }

    /// Skips the revisions of messages that a mirror does not have.
    mutating func advance(to revision: UInt64) { self.revision = max(self.revision, revision) }

    /// Like `replace`, for `OldRule.editsInMemory`.
    mutating func replaceOutsideBlock(_ old: ChatMessage, with new: ChatMessage) {
        if old.revision == 0 {
            var stub = old.plain
            stub.content = ""
            update(blockIndex(of: stub.sequence)) { $0.replace(stub) }
        }
        revision = new.revision
        let change = MessageChange(
            revision: revision, content: new.isDeleted ? "" : new.content, data: new.data,
            editedAt: new.editedAt)
        record(change, of: new.sequence)
    }

    /// Replaces the first messages of a block with lost ones. Its other messages must be loaded.
    /// Returns false if no block begins with the range.
    mutating func giveUp(_ range: Range<UInt64>, in room: UniqueID, limits: StateLimits) -> Bool {
        guard !range.isEmpty, contains(range.lowerBound),
            case let index = blockIndex(of: range.lowerBound),
            blocks[index].firstSequence == range.lowerBound,
            range.upperBound <= blocks[index].endSequence
        else { return false }
        removeChanges(of: History.numbers(of: range), in: index)
        revisions.remove(numbers: History.numbers(of: range))
        update(index) { $0.giveUp(before: range.upperBound, in: room) }
        splitIfLong(index, limits)
        return true
    }

    /// A block may grow by half first, or editing each new message would leave all blocks half full.
    private mutating func splitIfLong(_ index: Int, _ limits: StateLimits) {
        let limit = min(limits.historyBlockBytes, maximumSnapshotChunk * 2 / 3) * 3 / 2
        guard blocks[index].length > limit, blocks[index].count > 1 else { return }
        var first = blocks[index]
        var second = first.split()
        second.changeBytes = changes.byteCount(
            of: History.numbers(of: second.firstSequence..<second.endSequence))
        first.changeBytes -= second.changeBytes
        update(index) { $0 = first }
        blocks.insert(second, at: index + 1)
        byteCount += second.byteCount
        blockSizes.replace(with: second.sizes)
        splitIfLong(index + 1, limits)
        splitIfLong(index, limits)
    }

    private mutating func removeChanges(of numbers: Range<UInt64>, in index: Int) {
        let freed = changes.byteCount(of: numbers)
        changes.remove(numbers: numbers)
        update(index) { $0.changeBytes -= freed }
    }

    private mutating func record(_ change: MessageChange, of sequence: UInt64) {
        let growth = changes.set(change, of: History.numberInEpoch(of: sequence))
        blocks[blockIndex(of: sequence)].changeBytes += growth
        byteCount += growth
    }

    /// Up to `limit` stored messages whose latest change came after `revision`, in that order.
    public func messages(changedAfter revision: UInt64, limit: Int) -> [ChatMessage] {
        sequences(changedAfter: revision, limit: limit).compactMap { self[$0] }
    }

    package func sequences(changedAfter revision: UInt64, limit: Int) -> [UInt64] {
        guard revision < self.revision else { return [] }
        var numbers = changes.byRevision.elements(from: revision + 1).prefix(limit).map(\.value)
        numbers += revisions.items(after: revision).prefix(limit - numbers.count).map(\.number)
        return numbers.map { History.origin(of: lastSequence) + $0 }
    }

    /// Sets the revision of a snapshot. Returns false if that is invalid.
    mutating func restore(revision: UInt64) -> Bool {
        guard self.revision == 0, revision > 0, revision < 1 << 40 else { return false }
        self.revision = revision
        return true
    }

    /// Adds the next change of a snapshot. Returns false if it is invalid.
    mutating func restore(_ change: MessageChange, of number: UInt64) -> Bool {
        guard number >= History.numberInEpoch(of: firstSequence), count > 0, revisions.count == 0,
            number <= History.numberInEpoch(of: lastSequence),
            number > changes.byNumber.last?.key ?? 0, change.revision > 0,
            change.revision <= revision, !changes.byRevision.contains(change.revision)
        else { return false }
        record(change, of: History.origin(of: lastSequence) + number)
        return true
    }

    /// Adds the next page of a snapshot's `RevisionIndex`. Returns false if it is invalid.
    mutating func restore(revisionPage page: [UInt8]) -> Bool {
        let numbers = History.numbers(of: firstSequence..<lastSequence + 1)
        let first = (changes.byRevision.lastKey ?? 0) + 1
        return revisions.restore(page, revisions: first..<revision + 1, numbers: numbers)
    }

    // MARK: Badges

    /// How many messages after `sequence` are deleted, lost or dropped.
    func unreadableCount(after sequence: UInt64) -> UInt64 {
        let dropped = max(firstSequence - 1, sequence) - sequence
        return dropped + UInt64(deletions.count(from: History.numberInEpoch(of: sequence) + 1))
    }

    /// The number of the newest message that is neither deleted nor lost.
    var lastReadableSequence: UInt64? {
        let last = History.numberInEpoch(of: lastSequence)
        let skipped = (0..<deletions.count).partitioningIndex {
            deletions.count(from: last - UInt64($0)) <= $0
        }
        return skipped < count ? lastSequence - UInt64(skipped) : nil
    }

    /// Records that an entry has deleted these messages, or given them up.
    mutating func markUnreadable(_ sequences: Range<UInt64>, _ entry: borrowing AppliedEntry) {
        guard !entry.replays(.untrackedDeletions) else { return }
        deletions.insert(History.numbers(of: sequences))
    }

    /// Adds the next page of a snapshot's `DeletionIndex`. Returns false if it is invalid.
    mutating func restore(deletedPage page: [UInt64]) -> Bool {
        let numbers = History.numbers(of: firstSequence..<lastSequence + 1)
        return deletions.restore(page, numbers: numbers)
    }

    // MARK: Epochs

    private static func numbers(of sequences: Range<UInt64>) -> Range<UInt64> {
        let first = numberInEpoch(of: sequences.lowerBound)
        return first..<first + UInt64(sequences.count)
    }

    /// Adds `step` to every sequence number.
    mutating func shiftSequences(by step: UInt64) {
        lastSequence += step
        for index in blocks.indices { blocks[index].firstSequence += step }
    }

    /// A placeholder for the room's current epoch, used when a client's `since` names no epoch.
    public static let currentEpoch: UInt64 = 1 << 24 - 1

    /// The sequence number with this history's epoch in place of `currentEpoch`.
    public func resolving(_ sequence: UInt64) -> UInt64 {
        guard History.epoch(of: sequence) == History.currentEpoch else { return sequence }
        return History.origin(of: lastSequence) + History.numberInEpoch(of: sequence)
    }

    /// The epoch part of a sequence number. It increases when the cluster is restored from a
    /// backup.
    public static func epoch(of sequence: UInt64) -> UInt64 { sequence >> 40 }

    /// A sequence number without its epoch, as clients display it.
    public static func numberInEpoch(of sequence: UInt64) -> UInt64 { sequence & (1 << 40 - 1) }

    /// Combines a number within an epoch and the epoch into a sequence number.
    public static func sequence(of numberInEpoch: UInt64, in epoch: UInt64) -> UInt64 {
        epoch << 40 | numberInEpoch
    }

    /// The sequence number just before the first one of the same epoch.
    public static func origin(of sequence: UInt64) -> UInt64 { sequence & ~(1 << 40 - 1) }
}

extension ChatMessage {
    /// Without the revision that it may have in another history.
    var unchanged: ChatMessage {
        guard revision > 0 || editedAt != nil || isDeleted || changedBy != nil else { return self }
        var message = self
        message.revision = 0
        message.editedAt = nil
        message.isDeleted = false
        message.changedBy = nil
        return message
    }

    /// The `Work` of reading it from its block, which validates its text.
    package var decodingWork: Int { 1 + payloadBytes >> 8 }
}
