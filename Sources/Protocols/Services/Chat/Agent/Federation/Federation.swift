/// A node's local part of federation: it calls other clusters and answers their calls.
///
/// None of this state is replicated, and all of it may be lost; durable state is in
/// `Chat.clusters`. Clients reach the rooms of other clusters through ChatAgent+ForeignRooms.swift.
struct Federation: Equatable, Sendable {
    /// A call that has no answer yet.
    struct OpenCall: Equatable, Sendable {
        var cluster: ClusterName
        var purpose: Purpose
        var deadline: Instant
    }

    enum Purpose: Equatable, Sendable {
        /// Checks that the cluster is reachable, and learns what it supports.
        case heartbeat
        /// The leader delivers the outbox item with this number. For a join, `since` is the
        /// mirror's last sequence number.
        case outbox(UInt64, since: UInt64?)
        /// The leader asks for a vote on a deletion.
        case vote(transaction: UniqueID)
        /// Fetches the cluster's rooms for clients.
        case list
        /// A client sends a message to a room that the cluster hosts.
        case forward(ConnectionID)
    }

    /// A submitted operation whose outcome is not yet known.
    struct PendingOperation: Equatable, Sendable {
        var operation: FederationOperation
        /// The incoming call to answer with the outcome.
        var caller: ConnectionID?
        /// For a join by another cluster: the last sequence number that it has.
        var since: UInt64?
        /// For such a join: the last revision that it has.
        var revision: UInt64?
    }

    /// An incoming call that waits until this node has caught up.
    struct PendingRead: Equatable, Sendable {
        var caller: ConnectionID
        var call: FederationCall
        var context: CallContext
    }

    /// This node's local view of another cluster.
    struct PeerStatus: Equatable, Sendable {
        /// The peer has reported that it supports `CallContext`.
        var understandsContext = false
        /// When to send the next heartbeat.
        var heartbeatAt: Instant
        /// Consecutive unanswered heartbeats, and the earliest time at which another miss counts.
        var misses = 0
        var missAt: Instant
        /// The number up to which the leader has delivered the outbox.
        var cursor: UInt64 = 0
        /// The number up to which the leader last proposed to remove the delivered items.
        var confirmed: UInt64 = 0
        /// The number of the last item whose delivery failed.
        var failed: UInt64 = 0
        var isDelivering = false
        /// The peer has answered a heartbeat since this node's role last changed, so its
        /// capabilities are known.
        var hasResponded = false
        var isHeartbeatPending = false
        /// How often the current delivery has failed with an unspecific error.
        var faults = 0
        /// When the leader may retry after a failure, and the backoff after the next failure.
        var retryAt: Instant
        var backoff = Federation.initialBackoff
        /// When the leader may confirm deliveries again.
        var proposeAt: Instant
        /// A request for the peer's rooms is in flight.
        var isListing = false
        /// A room with guests has changed since the leader last began to report them.
        var hasChanges = false
        /// The first room that the leader reports in its next heartbeat.
        var nextRoom = UniqueID.minimum
        /// The earliest time of a heartbeat that is sent only to report rooms.
        var reportAt = Instant.zero

        /// When the next heartbeat is due.
        var nextHeartbeat: Instant {
            let hasReport = (hasChanges || nextRoom != .minimum) && understandsContext
            return hasReport && misses == 0 ? min(heartbeatAt, reportAt) : heartbeatAt
        }
    }

    /// A message being forwarded to a room's host. Each connection has at most one in flight, which
    /// preserves their order.
    struct Forward: Equatable, Sendable {
        var connection: ConnectionID
        var message: MemberMessage
        /// The id by which the host deduplicates retries.
        var key: String
        var host: ClusterName
        var deadline: Instant
        var isInFlight = false
        var retryAt: Instant
        /// It was sent at least once without an answer.
        var mayHaveHappened = false
    }

    /// An answer to a join that waits for evicted messages, or one to a legacy system. That is held
    /// until the broadcast of the same message or join has been delivered there, or has failed.
    struct HeldAnswer: Equatable, Sendable {
        var pending: PendingOperation
        var result: Result<ChatAnswer, Refusal>
        var cluster = ClusterName("")
        /// The number of that broadcast in the cluster's outbox; 0 if there is none.
        var number: UInt64 = 0
        var deadline: Instant
    }

