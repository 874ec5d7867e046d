/// What a node does about other clusters for its own: it calls them, and answers their calls.
///
/// None of this is replicated, and all of it may be lost. What must last is in `Chat.clusters`.
/// Chat's clients reach rooms of other clusters through `ChatAgent+ForeignRooms`.
struct Federation: Equatable, Sendable {
    /// A call that has no answer yet.
    struct OpenCall: Equatable, Sendable {
        var cluster: ClusterName
        var purpose: Purpose
        var deadline: Instant
    }

    enum Purpose: Equatable, Sendable {
        /// Is the cluster there, and what does it understand?
        case heartbeat
        /// The leader delivers the outbox item of this number; for a join, `since` is the last message of the
        /// mirror.
        case outbox(UInt64, since: UInt64?)
        /// The leader asks for a vote on a deletion.
        case vote(transaction: UniqueID)
        /// Clients want to know the cluster's rooms.
        case list
        /// A client sends a message to a room that the cluster hosts.
        case forward(ConnectionID)
    }

    /// A command of this agent without an outcome.
    struct Asked: Equatable, Sendable {
        /// `nil` for the decision on a deletion.
        var operation: FederationOperation?
        /// The call of another cluster that is answered with the outcome.
        var caller: ConnectionID?
        /// For a join by another cluster: the last message that it has.
        var since: UInt64?
    }

    /// What this node knows about a cluster.
    struct Standing: Equatable, Sendable {
        /// It said that it understands `CallContext`.
        var understandsContext = false
        /// When to send the next heartbeat.
        var heartbeatAt: Instant
        /// Heartbeats in a row without an answer, and the time from which another one counts.
        var misses = 0
        var missAt: Instant
        /// The leader delivered the outbox up to this number,
        var cursor: UInt64 = 0
        /// and last told the replicas to forget it up to this one.
        var confirmed: UInt64 = 0
        /// The last delivery that failed.
        var failed: UInt64 = 0
        var isDelivering = false
        /// It answered a heartbeat of this leadership, so this node knows what it understands.
        var isHeard = false
        /// A heartbeat is under way.
        var isAsking = false
        /// How often it answered the delivery at the cursor with an error that does not say why.
        var faults = 0
        /// When the leader may deliver again after a failure, and the pause after the next failure.
        var retryAt: Instant
        var pause = Federation.shortestPause
        /// When the leader may confirm deliveries again.
        var proposeAt: Instant
        /// It was asked for its rooms and has not answered.
        var isListing = false
    }

    /// A message on its way to a room's host. Each connection has one under way at a time, which keeps their order.
    struct Forward: Equatable, Sendable {
        var connection: ConnectionID
        var room: UniqueID
        var user: String
        var content: String
        var clientMessageID: String?
        /// The name under which the host knows the message, which makes a retry harmless.
        var key: String
        var host: ClusterName
        var deadline: Instant
        var isCalled = false
        var retryAt: Instant
        /// It was sent at least once without an answer.
        var mayHaveHappened = false
    }

    /// An answer to an older system, held back until that system has been told of the message or the new member
    /// itself, or cannot be told.
    struct HeldAnswer: Equatable, Sendable {
        var asked: Asked
        var result: Result<ChatAnswer, Refusal>
        var cluster: ClusterName
        /// The number of that news in the cluster's outbox.
        var number: UInt64
        var deadline: Instant
    }

    /// A client's join that the room's host was asked for through the outbox.
    struct WaitingJoin: Equatable, Sendable {
        var asked: ChatAgent.Asked
        var deadline: Instant
    }

    /// A question for the rooms of all other clusters.
    struct Listing: Equatable, Sendable {
        enum Asker: Equatable, Sendable {
            /// A client that wants a list of all rooms.
            case discovery(RoomLists.Request)
            /// A client that joins a room which this cluster does not know.
            case join(ChatAgent.Asked, UniqueID)
        }

        var asker: Asker
        var waitingFor: [ClusterName]
        /// The rooms of each cluster that has answered.
        var rooms: [[HostedRoom]] = []
        var reach = Reach()
    }

    /// The leader's progress in collecting the votes on a deletion.
    struct Votes: Equatable, Sendable {
        var ready: [ClusterName] = []
        var asked: [ClusterName] = []
        var retryAt: Instant
        /// When the decision may be proposed again.
        var proposeAt: Instant
    }

    private(set) var calls = OrderedMap<CallID, OpenCall>()
    private var lastCall: UInt64 = 0
    var asked = OrderedMap<UInt64, Asked>()
    /// Calls of other clusters that ask for the rooms hosted here.
    var reads = OrderedMap<UInt64, ConnectionID>()
    var standings = SortedMap<ClusterName, Standing>()
    var forwards: [Forward] = []
    var joins: [WaitingJoin] = []
    var listings: [Listing] = []
    var heldAnswers: [HeldAnswer] = []
    var votes = OrderedMap<UniqueID, Votes>()
    /// The hosts of rooms that were listed, at most `hostLimit`.
    private(set) var hosts = OrderedMap<UniqueID, ClusterName>()
    /// This node leads, and acts for the cluster.
    var isLeading = false
    /// When to act at the latest.
    var wakeAt: Instant?

    static let hostLimit = 10_000
    /// The first pause after a delivery that failed; it doubles with each further failure.
    static let shortestPause = Interval.milliseconds(20)
    /// How often a delivery is repeated that the other cluster answers with an error that does not say why. After
    /// that it is skipped, so that it does not hold up the rest.
    static let maximumFaults = 10
    /// The most messages of one connection that may wait for other clusters.
    static let mostForwards = 64

    init(_ configuration: FederationConfiguration, _ now: Instant) {
        for peer in configuration.peers {
            standings[peer] = Standing(
                heartbeatAt: now, missAt: now, retryAt: now, proposeAt: now)
        }
    }

    /// True when this cluster is federated with any other.
    var isActive: Bool { standings.count > 0 }

    func hasGivenUp(_ peer: ClusterName) -> Bool {
        guard let standing = standings[peer], !standing.understandsContext else { return false }
        return standing.faults >= Federation.maximumFaults
    }

    /// How many clients wait for other clusters, and other clusters for this one.
    var waitingCount: Int { forwards.count + joins.count + listings.count + heldAnswers.count }

    /// True while a client waits for another cluster, or another cluster for this one.
    func isWaiting(_ connection: ConnectionID) -> Bool {
        forwards.contains { $0.connection == connection }
            || joins.contains { $0.asked.connection == connection }
            || listings.contains {
                switch $0.asker {
                case .discovery(let request): request.connection == connection
                case .join(let asked, _): asked.connection == connection
                }
            }
            || asked.contains { $0.value.caller == connection }
            || reads.contains { $0.value == connection }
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
        for (_, standing) in standings {
            digest.combine(standing.cursor)
            digest.combine(standing.misses)
            digest.combine(standing.understandsContext)
        }
    }
}
