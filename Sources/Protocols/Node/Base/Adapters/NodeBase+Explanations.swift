// Names services: only the errors of rooms have a cause in the state, which `RoomUse` finds.

/// Explains the errors that no `Rejection` does: those in outcomes and in answers to queries.
///
/// These are replicated and part of the digest, so they have only a code. The cause is looked up in
/// the state just before the reply. It reveals nothing that the caller may not read.
///
/// Only reads the state, and records each cause for the reply.
extension NodeBase {
    /// Call it before the reply that reports the error.
    package mutating func explain(
        _ error: RequestError, of use: @autoclosure () -> RoomUse?, to connection: ConnectionID,
        at position: Int = 0
    ) {
        let access = clients.access(of: connection)
        let cause: FailureCause? =
            switch error {
            case .unauthenticated: self.cause(ofEnded: access)
            case .muted, .banned, .unauthorized, .invalidState, .messageNotFound:
                use()?.cause(of: error, in: state.rooms, tokenUser: access?.user)
                    .map { FailureCause($0, name: error.cause) }
            default: nil
            }
        if let cause { record(cause, of: error, connection, at: position) }
    }

    mutating func explain(
        _ error: RequestError, ofRequest request: ServiceMessage, to connection: ConnectionID
    ) { explain(error, of: RoomUse(request), to: connection) }

    /// Why a token that the driver has accepted is no longer valid.
    package func cause(ofEnded access: Access?) -> FailureCause? {
        guard let access else { return nil }
        if state.isRevoked(access) { return FailureCause(revoked: access) }
        // Between steps, the node's wall clock is too old to confirm this.
        return FailureCause("The token has expired; get a new one.")
    }

    /// Explains the failed chat operations in the answer to a single request, a batch or a bulk.
    mutating func explainFailures(
        in answer: ServiceMessage, to request: ServiceMessage, _ connection: ConnectionID
    ) {
        guard answer.service == Bulk.service else {
            if answer.isRoomFailure { explainFailure(answer, of: request, connection, at: 0) }
            return
        }
        guard case .results(let results)? = answer.bulkAnswer else { return }
        guard results.items.contains(where: { $0.message?.isRoomFailure == true }) else { return }
        for (position, (result, item)) in zip(results.items, request.bulk?.items ?? []).enumerated()
        {
            guard let answer = result.message, answer.isRoomFailure, let operation = item.message
            else { continue }
            explainFailure(answer, of: operation, connection, at: position)
        }
    }

    private mutating func explainFailure(
        _ answer: ServiceMessage, of request: ServiceMessage, _ connection: ConnectionID,
        at position: Int
    ) {
        if case .failed(let failure)? = answer.roomAnswer {
            explain(RequestError(failure), of: RoomUse(request), to: connection, at: position)
        } else if case .stopped(let index, let inner)? = answer.batchAnswer,
            let command = request.batch?.commands.dropFirst(index).first
        {
            explainFailure(inner, of: command, connection, at: position)
        }
    }
}

extension RoomUse {
    /// Nil unless this is one chat command or query, alone or in a batch.
    package init?(_ message: ServiceMessage) {
        let commands = message.batch?.commands ?? [message]
        guard commands.count == 1 else { return nil }
        self.init(commands[0], in: message)
    }
}

extension ServiceMessage {
    private static let batchDoneKind = BatchAnswer.done([]).encoded().first

    /// Avoids decoding a successful answer, which may be a long page.
    fileprivate var isRoomFailure: Bool {
        if service == Chat.number {
            guard body.count <= 64, case .failed? = roomAnswer else { return false }
            return true
        }
        guard service == Batch.service, body.first != Self.batchDoneKind,
            case .stopped(_, let inner)? = batchAnswer
        else { return false }
        return inner.isRoomFailure
    }
}

extension AgentContext {
    package mutating func explain(
        _ error: RequestError, of use: @autoclosure () -> RoomUse?, to connection: ConnectionID
    ) { base.explain(error, of: use(), to: connection) }
}
