import LiveCodecs
import ParleyKernel

/// Receives the events of `PeerLinks`. For each peer, `linkUp` and `linkDown` alternate.
package protocol PeerLinkOwner: AnyObject {
    func linkUp(_ peer: NodeID)
    func linkDown(_ peer: NodeID)
    /// Throws if the message cannot be decoded, which closes the link.
    func receive(_ message: ByteReader, from peer: NodeID) throws
    /// Called when `PeerLinks.deadline` may have changed.
    func updateDeadline()
}

/// The identity of one node, and where it finds its peers.
package struct PeerLinkSettings {
    let node: NodeID
    let key: EncryptionKey
    /// May include the node itself.
    let members: [PeerAddress]
    /// What log lines call the key.
    package var keyName = "CLUSTER_KEY"
    /// If true, a node that is not in `members` is refused even if it has the key.
    package var isMembershipFixed = false
    /// The hints to begin with; nil to exchange none, so that messages may begin with any byte.
    package var hints: AddressHints?
    /// Identifies the data directory, for `DuplicatePeers`. It is sent only together with hints.
    package var incarnation: UInt64 = 0

    package init(node: NodeID, key: EncryptionKey, members: [PeerAddress]) {
        self.node = node
        self.key = key
        self.members = members
    }
}

/// The links to the peers, one connection per pair of nodes. The node with the lower number dials.
/// If it has not done so after a grace period, the other node dials, because it may be new or have
/// moved to an address that the first does not know.
///
/// A broken link is redialed with jitter and an exponential backoff of up to one second.
package final class PeerLinks {
    /// Large enough for a snapshot chunk, or an append with one large entry.
    package static let maximumMessageBytes = 8 << 20

    unowned let owner: any PeerLinkOwner
    let loop: Loop
    let settings: PeerLinkSettings
    private let log: Log
    private var refusalLimiter = LogRateLimiter()
    private var established: SortedMap<NodeID, PeerLink> = [:]
    private var dialing: SortedMap<NodeID, Dial> = [:]
    /// Links whose handshake is not complete.
    private var handshaking: [PeerLink] = []
    private var keepAliveAt: Instant
    private var isClosed = false
    /// Reused for each message.
    private var writer = ByteWriter()
    package private(set) var duplicates: DuplicatePeers
    private var prng = Prng(seed: randomNumber())

    /// How often a keep-alive is sent over each link.
    private static let keepAliveInterval = Interval.seconds(1)
    /// A link that has received nothing for this long is closed.
    private static let idleTimeout = Interval.seconds(4)
    /// The handshake timeout, and the maximum number of concurrent handshakes.
    private static let handshakeTimeout = Interval.seconds(4)
    private static let handshakeLimit = 64

    /// How long to wait for the node with the lower number to dial.
    private static let dialGracePeriod = Interval.seconds(2)

    private struct Dial {
        /// The peer's configured address, then the one that it advertises. Either may be wrong.
        var addresses: [PeerAddress]
        /// See `AddressHints`. It is tried first, in place of a host name.
        var hint: String?
        /// Selects the address to try next. It advances when an attempt fails.
        var attempt = 0
        var failures = 0
        var retryAt: Instant?
        var isReported = false
        /// Set until it has connected or failed.
        var connector: Connector?

        var named: PeerAddress? {
            addresses.first { SocketAddress.numeric($0.endpoint.host) == nil }
        }

        var address: PeerAddress {
            var all = addresses
            if var first = named, let hint {
                first.endpoint.host = hint
                all.insert(first, at: 0)
            }
            return all[attempt % all.count]
        }
    }

    package init(owner: any PeerLinkOwner, loop: Loop, log: Log, settings: PeerLinkSettings) {
        self.owner = owner
        self.loop = loop
        self.log = log
        self.settings = settings
        duplicates = DuplicatePeers(incarnation: settings.incarnation)
        keepAliveAt = loop.now + Self.keepAliveInterval
        // One iteration's messages share a TLS record, whose overhead exceeds the cost of a short
        // message.
        loop.onIterationEnd { [self] in for link in established.values { link.flush() } }
    }

    /// The earliest time at which `onDeadline` has something to do.
    package var deadline: Instant {
        dialing.values.reduce(keepAliveAt) { min($0, $1.retryAt ?? $0) }
    }

    /// Dials the peers with higher numbers now, and the others after the grace period.
    package func start() { updateAddresses([]) }

    /// Updates the addresses that the peers advertise. If a peer's configured address differs,
    /// dialing alternates between the two: the peer may have moved, or may not know how others
    /// reach it. The `removed` node numbers are no longer dialed; such a node dials if it returns.
    package func updateAddresses(_ advertised: [PeerAddress], removed: [UInt32] = []) {
        guard !isClosed else { return }
        let localNumber = settings.node.number
        for number in removed { dialing[NodeID(number)] = nil }
        let all = (settings.members + advertised).filter { !removed.contains($0.id.number) }
        for number in Set(all.map(\.id.number)) where number != localNumber {
            let addresses = all.filter { $0.id.number == number }
            let key = NodeID(number)
            guard !dialing.contains(key) else {
                dialing.update(key) { $0.addresses = addresses }
                continue
            }
            dialing[key] = Dial(
                addresses: addresses, hint: settings.hints?.hosts[number],
                retryAt: loop.now + (number < localNumber ? Self.dialGracePeriod : .zero))
        }
        owner.updateDeadline()
    }

    package func onDeadline(_ now: Instant) {
        for (peer, dial) in dialing {
            if let time = dial.retryAt, time <= now { self.dial(peer) }
        }
        guard now >= keepAliveAt else { return }
        keepAliveAt = now + Self.keepAliveInterval
        for link in handshaking where now - link.openedAt > Self.handshakeTimeout {
            link.fail("the handshake took over \(Self.handshakeTimeout.milliseconds / 1000) s")
        }
        for link in established.values {
            if now - link.lastReceivedAt > Self.idleTimeout {
                link.fail("nothing was heard for \(Self.idleTimeout.milliseconds / 1000) s")
            } else {
                link.keepAlive()
            }
        }
    }

    /// Sends what `encode` writes, which must not be empty. It is not called while the link is down.
    ///
    /// - Parameter tail: The end of the message, which is not copied before it is encrypted.
    package func send(
        to peer: NodeID, followedBy tail: [UInt8] = [], _ encode: (inout ByteWriter) -> Void
    ) {
        guard let link = established[peer] else { return }
        encode(&writer)
        link.send(writer.bytes, followedBy: tail)
        writer.bytes.removeAll(keepingCapacity: writer.bytes.capacity < PeerLink.longMessageBytes)
    }

    /// Sends the buffered messages before the iteration ends.
    package func flushNow() {
        for link in established.values { link.flushNow() }
    }

    /// Accepts a connection that a peer opened.
    package func accept(_ stream: Stream, leftover: [UInt8]) {
        // A peer completes the handshake within milliseconds, so the oldest connection is not from
        // a peer.
        if handshaking.count >= Self.handshakeLimit,
            let oldest = handshaking.first(where: { $0.role == .acceptor })
        {
            handshaking.removeAll { $0 === oldest }
            oldest.fail("too many unauthenticated connections")
        }
        begin(PeerLink(self, stream, role: .acceptor), leftover: leftover)
    }

    private func dial(_ peer: NodeID) {
        guard let address = dialing[peer]?.address else { return }
        guard !established.contains(where: { $0.key.number == peer.number }) else {
            // The other side has opened a link.
            dialing.update(peer) { $0.retryAt = loop.now + Self.dialGracePeriod }
            return
        }
        dialing[peer]?.connector?.cancel()
        let connector = Connector(
            loop: loop, host: address.endpoint.host, port: address.endpoint.port,
            timeoutMilliseconds: 2_000,
            // Each unresponsive name server delays a lookup by 5 s.
            lookupTimeoutMilliseconds: 12_000
        ) { [self] result in
            dialing.update(peer) { $0.connector = nil }
            switch result {
            case .success(let stream):
                begin(
                    PeerLink(
                        self, stream, role: .initiator, expected: peer,
                        upgrade: address.transport == .upgrade ? address.endpoint : nil))
            case .failure(let error):
                dialing.update(peer) { $0.attempt += 1 }
                retry(peer, "\(error)")
            }
        }
        dialing.update(peer) {
            $0.retryAt = nil
            $0.connector = connector
        }
    }

    private func begin(_ link: PeerLink, leftover: [UInt8] = []) {
        guard !isClosed else { return link.replace() }
        handshaking.append(link)
        link.start(leftover: leftover)
    }

    private func retry(_ peer: NodeID, _ reason: String) {
        guard let dial = dialing[peer] else { return }
        if !dial.isReported {
            log.info("link down", ["peer": "\(peer)", "why": .text(reason)])
        }
        let isPeerTheDialer = peer.number < settings.node.number
        let wait =
            isPeerTheDialer
            ? Self.dialGracePeriod : .milliseconds(min(1_000, 50 << Int64(min(dial.failures, 5))))
        let jittered = wait + prng.interval(from: .zero, to: wait / 4)
        dialing.update(peer) {
            $0.failures += 1
            $0.isReported = true
            $0.retryAt = loop.now + jittered
        }
        owner.updateDeadline()
    }

    // MARK: Link events

    /// The handshake is complete: the other end has the key and identifies itself as `peer`.
    func onEstablished(_ link: PeerLink, with peer: NodeID) {
        handshaking.removeAll { $0 === link }
        guard peer.number != settings.node.number,
            link.expected?.number ?? peer.number == peer.number,
            !settings.isMembershipFixed || settings.members.contains(where: { $0.id == peer })
        else {
            link.fail("\(peer) is not the member that was expected")
            return
        }
        if let old = established[peer] {
            guard duplicates.admits(link, beside: old, of: peer, at: loop.now) else {
                logDuplicates()
                return link.replace()
            }
            // Both nodes have dialed. The link opened by the node with the lower number wins.
            let isFromHigherNode =
                (link.role == .initiator) == (peer.number < settings.node.number)
            guard !isFromHigherNode else { return link.replace() }
            established[peer] = nil
            owner.linkDown(peer)
            old.replace()
        }
        established[peer] = link
        dialing.update(NodeID(peer.number)) {
            $0.failures = 0
            $0.isReported = false
        }
        log.info("link up", ["peer": "\(peer)", "host": .text(link.host)])
        owner.linkUp(peer)
        let frame = [AddressHints.marker] + hints.text.utf8
        for link in established.values where link.carriesHints { link.send(frame) }
    }

    private func logDuplicates() {
        for found in duplicates.recent(at: loop.now)
        where refusalLimiter.admit("duplicate \(found.node)", loop.now) != nil {
            log.error(
                "two nodes run under the same name: shut the copy down",
                [
                    "peer": "\(found.node)", "linked": .text(found.linked),
                    "refused": .text(found.refused),
                ])
        }
    }

    /// Where the current links lead.
    package var hints: AddressHints {
        var hints = AddressHints()
        for (peer, link) in established { hints.hosts[peer.number] = Endpoint(link.address)?.host }
        return hints
    }

    /// True if some peer is found through DNS.
    package var usesNames: Bool { dialing.values.contains { $0.named != nil } }

    func onHints(_ hints: AddressHints) {
        for (number, host) in hints.hosts {
            dialing.update(NodeID(number)) { dial in
                guard dial.named != nil, dial.hint != host else { return }
                dial.hint = host
                dial.attempt = 0
                // An attempt at the old address may take seconds to fail.
                let isHandshaking = dial.retryAt == nil && dial.connector == nil
                if number > settings.node.number, !isHandshaking { dial.retryAt = loop.now }
            }
        }
        owner.updateDeadline()
    }

    /// The link's stream has closed.
    func onClosed(_ link: PeerLink, _ reason: String) {
        handshaking.removeAll { $0 === link }
        if let peer = link.peer, established[peer] === link {
            established[peer] = nil
            log.info("link down", ["peer": "\(peer)", "why": .text(reason)])
            dialing.update(NodeID(peer.number)) { $0.isReported = true }
            owner.linkDown(peer)
        } else {
            // Rate-limit all unauthenticated connections together, because each comes from a new
            // port.
            let from = link.expected.map(\.description)
            if let line = refusalLimiter.admit(from ?? "strangers", loop.now) {
                log.warning(
                    "link refused",
                    [
                        "peer": .text(from ?? link.address), "why": .text(reason),
                        "refused": .int(line.count),
                    ])
            }
            // Another program may be listening on this address.
            if let peer = link.expected { dialing.update(peer) { $0.attempt += 1 } }
        }
        if let peer = link.expected ?? link.peer { retry(NodeID(peer.number), reason) }
    }

    /// Closes all links, and opens no more.
    package func close() {
        isClosed = true
        dialing = [:]
        for link in established.values + handshaking { link.replace() }
        established = [:]
        handshaking = []
    }
}
