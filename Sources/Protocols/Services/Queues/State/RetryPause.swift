/// How often a job is tried, and how long it pauses between two attempts.
/// Only constants and calculations; no queue changes.
extension Queues {
    /// With the default pauses, these attempts take about ten hours.
    public static let defaultAttempts = 25
    /// In a command, stands for the default. Unlike a number, it lets a node propose the same bytes
    /// as the members of an older release, whose default differs.
    public static let unspecifiedAttempts = -1
    /// The longest first pause of a job without a backoff of its own.
    static let defaultBackoff = Interval.seconds(1)

    /// The number that the `attempts` of a command stand for.
    @inline(__always)
    static func resolved(attempts: Int) -> Int {
        attempts == unspecifiedAttempts ? defaultAttempts : attempts
    }
}

extension JobOptions {
    /// Stored for a backoff of zero, because zero has always meant that the job has none.
    private static var zeroBackoff: Interval { Interval(nanoseconds: 1) }

    /// The backoff as clients set and see it: nil for the default pauses, and zero for no pause.
    @inline(__always) public var ownBackoff: Interval? {
        get { backoff == .zero ? nil : backoff == Self.zeroBackoff ? .zero : backoff }
        set { backoff = newValue == .zero ? Self.zeroBackoff : newValue ?? .zero }
    }

    /// The pause after a failed attempt of a job, which is counted from 1.
    ///
    /// When a job kills its worker, the leases of all jobs of that worker expire together. With
    /// equal pauses they would meet again at each attempt, until all are dead letters. So a pause
    /// after an expired lease has jitter even if the job has its own backoff.
    func pause(
        afterAttempt attempt: Int, of job: UInt64, _ reason: FailedDelivery.Reason,
        _ entry: borrowing AppliedEntry
    ) -> Interval {
        guard entry.version.supports(.retryPauses) else {
            return Self.doubled(backoff, attempt: attempt)
        }
        let own = ownBackoff
        let pause = Self.doubled(own ?? Queues.defaultBackoff, attempt: attempt)
        let jitter = Self.jitter(upTo: pause / 2, job: job, attempt: attempt)
        // The default never exceeds an hour, and a job never pauses less than its sender asked for.
        guard own != nil else { return pause - jitter }
        return reason == .expired ? pause + jitter : pause
    }

    private static func doubled(_ backoff: Interval, attempt: Int) -> Interval {
        var pause = backoff
        var doublings = attempt - 1
        while doublings > 0, pause > .zero, pause < Queues.maxBackoff {
            pause = min(pause * 2, Queues.maxBackoff)
            doublings -= 1
        }
        return pause
    }

    /// Whole milliseconds that follow from the arguments alone, so that all nodes agree.
    private static func jitter(upTo limit: Interval, job: UInt64, attempt: Int) -> Interval {
        // Attempts are below 1,024, so each attempt of each job has a seed of its own.
        var prng = Prng(seed: job &* 1_024 &+ UInt64(attempt))
        return .milliseconds(Int64(prng.below(UInt64(limit.milliseconds) + 1)))
    }
}
