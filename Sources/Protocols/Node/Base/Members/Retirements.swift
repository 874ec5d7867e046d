/// A voter's progress in making sure that none of its data depends on a retiring member.
public struct RetirementReport: Wire {
    package let leaver: NodeID
    /// How many blocks and pieces of images it has read so far; nil once it has verified them all.
    package let verifiedCount: UInt64?
    /// About how many blocks and pieces it lacks that the leaver may have.
    package let awaitedCount: UInt64

    package init(leaver: NodeID, verifiedCount: UInt64?, awaitedCount: UInt64) {
        self.leaver = leaver
        self.verifiedCount = verifiedCount
        self.awaitedCount = awaitedCount
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: leaver, verifiedCount, awaitedCount)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// Follows the members that are *retiring*: learners that are marked for removal, and remain sources
/// for repairs (docs/internals/Design.md#membership).
///
/// ```
/// 1 2 3 ──► 1 2, learner 3 ──► 1 and 2 verify their copies, and fetch what 3 has ──► 1 2
/// ```
///
/// None of this is stored. A voter that restarts verifies again, and each repeats its reports, so
/// that a new leader gets them too.
///
/// The cluster does this, and not `parley cluster remove`, so that it also covers the HTTP route
/// and outlasts an interrupted command. A voter that is down can supply nothing, so it is dropped
/// at once, unless the leader knows of data that only it may have.
package struct Retirements: Equatable, Sendable {
    private enum Verification: Equatable, Sendable {
        /// It must begin after the member has retired, so an earlier one does not count.
        case due
        case running
        case done
    }

    package private(set) var leavers: [NodeID] = []
    private var verification = Verification.done
    /// The latest reports to this node, by leaver and voter.
    private var reports = SortedMap<Pair<NodeID, NodeID>, RetirementReport>()

    package var isVerified: Bool { verification == .done }

    /// Call it periodically, with the members that are retiring now.
    package mutating func update(leavers current: [NodeID]) {
        if !current.allSatisfy(leavers.contains) { verification = .due }
        if current.isEmpty { verification = .done }
        leavers = current
        for (key, _) in reports where !current.contains(key.first) { reports[key] = nil }
    }

    /// Call it while the node verifies nothing. Returns true if it must begin to.
    ///
    /// - Parameter wasExhaustive: The last verification has recorded all the damage that it found.
    package mutating func beginVerification(wasExhaustive: Bool) -> Bool {
        if verification == .running { verification = wasExhaustive ? .done : .due }
        guard verification == .due else { return false }
        verification = .running
        return true
    }

    package mutating func record(_ report: RetirementReport, from voter: NodeID) {
        if leavers.contains(report.leaver) { reports[Pair(report.leaver, voter)] = report }
    }

    /// Nil once these voters have verified their copies, and need nothing that the leaver may have.
    func obstacle(toRemoving leaver: NodeID, voters: [NodeID]) -> MemberObstacle? {
        for voter in voters {
            guard let report = reports[Pair(leaver, voter)] else {
                return .verification(leaver: leaver, member: voter, count: 0)
            }
            if let count = report.verifiedCount {
                return .verification(leaver: leaver, member: voter, count: Int(clamping: count))
            }
            if report.awaitedCount > 0 {
                let count = Int(clamping: report.awaitedCount)
                return .repairs(leaver: leaver, member: voter, count: count)
            }
        }
        return nil
    }
}