    /// A client's join that was sent to the room's host through the outbox.
    struct WaitingJoin: Equatable, Sendable {
        var pending: ChatAgent.PendingChange
        var deadline: Instant
    }

    /// A request for the rooms of all other clusters.
    struct Listing: Equatable, Sendable {
        enum Requester: Equatable, Sendable {
            /// A client that wants a list of all rooms.
            case discovery(RoomLists.Request)
            /// A client that joins a room which this cluster does not know.
            case join(ChatAgent.PendingChange, UniqueID)
        }

        var requester: Requester
        var waitingFor: [ClusterName]
        /// The rooms of each cluster that has answered.
        var rooms: [[HostedRoom]] = []
        var reach = Reach()
    }

    /// The leader's progress in collecting the votes on a deletion.
    struct Votes: Equatable, Sendable {
        var ready: [ClusterName] = []
        var requested: [ClusterName] = []
        var retryAt: Instant
        /// When the decision may be proposed again.
        var proposeAt: Instant
    }

    private(set) var calls = OrderedMap<CallID, OpenCall>()
    private var lastCall: UInt64 = 0
    var operations = OrderedMap<UInt64, PendingOperation>()
    var reads = OrderedMap<UInt64, PendingRead>()
    var peerStatuses = SortedMap<ClusterName, PeerStatus>()
    var forwards: [Forward] = []
    var joins: [WaitingJoin] = []
    var listings: [Listing] = []
    var heldAnswers: [HeldAnswer] = []
    var votes = OrderedMap<UniqueID, Votes>()
    /// The hosts of rooms seen in listings, at most `hostLimit`.
    private(set) var hosts = OrderedMap<UniqueID, ClusterName>()
    /// This node is the leader and acts for the cluster.
    var isLeading = false
    /// The next deadline.
    var wakeAt: Instant?

    static let hostLimit = 10_000
    /// The backoff after a failed delivery. It doubles with each further failure.
    static let initialBackoff = Interval.milliseconds(20)
    /// How often to retry a delivery that a legacy system answers with an unspecific error. After
    /// that, the item is skipped so that it does not block the rest.
    static let maximumFaults = 10
    /// The maximum number of queued messages per connection.
    static let maxForwards = 64

    init(_ configuration: FederationConfiguration, _ now: Instant) {
        for peer in configuration.peers {
            peerStatuses[peer] = PeerStatus(
                heartbeatAt: now, missAt: now, retryAt: now, proposeAt: now)
        }
    }

    /// True when this cluster is federated with any other.
    var isActive: Bool { peerStatuses.count > 0 }

    func hasExhaustedRetries(_ peer: ClusterName) -> Bool {
        guard let status = peerStatuses[peer], !status.understandsContext else { return false }
        return status.faults >= Federation.maximumFaults
    }

    /// The number of clients that wait for other clusters, plus incoming calls whose answer is
    /// held.
    var waitingCount: Int { forwards.count + joins.count + listings.count + heldAnswers.count }

    /// True while a client waits for another cluster, or another cluster for this one.
    func isWaiting(_ connection: ConnectionID) -> Bool {
        forwards.contains { $0.connection == connection }
            || joins.contains { $0.pending.connection == connection }
            || listings.contains {
                switch $0.requester {
                case .discovery(let request): request.connection == connection
                case .join(let pending, _): pending.connection == connection
                }
            }
            || operations.contains { $0.value.caller == connection }
            || reads.contains { $0.value.caller == connection }
    }

    mutating func open(_ call: OpenCall) -> CallID {
        lastCall += 1
        calls[CallID(lastCall)] = call
        return CallID(lastCall)
    }

    mutating func close(_ id: CallID) -> OpenCall? { calls.removeValue(forKey: id) }

    mutating func remember(_ rooms: [HostedRoom], of host: ClusterName) {
        for room in rooms {
            if hosts.count >= Federation.hostLimit, !hosts.contains(room.id) {
                _ = hosts.popFirst()
            }
            hosts[room.id] = host
        }
    }

    mutating func forget(_ room: UniqueID) { hosts[room] = nil }

    func digest(into digest: inout Digest) {
        guard isActive else { return }
        digest.combine(lastCall)
        digest.combine(calls.count)
        digest.combine(waitingCount)
        digest.combine(isLeading)
        for (_, status) in peerStatuses {
            digest.combine(status.cursor)
            digest.combine(status.misses)
            digest.combine(status.understandsContext)
        }
    }
}
