import ProgramKit
import Protocols
import SimNet

@preconcurrency import Glibc

/// `replay --recording`: replays recordings of live nodes through `Node` and compares the digests.
struct ReplayRecordingCommand {
    /// A directory of recordings, or any file of one recording.
    private var path = ""
    /// `-` is standard output.
    private var tracePath: String?
    /// Stop after this many events.
    private var until: UInt64?
    private var trace: UnsafeMutablePointer<FILE>?

    /// Whether the arguments of `replay` select this command.
    static func matches(_ arguments: Arguments) -> Bool {
        arguments.remaining.contains("--recording")
    }

    init(_ arguments: inout Arguments) throws(UsageError) {
        while let option = arguments.next() {
            switch option {
            case "--recording": path = try arguments.value(of: option)
            case "--trace": tracePath = try arguments.value(of: option)
            case "--until": until = UInt64(try arguments.number(of: option, in: 0...Int.max))
            default: throw UsageError("'\(option)' cannot be used with --recording")
            }
        }
    }

    /// Returns 0 if every digest matches, 1 if one differs or a recording is damaged, and 2 if
    /// there is nothing to replay.
    consuming func run() -> Int32 {
        let recordings = Recording.all(at: path)
        guard !recordings.isEmpty else {
            fputs("parley-sim: no recording (*.rec) at \(path)\n", stderr)
            return 2
        }
        if until != nil, recordings.count > 1 {
            fputs(
                "parley-sim: --until needs a single recording; name one of its files, such as "
                    + "\(recordings[0].paths[0])\n", stderr)
            return 2
        }
        if let tracePath {
            trace = openTrace(tracePath)
            guard trace != nil else { return reportWriteFailure(tracePath) }
        }
        defer { if let trace, trace != stdout { fclose(trace) } }
        var code: Int32 = 0
        for recording in recordings { code = max(code, replay(recording)) }
        return code
    }

    // MARK: Replaying

    private enum StopReason {
        case endOfInput
        case stopped
        case failed(String)
    }

    private func replay(_ recording: Recording) -> Int32 {
        var reader = RecordingReader()
        var replay = Replay()
        CrashGuard.install(
            "event",
            command: "\(program) replay --recording \(recording.paths[0]) --trace - --until",
            options: "")
        let start = seconds()
        let stopReason = feed(recording, &reader, &replay)
        CrashGuard.setCurrentSeed(nil)
        let wall = seconds() - start
        print("recording \(recording.name), \(recording.paths.count) part(s)")
        printConfiguration(replay)
        print(
            "  replayed: \(replay.steps) events, \(replay.effects) effects in "
                + "\(Int(wall * 1_000)) ms")
        switch stopReason {
        case .failed(let line):
            print("  \(line)")
            print(
                "  inspect:  \(program) replay --recording \(recording.paths[0]) --trace - --until "
                    + "\(replay.steps)")
            return 1
        case .stopped:
            printState(replay)
            return 0
        case .endOfInput:
            switch replay.end {
            case .stopped: print("  ends:     the node was stopped")
            case .full: print("  ends:     the recording was full")
            case nil:
                let torn = reader.tornBytes > 0 ? ", \(reader.tornBytes) bytes in a torn block" : ""
                print("  ends:     abruptly, as after a kill\(torn)")
            }
            printState(replay)
            print(
                "  MATCH: \(replay.checks) checks, the last after event \(replay.checkedAt), and "
                    + "the effects of each event")
            return 0
        }
    }

    private func feed(
        _ recording: Recording, _ reader: inout RecordingReader, _ replay: inout Replay
    ) -> StopReason {
        do {
            for path in recording.paths {
                guard let bytes = Files.contents(of: path) else {
                    return .failed("\(path) cannot be read")
                }
                try reader.open(part: bytes)
                while let item = try reader.next() {
                    if let until, case .event = item, replay.steps >= until {
                        return .stopped
                    }
                    CrashGuard.setCurrentSeed(replay.steps + 1)
                    try apply(item, &replay)
                }
            }
            guard replay.node != nil else {
                return .failed("TRUNCATED before the node was created")
            }
            return .endOfInput
        } catch let error as RecordingError {
            // The block's checksum is valid, so it was written in a different format.
            if case .malformed = error {
                return .failed(
                    "OTHER VERSION: \(message(error)), has an unknown format: use the "
                        + "parley-sim of the commit that the node was built from")
            }
            return .failed("DAMAGED: \(message(error))")
        } catch let error as ReplayError {
            return .failed(message(error))
        } catch {
            return .failed("\(error)")
        }
    }

    /// Replays one record, and traces it with its effects if it is an event.
    private func apply(_ item: RecordedItem, _ replay: inout Replay) throws(ReplayError) {
        guard let trace, case .event(let event, let time, _) = item else {
            return try replay.apply(item)
        }
        let at = RecordingTrace.time(time - replay.startedAt)
        fputs("\(replay.steps + 1) \(at) \(RecordingTrace.text(event))\n", trace)
        try replay.apply(item)
        for effect in replay.lastEffects {
            fputs("          -> \(RecordingTrace.text(effect))\n", trace)
        }
    }

    // MARK: Output

    private func message(_ error: RecordingError) -> String {
        switch error {
        case .notARecording: "this file is not part of a recording"
        case .otherVersion(let version): "unknown format version \(version)"
        case .otherRecording: "one of the parts belongs to another recording"
        case .partMissing(let part): "part \(part) is missing"
        case .damaged(let part, let offset): "part \(part), the block at byte \(offset)"
        case .malformed(let part, let offset): "part \(part), the record at byte \(offset)"
        }
    }

    private func message(_ error: ReplayError) -> String {
        switch error {
        case .cannotStart(let refusal): "DIVERGED: the node cannot start: \(refusal)"
        case .outOfOrder(let step): "DAMAGED: records out of order after event \(step)"
        case .diverged(let step, let what, let recorded, let replayed):
            "DIVERGED at event \(step): \(what.rawValue), recorded \(hex(recorded)), "
                + "replayed \(hex(replayed))"
        }
    }

    private func printConfiguration(_ replay: Replay) {
        guard let configuration = replay.node?.configuration else { return }
        print(
            "  node:     \(configuration.id), boot \(configuration.boot.rawValue), seed "
                + "\(hex(configuration.seed)), \(configuration.members.count) member(s)")
    }

    private func printState(_ replay: Replay) {
        guard let node = replay.node else { return }
        let raft = node.raft
        var control = Digest()
        node.controlDigest(into: &control)
        print(
            """
              time:     \(RecordingTrace.time(replay.now - replay.startedAt)) s after its start
              role:     \(raft.role) in term \(raft.term.rawValue), leader \
            \(raft.leader.map { "\($0)" } ?? "none")
              log:      \(raft.log.firstIndex.rawValue)...\(raft.log.lastIndex.rawValue), durable \
            \(raft.durableIndex.rawValue), committed \(raft.commitIndex.rawValue), applied \
            \(node.state.applied.index.rawValue)
              peers:    \(node.connectedMembers.map { "\($0)" }.joined(separator: " "))
              requests: \(node.pendingCount) pending, \(node.pendingBytes) bytes
              deadline: \(node.deadline.map { RecordingTrace.time($0 - replay.startedAt) } ?? "none")
              halted:   \(node.halted.map { "\($0)" } ?? "no")
              digests:  effects \(hex(replay.effectsDigest.value)), control \
            \(hex(control.value)), node \(hex(node.fullDigest)), state \
            \(hex(node.state.rollingDigest))
            """)
    }
}
