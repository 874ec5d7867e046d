/// Why a replay stops.
public enum ReplayError: Error, Equatable, Sendable {
    /// The node cannot be created from the recorded initial state.
    case cannotStart(StartRefusal)
    /// The records are in an impossible order. `after` is the number of events so far.
    case outOfOrder(after: UInt64)
    /// The replay differs from the recording after this many events. For the effects of a single
    /// event, only the lowest 16 bits of the digest are recorded.
    case diverged(after: UInt64, ReplayDifference, recorded: UInt64, replayed: UInt64)
}

/// What differs between a recorded node and its replay.
public enum ReplayDifference: String, Equatable, Sendable {
    /// The effects of all steps so far.
    case effects
    /// The state that determines the next step.
    case control
    /// The whole node, its log and state.
    case state
}

/// Feeds a recording to a new node and compares the digests. Copying the value branches the replay.
public struct Replay: Sendable {
    private enum Phase: Sendable {
        case configuration
        case durable
        /// This many chunks and entries remain.
        case content(chunks: Int, entries: Int)
        case running
        case ended(RecordingEnd)
    }

    /// The node, once it is created.
    public private(set) var node: Node?
    /// The number of events replayed.
    public private(set) var steps: UInt64 = 0
    /// The number of effects emitted.
    public private(set) var effects: UInt64 = 0
    /// The number of digests compared, excluding the 16-bit ones of single events.
    public private(set) var checks: UInt64 = 0
    /// The value of `steps` at the last comparison.
    public private(set) var checkedAt: UInt64 = 0
    /// When the node was created.
    public private(set) var startedAt = Instant.zero
    /// The time of the last event.
    public private(set) var now = Instant.zero
    /// The rolling digest of all effects.
    public private(set) var effectsDigest = Digest()
    private var out = Outbox<NodeEffect>()
    private var phase = Phase.configuration
    /// The initial state read so far; cleared once the node is created.
    private var configuration: NodeConfiguration?
    private var durable = DurableState()

    public init() {}

    /// The effects of the last event.
    public var lastEffects: [NodeEffect] { out.effects }

    /// Why the recording ended; `nil` until its end record is applied.
    public var end: RecordingEnd? {
        if case .ended(let reason) = phase { reason } else { nil }
    }

    /// Records must be applied in the order of the recording.
    public mutating func apply(_ item: RecordedItem) throws(ReplayError) {
        switch (phase, item) {
        case (.running, .event(let event, let time, let low)): try step(event, time, low)
        case (.running, .check(let count, let control, let recorded)):
            try expect(count)
            try compare(recorded, effectsDigest.value, .effects)
            var digest = Digest()
            node?.controlDigest(into: &digest)
            try compare(control, digest.value, .control)
        case (.running, .fullCheck(let count, let digest)):
            try expect(count)
            try compare(digest, node?.fullDigest ?? 0, .state)
        case (.running, .dataBlock): try expect(0)
        case (.running, .end(let reason)): phase = .ended(reason)
        default: try start(item)
        }
    }

    private mutating func step(
        _ event: NodeEvent, _ time: Instant, _ low: UInt16
    ) throws(ReplayError) {
        let replayed = UInt16(truncatingIfNeeded: effectsDigest.value)
        guard low == replayed else {
            throw .diverged(
                after: steps, .effects, recorded: UInt64(low), replayed: UInt64(replayed))
        }
        out.removeAll()
        steps += 1
        now = time
        node?.step(event, at: time, into: &out)
        for effect in out.effects { effect.digest(into: &effectsDigest) }
        effects += UInt64(out.effects.count)
    }

    private func expect(_ count: UInt64) throws(ReplayError) {
        guard count == steps else { throw .outOfOrder(after: steps) }
    }

    private mutating func compare(
        _ recorded: UInt64, _ replayed: UInt64, _ what: ReplayDifference
    ) throws(ReplayError) {
        guard recorded == replayed else {
            throw .diverged(after: steps, what, recorded: recorded, replayed: replayed)
        }
        checks += 1
        checkedAt = steps
    }

    // MARK: Start

    private mutating func start(_ item: RecordedItem) throws(ReplayError) {
        switch (phase, item) {
        case (.configuration, .configuration(let configuration, let time)):
            self.configuration = configuration
            startedAt = time
            now = time
            phase = .durable
        case (
            .durable, .durable(let hardState, let mayLackTail, let point, let chunks, let entries)
        ):
            durable.hardState = hardState
            durable.mayLackTail = mayLackTail
            durable.snapshot = point.map { Snapshot(point: $0, chunks: []) }
            phase = .content(chunks: chunks, entries: entries)
        case (.content(let chunks, let entries), .snapshotChunk(let chunk)) where chunks > 0:
            durable.snapshot?.chunks.append(chunk)
            phase = .content(chunks: chunks - 1, entries: entries)
        case (.content(0, let entries), .entry(let entry)) where entries > 0:
            let last =
                durable.entries.last.map { SnapshotPoint(index: $0.index, term: $0.term) }
                ?? durable.snapshot?.point ?? .zero
            guard entry.index == last.index.next, entry.term >= last.term else {
                throw .outOfOrder(after: 0)
            }
            durable.entries.append(entry)
            phase = .content(chunks: 0, entries: entries - 1)
        case (.content(0, 0), .started(let digest)): try makeNode(digest)
        default: throw .outOfOrder(after: steps)
        }
    }

    private mutating func makeNode(_ digest: UInt64) throws(ReplayError) {
        guard let configuration else { throw .outOfOrder(after: 0) }
        do throws(StartRefusal) {
            node = try Node(configuration, durable: durable, now: startedAt)
        } catch {
            throw .cannotStart(error)
        }
        self.configuration = nil
        durable = DurableState()
        phase = .running
        try compare(digest, node?.fullDigest ?? 0, .state)
    }
}
