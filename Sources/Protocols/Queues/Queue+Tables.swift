/// The only functions that change a queue's tables. They keep its indexes and its size up to date.
extension Queue {
    // MARK: Messages

    /// A message in any state, including done.
    func message(_ number: UInt64) -> QueuedMessage? { messages[number] ?? finished[number] }

    /// The state of a message that is not acknowledged.
    func state(of number: UInt64) -> QueuedMessage.State? { messages.read(number) { $0.state } }

    mutating func add(_ message: QueuedMessage, _ number: UInt64) {
        if case .done = message.state {
            finished[number] = message
        } else {
            messages[number] = message
        }
        tableBytes += message.byteCount
        index.set(message, number, isPresent: true)
    }

    @discardableResult
    mutating func remove(_ number: UInt64) -> QueuedMessage? {
        guard let message = messages.removeValue(forKey: number) else { return nil }
        tableBytes -= message.byteCount
        index.set(message, number, isPresent: false)
        return message
    }

    @discardableResult
    mutating func removeFinished(_ number: UInt64) -> QueuedMessage? {
        guard let message = finished.removeValue(forKey: number) else { return nil }
        tableBytes -= message.byteCount
        index.set(message, number, isPresent: false)
        return message
    }

    /// Changes a message that is not acknowledged, in place.
    mutating func updateMessage(_ number: UInt64, _ change: (inout QueuedMessage) -> Void) {
        messages.update(number) { message in
            tableBytes -= message.byteCount
            index.set(message, number, isPresent: false)
            change(&message)
            tableBytes += message.byteCount
            index.set(message, number, isPresent: true)
        }
    }

    // MARK: Waiting clients

    mutating func add(_ consumer: Consumer, _ number: UInt64) {
        consumers[number] = consumer
        tableBytes += Consumer.overheadBytes
        index.expiries[.init(time: consumer.expiresAt, number: number)] = Nothing()
        index.byTicket[Pair(consumer.ticket, number)] = Nothing()
    }

    mutating func removeConsumer(_ number: UInt64) {
        guard let consumer = consumers.removeValue(forKey: number) else { return }
        tableBytes -= Consumer.overheadBytes
        index.expiries[.init(time: consumer.expiresAt, number: number)] = nil
        index.byTicket[Pair(consumer.ticket, number)] = nil
    }

    mutating func add(_ watcher: JobWatcher, _ number: UInt64) {
        watchers[number] = watcher
        tableBytes += JobWatcher.overheadBytes
        index.expiries[.init(time: watcher.expiresAt, number: number)] = Nothing()
        index.byTicket[Pair(watcher.ticket, number)] = Nothing()
        index.watchers[Pair(watcher.message, number)] = Nothing()
    }

    @discardableResult
    mutating func removeWatcher(_ number: UInt64) -> JobWatcher? {
        guard let watcher = watchers.removeValue(forKey: number) else { return nil }
        tableBytes -= JobWatcher.overheadBytes
        index.expiries[.init(time: watcher.expiresAt, number: number)] = nil
        index.byTicket[Pair(watcher.ticket, number)] = nil
        index.watchers[Pair(watcher.message, number)] = nil
        return watcher
    }

    // MARK: Deduplication keys and holds

    mutating func addKey(_ key: TextKey, _ sent: DeduplicationRecord) {
        keys[key] = sent
        tableBytes += DeduplicationRecord.overheadBytes + 2 * key.text.utf8.count
        index.expiries[.init(time: sent.expiresAt, number: sent.message, key: key)] = Nothing()
    }

    mutating func removeKey(_ key: TextKey) {
        guard let sent = keys.removeValue(forKey: key) else { return }
        tableBytes -= DeduplicationRecord.overheadBytes + 2 * key.text.utf8.count
        index.expiries[.init(time: sent.expiresAt, number: sent.message, key: key)] = nil
    }

    mutating func add(_ hold: GroupHold, _ number: UInt64) {
        holds[number] = hold
        tableBytes += hold.byteCount
        index.expiries[.init(time: hold.expiresAt, number: number)] = Nothing()
        index.groups[Pair(TextKey(hold.group), hold.order)] = number
    }

    mutating func removeHold(_ number: UInt64) -> GroupHold? {
        guard let hold = holds.removeValue(forKey: number) else { return nil }
        tableBytes -= hold.byteCount
        index.expiries[.init(time: hold.expiresAt, number: number)] = nil
        index.groups[Pair(TextKey(hold.group), hold.order)] = nil
        return hold
    }
}
