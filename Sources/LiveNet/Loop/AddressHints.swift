import ParleyKernel

/// The IP addresses at which members were last seen.
///
/// A pod or container restarts at a new address, while DNS caches keep the old one for a while. So
/// members tell each other where their links lead. A wrong hint costs one attempt, because the
/// handshake identifies the peer.
///
/// Without hints, two restarted nodes of a rolling update dial each other's old addresses, and have
/// no quorum when the third stops. If `/ready` waited for all links instead, no node could become
/// ready while another is down. Hints are not replicated, because they must work without a quorum,
/// and differ between nodes behind NAT. If all nodes move at once, they wait for DNS.
package struct AddressHints: Equatable {
    /// By node number.
    var hosts = SortedMap<UInt32, String>()

    /// The word in a hello that asks for hints.
    static let offer = Array("hints".utf8)
    /// Begins a frame with hints. A `PeerMessage` begins with its version, which is not 0.
    static let marker: UInt8 = 0

    /// Reads lines such as `2=10.0.0.7`, and skips all others.
    package init(_ bytes: some Collection<UInt8> = [UInt8]()) {
        for line in String(decoding: bytes, as: UTF8.self).split(separator: "\n") {
            let parts = line.split(separator: "=").map(String.init)
            guard parts.count == 2, let number = UInt32(parts[0]),
                SocketAddress.numeric(parts[1]) != nil
            else { continue }
            hosts[number] = parts[1]
        }
    }

    package var text: String { hosts.map { "\($0.key)=\($0.value)\n" }.joined() }
}
