/// The snapshot format of queues, their payload blocks, schedules and sources. Each item is a separate
/// part, so that writing and restoring can be spread over many steps.
/// Writing only reads. Restoring fills the queues and all else that the parts hold.
extension Queues {
    /// The first byte of a part.
    private enum PartKind: UInt8 {
        case lastNumber = 1
        case message
        case consumer
        case deduplication
        case extendedMessage
        case watcher
        case hold
        case control
        case schedule
        case nextBlock
        case block
        case source
        /// Belongs to the last source.
        case gap
        case allowance
        case recentResult = 20
    }

    /// Writes one item at a time: the blocks, the recent results, the items of the queues in order of
    /// their names, then the schedules, then each source with its gaps.
    public struct Parts: SnapshotParts {
        fileprivate var lastNumber: UInt64?
        fileprivate var nextBlock: UInt64?
        fileprivate var blocks: OrderedMap<UInt64, PayloadStore.Block>.Iterator
        fileprivate var recent: RecentResults.Parts
        fileprivate var queues: OrderedMap<TextKey, Queue>.Iterator
        fileprivate var schedules: OrderedMap<ScheduleKey, JobSchedule>.Iterator
        fileprivate var sources: SourceParts
        fileprivate var name = ""
        fileprivate var queue = QueueParts(Queue())

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if let number = lastNumber.take() {
                writer.item { $0.write(kind: PartKind.lastNumber.rawValue, number) }
                return true
            }
            if let number = nextBlock.take() {
                writer.item { $0.write(kind: PartKind.nextBlock.rawValue, number) }
                return true
            }
            if let (number, block) = blocks.next() {
                writer.item { $0.write(byte: PartKind.block.rawValue) }
                PayloadStore.encode(block, as: number, into: &writer)
                return true
            }
            if let (queue, job) = recent.next() {
                writer.item { $0.write(kind: PartKind.recentResult.rawValue, queue, job) }
                return true
            }
            while !writeNextOfQueue(to: &writer) {
                guard let (next, nextQueue) = queues.next() else {
                    guard let (key, schedule) = schedules.next() else {
                        return sources.writeNext(to: &writer)
                    }
                    name = key.first.text
                    write(.schedule, to: &writer) { schedule.write(to: &$0) }
                    break
                }
                name = next.text
                queue = QueueParts(nextQueue)
            }
            return true
        }

        private mutating func writeNextOfQueue(to writer: inout SnapshotWriter) -> Bool {
            if let (number, message) = queue.messages.next() ?? queue.finished.next() {
                write(message.isExtended ? .extendedMessage : .message, to: &writer) {
                    $0.write(number)
                    message.write(to: &$0)
                }
            } else if let (number, consumer) = queue.consumers.next() {
                write(.consumer, to: &writer) { $0.write(fields: number, consumer) }
            } else if let (id, sent) = queue.deduplications.next() {
                write(.deduplication, to: &writer) { $0.write(fields: id.text, sent) }
            } else if let (number, watcher) = queue.watchers.next() {
                write(.watcher, to: &writer) { $0.write(fields: number, watcher) }
            } else if let (number, hold) = queue.holds.next() {
                write(.hold, to: &writer) { $0.write(fields: number, hold) }
            } else if let control = queue.control.take() {
                write(.control, to: &writer) { control.write(to: &$0) }
            } else {
                return false
            }
            return true
        }

