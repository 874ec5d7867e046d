/// The clock of all simulated clients. Until the faults stop it runs `Load.pace` times as fast as
/// virtual time, which shortens every pause, backoff and timeout of every client alike.
struct ClientClock: Sendable {
    private let pace: Int64
    /// The virtual time from which it runs at normal speed.
    private let end: Int64

    init(_ options: Options) {
        pace = options.load.pace
        end = max(options.duration - options.settling, .zero).nanoseconds
    }

    func reading(at time: Int64) -> Instant {
        Instant(nanoseconds: time + min(time, end) * (pace - 1))
    }

    /// The first virtual time at which the clock shows at least this.
    func time(of reading: Instant) -> Int64 {
        reading.nanoseconds < end * pace
            ? (reading.nanoseconds + pace - 1) / pace : reading.nanoseconds - end * (pace - 1)
    }
}
