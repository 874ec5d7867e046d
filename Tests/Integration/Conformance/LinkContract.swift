import Protocols
import SimNet

/// The guarantees that every link, real or simulated, gives the nodes at its ends. A trace that
/// violates one is rejected. A *connection* lasts from an `up` event to the next `down`.
///
/// 1. At each end, `up` and `down` alternate, and messages arrive only while the link is up.
/// 2. A received message was sent by the other end while it considered the link up.
/// 3. A connection at one end corresponds to one at the other: the messages received on one were
///    all sent on one, and later connections correspond to later ones.
/// 4. A dead process receives no events.
/// 5. For a *stream*: the messages received on a connection are a prefix of those sent on it, in
///    order, without gaps or duplicates. Real links are streams. Simulated links also drop,
///    duplicate and reorder messages, unless those faults are disabled.
struct LinkContract: Sendable {
    /// The name used in violations.
    static let name = "link-contract"

    /// The state of the node at one end.
    private struct End: Sendable {
        var isRunning = true
        /// How many `up` events it has received.
        var openings = 0
        var isUp = false
        /// The numbers of the messages sent on each connection. Connections count from 1.
        var said: [[UInt64]] = [[]]
        /// The other end's connection that corresponds to the current one; 0 if not known yet.
        var pair = 0
        /// The latest connection of the other end that has been matched.
        var newest = 0
        /// How many messages it has received on the current connection.
        var heard = 0
    }

    private let isStream: Bool
    private var ends = [End(), End()]

    /// Initially both nodes are running and not connected.
    init(isStream: Bool) { self.isStream = isStream }

    static func check(_ trace: [LinkSight], isStream: Bool) throws(Violation) {
        var contract = LinkContract(isStream: isStream)
        for sight in trace { try contract.see(sight) }
    }

    /// Checks the next event of a trace.
    mutating func see(_ sight: LinkSight) throws(Violation) {
        switch sight {
        case .did(.kill(let end)):
            ends[end].isRunning = false
            ends[end].isUp = false
        case .did(.start(let end)): ends[end].isRunning = true
        case .did: break
        case .said(let end, let number):
            if ends[end].isUp { ends[end].said[ends[end].openings].append(number) }
        case .up(let end):
            try expectRunning(end)
            guard !ends[end].isUp else {
                throw refusal("member \(end) learns of an opening within an opening")
            }
            ends[end].isUp = true
            ends[end].openings += 1
            ends[end].said.append([])
            ends[end].pair = 0
            ends[end].heard = 0
        case .down(let end):
            try expectRunning(end)
            guard ends[end].isUp else {
                throw refusal("member \(end) learns of the end of a link that was not open")
            }
            ends[end].isUp = false
        case .heard(let end, let number):
            try expectRunning(end)
            try heard(end, number)
        }
    }

    private func refusal(_ text: String) -> Violation { Violation(Self.name, text) }

    private func expectRunning(_ end: Int) throws(Violation) {
        guard ends[end].isRunning else {
            throw refusal("member \(end) is dead and learns of its link")
        }
    }

    private mutating func heard(_ end: Int, _ number: UInt64) throws(Violation) {
        guard ends[end].isUp else {
            throw refusal("member \(end) hears message \(number) while its link is closed")
        }
        let other = ends[1 - end]
        guard let opening = other.said.firstIndex(where: { $0.contains(number) }) else {
            throw refusal("member \(end) hears message \(number), which was said to nobody")
        }
        if ends[end].pair == 0 {
            guard opening > ends[end].newest else {
                throw refusal("member \(end) hears message \(number) of an earlier opening")
            }
            ends[end].pair = opening
            ends[end].newest = opening
        }
        guard ends[end].pair == opening else {
            throw refusal("member \(end) hears message \(number) of another opening")
        }
        if isStream {
            let next =
                ends[end].heard < other.said[opening].count
                ? other.said[opening][ends[end].heard] : nil
            guard next == number else {
                throw refusal(
                    "member \(end) hears message \(number) in the place of "
                        + (next.map { "message \($0)" } ?? "none"))
            }
        }
        ends[end].heard += 1
    }
}
