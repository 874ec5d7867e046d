/// The federated clusters, and the timeouts for calls to them.
public struct FederationConfiguration: Equatable, Sendable {
    /// This cluster's name among them.
    public var name = ClusterName("")
    /// The other clusters, ascending.
    public var peers: [ClusterName] = []
    public var heartbeatInterval = Interval.seconds(30)
    /// A cluster counts as unreachable after two consecutive missed heartbeats.
    public var heartbeatTimeout = Interval.seconds(2)
    /// The timeout for calls that have no timeout of their own.
    public var callTimeout = Interval.seconds(5)
    /// How long a list of rooms waits for the other clusters.
    public var listTimeout = Interval.seconds(2)
    /// How long a deletion waits for votes; a cluster that has not voted by then is left out.
    public var voteTimeout = Interval.seconds(5)
    /// The delay before a failed call is retried.
    public var retryPause = Interval.seconds(1)

    /// The default is no federation.
    public init() {}
}

extension FederationConfiguration {
    package func timeout(of call: FederationCall) -> Interval {
        switch call {
        case .heartbeat: heartbeatTimeout
        case .hostedRooms: listTimeout
        case .prepareDeletion: voteTimeout
        case .joinRoom, .leaveRoom, .forwardMessage, .messageBroadcast, .memberEventBroadcast,
            .memberDisconnected, .commitDeletion, .rollbackDeletion:
            callTimeout
        }
    }
}
