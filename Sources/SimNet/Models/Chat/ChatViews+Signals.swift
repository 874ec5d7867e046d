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
        var sentTo: [NodeID] = []
        var isDelivered = false
    }

    /// A node that has no peers and no receivers sends a signal without any effect, so signals are
    /// forgotten only when there are too many.
    private mutating func remember(_ accepted: AcceptedSignal) {
        if signals.count >= 256 { signals.removeFirst(64) }
        signals.append(accepted)
    }

    mutating func onSignal(
        _ requested: Signal, from position: Int, isPosted: Bool, _ effects: [NodeEffect],
        _ step: ChatStep
    ) throws(Violation) {
        let (id, token) = (connections[position].id, connections[position].access)
        var signal = requested
        signal.user = requested.user ?? token?.user
        let accepted = AcceptedSignal(
            signal: signal, sender: (id, requested.user, token), index: step.model.index)
        remember(accepted)
        var isImmediate = true
        if case .room(let room) = signal.target {
            let state = step.model.room(room, at: step.before)
            isImmediate = state.map { $0.host == nil && !$0.isPrivate } ?? false
        }
        if !isImmediate { connections[position].mayAwaitSignal = true }
        let isConfirmed = effects.contains {
            if case .reply(id, .answered) = $0 { true } else { false }
        }
        guard isImmediate, isConfirmed || !isPosted, step.before == step.after else { return }
        try requireDelivery(of: accepted, effects, step)
        for member in step.node.pointee.state.members
        where member.id != step.id && step.node.pointee.core.peering.accepts(member.id) {
            try step.require(
                effects.contains(.send(member.id, .signal(signal, after: .zero))),
                "does not send \(signal) to \(member.id)")
        }
    }

    mutating func onSignal(
        _ signal: Signal, after index: LogIndex, from peer: NodeID, _ effects: [NodeEffect],
        _ step: ChatStep
    ) throws(Violation) {
        guard step.node.pointee.core.peering.accepts(peer) else { return }
        let accepted = AcceptedSignal(signal: signal, sender: nil, index: index)
        remember(accepted)
        guard index <= step.before, step.before == step.after, step.node.pointee.halted == nil
        else { return }
        try requireDelivery(of: accepted, effects, step)
    }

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

    mutating func onSignalSent(
        _ signal: Signal, after index: LogIndex, to peer: NodeID, _ step: ChatStep
    ) throws(Violation) {
        let number = signals.lastIndex {
            $0.signal == signal && $0.sender != nil && !$0.sentTo.contains(peer)
        }
        guard let number, mayPass(signals[number], after: index, step) else {
            throw step.violation("must not send \(signal) to \(peer) after entry \(index.rawValue)")
        }
        signals[number].sentTo.append(peer)
    }

    mutating func onSignalDelivered(
        _ signal: Signal, to ids: [ConnectionID], _ step: ChatStep
    ) throws(Violation) {
        guard let number = signals.firstIndex(where: { $0.signal == signal && !$0.isDelivered }),
            mayPass(signals[number], after: step.after, step)
        else { throw step.violation("delivers \(signal) again, too early, or without a sender") }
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
                accepted.signal.target == target, case .room(let room) = target
            else { return false }
            // It may have waited for the leader, and on a closed node is then admitted again.
            if error == .unavailable { return true }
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
