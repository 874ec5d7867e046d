import LiveCodecs
import Protocols

/// A node has refused a token as expired or not yet valid. If its clock is wrong, other nodes accept
/// the token.
struct ClockRefusal {
    /// How far the node's clock is ahead of this machine's, in milliseconds.
    let offset: Int64

    /// Reads the fields of a refusal; nil if it is not about the token's times. Nodes before 1.3
    /// have no `node_time`, and end the message with their time.
    init?(nodeTime: String?, message: String) {
        let text =
            nodeTime
            ?? message.firstRange(of: "; here it is ").map {
                String(message[$0.upperBound...])
            }
        guard let time = text.flatMap({ CivilTime.parse($0) }) else { return nil }
        offset = time.milliseconds - WallTime.now.milliseconds
    }

    init?(_ response: HTTPResponse) {
        let reader = JSONReader(maximumBytes: 1 << 20)
        guard response.status.code == 401, (try? reader.parse(response.body)) != nil else {
            return nil
        }
        self.init(nodeTime: reader.string("node_time"), message: reader.string("detail") ?? "")
    }

    /// True if the clocks differ by more than tokens allow.
    var isSkewed: Bool { abs(offset) > Access.leeway.milliseconds }
}
