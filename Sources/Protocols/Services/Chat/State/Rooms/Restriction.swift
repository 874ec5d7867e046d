/// What a moderator has imposed on a user in one public room.
///
/// It is checked when a command is applied, so it also stops one that was in flight. It is no role,
/// because a role ends when its user leaves the list. A new restriction is added to the user's
/// others, because a moderator may not know of them.
///
/// A restricted moderator cannot post, but can still read and moderate. Otherwise anybody who can
/// ban the operator's name could block an export or an erasure.
public enum Restriction: UInt8, WireCase, CaseIterable {
    /// The user may do only what a `reader` of a private room may.
    case muted = 1
    /// The user cannot use the room, and is neither a member nor a subscriber.
    case banned = 2

    public var name: String { self == .muted ? "muted" : "banned" }

    var failure: RoomFailure { self == .muted ? .muted : .banned }
}

/// What a moderator says about a new restriction.
public struct RestrictionTerms: Wire {
    /// Nil for a restriction that stays until it is lifted.
    public var duration: Interval?
    public var reason: String

    public static let durations = Interval.milliseconds(1)...Interval.seconds(3_660 * 24 * 3_600)
    public static let maxReasonBytes = 500

    public init(duration: Interval? = nil, reason: String = "") {
        self.duration = duration
        self.reason = reason
    }

    var isEmpty: Bool { duration == nil && reason.isEmpty }

    /// The first invalid field and what is wrong with it.
    var fault: String? {
        if let duration, !Self.durations.contains(duration) {
            return "duration must be between a millisecond and ten years"
        }
        if reason.utf8.count > Self.maxReasonBytes {
            return "reason is longer than \(Self.maxReasonBytes) bytes"
        }
        return TextRules.isDescription(reason) ? nil : "reason has a control character"
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: duration, reason) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(duration: try reader.read(), reason: try reader.read())
    }
}

/// What the restricted user may know. The times are for display only.
public struct RestrictionDetails: Wire {
    public var at: WallTime
    public var until: WallTime?
    /// May be empty.
    public var reason: String

    public init(at: WallTime, until: WallTime?, reason: String) {
        self.at = at
        self.until = until
        self.reason = reason
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: at, until, reason) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// One mute or ban, as moderators see it. One from before cluster version 28 has only `restriction`.
public struct RestrictionRecord: Wire {
    public var restriction: Restriction
    public var imposedBy: String?
    public var details: RestrictionDetails?
    /// A calendar time; nil if it stays until it is lifted.
    public var end: ClusterTime?

    public init(_ restriction: Restriction) { self.restriction = restriction }

    init(
        _ restriction: Restriction, _ terms: RestrictionTerms, by moderator: String, at: WallTime,
        stamp: ClusterTime
    ) {
        self.restriction = restriction
        imposedBy = moderator
        let until = terms.duration.map {
            WallTime(milliseconds: at.milliseconds &+ $0.milliseconds)
        }
        details = RestrictionDetails(at: at, until: until, reason: terms.reason)
        end = terms.duration.map { stamp + $0 }
    }

    /// True if the other one adds nothing, because this is at least as strict for at least as long.
    func covers(_ other: RestrictionRecord) -> Bool {
        guard restriction == .banned || other.restriction == .muted else { return false }
        guard let end else { return true }
        return other.end.map { $0 <= end } ?? false
    }

    /// True if both are the same restriction without an end, whatever their reasons.
    fileprivate func isSameWithoutEnd(as other: RestrictionRecord) -> Bool {
        end == nil && other.end == nil && restriction == other.restriction
    }

    fileprivate var reason: TextKey? { details.map { TextKey($0.reason) } }

    /// Estimated memory use, including the entry in the index of ends.
    var byteCount: Int {
        192 + (imposedBy?.utf8.count ?? 0) + (details?.reason.utf8.count ?? 0)
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: restriction, imposedBy, details, end)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        restriction = try reader.read()
        imposedBy = try reader.read()
        details = try reader.read()
        end = try reader.read()
    }
}

extension [RestrictionRecord] {
    /// A user's records with one more; nil if that changes nothing.
    ///
    /// A restriction without an end can be given another reason. Any other repetition must not hide
    /// who was first.
    func adding(_ new: RestrictionRecord) -> Self? {
        let correctsReason =
            new.reason != TextKey("")
            && contains { $0.isSameWithoutEnd(as: new) && $0.reason != new.reason }
        guard correctsReason || !contains(where: { $0.covers(new) }) else { return nil }
        let kept = filter { !new.covers($0) }
        return new.restriction == .banned ? [new] + kept : kept + [new]
    }

    /// The same for a restriction without an end before `ClusterFeature.addedRestrictions`.
    func replaced(by new: RestrictionRecord) -> Self? {
        let isRepeated =
            count == 1 && self[0].isSameWithoutEnd(as: new) && self[0].reason == new.reason
        return isRepeated ? nil : [new]
    }
}

/// The records of the restrictions in one room.
struct RestrictionRecords: Equatable, Sendable {
    /// The restriction in force comes first. If that is a ban, a mute that outlasts it may follow.
    private(set) var byUser = OrderedMap<TextKey, [RestrictionRecord]>()
    /// The ends of the restrictions in force.
    private(set) var ends = OrderedMap<Pair<ClusterTime, TextKey>, Nothing>()
    private(set) var byteCount = 0

    /// Returns by how many bytes the records have grown.
    mutating func set(_ records: [RestrictionRecord], of user: TextKey) -> Int {
        let old = byUser[user] ?? []
        if let end = old.first?.end { ends[Pair(end, user)] = nil }
        byUser[user] = records.isEmpty ? nil : records
        if let end = records.first?.end { ends[Pair(end, user)] = Nothing() }
        let growth = Self.byteCount(of: records, user) - Self.byteCount(of: old, user)
        byteCount += growth
        return growth
    }

    mutating func shrinkBlocks(to length: Int) {
        byUser.shrinkBlocks(to: length)
        ends.shrinkBlocks(to: length)
    }

    static func byteCount(of records: [RestrictionRecord], _ user: TextKey) -> Int {
        records.reduce(0) { $0 + $1.byteCount + user.text.utf8.count }
    }

    static func isValid(_ records: [RestrictionRecord]) -> Bool {
        records.count == 1
            || records.count == 2 && records[0].restriction == .banned
                && records[1].restriction == .muted && !records[0].covers(records[1])
    }
}
