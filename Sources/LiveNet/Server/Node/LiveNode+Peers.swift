import Glibc
import LiveLoop
import Protocols

/// Tells the links where to find the peers.
/// Creates `links`, changes their addresses, and writes the file `peer-addresses`.
extension LiveNode {
    private var hintsPath: String { settings.dataDirectory + "/peer-addresses" }

    func makeLinks() -> PeerLinks {
        var links = settings.links
        links.hints = AddressHints((try? readBytes(hintsPath)) ?? [])
        links.incarnation = node.configuration.incarnation.rawValue
        return PeerLinks(owner: self, loop: loop, log: log, settings: links)
    }

    /// The last node of a rolling update could otherwise reach nobody until the DNS cache expires.
    /// Errors are ignored, because they cost no more than that wait.
    func saveAddressHints() {
        guard links.usesNames, let file = fopen(hintsPath, "we") else { return }
        fputs(links.hints.text, file)
        fclose(file)
    }

    /// Nodes may have moved, or have been removed.
    func updatePeerAddresses() {
        links.updateAddresses(
            node.addresses.compactMap { PeerAddress(id: NodeID($0.id.number), $0.address) },
            removed: node.removedNumbers)
    }
}

extension NodeSettings {
    var links: PeerLinkSettings { PeerLinkSettings(node: node, key: key, members: members) }
}
