/// Why a node does not admit a request. It is created where that is decided.
public enum Rejection: Equatable, Sendable {
    case limit(Limit)
    /// The request is invalid or forbidden, or the node cannot serve it.
    case error(RequestError)
    /// The client is told more than the general explanation of the error or limit.
    indirect case explained(RequestError, FailureCause)

    /// If `text` is nil, the error's general explanation applies.
    package init(_ error: RequestError, because text: String?) {
        self = text.map { .explained(error, FailureCause($0)) } ?? .error(error)
    }

    package init(_ limit: Limit, because text: String?) {
        self = .explained(limit.info.error, FailureCause(limit, text: text))
    }

    /// The error in the reply.
    package var requestError: RequestError {
        switch self {
        case .limit(let limit): limit.info.error
        case .error(let error), .explained(let error, _): error
        }
    }
}

/// The cause of an error, which the driver gets beside the reply, because the errors of a bulk are
/// logged.
package struct Explanation: Equatable, Sendable {
    package let error: RequestError
    package let cause: FailureCause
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

extension NodeBase {
    /// Records a refusal, and returns the error for the reply.
    package mutating func reject(
        _ rejection: Rejection, _ connection: ConnectionID, at position: Int = 0
    ) -> RequestError {
        let error = rejection.requestError
        switch rejection {
        case .error: explain(error, of: nil, to: connection, at: position)
        case .limit(let limit): record(FailureCause(limit), of: error, connection, at: position)
        case .explained(_, let cause): record(cause, of: error, connection, at: position)
        }
        return error
    }

    mutating func record(
        _ cause: FailureCause, of error: RequestError, _ connection: ConnectionID, at position: Int
    ) {
        // The driver keeps an explanation until its reply, which a closed connection does not get.
        if clients.isOpen(connection) {
            explanations.append(
                Explanation(
                    error: error, cause: cause, connection: connection, position: position,
                    effectCount: effectCount))
        }
        guard let limit = cause.limit else { return }
        if error == .overloaded { mark(.overloadRefused) }
        if error == .stateFull { mark(.stateLimitHit) }
        if error == .rateLimited { mark(.rateLimitHit) }
        if limit == .stateShare { mark(.reserveRefused) }
        if [.diskHeadroom, .compaction, .jobDisk].contains(limit) { mark(.diskLimitHit) }
    }

    /// The limits that requests have reached in the last step.
    package var reachedLimits: [Limit] { explanations.compactMap(\.cause.limit) }

    package mutating func refuse(
        _ request: ClientRequest, _ rejection: Rejection, to connection: ConnectionID
    ) {
        emit(.reply(connection, request.failure(reject(rejection, connection))))
    }
}
