/// The content of a `membership` entry: the members of the cluster, and the version that the founders
/// speak.
public struct MembershipPayload: Equatable, Sendable {
    /// The voting members, ascending by id; not empty.
    public var members: [Member]
    /// The members that get the log and do not vote yet; none of them is a founder.
    public var learners: [Member] = []
    /// The version of the cluster.
    public var clusterVersion: UInt32

    /// The most members one entry may name.
    public static let memberLimit = 255

    /// Makes a content; the members must ascend by id.
    public init(members: [Member], clusterVersion: UInt32) {
        self.members = members
        self.clusterVersion = clusterVersion
    }

    /// The binary form.
    public func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 16 + members.count * 12)
        writer.write(kind: 1, clusterVersion, members)
        if !learners.isEmpty { writer.write(fields: learners) }
        return writer.bytes
    }

    /// Reads the binary form; throws on anything that `encoded` does not write.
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
