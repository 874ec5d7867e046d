/// What a purge would leave of a queue: its consumers, its holds, and a hold for each job of a group
/// that a worker has.
///
/// There may be a million of these. They are kept up to date with each change, so that a purge takes
/// constant time. Like an index, this is derived from the tables.
struct PurgeRemainder: Sendable {
    var holds = OrderedMap<UInt64, GroupHold>()
    var groups = OrderedMap<Pair<TextKey, UInt64>, UInt64>()
    var expiries = OrderedMap<QueueIndex.Expiry, Nothing>()
    var byTicket = OrderedMap<Pair<Ticket, UInt64>, Nothing>()
    var size = QueueSize()
}

extension Box<PurgeRemainder>? {
    @inline(__always)
    mutating func set(_ message: borrowing QueuedMessage, _ number: UInt64, isPresent: Bool) {
        if message.hasDetails, let hold = message.hold { set(hold, number, isPresent: isPresent) }
    }

    mutating func set(_ hold: GroupHold, _ number: UInt64, isPresent: Bool) {
        set(.init(time: hold.expiresAt, number: number), hold.size, isPresent: isPresent) {
            $0.holds[number] = isPresent ? hold : nil
            $0.groups[Pair(TextKey(hold.group), hold.order)] = isPresent ? number : nil
        }
    }

    mutating func set(_ consumer: Consumer, _ number: UInt64, isPresent: Bool) {
        let size = QueueSize(Consumer.overheadBytes)
        set(.init(time: consumer.expiresAt, number: number), size, isPresent: isPresent) {
            $0.byTicket[Pair(consumer.ticket, number)] = isPresent ? Nothing() : nil
        }
    }

    private mutating func set(
        _ expiry: QueueIndex.Expiry, _ size: QueueSize, isPresent: Bool,
        _ change: (inout PurgeRemainder) -> Void
    ) {
        let isEmpty = update(default: PurgeRemainder()) {
            change(&$0)
            $0.expiries[expiry] = isPresent ? Nothing() : nil
            if isPresent { $0.size += size } else { $0.size -= size }
            return $0.expiries.isEmpty
        }
        if isEmpty { self = nil }
    }
}
