/// The checkers that follow one node and its data directory. A directory that the operator replaces
/// gets new ones.
package struct HostCheckers: Sendable {
    package var directory = DirectoryChecker()
    package var logTail = LogTailChecker()
    package var compaction = CompactionChecker()
    package var blocks = BlockChecker()
    package var space = DiskSpaceChecker()
    package var verification = VerificationChecker()
    package var erasure = ErasureChecker()
    package var lease = LeaseChecker()
    /// What the node may postpone, but must finish once the faults have stopped, as of the last
    /// inspection.
    package var chores: [RemainingWork] = []
    private var nextInspection: Int64 = 0

    package init() {}

    /// True at most once in a period.
    package mutating func isInspectionDue(at now: Int64, period: Interval) -> Bool {
        guard now >= nextInspection else { return false }
        nextInspection = now + period.nanoseconds
        return true
    }

    /// Forgets what was true only of the last process.
    package mutating func forgetProcess() {
        directory.forgetProcess()
        compaction = CompactionChecker()
        blocks.forgetProcess()
        space.forgetProcess()
        verification = VerificationChecker()
        erasure = ErasureChecker()
        chores = []
        nextInspection = 0
    }
}
