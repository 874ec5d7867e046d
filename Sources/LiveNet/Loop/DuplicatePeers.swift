import LiveCodecs
import ParleyKernel

/// Finds two processes that run as the same node, such as a virtual machine and its clone.
///
/// Each process puts its directory's incarnation and a random number into its handshakes. Another
/// number usually means that the peer has restarted.
/// It is a duplicate if the established link stays alive.
package struct DuplicatePeers {
    package struct Sighting {
        package let node: NodeID
        /// The hosts of the established link and of the refused one.
        package let linked, refused: String
        fileprivate let process: [UInt8]
        fileprivate let at: Instant
        fileprivate let isConfirmed: Bool
    }

    static let prefix = Array("process=".utf8)
    let localWord: [UInt8]
    private var sightings = SortedMap<NodeID, Sighting>()

    /// A link is alive if it has received its last keep-alive.
    private static let aliveTime = Interval.milliseconds(1_500)
    /// A refused node dials again much sooner.
    private static let sightingLife = Interval.seconds(10)

    init(incarnation: UInt64) { localWord = Self.prefix + "\(incarnation).\(randomNumber())".utf8 }

    /// False if `link` comes from a copy of the same directory, while `established` may still be alive.
    mutating func admits(
        _ link: PeerLink, beside established: PeerLink, of node: NodeID, at now: Instant
    ) -> Bool {
        guard let process = link.process, let other = established.process, process != other,
            process.starts(with: other.prefix { $0 != UInt8(ascii: ".") }),
            now - established.lastReceivedAt < Self.aliveTime
        else { return true }
        let isConfirmed = sightings[node].map {
            $0.process == process && ($0.isConfirmed || established.lastReceivedAt > $0.at)
        }
        sightings[node] = Sighting(
            node: node, linked: established.host, refused: link.host, process: process, at: now,
            isConfirmed: isConfirmed == true)
        return false
    }

    package func recent(at now: Instant) -> [Sighting] {
        sightings.values.filter { $0.isConfirmed && now - $0.at < Self.sightingLife }
    }
}
