/// What a member's wall clock has shown, or would have.
package struct MemberClock: Wire {
    package let member: NodeID
    package let time: WallTime

    package init(_ member: NodeID, _ time: WallTime) {
        self.member = member
        self.time = time
    }

    package func write(to writer: inout ByteWriter) { writer.write(fields: member, time) }
    package init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// The clocks that a new leader knows of at its election. They are the payload of its first entry,
/// which every read and every command of its term follows.
package struct ElectionClocks: Wire {
    package let clocks: SortedMap<NodeID, WallTime>

    /// Under cluster version 1, a no-op that starts with 1 sets the history limits.
    private static let format: UInt8 = 2

    package init(_ clocks: SortedMap<NodeID, WallTime>) { self.clocks = clocks }

    package func write(to writer: inout ByteWriter) {
        writer.write(kind: Self.format, clocks.map { MemberClock($0.key, $0.value) })
    }

    package init(from reader: inout ByteReader) throws(DecodeError) {
        guard try reader.byte() == Self.format else { throw .malformed }
        clocks = try reader.clocks()
    }
}

/// Relates each member's wall clock to *calendar time*, which is cluster time plus downtime.
///
/// A member's origin is what its clock would have shown at calendar time zero. So each clock is
/// compared only with itself, and one that is always an hour ahead measures as well as the others.
///
/// ```
///            origin    at the election    implies
/// node 1     10:00     12:30              2:30
/// node 2     11:00     13:30              2:30     ◄── what a majority has reached
/// node 3     10:00     19:30              9:30
/// ```
///
/// An origin that is too late only makes things end late, so every doubt moves it forward.
///
/// A leader's first entry has the clocks of its voters and not the result, because a new leader may
/// not have applied its log yet. All reads and commands of the term follow that entry, so nothing
/// is written before the downtime is counted. For the same reason, a clock that arrives after the
/// election is ignored. A periodic entry with the time would keep an idle cluster writing.
package struct ClockOrigins: Equatable, Sendable {
    package private(set) var origins = SortedMap<NodeID, WallTime>()

    /// No clock that is plausible has an origin outside this range.
    private static let range: ClosedRange<Int64> = -(1 << 44)...(1 << 44)

    mutating func record(_ origin: WallTime, of member: NodeID) {
        if Self.range.contains(origin.milliseconds) { origins[member] = origin }
    }

    mutating func keep(_ members: [Member]) {
        for id in origins.keys where !members.contains(where: { $0.id == id }) { origins[id] = nil }
    }

    /// The calendar times, in milliseconds, that the voters' clocks imply, latest first.
    func times(impliedBy election: ElectionClocks, of voters: [Member]) -> [Int64] {
        let times = voters.compactMap { voter -> Int64? in
            guard let time = election.clocks[voter.id], time.isPlausible,
                let origin = origins[voter.id]
            else { return nil }
            return time.milliseconds - origin.milliseconds
        }
        return times.sorted(by: >)
    }

    /// Makes all clocks imply less, until their members record them again.
    mutating func postpone(byMilliseconds delay: Int64) {
        for (member, origin) in origins {
            let later = min(origin.milliseconds + delay, Self.range.upperBound)
            origins[member] = WallTime(milliseconds: later)
        }
    }

    /// The origins for the founders of a restored cluster. They may be other machines, so each gets
    /// the earliest origin that a majority of the former voters does not exceed.
    func inherited(by founders: [NodeID], from voters: [Member]) -> ClockOrigins {
        let known = voters.compactMap { origins[$0.id] }.sorted()
        var result = ClockOrigins()
        guard let origin = known.prefix(voters.count / 2 + 1).last else { return result }
        for founder in founders { result.origins[founder] = origin }
        return result
    }
}

extension ClockOrigins: Wire {
    package func write(to writer: inout ByteWriter) {
        writer.write(fields: origins.map { MemberClock($0.key, $0.value) })
    }

    package init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(origins: try reader.clocks())
        guard origins.values.allSatisfy({ Self.range.contains($0.milliseconds) }) else {
            throw .malformed
        }
    }
}

extension ByteReader {
    /// Reads clocks in the ascending order of their members.
    fileprivate mutating func clocks() throws(DecodeError) -> SortedMap<NodeID, WallTime> {
        let list: [MemberClock] = try values(limit: 2 * MembershipPayload.memberLimit)
        var clocks = SortedMap<NodeID, WallTime>()
        for clock in list { clocks[clock.member] = clock.time }
        guard clocks.keys == list.map(\.member) else { throw .malformed }
        return clocks
    }
}

extension WallTime {
    /// False for a clock that was never set, or is otherwise certainly wrong.
    var isPlausible: Bool { Numbering.plausibleTimes.contains(milliseconds) }

    /// The origin of a clock that shows this at a calendar time; see `ClockOrigins`.
    func origin(at time: ClusterTime) -> WallTime {
        WallTime(milliseconds: milliseconds - (time - .zero).milliseconds)
    }
}
