/// One thing that can happen in a search, packed into 32 bits: kind, member and an argument.
struct ActionCode: Equatable, Sendable {
    enum Kind: UInt32, Sendable {
        /// A message arrives and is gone from the network.
        case deliver
        /// The same, after so long a time that the member had given up hope of its leader.
        case deliverLate
        /// A copy of a message arrives; the message stays in flight.
        case duplicate
        /// A message is lost.
        case drop
        /// The member's time comes: an election, or, for a leader, the loss of its quorum.
        case timeout
        /// A leader says that it is alive.
        case heartbeat
        /// The oldest write under way becomes durable.
        case persist
        /// The snapshot under way becomes durable.
        case saveSnapshot
        /// A client hands the leader a command.
        case propose
        /// The member snapshots its state.
        case takeSnapshot
        /// The member stops without warning, and starts again from its disk.
        case crash
        /// The member is silent for so long that it has given up hope of its leader.
        case wait

        /// True for what happens to one message in flight, whose number is the argument.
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
    ///   - member: the member's place, from 0.
    ///   - argument: a message's number; how much of the disk survives; the command's number.
    init(_ kind: Kind, _ member: Int, _ argument: UInt32 = 0) {
        bits = kind.rawValue << 28 | UInt32(member) << 24 | argument
    }

    init(bits: UInt32) { self.bits = bits }

    var kind: Kind { Kind(rawValue: bits >> 28)! }
    var member: Int { Int(bits >> 24 & 15) }
    var argument: UInt32 { bits & 0xFF_FFFF }

    /// The greatest argument.
    static let largestArgument: UInt32 = 0xFF_FFFF
}

/// A message on its way.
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
