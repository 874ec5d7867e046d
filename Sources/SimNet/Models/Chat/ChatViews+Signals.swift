// A signal goes once to each other node, and from there once to exactly the connections that have
// asked for it. One to a private room waits until a node knows of all earlier removals.
extension ChatViews {
    /// A signal that the node has accepted from a client or a peer.
    struct AcceptedSignal: Sendable {
        /// As the receivers get it.
        let signal: Signal
        /// Nil if it came from a peer.
        let sender: (connection: ConnectionID, user: String?, token: Access?)?
        /// In a private room, it must wait for this entry.
        let index: LogIndex
        let arrivedAt: Instant
        var sentTo: [NodeID] = []
        var isDelivered = false

        /// No other node and no client has got it yet.
        var isUnsent: Bool { sentTo.isEmpty && !isDelivered }

        func hasExpired(_ step: ChatStep) -> Bool {
            step.now - arrivedAt >= step.limits.requestTimeout
        }
    }

    /// A node drops signals while it holds this many.
    private static let maxHeldSignals = 256

    /// A node that has no peers and no receivers sends a signal without any effect, so signals are
    /// forgotten only when there are too many.
    private mutating func remember(_ accepted: AcceptedSignal) {
        if signals.count >= 2 * Self.maxHeldSignals { signals.removeFirst(64) }
        signals.append(accepted)
    }

    // MARK: Signals of clients

    /// Records a client's signal. Returns it if the node must send it without asking the leader.
    @discardableResult
    mutating func accept(_ requested: Signal, from position: Int, _ step: ChatStep)
        -> AcceptedSignal?
    {
        let (id, token) = (connections[position].id, connections[position].access)
        var signal = requested
        signal.user = requested.user ?? token?.user
        let accepted = AcceptedSignal(
            signal: signal, sender: (id, requested.user, token), index: step.model.index,
            arrivedAt: step.now)
        remember(accepted)
        guard case .room(let room) = signal.target else { return accepted }
        if let state = step.model.room(room, at: step.before), state.host == nil, !state.isPrivate,
            !state.isClosed
        {
            return accepted
        }
        connections[position].mayAwaitSignal = true
        return nil
    }

    /// The node has admitted a signal that gets no answer.
    mutating func onSignal(
        _ signal: Signal, from position: Int, _ effects: [NodeEffect], _ step: ChatStep
    ) throws(Violation) {
        guard let accepted = accept(signal, from: position, step) else { return }
        try requireBroadcast(of: accepted, effects, step)
    }

    /// The node tells a client that its last signal was sent.
    func onSignalConfirmed(
        to id: ConnectionID, _ effects: [NodeEffect], _ step: ChatStep
    ) throws(Violation) {
        guard let accepted = signals.last(where: { $0.sender?.connection == id }) else { return }
        try requireBroadcast(of: accepted, effects, step)
    }

    mutating func onSignalSent(
        _ signal: Signal, after index: LogIndex, to peer: NodeID, _ effects: [NodeEffect],
        _ step: ChatStep
    ) throws(Violation) {
        // A client may have sent the same signal again over a new connection.
        let number = signals.lastIndex {
            $0.signal == signal && $0.sender != nil && !$0.sentTo.contains(peer)
                && mayPass($0, after: index, step)
        }
        guard let number else {
            throw step.violation("must not send \(signal) to \(peer) after entry \(index.rawValue)")
        }
        if signals[number].isUnsent { try requireBroadcast(of: signals[number], effects, step) }
        signals[number].sentTo.append(peer)
    }

    /// A client's signal goes to all members and to all local receivers in one step.
    private func requireBroadcast(
        of accepted: AcceptedSignal, _ effects: [NodeEffect], _ step: ChatStep
    ) throws(Violation) {
        // Within a step that applies entries, it is unknown who is in the room.
        guard step.before == step.after else { return }
        try requireDelivery(of: accepted, effects, step)
        var peers: [NodeID] = []
        for case .send(let peer, .signal(accepted.signal, _)) in effects { peers.append(peer) }
        for member in step.node.pointee.state.members
        where member.id != step.id && step.node.pointee.core.peering.accepts(member.id) {
            try step.require(
                peers.contains(member.id), "does not send \(accepted.signal) to \(member.id)")
        }
    }

    // MARK: Signals of peers

