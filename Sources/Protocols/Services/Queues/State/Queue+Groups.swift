/// Groups: only the first unfinished job of a group has a turn in the line for workers.
///
/// ```
/// sent: a1 a2 a3 b1 x     line: a1 b1 x
/// a1 is acknowledged      line: b1 x a2      a2 gets a new number as its turn, behind all others
/// ```
///
/// Jobs that wait for their turn are shown as ready. If a running job is canceled or purged, its
/// group is held until the lease expires, or a command with its receipt is refused. A refused batch
/// of several operations does not end the hold.
///
/// Changes the order, turn and predecessor of messages, and `holds`. Refusing a stale receipt may
/// deliver further jobs.
extension Queue {
    /// Puts a message at the end of its group. `order` must be a new number.
    @inline(__always)
    func join(
        _ group: TextKey, _ message: inout QueuedMessage, as order: UInt64,
        after predecessor: UInt64? = nil
    ) {
        message.details.predecessor = predecessor
        message.details.order = order
        message.details.turn = predecessor == nil && index.first(of: group) == nil ? order : nil
    }

    /// Lets the jobs continue that have waited for a job or its hold: its group, and its successor.
    mutating func advance(
        _ group: TextKey?, past ended: UInt64, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) {
        advance(group, &entry, &work)
        guard let successor = index.successor(of: ended), !holds.contains(ended) else { return }
        updateMessage(successor) { $0.details.predecessor = nil }
        advance(messages[successor]?.group, &entry, &work)
    }

    /// Gives the first job of a group its turn, unless it has one or must still wait.
    private mutating func advance(
        _ group: TextKey?, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) {
        guard let group, let number = index.first(of: group),
            messages.read(number, { $0.details.turn == nil && $0.details.predecessor == nil })
                == true
        else { return }
        let turn = entry.increment(&work.lastNumber)
        updateMessage(number) { $0.details.turn = turn }
    }

    /// Keeps the group of a removed message blocked, if a worker holds the message.
    mutating func holdGroup(of message: QueuedMessage, _ number: UInt64) {
        if let hold = message.hold { add(hold, number) }
    }

    mutating func releaseHold(
        _ number: UInt64, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) {
        advance(removeHold(number).map { TextKey($0.group) }, past: number, &entry, &work)
    }

    /// Answers a command with a stale receipt. The answer tells the worker of a canceled job to
    /// stop, so its group may continue.
    mutating func refuse(
        _ receipts: [QueueReceipt], _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> Reply<QueueAnswer> {
        for receipt in receipts where holds[receipt.message]?.delivery == receipt.delivery {
            releaseHold(receipt.message, &entry, &work)
            deliver(&entry, &work)
        }
        return .done(.stale)
    }
}

extension QueuedMessage {
    /// What takes its place if it is removed now.
    var hold: GroupHold? {
        guard case .inFlight(let delivery, _, let end) = state, let group else { return nil }
        return GroupHold(
            group: group.text, order: details.order, delivery: delivery, expiresAt: end)
    }
}
