/// A node applies what is committed without delay, logs what operators must know of it, and takes a
/// snapshot exactly when its log has grown enough (decision 0006), or when a purge needs one.
struct SnapshotModel: StepModel {
    static let name = UpkeepModel.name

    /// The size of the entries applied since the last snapshot.
    private var logBytes = 0
    private var lastSize: Int
    /// A snapshot above the first index is allowed, and one above the second is required.
    private var purge: (first: LogIndex, last: LogIndex)?

    /// The longest pause between two parts of a snapshot.
    private static let pause = Interval.milliseconds(1)

    init(lastSize: Int) { self.lastSize = lastSize }

    /// The other models must have seen the step.
    mutating func stepped(
        _ step: NodeStep, _ raft: RaftModel, _ storage: StorageModel
    ) throws(Violation) {
        let (node, isSaving) = (step.node, !raft.saving.isEmpty)
        if case .storage(.segmentClosed) = step.event, let index = raft.files?.purgeThrough {
            purge = (purge?.first ?? index, index)
        }
        let isRestoring = !node.pointee.core.restoration.isEmpty
        if step.didApply { try checkApplied(step) }
        if step.applied < node.pointee.core.raft.commitIndex, !isRestoring {
            let isEvicted = node.pointee.core.raft.log.entry(at: step.applied.next)?.isEvicted
            try require(
                step.deadline <= step.now || storage.isThrottled
                    || isEvicted == true && storage.isReading,
                "does not apply its committed entries")
        }
        let threshold = max(node.pointee.core.configuration.limits.snapshotLogBytes, lastSize)
        if isSaving {
            for case .note(.snapshotTaken(let point, let bytes)) in step.effects {
                return try checkTaken(point, bytes, threshold, step)
            }
        }
        let isPurgeDue =
            purge.map { step.applied > max($0.last, raft.snapshot?.point.index ?? .zero) } ?? false
        if isRestoring || node.withNode({ $0.core.isTakingSnapshot }) {
            try require(
                step.deadline <= step.now + Self.pause || storage.isCongested,
                "does not continue its snapshot")
        } else if logBytes >= threshold || isPurgeDue, !isSaving {
            // An encoded snapshot waits until the log is durable through its index.
            let index = node.pointee.core.encodedSnapshot?.point.index ?? .zero
            try require(
                index > node.pointee.core.raft.durableIndex,
                "takes no snapshot after \(logBytes) bytes of log")
        }
    }

    private mutating func checkTaken(
        _ point: SnapshotPoint, _ bytes: Int, _ threshold: Int, _ step: NodeStep
    ) throws(Violation) {
        let later = step.entries(after: point.index).reduce(0) { $0 + $1.size }
        try require(
            logBytes - later >= threshold || purge.map { point.index > $0.first } == true,
            "takes a snapshot after \(logBytes - later) of \(threshold) bytes of log")
        let isSaved = step.effects.contains {
            guard case .saveSnapshot(let snapshot, _) = $0 else { return false }
            return snapshot.point == point && snapshot.size == bytes
        }
        try require(isSaved, "logs a snapshot that it does not save")
        (logBytes, lastSize) = (later, bytes)
        if let last = purge?.last { purge = point.index > last ? nil : (last, last) }
    }

    private mutating func checkApplied(_ step: NodeStep) throws(Violation) {
        var (memberships, versions, budget, lastCost) = (0, 0, 0, 0)
        if let installed = step.installedSnapshot {
            try require(
                step.node.pointee.core.raft.snapshot?.size == installed.bytes,
                "logs the wrong size of a snapshot")
            (logBytes, lastSize, memberships) = (0, installed.bytes, 1)
        }
        for entry in step.appliedEntries {
            logBytes += entry.size
            if entry.kind == .membership { memberships += 1 }
            if entry.kind == .clusterVersion { versions += 1 }
            lastCost = 1 + entry.payload.count / 512
            budget += lastCost
        }
        try require(
            budget - lastCost < step.node.pointee.core.configuration.limits.applyBatch,
            "applies too many entries in one step")
        for position in step.effects.indices {
            switch step.effects[position] {
            case .note(.membersChanged(let voters, let learners)):
                memberships -= 1
                try require(
                    memberships > 0 || voters + learners == step.members.map(\.id),
                    "logs the wrong members")
            case .note(.clusterVersion(let version)):
                versions -= 1
                try require(
                    versions > 0 || version == step.node.pointee.core.state.clusterVersion,
                    "logs the wrong cluster version")
            default: break
            }
        }
        try require(
            memberships == 0 && versions == 0, "does not log each membership and version once")
        let version = step.node.pointee.core.state.clusterVersion
        try require(
            versions == 0 && version <= step.node.pointee.core.configuration.versions.upperBound,
            "keeps running in a cluster of version \(version)")
    }
}

extension NodeStep {
    /// The leader's snapshot that has replaced the state in this step.
    var installedSnapshot: (point: SnapshotPoint, bytes: Int)? {
        for position in effects.indices {
            if case .note(.snapshotInstalled(let point, let bytes)) = effects[position] {
                return (point, bytes)
            }
        }
        return nil
    }

    /// Iterates over a part of a log without copying it.
    struct Entries: Sequence, IteratorProtocol {
        let log: RaftLog
        var index: LogIndex
        let last: LogIndex

        mutating func next() -> Entry? {
            guard index < last else { return nil }
            index = index.next
            return log.entry(at: index)
        }
    }

    /// The applied entries after `index`.
    func entries(after index: LogIndex) -> Entries {
        Entries(log: node.pointee.core.raft.log, index: index, last: applied)
    }

    /// The entries that this step has applied.
    var appliedEntries: Entries { entries(after: installedSnapshot?.point.index ?? appliedBefore) }
}
