/// The `Work` that each caller has used, and the requests that wait for their caller's budget.
///
/// A budget is a token bucket, stored as the time at which it will be full again.
package struct WorkBudgets: Equatable, Sendable {
    package struct Delayed: Equatable, Sendable {
        package let request: ClientRequest
        package let connection: ConnectionID
        package let deadline: Instant
        let bytes: Int
    }

    var fullAt = TimerHeap<Instant, TextKey>()
    /// By caller, in order of arrival.
    private var delayed = OrderedMap<Pair<TextKey, UInt64>, Delayed>()
    private var loads = CallerLoads()
    private var bytes = 0
    private var lastNumber: UInt64 = 0
    /// When to look at each caller's first delayed request again.
    package var retries = TimerHeap<Instant, TextKey>()

    /// A bucket holds what it gains in this time.
    static let burst = Interval.seconds(2)
    /// The work that a caller may have in flight at one node. Other callers' entries wait behind it.
    static let window = Interval.milliseconds(50)
    static let maxDelay = Interval.seconds(3)
    package static let retryInterval = Interval.milliseconds(2)

    @inline(__always) var deadline: Instant? { retries.next }

    /// Returns false if the caller holds as much of `limit` as is still free.
    mutating func append(_ request: Delayed, of caller: TextKey, limit: Int) -> Bool {
        guard loads[caller].pendingBytes < limit - bytes else { return false }
        lastNumber += 1
        delayed[Pair(caller, lastNumber)] = request
        loads.change(caller, pendingBytes: request.bytes)
        bytes += request.bytes
        return true
    }

    package func first(of caller: TextKey) -> (key: Pair<TextKey, UInt64>, value: Delayed)? {
        var requests = delayed.elements(from: Pair(caller, 0))
        return requests.next().flatMap { $0.key.first == caller ? $0 : nil }
    }

    package mutating func remove(_ key: Pair<TextKey, UInt64>) {
        guard let request = delayed.removeValue(forKey: key) else { return }
        loads.change(key.first, pendingBytes: -request.bytes)
        bytes -= request.bytes
    }
}
