/// The delivery of a job, for whose handler a client makes its requests.
public struct JobLease: Wire {
    public var queue: String
    public var message: UInt64
    public var delivery: UInt64

    public init(queue: String, message: UInt64, delivery: UInt64) {
        self.queue = queue
        self.message = message
        self.delivery = delivery
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: queue, message, delivery)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(queue: try reader.read(), message: try reader.read(), delivery: try reader.read())
    }
}

/// A request that finishes a job, or that a job's handler makes.
package struct JobWork {
    /// Its net growth: of the state in memory, and of the state together with its packs.
    package var memory = 0
    package var total = 0
    /// The size of the largest result that it stores with a kept job.
    package var resultBytes = 0
    /// Where it adds data: a queue, or the whole of another service.
    package var destinations: [ServiceKey] = []

    package init() {}
}

/// The room that only `JobWork` may use, so that workers can drain a cluster that producers have
/// filled.
///
/// ```
/// | anybody              | reserve, with tokens | headroom |
///                        floor                  start      end
/// ```
///
/// A destination may hold a quarter of what is free, and a caller half. So results that are kept for
/// a day stop their own queue, and leave room for the others.
///
/// Admitting batches by their net growth would not be enough: producers take whatever a finished
/// job frees, and a handler may write before it acknowledges. A worker that gets no room retries,
/// because a request that waited at the node would hold its result when memory is short.
///
/// The shares are by destination, because the log does not name the queue that a job came from.
/// They are derived from the log and not stored, so a restart forgets them. In memory, the headroom
/// lies above `STATE_LIMIT`. A disk cannot be exceeded, so there it lowers the producers' limit.
///
/// A `JobLease` counts even if its job has left the queue, because Celery acknowledges a task as it
/// starts. So only its share stops a caller who lies. A lease that was lost does not count, nor
/// does one of a queue that the token may not write.
///
/// A handler's write is not wrapped in a batch that extends its lease, because that would change
/// the identity of a request with an idempotency key.
struct Headroom: Equatable, Sendable {
    /// Sizes of the state. They fall as packs fill a disk, and may be negative.
    struct Bounds {
        let floor, start, end: Int

        var size: Int { end - start }
    }

    /// What was added beyond the ordinary limits, and is still there.
    private var callers = StateLedger()
    private var destinations = StateLedger()

    var isEmpty: Bool { destinations.isEmpty && callers.isEmpty }

    /// The size of the headroom above this limit for memory.
    static func size(above limit: Int) -> Int { max(min(limit, 1 << 20), limit / 8) }

    mutating func record(_ change: StateChange, to destination: ServiceKey?, by caller: TextKey?) {
        callers.record(change, by: caller)
        destinations.record(change, by: destination.map { Self.account($0, caller) })
    }

    /// How much the work may add within its shares.
    func available(for work: JobWork, by caller: TextKey?, used: Int, _ bounds: Bounds) -> Int {
        let taken = taken(used: used, bounds)
        let free = min(bounds.end - used, bounds.size - taken)
        let held = work.destinations.map {
            destinations.holdings(of: Self.account($0, caller)).bytes
        }
        let share = free / 4 - min(held.max() ?? 0, taken)
        guard let caller else { return share }
        return min(share, free / 2 - min(callers.holdings(of: caller).bytes, taken))
    }

    /// How much of the headroom is in use. Work that frees as much elsewhere leaves the state at the
    /// floor, and so takes none, whatever it has added.
    func taken(used: Int, _ bounds: Bounds) -> Int {
        min(destinations.total, max(used - bounds.floor, 0), bounds.size)
    }

    private static func account(_ destination: ServiceKey, _ caller: TextKey?) -> TextKey {
        TextKey("\(destination.service) \(destination.key.text)\0\(caller?.text ?? "")")
    }

    func checkInvariants(_ check: inout Invariants) {
        callers.checkInvariants(&check)
        destinations.checkInvariants(&check)
    }
}
