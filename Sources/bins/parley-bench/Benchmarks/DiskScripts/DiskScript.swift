import Protocols

/// How a process with an open data directory ends.
enum DiskShutdown: String, CaseIterable, Sendable {
    /// The process is killed. Everything that it handed to the kernel survives.
    case kill
    /// The host loses power. Only synced data is guaranteed to survive.
    case power
    /// The directory is closed cleanly.
    case stop
}

/// One step of a disk script.
enum DiskAction: Equatable, Sendable {
    /// Appends entries with these payload lengths, in one write.
    case append([Int])
    /// Writes a higher term with a vote.
    case vote
    /// Replaces this many entries at the end of the log with one entry of a higher term.
    case rewrite(Int)
    /// Saves a snapshot of size `bytes` that ends `back` entries before the last one. Once it is
    /// durable, the log is compacted.
    case snapshot(back: Int, bytes: Int)
    /// Saves a snapshot of a higher term that ends `ahead` entries past the last one. Once it is
    /// durable, the log restarts after it.
    case install(ahead: Int, bytes: Int)
    /// Ends the loop iteration, so that the requests so far may be submitted to the disk.
    case turn
    /// Waits until all requests have completed.
    case settle
    /// Ends the process and restarts it.
    case end(DiskShutdown)
}

/// A sequence of storage operations that a node might perform, with a one-line syntax:
/// `append 10 2000; vote; turn; rewrite 1; snapshot 2 100; settle; end kill`.
struct DiskScript: Equatable, Sendable, CustomStringConvertible {
    var actions: [DiskAction]

    init(_ actions: [DiskAction]) { self.actions = actions }

    /// Parses a script, or returns nil if it is invalid. Numbers range from 0 to 1,000,000.
    init?(_ text: String) {
        actions = []
        for part in text.split(separator: ";") {
            let words = part.split(separator: " ")
            guard let verb = words.first,
                let action = DiskScript.parseAction(verb, words.dropFirst())
            else {
                return nil
            }
            actions.append(action)
        }
    }

    private static func parseAction(_ verb: Substring, _ words: ArraySlice<Substring>)
        -> DiskAction?
    {
        if verb == "end", words.count == 1,
            let shutdown = DiskShutdown(rawValue: String(words.first!))
        {
            return .end(shutdown)
        }
        let numbers = words.compactMap { Int($0) }.filter { (0...1_000_000).contains($0) }
        guard numbers.count == words.count else { return nil }
        switch (verb, numbers.count) {
        case ("append", 1...): return .append(numbers)
        case ("vote", 0): return .vote
        case ("rewrite", 1): return .rewrite(numbers[0])
        case ("snapshot", 2): return .snapshot(back: numbers[0], bytes: numbers[1])
        case ("install", 2): return .install(ahead: numbers[0], bytes: numbers[1])
        case ("turn", 0): return .turn
        case ("settle", 0): return .settle
        default: return nil
        }
    }

    /// The inverse of parsing.
    var description: String {
        actions.map { action in
            switch action {
            case .append(let lengths): "append " + lengths.map(String.init).joined(separator: " ")
            case .vote: "vote"
            case .rewrite(let count): "rewrite \(count)"
            case .snapshot(let back, let bytes): "snapshot \(back) \(bytes)"
            case .install(let ahead, let bytes): "install \(ahead) \(bytes)"
            case .turn: "turn"
            case .settle: "settle"
            case .end(let shutdown): "end \(shutdown.rawValue)"
            }
        }.joined(separator: "; ")
    }

    /// Generates `count` random actions followed by a restart. `power` allows power failures.
    static func draw(_ count: Int, power: Bool, from prng: inout Prng) -> DiskScript {
        var actions: [DiskAction] = []
        let shutdowns: [DiskShutdown] = power ? [.kill, .power, .stop] : [.kill, .stop]
        while actions.count < count {
            switch prng.int(in: 0..<16) {
            case 0...5:
                let lengths = (0..<prng.int(in: 1..<4)).map { _ in
                    prng.chance(1, in: 8) ? prng.int(in: 0..<5_000) : prng.int(in: 0..<200)
                }
                actions.append(.append(lengths))
            case 6: actions.append(.vote)
            case 7: actions.append(.rewrite(prng.int(in: 1..<4)))
            case 8, 9:
                actions.append(.snapshot(back: prng.int(in: 0..<4), bytes: prng.int(in: 1..<3_000)))
            case 10:
                actions.append(.install(ahead: prng.int(in: 1..<5), bytes: prng.int(in: 1..<500)))
            case 11, 12, 13: actions.append(.turn)
            case 14: actions.append(.settle)
            default: actions.append(.end(shutdowns[prng.int(in: 0..<shutdowns.count)]))
            }
        }
        actions.append(.end(shutdowns[prng.int(in: 0..<shutdowns.count)]))
        return DiskScript(actions)
    }
}
