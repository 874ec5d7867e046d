/// A node's image agent answers its peers and clients at once, and keeps few pieces in memory.
///
/// Timeouts and retries would hide most mistakes of this kind from clients. Violations are reported
/// as `images`.
package struct ImageAgentChecker: Sendable {
    /// What the messages of an open append have shown.
    private struct Append: Sendable {
        let node: NodeID
        let connection: ConnectionID
        let id: String
        let lease: UInt64
        /// The offsets of its pieces.
        var offsets: [UInt64] = []
        /// How far each peer has stored them.
        var stored = SortedMap<NodeID, UInt64>()
        /// How many pieces had arrived when the node was last the only member. Its own disk was a
        /// majority for them.
        var soleMemberPieces = 0

        /// The pieces that no majority can have stored, and that must therefore be in memory.
        var unstored: [UInt64] {
            offsets.dropFirst(soleMemberPieces).filter { $0 >= stored.values.max() ?? 0 }
        }
    }

    private static let maxBufferedPieces = 4
    private var appends: [Append] = []
    /// The nodes that have announced themselves as the coordinator, and not yielded since.
    private var isCoordinator = PerNode(false)

    package init() {}

    package mutating func crashed(_ id: NodeID) {
        appends.removeAll { $0.node == id }
        isCoordinator[id] = false
    }

    /// `didApply` is true if the step has applied entries, which may change the members.
    package mutating func stepped(
        _ id: NodeID, _ node: UnsafePointer<Node>, _ event: NodeEvent, _ effects: [NodeEffect],
        didApply: Bool
    ) throws(Violation) {
        if !appends.isEmpty { forgetEndedAppends(id, event, effects) }
        switch event {
        case .peer(let peer, .images(let message)):
            if case .stored(let image, let lease, let through, _) = message,
                let index = index(of: image, lease, at: id)
            {
                appends[index].stored[peer] = max(through, appends[index].stored[peer] ?? 0)
            }
            if message == .bully(.coordinator) || message == .bully(.heartbeat), peer > id {
                isCoordinator[id] = false
            }
            let listens = node.withNode {
                $0.halted == nil && $0.raft.isVoter && $0.core.peering.accepts(peer)
                    && $0.state.effectiveVersion.supports(.images)
            }
            if listens, !didApply { try checkResponse(to: message, from: peer, id, node, effects) }
        case .request(let connection, .images(.piece)):
            try checkPiece(from: connection, id, node, effects)
        default: break
        }
        for index in appends.indices
        where appends[index].node == id && node.withNode({ $0.members.count }) == 1 {
            appends[index].soleMemberPieces = appends[index].offsets.count
        }
        for position in effects.indices {
            guard case .send(let peer, .images(.bully(let message))) = effects[position] else {
                continue
            }
            if message != .ok { isCoordinator[id] = message != .election }
            try require(message != .election || peer > id, "\(id) challenges the lower \(peer)")
        }
    }

    private func checkResponse(
        to message: ImageMessage, from peer: NodeID, _ id: NodeID, _ node: UnsafePointer<Node>,
        _ effects: [NodeEffect]
    ) throws(Violation) {
        func sends(_ response: ImageMessage) -> Bool {
            effects.contains(.send(peer, .images(response)))
        }
        var isAnswered = true
        switch message {
        case .bully(let message) where peer < id && message != .ok:
            isAnswered =
                sends(.bully(.ok)) == (message == .election)
                && (!isCoordinator[id] || sends(.bully(.coordinator)))
        case .fetch(let image, let offset, let count):
            let reads = effects.contains {
                if case .imageFile(_, .read(image, offset, ...count)) = $0 { true } else { false }
            }
            isAnswered = reads != sends(.fetched(id: image, offset: offset, bytes: []))
        case .stored(let image, let lease, let through, let isBehind):
            let resent = Self.pieces(in: effects).map(\.offset)
            let unstored = index(of: image, lease, at: id).map { appends[$0].unstored } ?? []
            if !isBehind {
                isAnswered = resent.isEmpty
            } else if unstored.first == through, node.withNode({ $0.members.count }) > 2 {
                isAnswered = resent == unstored
            } else {
                isAnswered = resent.first ?? through == through
            }
        case .bully, .store, .fetched: break
        }
        try require(isAnswered, "\(id) responds wrongly to \(message) from \(peer)")
    }

    private mutating func checkPiece(
        from connection: ConnectionID, _ id: NodeID, _ node: UnsafePointer<Node>,
        _ effects: [NodeEffect]
    ) throws(Violation) {
        guard let piece = Self.pieces(in: effects).first else { return }
        if piece.offset == piece.leaseStart {
            appends.append(
                Append(node: id, connection: connection, id: piece.id, lease: piece.lease))
        }
        guard let index = index(of: piece.id, piece.lease, at: id) else { return }
        let peers = node.withNode { $0.core.peering.accepted.count }
        try require(
            Self.pieces(in: effects).count == peers, "\(id) does not send a piece to each peer")
        appends[index].offsets.append(piece.offset)
        let asksForMore = effects.contains {
            if case .reply(connection, .images(.readyForPiece)) = $0 { true } else { false }
        }
        if appends[index].offsets.count == 1 {
            try require(asksForMore, "\(id) does not ask for the second piece of \(piece.id)")
        } else if asksForMore, node.withNode({ $0.members.count }) > 2 {
            try require(
                appends[index].unstored.count < Self.maxBufferedPieces,
                "\(id) asks for more of \(piece.id), although its buffer is full")
        }
    }

    private mutating func forgetEndedAppends(
        _ id: NodeID, _ event: NodeEvent, _ effects: [NodeEffect]
    ) {
        func forget(_ connection: ConnectionID) {
            appends.removeAll { $0.node == id && $0.connection == connection }
        }
        switch event {
        case .disconnected(let connection), .request(let connection, .images(.discard)):
            forget(connection)
        // Pieces that arrive while a peer is not accepted are not sent to it.
        case .peerDown, .peer(_, .hello): appends.removeAll { $0.node == id }
        default: break
        }
        for position in effects.indices {
            switch effects[position] {
            case .reply(_, .images(.readyForPiece)): break
            case .reply(let connection, .images), .close(let connection, _): forget(connection)
            default: break
            }
        }
    }

    private func index(of image: String, _ lease: UInt64, at id: NodeID) -> Int? {
        appends.firstIndex { $0.node == id && $0.lease == lease && $0.id == image }
    }

    private static func pieces(in effects: [NodeEffect]) -> [StoredPiece] {
        effects.compactMap {
            if case .send(_, .images(.store(let piece))) = $0 { piece } else { nil }
        }
    }

    private func require(_ condition: Bool, _ message: @autoclosure () -> String) throws(Violation)
    {
        if !condition { throw Violation("images", message()) }
    }
}
