/// What admission needs to know about a request that belongs to a `Call`.
/// Rewrites the request or emits a reply; changes none of the node's tables.
extension Node {
    /// True if the log would refuse the call for its position. Its client gets the current one.
    func needsPosition(_ info: RequestInfo) -> Bool {
        // A node that is cut off would hand out old positions.
        guard let call = info.call, base.state.effectiveVersion.supports(.calls),
            notReady?.lasts != true
        else { return false }
        return base.state.services.calls.needsPosition(call, of: info.caller ?? TextKey(""))
    }

    mutating func requirePosition(from connection: ConnectionID) {
        base.emit(.reply(connection, .positionRequired(base.state.position)))
    }

    /// During an update from cluster version 28, a call's key is an ordinary idempotency key, as it
    /// is to the members that are not updated yet. If it was executed like that, so is its retry.
    mutating func downgradeCall(of request: inout ClientRequest, from connection: ConnectionID) {
        guard case .service(var message, let numbering) = request, var call = message.call else {
            return
        }
        if base.state.effectiveVersion.supports(.calls) {
            // Such a cluster gave out no positions, but a retry may have received one since.
            call.position = 0
            guard isOrdinaryKey(call, of: base.caller(of: connection)) else { return }
        } else {
            // Without a session or a leader, it may have missed the raise. Admission refuses the call.
            guard base.session != nil, base.raft.leader != nil else { return }
        }
        message.call = nil
        if !call.isAttempt {
            message = ServiceMessage(Batch(message.batch?.commands ?? [message], key: call.key))
        }
        request = .service(message, request: numbering)
    }

    private func isOrdinaryKey(_ call: Call, of caller: TextKey?) -> Bool {
        guard let keys = base.state.services.state(of: IdempotencyKeys.self), keys.count > 0 else {
            return false
        }
        let scoped = caller.map { IdempotencyKeys.scope(call.key, to: $0.text) } ?? call.key
        return keys.table[TextKey(scoped)] != nil
    }
}
