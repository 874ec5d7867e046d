/// No increment of a counter is lost or applied twice.
///
/// It covers the keys with `suffix`, to which clients only add positive amounts.
package struct CounterChecker: RequestChecker {
    package static let name = "counters"
    package static let suffix = ".count"
    /// How many sums were checked.
    package private(set) var exercised = 0

    package struct PendingRequest: Sendable {
        let key: String
        let amount: Int
        /// The highest sum that a client had received when the request began.
        let known: Int
    }

    private struct Counter: Sendable {
        /// The total of all increments that may have taken effect.
        var requested = 0
        /// Each confirmed increment has a range of numbers to itself. This maps its end to its start.
        var ranges = OrderedMap<Int, Int>()
    }

    package var pendingRequests: [OperationID: PendingRequest] = [:]
    private var counters: [String: Counter] = [:]

    package init() {}

    package mutating func onRequest(_ request: ServiceMessage, at now: Instant) -> PendingRequest? {
        guard case .increment(let amount, _, _)? = request.command(to: Cache.self),
            request.key.hasSuffix(Self.suffix)
        else { return nil }
        counters[request.key, default: Counter()].requested += amount
        let known = counters[request.key]?.ranges.last?.key ?? 0
        return PendingRequest(key: request.key, amount: amount, known: known)
    }

    package mutating func onAnswer(
        _ answer: ServiceMessage?, to pending: PendingRequest, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        guard let answer else {
            counters[pending.key]?.requested -= pending.amount
            return
        }
        guard case .incremented(let sum, _, nil)? = answer.answer(of: Cache.self),
            let requested = counters[pending.key]?.requested
        else { throw Violation(Self.name, "an increment is answered with \(answer)") }
        exercised += 1
        let start = sum - pending.amount
        var following = counters[pending.key]?.ranges.elements(from: start + 1)
        try Self.require(
            start >= pending.known && following?.next()?.value ?? sum >= sum,
            "\(pending.key) went from \(start) to \(sum), which loses another increment")
        try Self.require(
            sum <= requested, "\(pending.key) is \(sum), and all increments add up to \(requested)")
        following = nil
        counters[pending.key]?.ranges[sum] = start
    }
}
