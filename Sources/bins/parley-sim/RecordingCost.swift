import Protocols

/// Measures the overhead of recording. The same node steps through the events of a recording with
/// and without a `RecordingWriter`, in alternating rounds in one process.
///
/// The work of the recorder's thread, checksumming and writing blocks, is not included.
struct RecordingCost {
    private var replay = Replay()
    private var initialNode: Node?
    private var startedAt = Instant.zero
    private var events: [(event: NodeEvent, at: Instant)] = []

    mutating func add(_ item: RecordedItem) throws(ReplayError) {
        switch item {
        case .event(let event, let time, _): events.append((event, time))
        case .check, .fullCheck, .end: break
        case .configuration, .durable, .snapshotChunk, .entry, .started, .dataBlock:
            try replay.apply(item)
            initialNode = replay.node
            startedAt = replay.startedAt
        }
    }

    /// Runs the measurement and formats the result. Returns nil if there are no events.
    func measure(rounds: Int = 7) -> String? {
        guard let initialNode, !events.isEmpty else { return nil }
        var plain = Double.infinity
        var recorded = Double.infinity
        var bytes = 0
        for _ in 0..<rounds {
            plain = min(plain, time { step(initialNode) })
            recorded = min(recorded, time { bytes = record(initialNode) })
        }
        let count = Double(events.count)
        let plainCost = Int(plain * 1e9 / count)
        let recordedCost = Int(recorded * 1e9 / count)
        return
            "  cost:     \(plainCost) ns per step without the recorder, \(recordedCost) ns with it, "
            + "\(bytes / events.count) bytes per step; best of \(rounds) rounds of "
            + "\(events.count) events"
    }

    private func time(_ body: () -> Void) -> Double {
        let start = seconds()
        body()
        return seconds() - start
    }

    private func step(_ initialNode: Node) {
        var node = initialNode
        var out = Outbox<NodeEffect>()
        for (event, time) in events {
            node.step(event, at: time, into: &out)
            out.removeAll()
        }
    }

    /// Does what `Recorder` does on the loop's thread, and returns the number of bytes produced.
    private func record(_ initialNode: Node) -> Int {
        var node = initialNode
        var out = Outbox<NodeEffect>()
        var writer = RecordingWriter(startingAt: startedAt)
        var bytes = 0
        for (event, time) in events {
            writer.write(event, at: time)
            node.step(event, at: time, into: &out)
            writer.addEffects(out.effects)
            if writer.isCheckDue { writer.check(node) }
            if writer.isBlockFull {
                writer.check(node)
                bytes += writer.takeBlock().count
            }
            out.removeAll()
        }
        return bytes + writer.takeBlock().count
    }
}
