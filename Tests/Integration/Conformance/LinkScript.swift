import Protocols

/// One step of a `LinkScript`.
enum LinkAction: Equatable, Sendable {
    /// A node sends the other one message for each of these lengths in bytes.
    case say(Int, [Int])
    /// The network cuts the connection.
    case cut
    /// A node's process dies.
    case kill(Int)
    /// A node's process restarts.
    case start(Int)
    /// A node's outgoing messages are delayed, but not lost, for this many milliseconds.
    case clog(Int, Int)
    /// Waits until both nodes see the link up and have received what was sent.
    case settle
}

/// Actions on two nodes, numbered 0 and 1: `settle; say 0 10 70000; cut; settle; kill 1`.
struct LinkScript: Equatable, Sendable, CustomStringConvertible {
    var actions: [LinkAction]

    init(_ actions: [LinkAction]) { self.actions = actions }

    /// Parses a script; nil if it is malformed. Lengths range from 0 to 1,000,000.
    init?(_ text: String) {
        actions = []
        for part in text.split(separator: ";") {
            let words = part.split(separator: " ")
            let numbers = words.dropFirst().compactMap { Int($0) }
            guard let verb = words.first, numbers.count == words.count - 1,
                numbers.allSatisfy({ (0...1_000_000).contains($0) }),
                let action = LinkScript.action(verb, numbers)
            else { return nil }
            actions.append(action)
        }
    }

    private static func action(_ verb: Substring, _ numbers: [Int]) -> LinkAction? {
        switch (verb, numbers.count) {
        case ("cut", 0): return .cut
        case ("settle", 0): return .settle
        case ("kill", 1): return numbers[0] < 2 ? .kill(numbers[0]) : nil
        case ("start", 1): return numbers[0] < 2 ? .start(numbers[0]) : nil
        case ("clog", 2): return numbers[0] < 2 ? .clog(numbers[0], numbers[1]) : nil
        case ("say", 2...): return numbers[0] < 2 ? .say(numbers[0], Array(numbers[1...])) : nil
        default: return nil
        }
    }

    /// The text form, which `init?(_:)` parses.
    var description: String {
        actions.map { action in
            switch action {
            case .say(let end, let lengths):
                "say \(end) " + lengths.map(String.init).joined(separator: " ")
            case .cut: "cut"
            case .kill(let end): "kill \(end)"
            case .start(let end): "start \(end)"
            case .clog(let end, let time): "clog \(end) \(time)"
            case .settle: "settle"
            }
        }.joined(separator: "; ")
    }

    /// A random script of about `count` actions that ends with both nodes running.
    static func draw(_ count: Int, maxLength: Int, from prng: inout Prng) -> LinkScript {
        var actions: [LinkAction] = [.settle]
        var isUp = [true, true]
        while actions.count < count {
            let end = prng.int(in: 0..<2)
            switch prng.int(in: 0..<12) {
            case 0...5:
                let lengths = (0..<prng.int(in: 1..<4)).map { _ in
                    prng.chance(1, in: 5) ? prng.int(in: 0..<maxLength) : prng.int(in: 0..<300)
                }
                if isUp[end] { actions.append(.say(end, lengths)) }
            case 6: actions.append(.cut)
            case 7, 8:
                actions.append(isUp[end] ? .kill(end) : .start(end))
                isUp[end].toggle()
            case 9: actions.append(.clog(end, prng.int(in: 1..<40)))
            default: if isUp == [true, true] { actions.append(.settle) }
            }
        }
        for end in 0..<2 where !isUp[end] { actions.append(.start(end)) }
        return LinkScript(actions + [.settle])
    }
}

/// One event of a link trace. The first value, where it is an `Int`, is the node.
enum LinkTraceEvent: Equatable, Sendable {
    /// The script performed an action.
    case did(LinkAction)
    /// A node sent the message with this number.
    case sent(Int, UInt64)
    case up(Int)
    case down(Int)
    /// A node received the message with this number.
    case received(Int, UInt64)
}

extension LinkTraceEvent {
    /// Nil if the node event does not concern the link.
    init?(_ member: Int, _ event: NodeEvent) {
        switch event {
        case .peerUp: self = .up(member)
        case .peerDown: self = .down(member)
        case .peer(_, .raft(let message)): self = .received(member, message.term.rawValue)
        default: return nil
        }
    }

    /// A message that carries `number` as its term, with a payload of `bytes` bytes.
    static func message(_ number: UInt64, bytes: Int) -> PeerMessage {
        .raft(
            RaftMessage(
                group: .main, term: Term(number),
                body: .forward(
                    kind: .command,
                    payload: [UInt8](repeating: UInt8(truncatingIfNeeded: number), count: bytes))))
    }
}
