/// The only functions that change a queue's tables. They keep its indexes and its size up to date.
extension Queue {
    // MARK: Messages

    /// A message in any state, including done.
    func message(_ number: UInt64) -> QueuedMessage? { messages[number] ?? finished[number] }

    /// The state of a message that is not acknowledged.
    @inline(__always)
    func state(of number: UInt64) -> QueuedMessage.State? { messages.state(of: number) }

    mutating func add(_ message: consuming QueuedMessage, _ number: UInt64) {
        let inFlight = index.active.count
        tableSize += message.size
        countPayloads(of: message, number, 1)
        index.set(message, number, isPresent: true)
        remainder.set(message, number, isPresent: true)
        if message.jobState == .done {
            finished.insert(message, number, inFlight: 0)
        } else {
            messages.insert(message, number, inFlight: inFlight)
        }
    }

    @discardableResult
    mutating func remove(_ number: UInt64) -> QueuedMessage? {
        guard let message = messages.remove(number) else { return nil }
        tableSize -= message.size
        countPayloads(of: message, number, -1)
        index.set(message, number, isPresent: false)
        remainder.set(message, number, isPresent: false)
        return message
    }

    @discardableResult
    mutating func removeFinished(_ number: UInt64) -> QueuedMessage? {
        guard let message = finished.remove(number) else { return nil }
        tableSize -= message.size
        countPayloads(of: message, number, -1)
        index.set(message, number, isPresent: false)
        return message
    }

    /// Changes the payloads of a message, on which no index depends.
    mutating func replace(_ old: QueuedMessage, with new: QueuedMessage, _ number: UInt64) {
        if case .done = old.state {
            finished.update(number, inFlight: 0) { $0 = new }
        } else {
            messages.update(number, inFlight: index.active.count) { $0 = new }
        }
        tableSize -= old.size
        tableSize += new.size
        countPayloads(of: old, number, -1)
        countPayloads(of: new, number, 1)
    }

    /// Changes a message that is not acknowledged, but not its body.
    mutating func updateMessage(_ number: UInt64, _ change: (inout QueuedMessage) -> Void) {
        messages.update(number, inFlight: index.active.count) { message in
            tableSize -= message.size
            index.set(message, number, isPresent: false)
            remainder.set(message, number, isPresent: false)
            change(&message)
            tableSize += message.size
            index.set(message, number, isPresent: true)
            remainder.set(message, number, isPresent: true)
        }
    }

    // MARK: Waiting clients

    mutating func add(_ consumer: Consumer, _ number: UInt64) {
        consumers[number] = consumer
        tableSize += QueueSize(Consumer.overheadBytes)
        remainder.set(consumer, number, isPresent: true)
        index.expiries[.init(time: consumer.expiresAt, number: number)] = Nothing()
        index.byTicket[Pair(consumer.ticket, number)] = Nothing()
    }

    mutating func removeConsumer(_ number: UInt64) {
        guard let consumer = consumers.removeValue(forKey: number) else { return }
        tableSize -= QueueSize(Consumer.overheadBytes)
        remainder.set(consumer, number, isPresent: false)
        index.expiries[.init(time: consumer.expiresAt, number: number)] = nil
        index.byTicket[Pair(consumer.ticket, number)] = nil
    }

    mutating func add(_ watcher: JobWatcher, _ number: UInt64) {
        watchers[number] = watcher
        tableSize += QueueSize(JobWatcher.overheadBytes)
        index.expiries[.init(time: watcher.expiresAt, number: number)] = Nothing()
        index.byTicket[Pair(watcher.ticket, number)] = Nothing()
        index.watchers[Pair(watcher.message, number)] = Nothing()
    }

    @discardableResult
    mutating func removeWatcher(_ number: UInt64) -> JobWatcher? {
        guard let watcher = watchers.removeValue(forKey: number) else { return nil }
        tableSize -= QueueSize(JobWatcher.overheadBytes)
        index.expiries[.init(time: watcher.expiresAt, number: number)] = nil
        index.byTicket[Pair(watcher.ticket, number)] = nil
        index.watchers[Pair(watcher.message, number)] = nil
        return watcher
    }

    // MARK: Deduplication IDs and holds

    mutating func addDeduplication(_ id: TextKey, _ sent: DeduplicationRecord) {
        deduplications.insert(id, sent)
        tableSize += QueueSize(DeduplicationRecord.overheadBytes + 2 * id.text.utf8.count)
    }

    mutating func removeDeduplication(_ id: TextKey) {
        guard deduplications.remove(id) else { return }
        tableSize -= QueueSize(DeduplicationRecord.overheadBytes + 2 * id.text.utf8.count)
    }

    mutating func add(_ hold: GroupHold, _ number: UInt64) {
        holds[number] = hold
        tableSize += hold.size
        remainder.set(hold, number, isPresent: true)
        index.expiries[.init(time: hold.expiresAt, number: number)] = Nothing()
        index.groups[Pair(TextKey(hold.group), hold.order)] = number
    }

    mutating func removeHold(_ number: UInt64) -> GroupHold? {
        guard let hold = holds.removeValue(forKey: number) else { return nil }
        tableSize -= hold.size
        remainder.set(hold, number, isPresent: false)
        index.expiries[.init(time: hold.expiresAt, number: number)] = nil
        index.groups[Pair(TextKey(hold.group), hold.order)] = nil
        return hold
    }
}

extension Queue {
    mutating func shrinkBlocks(to length: Int) {
        messages.shrinkBlocks(to: length)
        finished.shrinkBlocks(to: length)
        consumers.shrinkBlocks(to: length)
        watchers.shrinkBlocks(to: length)
        holds.shrinkBlocks(to: length)
        unsealed.shrinkBlocks(to: length)
        index.shrinkBlocks(to: length)
    }
}