    mutating func onSignal(
        _ signal: Signal, after index: LogIndex, from peer: NodeID, _ effects: [NodeEffect],
        _ step: ChatStep
    ) throws(Violation) {
        guard step.node.pointee.core.peering.accepts(peer), step.node.pointee.halted == nil else {
            return
        }
        let accepted = AcceptedSignal(
            signal: signal, sender: nil, index: index, arrivedAt: step.now)
        remember(accepted)
        if index > step.before {
            heldSignals.removeAll { $0.hasExpired(step) }
            let own = heldSignals.count { $0.signal.user == signal.user }
            let isModest =
                step.node.pointee.configuration.access != .closed
                || Reserve.admits(1, held: own, used: heldSignals.count, limit: Self.maxHeldSignals)
            if heldSignals.count < Self.maxHeldSignals, isModest { heldSignals.append(accepted) }
        } else if step.before == step.after {
            try requireDelivery(of: accepted, effects, step)
        }
    }

    /// A held signal is delivered at the end of the step that applies its entry, unless it expires.
    mutating func checkHeldSignals(_ effects: [NodeEffect], _ step: ChatStep) throws(Violation) {
        for held in exchange(&heldSignals, with: []) where !held.hasExpired(step) {
            if held.index > step.after {
                heldSignals.append(held)
            } else {
                try requireDelivery(of: held, effects, step)
            }
        }
    }

    // MARK: Delivery

    private func requireDelivery(
        of accepted: AcceptedSignal, _ effects: [NodeEffect], _ step: ChatStep
    ) throws(Violation) {
        var receivers: [ConnectionID] = []
        for case .deliver(let ids, .chat(.signal(accepted.signal))) in effects { receivers += ids }
        for connection in connections where connection.receives(accepted, step) == true {
            try step.require(
                receivers.contains(connection.id), "\(connection.id) misses \(accepted.signal)")
        }
    }

    mutating func onSignalDelivered(
        _ signal: Signal, to ids: [ConnectionID], _ step: ChatStep
    ) throws(Violation) {
        // A retry may overtake the first attempt, and wait for a later entry.
        let number = signals.firstIndex {
            $0.signal == signal && !$0.isDelivered && mayPass($0, after: step.after, step)
        }
        guard let number else {
            throw step.violation("delivers \(signal) again, too early, or without a sender")
        }
        signals[number].isDelivered = true
        for id in ids {
            let isWanted = index(of: id).map { connections[$0].receives(signals[number], step) }
            try step.require(
                isWanted != nil && isWanted != false && ids.count { $0 == id } == 1,
                "\(signal) goes to \(id), which must not get it")
        }
    }

    /// True if the sender may use the room, and the receivers' node will have applied `index`.
    private func mayPass(_ accepted: AcceptedSignal, after index: LogIndex, _ step: ChatStep)
        -> Bool
    {
        guard case .room(let room) = accepted.signal.target else { return true }
        guard let sender = accepted.sender else { return index >= accepted.index }
        return [step.before, step.after].contains {
            step.failure(in: room, as: sender.user, sender.token, isWrite: true, at: $0) == nil
                && (step.model.room(room, at: $0)?.isPrivate == false || index >= accepted.index)
        }
    }

    /// Checks the error for a signal that was not refused on arrival.
    func onSignalFailed(
        to target: Signal.Target, _ error: RequestError, _ position: Int, _ step: ChatStep
    ) throws(Violation) {
        let isJustified = signals.contains { accepted in
            guard let sender = accepted.sender, sender.connection == connections[position].id,
                accepted.isUnsent, accepted.signal.target == target, case .room(let room) = target
            else { return false }
            // It may have waited for the leader, and on a closed node is then admitted again.
            if error == .unavailable, !step.isOpen || step.mayAbandon(since: accepted.arrivedAt) {
                return true
            }
            return mayRefuse(.signal(accepted.signal), with: error, position, step)
                || [step.before, step.after].contains {
                    step.failure(in: room, as: sender.user, sender.token, isWrite: true, at: $0)?
                        .error == error
                }
        }
        try step.require(isJustified, "a signal to \(target) fails with \(error) without cause")
    }
}

extension ChatViews.Connection {
    /// Whether the connection gets this signal; nil if that is unknown.
    fileprivate func receives(_ accepted: ChatViews.AcceptedSignal, _ step: ChatStep) -> Bool? {
        guard backlog <= step.limits.clientBacklog / 16 else { return false }
        switch accepted.signal.target {
        case .room(let room):
            guard id != accepted.sender?.connection,
                let view = views.first(where: { $0.room == room })
            else { return false }
            return view.isUncertain ? nil : view.isFollower
        case .user(let name):
            let user = TextKey(name)
            if listened.contains(user) { return true }
            let rooms = views.filter { $0.usersWithUpdates.contains(user) }
            return rooms.isEmpty ? false : rooms.allSatisfy(\.isUncertain) ? nil : true
        }
    }
}
