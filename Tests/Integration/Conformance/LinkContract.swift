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
        var connectionCount = 0
        var isUp = false
        /// The numbers of the messages sent on each connection. Connections count from 1.
        var sent: [[UInt64]] = [[]]
        /// The other end's connection that corresponds to the current one; 0 if not known yet.
        var peerConnection = 0
        /// The latest connection of the other end that has been matched.
        var newest = 0
        /// How many messages it has received on the current connection.
        var receivedCount = 0
    }

    private let isStream: Bool
    private var ends = [End(), End()]

    /// Initially both nodes are running and not connected.
    init(isStream: Bool) { self.isStream = isStream }

    static func check(_ trace: [LinkTraceEvent], isStream: Bool) throws(Violation) {
        var contract = LinkContract(isStream: isStream)
        for traceEvent in trace { try contract.observe(traceEvent) }
    }

    /// Checks the next event of a trace.
    mutating func observe(_ traceEvent: LinkTraceEvent) throws(Violation) {
        switch traceEvent {
        case .did(.kill(let end)):
            ends[end].isRunning = false
            ends[end].isUp = false
        case .did(.start(let end)): ends[end].isRunning = true
        case .did: break
        case .sent(let end, let number):
            if ends[end].isUp { ends[end].sent[ends[end].connectionCount].append(number) }
        case .up(let end):
            try expectRunning(end)
            guard !ends[end].isUp else {
                throw violation("member \(end) gets an up event while its link is already up")
            }
            ends[end].isUp = true
            ends[end].connectionCount += 1
            ends[end].sent.append([])
            ends[end].peerConnection = 0
            ends[end].receivedCount = 0
        case .down(let end):
            try expectRunning(end)
            guard ends[end].isUp else {
                throw violation("member \(end) gets a down event for a link that was not open")
            }
            ends[end].isUp = false
        case .received(let end, let number):
            try expectRunning(end)
            try checkReceived(end, number)
        }
    }

    private func violation(_ text: String) -> Violation { Violation(Self.name, text) }

    private func expectRunning(_ end: Int) throws(Violation) {
        guard ends[end].isRunning else {
            throw violation("member \(end) is dead but gets a link event")
        }
    }

    private mutating func checkReceived(_ end: Int, _ number: UInt64) throws(Violation) {
        guard ends[end].isUp else {
            throw violation("member \(end) receives message \(number) while its link is closed")
        }
        let other = ends[1 - end]
        guard let connection = other.sent.firstIndex(where: { $0.contains(number) }) else {
            throw violation(
                "member \(end) receives message \(number), which was never sent on an open link")
        }
        if ends[end].peerConnection == 0 {
            guard connection > ends[end].newest else {
                throw violation("member \(end) receives message \(number) of an earlier connection")
            }
            ends[end].peerConnection = connection
            ends[end].newest = connection
        }
        guard ends[end].peerConnection == connection else {
            throw violation("member \(end) receives message \(number) of another connection")
        }
        if isStream {
            let next =
                ends[end].receivedCount < other.sent[connection].count
                ? other.sent[connection][ends[end].receivedCount] : nil
            guard next == number else {
                throw violation(
                    "member \(end) receives message \(number) instead of "
                        + (next.map { "message \($0)" } ?? "none"))
            }
        }
        ends[end].receivedCount += 1
    }
}
