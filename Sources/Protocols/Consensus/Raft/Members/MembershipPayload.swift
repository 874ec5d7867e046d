/// The payload of a `membership` entry: the cluster's members, and the cluster version that its
/// founders support.
public struct MembershipPayload: Equatable, Sendable {
    /// The voters, sorted by ID. Never empty.
    public var members: [Member]
    /// The members that receive the log but do not vote yet. Founders are never learners.
    public var learners: [Member] = []
    public var clusterVersion: UInt32

    /// The maximum number of voters, and of learners, in one entry.
    public static let memberLimit = 255

    /// `members` must be sorted by ID.
    public init(members: [Member], clusterVersion: UInt32) {
        self.members = members
        self.clusterVersion = clusterVersion
    }

    public func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 16 + members.count * 12)
        writer.write(kind: 1, clusterVersion, members)
        if !learners.isEmpty { writer.write(fields: learners) }
        return writer.bytes
    }

    /// Throws on any input that `encoded` could not have produced.
    public init(decoding bytes: [UInt8]) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.byte() == 1 else { throw .malformed }
        clusterVersion = try reader.read()
        members = try reader.ascending(limit: MembershipPayload.memberLimit)
        guard !members.isEmpty else { throw .malformed }
        if !reader.isAtEnd {
            learners = try reader.ascending(limit: MembershipPayload.memberLimit)
            guard !learners.isEmpty else { throw .malformed }
        }
        try reader.finish()
    }
}
