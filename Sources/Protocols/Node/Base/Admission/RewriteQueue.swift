/// The requests that wait because they would change too many stored blocks.
///
/// The old copy of a changed block keeps its disk space until the next snapshot, and erasing one
/// user can rewrite a whole history. Pacing such changes leaves memory and disk space for other
/// writes.
struct RewriteQueue: Equatable, Sendable {
    struct Delayed: Equatable, Sendable {
        let item: WorkBudgets.Delayed
        let caller: TextKey?
        /// The size of the blocks that it changes; 0 if it only keeps its connection's order.
        let cost: Int
    }

    /// In order of arrival.
    fileprivate var queue = OrderedMap<UInt64, Delayed>()
    private var countByConnection = OrderedMap<ConnectionID, Int>()
    fileprivate var loads = CallerLoads()
    fileprivate var bytes = 0

    fileprivate static let maxDelay = Interval.seconds(2)

    func isDelayed(_ connection: ConnectionID) -> Bool { countByConnection.contains(connection) }

    fileprivate mutating func count(_ delayed: Delayed, _ sign: Int) {
        let count = (countByConnection[delayed.item.connection] ?? 0) + sign
        countByConnection[delayed.item.connection] = count > 0 ? count : nil
        loads.change(delayed.caller, pendingBytes: sign * delayed.item.bytes)
        bytes += sign * delayed.item.bytes
    }
}

extension NodeBase {
    /// Returns true if the request has to wait before its admission, or is refused because too many
    /// do. `bulk` is its content, if it is one.
    package mutating func delayRewrite(
        _ request: ClientRequest, bulk: Bulk?, from connection: ConnectionID
    ) -> Bool {
        guard state.hasStoredHistory || !rewrites.queue.isEmpty else {
            return false
        }
        let names =
            bulk.map { state.changedBlocks(of: $0.items.lazy.compactMap { $0.message }) }
            ?? state.changedBlocks(of: request)
        let cost = names.totalLength
        // A user's edit need not wait behind the bulks of an eraser.
        let isBehind = cost > 0 && rewrites.queue.readFirst { $0.cost < 4 * cost } == true
        let gains = cost > 0 && storage.gainsByWaiting(cost, inFlight: requests.rewriteBytes)
        guard isBehind || gains || rewrites.isDelayed(connection) else {
            return false
        }
        // Transfers have their own flow control.
        if request.isTransfer { return false }
        let caller = caller(of: connection)
        let held = caller.map { rewrites.loads[$0].pendingBytes } ?? 0
        guard held < configuration.limits.pendingBytes - rewrites.bytes else {
            refuse(request, .limit(.rewrites), to: connection)
            return true
        }
        mark(.rewriteDelayed)
        let item = WorkBudgets.Delayed(
            request: request, connection: connection, deadline: now + RewriteQueue.maxDelay,
            bytes: request.encoded().count + Self.commandOverhead)
        let delayed = RewriteQueue.Delayed(item: item, caller: caller, cost: cost)
        rewrites.queue[(rewrites.queue.lastKey ?? 0) + 1] = delayed
        rewrites.count(delayed, 1)
        maintenance.scheduleResume(now + WorkBudgets.retryInterval)
        return true
    }

    /// The oldest delayed request, if it should wait no longer.
    package mutating func releaseRewrite() -> WorkBudgets.Delayed? {
        guard let (key, next) = rewrites.queue.first else { return nil }
        maintenance.scheduleResume(now + WorkBudgets.retryInterval)
        let gains = storage.gainsByWaiting(next.cost, inFlight: requests.rewriteBytes)
        guard next.item.deadline <= now || !gains else { return nil }
        rewrites.queue[key] = nil
        rewrites.count(next, -1)
        workSinceTick.requests += Work.ordinary
        return next.item
    }
}

extension RewriteQueue {
    func checkInvariants(_ check: inout Invariants) {
        var sums = RewriteQueue()
        for (_, delayed) in queue { sums.count(delayed, 1) }
        check(
            "a connection's delayed rewrites are counted",
            countByConnection == sums.countByConnection)
        check(
            "the sizes of the delayed rewrites add up", loads == sums.loads && bytes == sums.bytes)
    }
}
