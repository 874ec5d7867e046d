/// One action of a search, packed into 32 bits: kind, member and argument.
struct ActionCode: Equatable, Sendable {
    enum Kind: UInt32, Sendable {
        /// A message is delivered and leaves the network.
        case deliver
        /// Like `deliver`, after so long a silence that the member no longer trusts its leader.
        case deliverLate
        /// A copy of a message arrives; the message stays in flight.
        case duplicate
        /// A message is lost.
        case drop
        /// The election timer fires or, on a leader, the quorum check.
        case timeout
        /// A leader's heartbeat timer fires.
        case heartbeat
        /// The oldest pending write becomes durable.
        case persist
        /// The pending snapshot becomes durable.
        case saveSnapshot
        /// A client submits a command to the leader.
        case propose
        /// The member snapshots its state.
        case takeSnapshot
        /// The member crashes and restarts from its disk.
        case crash
        /// So much time passes that the member no longer trusts its leader.
        case wait

        /// True for actions on a message in flight. The argument is then the message's number.
        var hasMessage: Bool {
            switch self {
            case .deliver, .deliverLate, .duplicate, .drop: true
            case .timeout, .heartbeat, .persist, .saveSnapshot, .propose, .takeSnapshot, .crash,
                .wait:
                false
            }
        }
    }

    var bits: UInt32

    /// - Parameters:
    ///   - member: the member's index, from 0.
    ///   - argument: a message's number, the writes that survive a crash, or a command's number.
    init(_ kind: Kind, _ member: Int, _ argument: UInt32 = 0) {
        bits = kind.rawValue << 28 | UInt32(member) << 24 | argument
    }

    init(bits: UInt32) { self.bits = bits }

    var kind: Kind { Kind(rawValue: bits >> 28)! }
    var member: Int { Int(bits >> 24 & 15) }
    var argument: UInt32 { bits & 0xFF_FFFF }

    static let maxArgument: UInt32 = 0xFF_FFFF
}

/// A message in flight.
struct Packet: Equatable, Sendable {
    var sender: NodeID
    var recipient: NodeID
    var message: RaftMessage

    func abstractDigest(names: [UInt32]) -> UInt64 {
        var digest = Digest(0x6D65_7373_6167_6521)
        digest.combine(UInt64(names[Int(sender.rawValue)]))
        digest.combine(UInt64(names[Int(recipient.rawValue)]))
        message.abstractDigest(into: &digest)
        return digest.value
    }
}

extension Packet {
    /// Index and term of an entry, as in `3@2`.
    static func text(of point: SnapshotPoint) -> String {
        "\(point.index.rawValue)@\(point.term.rawValue)"
    }
}
