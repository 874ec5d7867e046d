import Protocols

extension NodeNet {
    /// A cluster of the newest version that requires tokens.
    static func closed(
        _ count: UInt32 = 3, configure: @escaping (inout NodeConfiguration) -> Void = { _ in }
    ) -> NodeNet {
        ready(count) {
            $0.access = .closed
            configure(&$0)
        }
    }

    /// Connects a client with a token from the issuer `web`.
    mutating func connectUser(
        _ user: String, at id: UInt32 = 1, write: [String] = [], read: [String] = []
    ) -> ConnectionID {
        let connection = connectClient(id)
        let access = Access(
            issuer: "web", user: user, expires: WallTime(milliseconds: .max),
            write: write.compactMap(Scope.init), read: read.compactMap(Scope.init))
        step(id, .access(connection, access, lasts: false))
        return connection
    }

    /// Sends a request to a service, and returns its answer or the error.
    mutating func result(
        of message: ServiceMessage, _ connection: ConnectionID, at id: UInt32 = 1
    ) -> Result<ServiceMessage, RequestError> {
        switch send(id, connection, .service(message, request: nil)).first {
        case .reply(.answered(let answer))?: .success(answer)
        case .reply(.serviceFailed(_, _, let error))?: .failure(error)
        default: .failure(.outcomeUnknown)
        }
    }

    /// Sends a request to a service, and returns the error, if any.
    mutating func error(
        of message: ServiceMessage, _ connection: ConnectionID, at id: UInt32 = 1
    ) -> RequestError? {
        if case .failure(let error) = result(of: message, connection, at: id) { error } else { nil }
    }
}
