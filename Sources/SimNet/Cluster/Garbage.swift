/// Invalid input from a client.
enum Junk: UInt8, CaseIterable, Sendable {
    /// Random bytes, with reserved bits set.
    case noise
    /// A frame that claims to be longer than the limit.
    case oversized
    /// Invalid UTF-8 in a WebSocket text frame.
    case notUTF8
    /// A frame without a mask.
    case unmasked
    /// A new text before the previous one is complete.
    case interleaved
    /// A part of a frame, and then silence.
    case half

    /// True if the node must reject it on arrival. It cannot reject a partial frame, which may
    /// still be completed.
    var mustBeRejected: Bool { self != .half }

    /// The bytes sent on an open WebSocket.
    func frames(_ prng: inout Prng) -> [UInt8] {
        let mask = WebSocketMask(UInt32(truncatingIfNeeded: prng.next()))
        switch self {
        case .noise:
            var bytes = (0..<prng.int(in: 16..<64)).map { _ in UInt8(prng.below(256)) }
            // The first reserved bit would be valid after compression is negotiated.
            bytes[0] |= 0x10 << UInt8(prng.below(2))
            return bytes
        case .oversized:
            let length = UInt64(EdgeLimits().maximumMessageBytes + 1)
            let bytes = (0..<8).map { UInt8(truncatingIfNeeded: length >> (56 - 8 * $0)) }
            return [0x81, 0xFF] + bytes + [0, 0, 0, 0]
        case .notUTF8: return WebSocketFrame.encoded(.text, [0x22, 0xC3, 0x28, 0x22], mask: mask)
        case .unmasked: return WebSocketFrame.encoded(.text, Array("{}".utf8))
        case .interleaved:
            return WebSocketFrame.encoded(.text, [0x7B], isFinal: false, mask: mask)
                + WebSocketFrame.encoded(.text, [0x7D], mask: mask)
        case .half:
            let frame = WebSocketFrame.encoded(.text, [UInt8](repeating: 97, count: 90), mask: mask)
            return Array(frame[..<prng.int(in: 1..<frame.count)])
        }
    }

    /// The bytes sent in place of a handshake.
    func handshake(_ prng: inout Prng) -> [UInt8] {
        switch self {
        case .noise: (0..<prng.int(in: 16..<64)).map { _ in UInt8(prng.below(256)) }
        case .oversized: Array("GET /".utf8) + [UInt8](repeating: 97, count: 20_000)
        case .notUTF8: Array("GET / HTTP/1.1\r\nHost: \u{1}\r\n\r\n".utf8)
        case .unmasked: Array("GET / HTTP/1.1\r\nHost: node\r\n\r\n".utf8)
        case .interleaved: Array("GET / HTTP/1.1\r\nHost : node\r\n\r\n".utf8)
        case .half: Array("GET / HTTP/1.1\r\nHos".utf8)
        }
    }
}

// Input that nodes must reject: junk from clients, and messages that no correct member sends.
extension World {
    // MARK: Clients

    /// Sometimes sends junk in place of a request or a handshake; returns true if it did.
    mutating func injectJunk(_ client: Int, isHandshake: Bool) -> Bool {
        guard options.garbageChance > 0, phase == .chaos,
            clientLinks[client].prng.next() & 0xFFFF < options.garbageChance
        else { return false }
        let kinds = UInt64(Junk.allCases.count)
        let junk = Junk.allCases[Int(clientLinks[client].prng.below(kinds))]
        statistics.count(.clientGarbage)
        note { _ in "client \(client) sends junk: \(junk)" }
        let bytes =
            isHandshake
            ? junk.handshake(&clientLinks[client].prng) : junk.frames(&clientLinks[client].prng)
        clientLinks[client].webSocket?.isGarbled = true
        sendToHost(client, bytes)
        if junk.mustBeRejected, let sent = clientLinks[client].webSocket?.sent {
            clientLinks[client].webSocket?.rejectionDueAt = sent
        }
        return true
    }

    /// Counts the bytes that arrived. Once all the junk has arrived, the host must have rejected
    /// it.
    mutating func checkRejected(_ count: Int, _ connection: ConnectionID, _ host: Int) {
        let client = Int(connection.slot)
        guard verdict == nil, clientLinks[client].epoch == connection.generation else { return }
        clientLinks[client].webSocket?.arrived += count
        guard let wire = clientLinks[client].webSocket, let end = wire.rejectionDueAt,
            wire.arrived >= end, isOpenWebSocket(connection, host)
        else { return }
        fail("edge", "the node accepts the junk of client \(client)")
    }

    // MARK: Members

    /// Sometimes forges a message from a member to the leader that no correct member would send.
    mutating func forge(_ sender: Int, _ host: Int) {
        guard options.forgeChance > 0, phase == .chaos, verdict == nil,
            environment.hosts[host].status == .up, environment.hosts[host].busyUntil <= now,
            environment.pathStreams[environment.network.path(sender, host)].next() & 0xFFFF
                < options.forgeChance
        else { return }
        let peer = simNodes[sender].id
        // A node ignores senders that are not members, and does not report them as faulty.
        guard nodes[host].base.raft.role == .leader, nodes[host].connectedMembers.contains(peer),
            nodes[host].base.raft.quorum.contains(peer)
        else { return }
        let term = nodes[host].base.raft.term
        let last = nodes[host].base.raft.log.last
        let body: RaftMessage.Body =
            switch environment.pathStreams[environment.network.path(sender, host)].below(6) {
            case 0: .heartbeat(commit: last.index, round: 1)
            case 1: .append(AppendRequest(previous: last, commit: last.index, entries: []))
            case 2:
                .snapshotChunk(
                    SnapshotChunk(
                        point: SnapshotPoint(index: last.index + 9, term: term), number: 0,
                        count: 1, bytes: [0]))
            case 3: .appendResponse(.matched(last.index.next))
            case 4: .snapshotResponse(.installed(last.index.next))
            default: .forward(kind: .checkpoint, payload: [])
            }
        statistics.count(.messageForged)
        let refused = Int(Mark.faultyPeerRefused.rawValue)
        let before = statistics.marks[refused]
        let message = RaftMessage(group: .main, term: term, body: body)
        // A node that is short of disk space drops chunks without examining them.
        var storage = nodes[host].base.storage
        let isExamined = storage.hasSpace(for: message, at: .zero)
        isForging = true
        step(host, .peer(peer, .raft(message)))
        isForging = false
        guard verdict == nil, isExamined, statistics.marks[refused] == before else { return }
        fail("peer-fault", "\(simNodes[host].id) accepts a forged message: \(body)")
    }
}
