/// When the tokens of the connections expire, if the node checks tokens.
package struct TokenDeadlines: Equatable, Sendable {
    /// When each long-lived connection, such as a chat connection, must have presented a newer
    /// token.
    private var tokenDeadlines = TimerHeap<Instant, ConnectionID>()
    /// When the token of each other connection, such as an HTTP one, expires and ends its waits.
    private var waitDeadlines = TimerHeap<Instant, ConnectionID>()
    /// When such a token was last found expired and lost its deadline. It may be valid again if the
    /// wall clock returns to an earlier time.
    package var lastExpiry: WallTime?

    /// How long a chat client has to present its first token.
    package static let authenticationTimeout = Interval.seconds(10)

    var deadline: Instant? { earliest(tokenDeadlines.next, waitDeadlines.next) }

    /// True if the connection is closed when its token expires.
    package func isLongLived(_ connection: ConnectionID) -> Bool {
        tokenDeadlines.time(of: connection) != nil
    }

    package mutating func setTokenDeadline(_ connection: ConnectionID, until time: Instant) {
        tokenDeadlines.schedule(connection, at: time)
        waitDeadlines.cancel(connection)
    }

    /// Sets when the token of a short-lived connection expires; nil if it has none.
    package mutating func setWaitDeadline(of connection: ConnectionID, at time: Instant?) {
        if let time {
            waitDeadlines.schedule(connection, at: time)
        } else {
            waitDeadlines.cancel(connection)
        }
    }

    /// The next connection whose waiting requests may have to end.
    package mutating func popOverdueWait(_ now: Instant) -> ConnectionID? {
        waitDeadlines.popFirst(through: now)?.id
    }

    /// The short-lived connections that have a token, ascending.
    package var shortLived: [ConnectionID] { waitDeadlines.ids }

    /// The next long-lived connection whose deadline has passed.
    package mutating func popOverdue(_ now: Instant) -> ConnectionID? {
        tokenDeadlines.popFirst(through: now)?.id
    }

    /// The long-lived connections, ascending.
    package var longLived: [ConnectionID] { tokenDeadlines.ids }

    package mutating func close(_ connection: ConnectionID) {
        tokenDeadlines.cancel(connection)
        waitDeadlines.cancel(connection)
    }
}
