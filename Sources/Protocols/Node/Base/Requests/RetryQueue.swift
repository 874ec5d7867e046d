/// Schedules requests that are retried until they complete.
///
/// The cost does not grow with the number of requests, because those not yet due are never
/// examined.
struct RetryQueue: Equatable, Sendable {
    private struct Attempt: Equatable, Sendable {
        let number: UInt64
        let at: Instant
    }

    /// Requests to send as soon as possible, ascending.
    private var due = OrderedMap<UInt64, Nothing>()
    /// Attempts in time order. Those that completed or were superseded are skipped when they come
    /// due.
    private var attempts: [Attempt] = []
    /// The index of the first live attempt.
    private var head = 0

    mutating func add(_ number: UInt64) { due[number] = Nothing() }
    mutating func remove(_ number: UInt64) { if !due.isEmpty { due.removeValue(forKey: number) } }

    mutating func attempted(_ number: UInt64, at now: Instant) {
        remove(number)
        attempts.append(Attempt(number: number, at: now))
    }

    /// True if `takeDue` will return a request whose last attempt was at `time`. Takes linear time.
    func willRetry(_ number: UInt64, attemptedAt time: Instant?) -> Bool {
        due.contains(number)
            || attempts[head...].reversed().contains { $0.number == number && $0.at == time }
    }

    /// The numbers that are due, including those whose last attempt was at or before `before` and
    /// is still pending.
    mutating func takeDue(
        before: Instant, where isPending: (_ number: UInt64, _ at: Instant) -> Bool
    ) -> [UInt64] {
        while head < attempts.count, attempts[head].at <= before {
            let attempt = attempts[head]
            head += 1
            if isPending(attempt.number, attempt.at) { due[attempt.number] = Nothing() }
        }
        if head == attempts.count {
            attempts.removeAll(keepingCapacity: true)
            head = 0
        } else if head >= 64, head * 2 >= attempts.count {
            attempts.removeFirst(head)
            head = 0
        }
        return due.map(\.key)
    }
}

extension RetryQueue {
    /// `attempts` may still have requests that have ended.
    func checkInvariants(_ check: inout Invariants, isPending: (UInt64) -> Bool) {
        for (number, _) in due { check("an ended request is not due", isPending(number)) }
    }
}
