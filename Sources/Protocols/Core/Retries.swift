/// What is asked for again and again until it is done, in the order in which that is due.
///
/// The cost does not grow with how many wait: those that are not due are not looked at.
struct Retries: Equatable, Sendable {
    private struct Attempt: Equatable, Sendable {
        let number: UInt64
        let at: Instant
    }

    /// To be asked for as soon as can be, ascending.
    private var due = OrderedMap<UInt64, Nothing>()
    /// Attempts in order of time. Those that are done, or were made again, are skipped when it is
    /// their turn.
    private var attempts: [Attempt] = []
    /// Attempts before this one are gone already.
    private var head = 0

    mutating func add(_ number: UInt64) { due[number] = Nothing() }
    mutating func remove(_ number: UInt64) { due.removeValue(forKey: number) }

    mutating func attempted(_ number: UInt64, at now: Instant) {
        due.removeValue(forKey: number)
        attempts.append(Attempt(number: number, at: now))
    }

    /// The numbers that are due, with those whose last attempt was at `before` or earlier and is
    /// still `isOpen`.
    mutating func take(
        before: Instant, where isOpen: (_ number: UInt64, _ at: Instant) -> Bool
    ) -> [UInt64] {
        while head < attempts.count, attempts[head].at <= before {
            let attempt = attempts[head]
            head += 1
            if isOpen(attempt.number, attempt.at) { due[attempt.number] = Nothing() }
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
