import Console
@preconcurrency import Glibc
import Protocols
import SimNet

/// `replay --recording`: replays recordings of live nodes through `Node` and compares the digests.
struct RecordingCommand {
    /// A directory of recordings, or any file of one recording.
    private var path = ""
    /// `-` is standard output.
    private var tracePath: String?
    /// Stop after this many events.
    private var until: UInt64?
    private var measuresCost = false
    private var trace: UnsafeMutablePointer<FILE>?
    private var cost: RecordingCost?

    /// Whether the arguments of `replay` select this command.
    static func isMeant(_ words: Arguments) -> Bool { words.rest.contains("--recording") }

    init(_ words: inout Arguments) throws(UsageError) {
        while let option = words.next() {
            switch option {
            case "--recording": path = try words.value(of: option)
            case "--trace": tracePath = try words.value(of: option)
            case "--cost": measuresCost = true
            case "--until": until = UInt64(try words.number(of: option, in: 0...Int.max))
            default: throw UsageError("'\(option)' does not go with --recording")
            }
        }
    }

    /// Returns 0 if every digest matches, 1 if one differs or a recording is damaged, and 2 if
    /// there is nothing to replay.
    consuming func run() -> Int32 {
        let found = Recording.all(at: path)
        guard !found.isEmpty else {
            fputs("parley-sim: no recording (*.rec) at \(path)\n", stderr)
            return 2
        }
        if until != nil, found.count > 1 {
            fputs(
                "parley-sim: --until wants one recording; name a file of it, such as "
                    + "\(found[0].paths[0])\n", stderr)
            return 2
        }
        if let tracePath {
            trace = openTrace(tracePath)
            guard trace != nil else { return cannotWrite(tracePath) }
        }
        defer { if let trace, trace != stdout { fclose(trace) } }
        var code: Int32 = 0
        for recording in found { code = max(code, replay(recording)) }
        return code
    }

    // MARK: Replaying

    private enum Ending {
        case read
        case stopped
        case failed(String)
    }

    private mutating func replay(_ recording: Recording) -> Int32 {
        cost = measuresCost ? RecordingCost() : nil
        var reader = RecordingReader()
        var replay = Replay()
        CrashGuard.arm(
            "event",
            command: "\(program) replay --recording \(recording.paths[0]) --trace - --until",
            options: "")
        let start = seconds()
        let ending = feed(recording, &reader, &replay)
        CrashGuard.enter(nil)
        let wall = seconds() - start
        print("recording \(recording.name), \(recording.paths.count) part(s)")
        describe(replay)
        print(
            "  replayed: \(replay.steps) events, \(replay.effects) effects in "
                + "\(Int(wall * 1_000)) ms")
        switch ending {
        case .failed(let line):
            print("  \(line)")
            print(
                "  look:     \(program) replay --recording \(recording.paths[0]) --trace - --until "
                    + "\(replay.steps)")
            return 1
        case .stopped:
            dump(replay)
            return 0
        case .read:
            switch replay.end {
            case .stopped: print("  ends:     the node was stopped")
            case .full: print("  ends:     the recording was full")
            case nil:
                let torn = reader.tornBytes > 0 ? ", \(reader.tornBytes) bytes torn off" : ""
                print("  ends:     in the middle, as a kill leaves it\(torn)")
            }
            dump(replay)
            print(
                "  MATCH: \(replay.checks) checks, the last after event \(replay.checkedAt), and "
                    + "the effects of each event")
            if let line = cost?.line() { print(line) }
            return 0
        }
    }

    private mutating func feed(
        _ recording: Recording, _ reader: inout RecordingReader, _ replay: inout Replay
    ) -> Ending {
        do {
            for path in recording.paths {
                guard let bytes = Files.content(of: path) else {
                    return .failed("\(path) cannot be read")
                }
                try reader.open(part: bytes)
                while let item = try reader.next() {
                    if let until, case .event = item, replay.steps >= until {
                        return .stopped
                    }
                    CrashGuard.enter(replay.steps + 1)
                    try take(item, &replay)
                    try cost?.take(item)
                }
            }
            guard replay.node != nil else { return .failed("CUT before the node was made") }
            return .read
        } catch let error as RecordingError {
            // The block's checksum is valid, so it was written in a different format.
            if case .malformed = error {
                return .failed(
                    "OTHER VERSION: \(text(error)), has a form that this program does not know: take the "
                        + "parley-sim of the commit that the node was built from")
            }
            return .failed("DAMAGED: \(text(error))")
        } catch let error as ReplayError {
            return .failed(text(error))
        } catch {
            return .failed("\(error)")
        }
    }

    /// Replays one record, and traces it with its effects if it is an event.
    private func take(_ item: RecordedItem, _ replay: inout Replay) throws(ReplayError) {
        guard let trace, case .event(let event, let time, _) = item else {
            return try replay.take(item)
        }
        let at = RecordingTrace.time(time - replay.began)
        fputs("\(replay.steps + 1) \(at) \(RecordingTrace.text(event))\n", trace)
        try replay.take(item)
        for effect in replay.lastEffects {
            fputs("          -> \(RecordingTrace.text(effect))\n", trace)
        }
    }

    // MARK: Output

    private func text(_ error: RecordingError) -> String {
        switch error {
        case .notARecording: "this is no part of a recording"
        case .otherVersion(let version): "version \(version) of the form is not known"
        case .otherRecording: "a part of another recording is among the parts"
        case .partMissing(let part): "part \(part) is missing"
        case .damaged(let part, let offset): "part \(part), the block at byte \(offset)"
        case .malformed(let part, let offset): "part \(part), the record at byte \(offset)"
        }
    }

    private func text(_ error: ReplayError) -> String {
        switch error {
        case .cannotStart(let refusal): "DIVERGED: the node cannot start: \(refusal)"
        case .outOfOrder(let step): "DAMAGED: records out of order after event \(step)"
        case .diverged(let step, let what, let recorded, let replayed):
            "DIVERGED at event \(step): \(what.rawValue), recorded \(hex(recorded)), "
                + "replayed \(hex(replayed))"
        }
    }

    private func describe(_ replay: Replay) {
        guard let configuration = replay.node?.configuration else { return }
        print(
            "  node:     \(configuration.id), boot \(configuration.boot.rawValue), seed "
                + "\(hex(configuration.seed)), \(configuration.members.count) member(s)")
    }

    private func dump(_ replay: Replay) {
        guard let node = replay.node else { return }
        let raft = node.raft
        var control = Digest()
        node.controlDigest(into: &control)
        print(
            """
              time:     \(RecordingTrace.time(replay.now - replay.began)) s after its start
              role:     \(raft.role) in term \(raft.term.rawValue), leader \
            \(raft.leader.map { "\($0)" } ?? "none")
              log:      \(raft.log.firstIndex.rawValue)...\(raft.log.lastIndex.rawValue), durable \
            \(raft.durableIndex.rawValue), committed \(raft.commitIndex.rawValue), applied \
            \(node.state.applied.index.rawValue)
              peers:    \(node.connectedMembers.map { "\($0)" }.joined(separator: " "))
              requests: \(node.pendingCount) pending, \(node.pendingBytes) bytes
              deadline: \(node.deadline.map { RecordingTrace.time($0 - replay.began) } ?? "none")
              halted:   \(node.halted.map { "\($0)" } ?? "no")
              digests:  effects \(hex(replay.effectsDigest.value)), control \
            \(hex(control.value)), node \(hex(node.wholeDigest)), state \
            \(hex(node.state.rollingDigest))
            """)
    }
}
