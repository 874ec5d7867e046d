/// Why a node does not admit a request.
public enum Rejection: Equatable, Sendable {
    case limit(Limit)
    /// The request is invalid or forbidden, or the node cannot serve it.
    case error(RequestError)
}

/// The limit behind an error, which the driver gets beside the reply: `ServerMessage` is stable, and
/// the errors of a bulk are logged.
package struct LimitHit: Equatable, Sendable {
    package let limit: Limit
    package let connection: ConnectionID
    /// The operation's position in its bulk; 0 for other requests.
    package let position: Int
    /// How many effects of the step precede it. It belongs to the connection's next reply.
    package let effectCount: Int
}

extension Bulk.Item {
    /// The result of an admitted operation that no longer fits. Results are replicated, so they
    /// have only the limit's error.
    package static let overflow = refused(Limit.bulkSize.info.error)
}

extension NodeCore {
    /// Records a refusal, and returns the error for the reply.
    package mutating func reject(
        _ rejection: Rejection, _ connection: ConnectionID, at position: Int = 0
    ) -> RequestError {
        switch rejection {
        case .error(let error): return error
        case .limit(let limit):
            limitHits.append(
                LimitHit(
                    limit: limit, connection: connection, position: position,
                    effectCount: effectCount))
            let error = limit.info.error
            if error == .overloaded { mark(.overloadRefused) }
            if error == .stateFull { mark(.stateLimitHit) }
            if error == .rateLimited { mark(.rateLimitHit) }
            if limit == .stateShare { mark(.reserveRefused) }
            if [.diskHeadroom, .compaction, .jobDisk].contains(limit) { mark(.diskLimitHit) }
            return error
        }
    }

    package mutating func refuse(
        _ request: ClientRequest, _ rejection: Rejection, to connection: ConnectionID
    ) {
        emit(.reply(connection, request.failure(reject(rejection, connection))))
    }
}