        @inline(__always)
        private func write(
            _ kind: PartKind, to writer: inout SnapshotWriter, _ fields: (inout ByteWriter) -> Void
        ) {
            writer.item { stream in
                stream.write(kind: kind.rawValue, name)
                fields(&stream)
            }
        }
    }

    fileprivate struct SourceParts: SnapshotParts {
        private let table: SourceTable
        private var allowance: UInt64?
        private var sources: OrderedMap<SourceKey, JobSource>.Iterator
        private var gaps = OrderedMap<UniqueID, RoomGap>().makeIterator()

        init(_ table: SourceTable) {
            self.table = table
            sources = table.all.makeIterator()
            allowance = table.allowance
        }

        mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if let count = allowance.take() {
                writer.item { $0.write(kind: PartKind.allowance.rawValue, count) }
                return true
            }
            if let (room, gap) = gaps.next() {
                writer.item { $0.write(kind: PartKind.gap.rawValue, room, gap) }
                return true
            }
            guard let (key, source) = sources.next() else { return false }
            writer.item { $0.write(kind: PartKind.source.rawValue, key.first.text, source) }
            gaps = table.gaps(of: key).makeIterator()
            return true
        }
    }

    /// Produces no parts if no queue was ever used.
    public func makeParts() -> Parts {
        Parts(
            lastNumber: lastNumber > 0 ? lastNumber : nil,
            nextBlock: payloads.nextBlock > 0 ? payloads.nextBlock : nil,
            blocks: payloads.blocks.makeIterator(),
            recent: RecentResults.Parts(recent?.value ?? RecentResults()),
            queues: table.makeIterator(),
            schedules: schedules.all.makeIterator(), sources: SourceParts(sources))
    }

    /// Appends one item; throws if it is out of order.
    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        guard let kind = PartKind(rawValue: kind) else { throw .malformed }
        switch kind {
        case .lastNumber: return lastNumber = try reader.stream.read()
        case .nextBlock:
            payloads.nextBlock = try reader.stream.read()
            guard (1..<1 << 61).contains(payloads.nextBlock) else { throw .malformed }
            return
        case .block: return try payloads.restoreBlock(from: &reader)
        case .source: return try restoreSource(from: &reader.stream)
        case .allowance: return sources.allowance = try reader.stream.number()
        case .gap: return try restoreGap(from: &reader.stream)
        case .recentResult: return try restoreRecentResult(from: &reader.stream)
        default: break
        }
        let name = TextKey(try reader.stream.read())
        guard kind == .schedule || (table.lastKey ?? name) <= name else { throw .malformed }
        switch kind {
        case .message, .extendedMessage:
            let number: UInt64 = try reader.stream.read()
            let message = try QueuedMessage(from: &reader.stream, isExtended: kind != .message)
            for case let span? in [message.body.span, message.result?.span]
            where !span.blocks.allSatisfy(payloads.blocks.contains) {
                throw .malformed
            }
            let isDone = message.jobState == .done
            try append(number, to: name, after: { (isDone ? $0.finished : $0.messages).lastNumber })
            {
                $0.add(message, number)
            }
        case .consumer:
            let number: UInt64 = try reader.stream.read()
            let consumer: Consumer = try reader.stream.read()
            try append(number, to: name, after: { $0.consumers.last?.key }) {
                $0.add(consumer, number)
            }
        case .watcher:
            let number: UInt64 = try reader.stream.read()
            let watcher: JobWatcher = try reader.stream.read()
            try append(number, to: name, after: { $0.watchers.last?.key }) {
                $0.add(watcher, number)
            }
        case .hold:
            let number: UInt64 = try reader.stream.read()
            let hold: GroupHold = try reader.stream.read()
            try append(number, to: name, after: { $0.holds.last?.key }) { $0.add(hold, number) }
        case .deduplication:
            let id = TextKey(try reader.stream.read())
            let sent: DeduplicationRecord = try reader.stream.read()
            update(name) { $0.addDeduplication(id, sent) }
        case .control:
            let control: QueueControl = try reader.stream.read()
            update(name) { $0.control = control }
        case .schedule:
            let schedule: JobSchedule = try reader.stream.read()
            let key = Pair(name, TextKey(schedule.id))
            if let last = schedules.all.last, last.key >= key { throw .malformed }
            schedules.set(key, schedule)
            update(name) { $0.scheduleCount += 1 }
        case .lastNumber, .nextBlock, .block, .source, .gap, .allowance, .recentResult: break
        }
    }

    private mutating func restoreRecentResult(from reader: inout ByteReader) throws(DecodeError) {
        let name = TextKey(try reader.read())
        let job: [UInt8] = try reader.read()
        guard updateRecent({ $0.restore(job, to: name) }) else { throw .malformed }
    }

    private mutating func restoreSource(from reader: inout ByteReader) throws(DecodeError) {
        let name = TextKey(try reader.read())
        var source: JobSource = try reader.read()
        let key = Pair(name, TextKey(source.id))
        guard (try? source.definition.validate()) != nil,
            sources.all.lastKey.map({ $0 < key }) ?? true
        else {
            throw .malformed
        }
        source.gaps = 0
        sources.set(key, source)
        update(name) { $0.sourceCount += 1 }
    }

    private mutating func restoreGap(from reader: inout ByteReader) throws(DecodeError) {
        let room: UniqueID = try reader.read()
        let gap: RoomGap = try reader.read()
        guard var last = sources.all.last,
            sources.gaps(of: last.key).lastKey.map({ $0 < room }) ?? true
        else { throw .malformed }
        last.value.gaps = sources.setGap(gap, in: room, of: last.key)
        sources.saveProgress(last.key, last.value)
    }

    /// Adds an item whose number must be in use, and greater than the last one of its table.
    private mutating func append(
        _ number: UInt64, to name: TextKey, after last: (inout Queue) -> UInt64?,
        _ add: (inout Queue) -> Void
    ) throws(DecodeError) {
        guard number <= lastNumber else { throw .malformed }
        let isInOrder = update(name) { queue in
            guard (last(&queue) ?? 0) < number else { return false }
            add(&queue)
            return true
        }
        guard isInOrder else { throw .malformed }
    }
}

/// The part of a queue that is still to be written to a snapshot.
private struct QueueParts: Sendable {
    var messages: MessageTable.Iterator
    var finished: MessageTable.Iterator
    var consumers: OrderedMap<UInt64, Consumer>.Iterator
    var deduplications: OrderedMap<TextKey, DeduplicationRecord>.Iterator
    var watchers: OrderedMap<UInt64, JobWatcher>.Iterator
    var holds: OrderedMap<UInt64, GroupHold>.Iterator
    /// Nil if it has its initial value, or is written.
    var control: QueueControl?

    init(_ queue: Queue) {
        messages = queue.messages.makeIterator()
        finished = queue.finished.makeIterator()
        consumers = queue.consumers.makeIterator()
        deduplications = queue.deduplications.records.makeIterator()
        watchers = queue.watchers.makeIterator()
        holds = queue.holds.makeIterator()
        control = queue.control == QueueControl() ? nil : queue.control
    }
}
