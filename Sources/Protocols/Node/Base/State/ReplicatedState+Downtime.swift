// Counts the time in which cluster time stood still (docs/internals/Design.md#time).

// Changes `services.downtime` and `clockOrigins`, and has the services hide or expire what has
// ended by calendar time.
extension ReplicatedState {
    /// Keeps calendar time far from an overflow, whatever the clocks do.
    private static let maxDowntime = Interval.seconds(100 * 366 * 24 * 3_600)

    /// The stamp plus all downtime that was counted. It is the clock of whatever shows users the
    /// date of its end; see `Service.countsDowntime`.
    public var calendarTime: ClusterTime { stamp + services.downtime }

    /// Applies a no-op: the first entry of a leader, or one after a pause. Reads wait for both, so
    /// what has ended meanwhile must end here.
    mutating func applyNoop(_ payload: [UInt8], _ entry: inout AppliedEntry) {
        guard entry.version.supports(.downtime) else { return }
        if let election = try? ElectionClocks(decoding: payload) { countDowntime(election) }
        entry.downtime = services.downtime
        hideEndedItems()
        guard let expiry = nextCalendarExpiry, expiry <= stamp else { return }
        services.expire(&entry, onlyByCalendar: true)
    }

    /// Advances calendar time to the latest time that the clocks of a majority have reached.
    private mutating func countDowntime(_ election: ElectionClocks) {
        let times = clockOrigins.times(impliedBy: election, of: members)
        func lead(of time: Int64?) -> Int64 {
            max(0, (time ?? 0) - (calendarTime - .zero).milliseconds)
        }
        let agreed = lead(of: times.dropFirst(members.count / 2).first)
        let room = (Self.maxDowntime - services.downtime).milliseconds
        services.downtime = services.downtime + .milliseconds(min(agreed, room))
        // The fastest clock may be right. A later election must not count the rest then, against
        // values that were written in between.
        let rest = lead(of: times.first)
        clockOrigins.postpone(byMilliseconds: rest)
    }

    /// An origin from an earlier term may contradict what an election has counted since.
    mutating func recordClock(_ origin: WallTime, measuredIn term: Term, _ entry: AppliedEntry) {
        guard entry.version.supports(.downtime), term == applied.term,
            let node = sessions.table.read(entry.ticket.session, { $0.node }) ?? nil
        else { return }
        clockOrigins.record(origin, of: node)
        clockOrigins.keep(members + learners)
    }

    /// Call this whenever calendar time has advanced; see `Service.hide(endedBy:)`.
    @inline(__always)
    mutating func hideEndedItems() {
        guard let expiry = services.nextCalendarExpiry, expiry <= calendarTime,
            effectiveVersion.supports(.downtime)
        else { return }
        services.hide(endedBy: calendarTime)
    }

    func writeDowntime(to stream: inout ByteWriter) {
        guard clusterVersion.supports(.downtime) else { return }
        stream.write(fields: services.downtime, clockOrigins)
    }

    mutating func readDowntime(from stream: inout ByteReader) throws(DecodeError) {
        guard clusterVersion.supports(.downtime) else { return }
        services.downtime = try stream.read()
        guard (.zero...Self.maxDowntime).contains(services.downtime) else { throw .malformed }
        clockOrigins = try stream.read()
    }
}
