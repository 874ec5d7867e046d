/// Signals go from node to node directly, and never through the log.
///
/// A signal to a private room must not reach a user who was removed before it was sent. So the
/// sending node first catches up with the leader, and the receiving nodes hold the signal until
/// they have applied as much. The same holds for a public room in which anybody is restricted.
///
/// Signals in other public rooms do not wait. So a node that has not yet applied a room's first
/// restriction may still pass on signals from or to that user.
///
/// Changes `heldSignals` and the budgets `localSignals` and `peerSignals`, and adds to `reads`.
extension ChatAgent {
    /// A signal that waits until this node has applied the log up to `index`.
    struct HeldSignal: Equatable, Sendable {
        let signal: Signal
        let index: LogIndex
        /// It is dropped after this time.
        let deadline: Instant
    }

    /// Further signals are dropped while this many are held.
    private static let maxHeldSignals = 256

    mutating func onSignal(
        _ signal: Signal, of request: ChatRequest, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        if case .room(let room) = signal.target,
            node.state.rooms.table.read(room, { $0.isPrivate || !$0.restrictions.isEmpty }) != false
        {
            return catchUp(before: request, for: connection, &node)
        }
        send(RoomRequest(connection: connection, request: request), after: .zero, &node)
    }

    /// Sends the signal of a request to the receivers at all nodes.
    mutating func send(_ pending: RoomRequest, after index: LogIndex, _ node: inout AgentContext) {
        guard case .signal(let requested, let overHTTP) = pending.request else {
            preconditionFailure("\(pending.request) is not a signal")
        }
        let connection = pending.connection
        let authorizer = RoomAuthorizer(of: connection, node)
        let requester = authorizer.decide(requested, in: node.state.rooms).requester
        var signal = requested
        signal.user = requester.user
        var answer = RoomAnswer.done
        if case .room(let room) = signal.target,
            let failure = node.state.rooms.failure(ofPostBy: requester, in: room)
        {
            answer = .failed(failure)
        } else {
            let listeners = listeners(of: signal, except: connection)
            node.charge(listeners.count / 8, to: connection)
            let bytes =
                128 + (signal.data?.count ?? 0) + listeners.count * SignalBudget.bytesPerReceiver
            let caller =
                node.configuration.access == .closed
                ? node.clients.access(of: connection)?.caller : nil
            guard localSignals.spend(bytes, of: caller, node.now) else {
                return fail(pending, node.reject(.limit(.signals), connection), &node)
            }
            for peer in node.connectedPeers {
                node.emit(.send(peer, .signal(signal, after: index)))
            }
            deliver(signal, to: listeners, &node)
        }
        if overHTTP {
            let message = ServiceMessage(requested).answered(ChatAnswer.room(answer).encoded())
            node.emit(.reply(connection, .answered(message)))
        } else if case .failed(let failure) = answer {
            fail(pending, RequestError(failure), &node)
        }
    }

    package mutating func onPeerSignal(
        _ signal: Signal, after index: LogIndex, _ node: inout AgentContext
    ) {
        deliverHeldSignals(&node)
        guard node.state.applied.index < index else { return deliver(fromPeer: signal, &node) }
        guard heldSignals.count < Self.maxHeldSignals else { return }
        guard
            node.configuration.access != .closed
                || Reserve.admits(
                    1, held: heldSignals.count { $0.signal.user == signal.user },
                    used: heldSignals.count, limit: Self.maxHeldSignals)
        else { return }
        let deadline = node.now + node.configuration.limits.requestTimeout
        heldSignals.append(HeldSignal(signal: signal, index: index, deadline: deadline))
    }

    /// Delivers the held signals for which the node has caught up, and drops those that are stale.
    mutating func deliverHeldSignals(_ node: inout AgentContext) {
        for held in exchange(&heldSignals, with: []) where held.deadline > node.now {
            if held.index <= node.state.applied.index {
                deliver(fromPeer: held.signal, &node)
            } else {
                heldSignals.append(held)
            }
        }
    }

    private func listeners(of signal: Signal, except sender: ConnectionID?) -> [ConnectionID] {
        switch signal.target {
        case .room(let room): fanOut.followers.connections(in: room).filter { $0 != sender }
        case .user(let user): fanOut.followers.connections(of: user)
        }
    }

    /// The message does not name the caller, so its user stands for it.
    private mutating func deliver(fromPeer signal: Signal, _ node: inout AgentContext) {
        // The sending node may not have applied the room's first restriction yet.
        if case .room(let room) = signal.target,
            node.state.rooms.restriction(of: signal.user, in: room) != nil
        {
            return
        }
        let listeners = listeners(of: signal, except: nil)
        let owner = node.configuration.access == .closed ? signal.user : nil
        if peerSignals.spend(listeners.count * SignalBudget.bytesPerReceiver, of: owner, node.now) {
            deliver(signal, to: listeners, &node)
        }
    }

    private func deliver(
        _ signal: Signal, to candidates: [ConnectionID], _ node: inout AgentContext
    ) {
        // A signal is not worth disconnecting a slow reader for.
        let maxBacklog = node.configuration.limits.clientBacklog / 16
        let receivers = candidates.filter { connection in
            node.clients.table.read(connection) { $0.backlog <= maxBacklog } ?? false
        }
        ChatReply.signal(signal).deliver(to: receivers, &node)
    }
}
