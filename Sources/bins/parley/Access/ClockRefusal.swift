import LiveCodecs
import Protocols

/// A node has refused a token as expired or not yet valid. If its clock is wrong, other nodes accept
/// the token.
struct ClockRefusal {
    /// How far the node's clock is ahead of this machine's, in milliseconds.
    let offset: Int64

    /// Reads the fields of a refusal; nil if it is not about the token's times.
    init?(nodeTime: String?) {
        guard let time = nodeTime.flatMap({ CivilTime.parse($0) }) else { return nil }
        offset = time.milliseconds - WallTime.now.milliseconds
    }

    init?(_ response: HTTPResponse) {
        let reader = JSONReader(maximumBytes: 1 << 20)
        guard response.status.code == 401, (try? reader.parse(response.body)) != nil else {
            return nil
        }
        self.init(nodeTime: reader.string("node_time"))
    }

    /// True if the clocks differ by more than tokens allow.
    var isSkewed: Bool { abs(offset) > Access.leeway.milliseconds }
}
