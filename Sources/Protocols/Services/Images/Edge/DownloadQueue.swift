/// Limits how many slices of images are being read for one caller at a time.
///
/// Without it, a thousand downloads would put a thousand reads in front of everybody else's, and their
/// results would all be in memory before any client has taken a byte. A caller's further downloads wait
/// here in order, which takes no memory for their bytes.
public struct DownloadQueue: Equatable, Sendable {
    private typealias Ticket = Pair<TextKey, UInt64>

    private let limit: Int
    private var issued: UInt64 = 0
    private var tickets = OrderedMap<ConnectionID, Ticket>()
    private var waiting = OrderedMap<Ticket, ConnectionID>()
    /// The number of reads in progress for each caller.
    private var active = OrderedMap<TextKey, Int>()

    /// Allows each caller `limit` concurrent reads.
    public init(limit: Int) { self.limit = limit }

    /// A connection needs its next slice. True if it may be read now; otherwise `leave` returns it later.
    public mutating func enter(_ connection: ConnectionID, of caller: String) -> Bool {
        precondition(!tickets.contains(connection), "a connection reads one slice at a time")
        issued += 1
        let ticket = Pair(TextKey(caller), issued)
        tickets[connection] = ticket
        let count = active[ticket.first] ?? 0
        if count < limit { active[ticket.first] = count + 1 } else { waiting[ticket] = connection }
        return count < limit
    }

    /// A connection has its slice, or is closed. Returns the connection whose slice may be read now.
    public mutating func leave(_ connection: ConnectionID) -> ConnectionID? {
        guard let ticket = tickets.removeValue(forKey: connection),
            waiting.removeValue(forKey: ticket) == nil
        else { return nil }
        let caller = ticket.first
        var queue = waiting.elements(from: Pair(caller, 0))
        if let next = queue.next(), next.key.first == caller {
            return waiting.removeValue(forKey: next.key)
        }
        let count = active[caller] ?? 1
        active[caller] = count > 1 ? count - 1 : nil
        return nil
    }
}
