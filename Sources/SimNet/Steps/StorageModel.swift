/// What a node does besides Raft if old entries and snapshots are only on disk: it reads the entries
/// that it must apply, writes its snapshots with flow control, and purges erased messages
/// (decision 0006).
struct StorageModel: StepModel {
    static let name = UpkeepModel.name

    /// A local snapshot that is being written.
    private struct Draft: Sendable {
        /// How much may be applied before anything is written.
        let room: Int
        var applied = 0
        var written = 0

        var allowance: Int { room + written / 2 }
    }

    private let limits: NodeLimits
    private(set) var isReading = false
    private var draft: Draft?
    private var writingBytes = 0
    /// A local snapshot has a file, and is neither saved nor discarded.
    private var hasFile = false
    /// The state has been too large to be kept beside a leader's snapshot.
    private var wasTooLarge = false

    private var purged: UInt64 = 0
    private var erasures: (count: UInt64, index: LogIndex)?
    private var purgeCheckAt = Instant.zero
    private var mustCloseSegment = false

    init(_ limits: NodeLimits) { self.limits = limits }

    /// The snapshot in progress waits for the disk.
    var isCongested: Bool { draft != nil && writingBytes >= limits.logTailBytes }
    /// Applying waits for the snapshot in progress.
    var isThrottled: Bool { draft.map { $0.applied > $0.allowance } ?? false }

    mutating func willStep(_ step: NodeStep) {
        guard limits.logTailBytes > 0 else { return }
        switch step.event {
        case .storage(.entries): isReading = false
        case .storage(.snapshotWritten(.local, let bytes)): writingBytes -= bytes
        case .storage(.compacted(let index)):
            // Erasures whose entries were deleted before the start need no further purge.
            let state = step.node.pointee.core.state
            let last = state.rooms.lastErasure > .zero ? state.rooms.lastErasure : step.applied
            if last <= index { purged = state.erasureCount }
        case .tick: checkErasures(step)
        case .peer(_, .raft(let message)):
            if case .snapshotChunk = message.body { observeSize(step) }
        case .snapshotSaved: observeSize(step)
        default: break
        }
    }

    private mutating func observeSize(_ step: NodeStep) {
        guard limits.restoreBytes > 0 else { return }
        let isRestoring = !step.node.pointee.core.restoration.isEmpty
        let bytes =
            step.node.pointee.core.state.byteCount
            + (isRestoring ? step.node.pointee.core.raft.snapshot?.size ?? 0 : 0)
        if bytes > limits.restoreBytes { wasTooLarge = true }
    }

    /// Erasures are purged as soon as they are durable, but at most twice per `erasureDelay`.
    private mutating func checkErasures(_ step: NodeStep) {
        guard limits.erasureDelay > .zero, step.now >= purgeCheckAt else { return }
        let count = step.node.pointee.core.state.erasureCount
        if erasures == nil, count != purged { erasures = (count, step.applied) }
        guard let due = erasures else { return purgeCheckAt = step.now + .milliseconds(250) }
        guard due.index <= step.node.pointee.core.raft.durableIndex else { return }
        (purged, erasures, mustCloseSegment) = (due.count, nil, true)
        purgeCheckAt = step.now + limits.erasureDelay / 2
    }

    /// Called if the node has halted in order to reload.
    func checkReload() throws(Violation) {
        try require(wasTooLarge, "reloads although its state is small")
    }

    mutating func stepped(_ step: NodeStep, didInstall: Bool) throws(Violation) {
        guard limits.logTailBytes > 0 else {
            for case .storage in step.effects { try require(false, "uses its disk unasked") }
            return
        }
        let node = step.node
        if didInstall {
            draft = nil
            try require(
                limits.restoreBytes == 0 || step.didApply
                    || node.pointee.core.state.byteCount <= limits.restoreBytes,
                "restores a snapshot beside a state that is too large")
        }
        var written = 0
        for case .storage(let request) in step.effects { try observe(request, &written, step) }
        for case .saveSnapshot(let snapshot, _) in step.effects
        where snapshot.stored?.source == .local { hasFile = false }
        try require(!mustCloseSegment, "does not purge its erased messages")
        try checkDraft(step, written: written)
    }

    private mutating func observe(
        _ request: StorageRequest, _ written: inout Int, _ step: NodeStep
    ) throws(Violation) {
        switch request {
        case .readEntries(let entries):
            try require(
                !isReading && entries.first?.index == step.applied.next && entries[0].isEvicted,
                "reads entries that it does not need")
            isReading = true
        case .writeSnapshot(let part) where part.source == .local:
            try require(
                written > 0 || writingBytes < limits.logTailBytes,
                "writes its snapshot although \(writingBytes) bytes wait for the disk")
            (written, writingBytes, hasFile) = (written + part.size, writingBytes + part.size, true)
        case .discardSnapshot(.local): hasFile = false
        case .closeSegment:
            try require(mustCloseSegment, "closes a segment too early")
            mustCloseSegment = false
        case .writeSnapshot, .discardSnapshot, .replaceFirstChunk, .compact, .blocks: break
        }
    }

    /// What is applied during a snapshot fits below the state's limit, or is at most half of what the
    /// snapshot has written.
    private mutating func checkDraft(_ step: NodeStep, written: Int) throws(Violation) {
        let node = step.node
        guard node.withNode({ $0.core.isTakingSnapshot }) else {
            draft = nil
            return try require(
                hasFile == (node.pointee.core.encodedSnapshot != nil),
                "neither saves nor discards the file of its snapshot")
        }
        guard var current = draft else {
            let room = max(limits.stateBytes - node.pointee.core.state.byteCount, 0)
            draft = Draft(room: room + limits.logTailBytes, written: written)
            return
        }
        current.written += written
        for entry in step.appliedEntries {
            try require(current.applied <= current.allowance, "outruns its snapshot")
            current.applied += entry.size
        }
        draft = current
    }
}
