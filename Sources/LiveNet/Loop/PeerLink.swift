import LiveCodecs
import ParleyKernel
import ParleyWeb

/// One connection to a peer: an HTTP upgrade if the address requires one, the `SecureChannel`
/// handshake, then encrypted frames of one message each. An empty frame is a keep-alive.
final class PeerLink: StreamHandler {
    let role: SecureChannelRole
    /// The peer that this side dialed; nil for an accepted connection.
    let expected: NodeID?
    /// The authenticated peer; nil until it has proved that it has the key.
    private(set) var peer: NodeID?
    /// The remote address and port.
    let address: String
    var host: String { Endpoint(address)?.host ?? address }
    /// See `DuplicatePeers`. Older releases send none.
    private(set) var process: [UInt8]?
    let openedAt: Instant
    private(set) var lastReceivedAt: Instant
    /// A newer link has replaced this one.
    private(set) var isReplaced = false
    /// Both sides have asked for `AddressHints`.
    private(set) var carriesHints = false
    private unowned let links: PeerLinks
    private let stream: Stream
    private let channel: SecureChannel
    private let upgrade: Endpoint?
    /// The upgrade response received so far; `nil` if none is expected.
    private var reply: [UInt8]?
    private var closeReason: String?
    private var isOpen: Bool { closeReason == nil && !isReplaced }

    /// In the legacy chat system `PEER_NODES` lists independent nodes; here it lists the members of
    /// one cluster.
    private static let hint =
        "; if it is a node of the older chat system, name it in FEDERATION_PEERS, not in PEER_NODES"
    /// The link is closed if more bytes than this are unsent.
    private static let backlogLimit = 64 << 20
    /// A message of this size gets a buffer of its own, because growing the stream's buffer would
    /// copy the messages before it.
    static let longMessageBytes = 64 << 10

    init(
        _ links: PeerLinks, _ stream: Stream,
        role: SecureChannelRole, expected: NodeID? = nil, upgrade: Endpoint? = nil
    ) {
        self.links = links
        self.stream = stream
        self.role = role
        self.expected = expected
        self.upgrade = upgrade
        address = stream.peerAddress ?? "unknown"
        openedAt = links.loop.now
        lastReceivedAt = openedAt
        let words =
            links.settings.hints == nil ? [] : [AddressHints.offer, links.duplicates.localWord]
        channel = SecureChannel(
            role: role, key: links.settings.key, node: links.settings.node,
            random: randomBytes(32), words: words, maximumFrame: PeerLinks.maximumMessageBytes)
    }

    /// Starts the handshake. `leftover` holds bytes that were already read from the stream.
    func start(leftover: [UInt8]) {
        stream.start(self)
        if let upgrade {
            reply = []
            stream.write(
                UpgradeReply.request(host: "\(upgrade)", target: "/", upgrade: "parley-peer"))
        } else {
            begin()
        }
        if !leftover.isEmpty { leftover.withUnsafeBytes { receive($0) } }
    }

    private func begin() {
        stream.write { channel.start(into: &$0) }
    }

    /// Encrypts and sends a message. Drops it if the handshake is not complete.
    func send(_ message: [UInt8], followedBy tail: [UInt8] = []) {
        seal(message, tail)
        if stream.backlog > Self.backlogLimit { fail("the peer is not reading") }
    }

    func keepAlive() { seal([], []) }

    private func seal(_ payload: [UInt8], _ tail: [UInt8]) {
        guard channel.isEstablished else { return }
        var failure: SecureChannelError?
        func seal(into out: inout [UInt8]) {
            do throws(SecureChannelError) {
                try channel.seal(payload, followedBy: tail, into: &out)
            } catch {
                failure = error
            }
        }
        if payload.count + tail.count < Self.longMessageBytes {
            stream.write(seal(into:))
        } else {
            var sealed: [UInt8] = []
            seal(into: &sealed)
            stream.write(sealed)
        }
        if let failure { fail("\(failure)") }
    }

    /// Sends the messages buffered during this loop iteration.
    func flush() {
        if channel.needsFlush { stream.write { channel.flush(into: &$0) } }
    }

    /// Like `flush`, but does not wait for the loop to flush the stream.
    func flushNow() {
        flush()
        if stream.isDirty { stream.flush() }
    }

    /// Closes the link. Only the first reason is kept.
    func fail(_ reason: String) {
        self.closeReason = self.closeReason ?? reason
        stream.close()
    }

    /// Closes the link without reconnecting.
    func replace() {
        isReplaced = true
        stream.close()
    }

    // MARK: Events

    func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer) {
        lastReceivedAt = links.loop.now
        guard let before = reply else {
            receive(bytes)
            return
        }
        let all = before + Array(bytes)
        reply = all
        do {
            guard let response = try UpgradeReply.read(all) else { return }
            guard response.status == .switchingProtocols else {
                return fail(
                    "the HTTP server there answers \(response.status.code) and not 101" + Self.hint)
            }
            reply = nil
            begin()
            response.rest.withUnsafeBytes { receive($0) }
        } catch {
            fail("the other side does not speak HTTP/1.1" + Self.hint)
        }
    }

    private func receive(_ bytes: UnsafeRawBufferPointer) {
        var response: [UInt8] = []
        do {
            let newPeer = try channel.receive(bytes, into: &response)
            if !response.isEmpty { stream.write(response) }
            if let newPeer, isOpen { onEstablished(newPeer.node, hello: newPeer.payload) }
            while let frame = channel.nextFrame() { try onFrame(frame) }
        } catch let error as SecureChannelError {
            let reason = error.description(keyName: links.settings.keyName)
            // Finish this side of the handshake, so that the peer can diagnose the failure too.
            guard !response.isEmpty else { return fail(reason) }
            stream.write(response)
            closeReason = closeReason ?? reason
            stream.closeAfterFlush()
        } catch {
            fail("the other side sends messages that this version does not know (\(error))")
        }
    }

    private func onEstablished(_ node: NodeID, hello: [UInt8]) {
        let words = hello.split(separator: UInt8(ascii: " ")).map(Array.init)
        carriesHints = links.settings.hints != nil && words.contains(AddressHints.offer)
        process = words.first { $0.starts(with: DuplicatePeers.prefix) }
        peer = node
        links.onEstablished(self, with: node)
    }

    private func onFrame(_ frame: ByteReader) throws {
        guard let peer, isOpen, !frame.isAtEnd else { return }
        if carriesHints, frame.bytes[frame.offset] == AddressHints.marker {
            links.onHints(AddressHints(frame.bytes[frame.offset + 1..<frame.end]))
        } else {
            try links.owner.receive(frame, from: peer)
        }
    }

    func streamReachedEnd(_ stream: Stream) { fail("the other side closed the connection") }

    func stream(_ stream: Stream, closed end: StreamEnd) {
        guard !isReplaced else { return }
        links.onClosed(self, closeReason ?? "\(end)")
    }
}
