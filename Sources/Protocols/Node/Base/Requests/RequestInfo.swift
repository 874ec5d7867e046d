// Names services: a chat request is kept as a value, because it is no `ServiceMessage`.

/// What the node needs to know about a request. It is computed on arrival, so that each command is
/// decoded only once.
public struct RequestInfo: Equatable, Sendable {
    /// How a request counts against the size limit of the replicated state.
    package enum Growth: Equatable, Sendable {
        /// It adds nothing permanent.
        case none
        /// It adds little, and may exceed the limit by an eighth.
        case small
        /// Like `small`, but the memory is released automatically: an idempotency key or a wait
        /// queue entry. This is allowed even for a caller who has filled the state, who may be the
        /// worker that drains it.
        case transient
        /// It may add any amount, and is refused once the limit is reached.
        case full
    }

    /// Who is charged for it; nil without a token.
    package var caller: TextKey?
    /// Why the request is invalid, regardless of the state.
    package var validationError: RequestError?
    /// The explanation of `validationError`, if it cannot be found from the request.
    package var validationFault: String?
    /// Its cost for rate limiting; an ordinary request costs 1.
    package var cost = 1
    /// The `Work` that is reserved for it in its caller's budget, until the real amount is known.
    package var work = 0
    /// The same for sending its messages to the clients of this node.
    package var deliveryWork = 0
    /// The first cluster version that supports it, if the previous release does not.
    package var since: UInt32 = 0
    /// See `CommandTraits.needsResolving`.
    package var needsResolving = false
    /// How long the client is willing to wait, in addition to the request timeout.
    package var maxWait = Interval.zero
    package var growth = Growth.none
    /// The part of `size` that is values which may be evicted.
    package var evictableSize = 0
    /// About how many bytes it may add to the state.
    package var size = NodeBase.commandOverhead
    /// The same for the operations before it in its bulk, which are not pending yet.
    package var precedingSize = 0
    /// The stored blocks that it changes, except those that its bulk has changed before.
    package var changedBlocks: [BlockName] = []
    /// The size of those that its bulk has changed before.
    package var precedingRewriteBytes = 0
    /// The blocks of jobs that must be read before it is proposed.
    package var payloadBlocks: [UInt64] = []
    /// How many jobs the operations before it in its bulk may receive.
    package var precedingJobs = 0
    /// How often the node has submitted it again, because it needed other blocks.
    package var retries: UInt8 = 0
    /// The service messages: one, or all commands of a batch.
    package var messages: [ServiceMessage] = []
    /// What a chat request asks for; nil for other requests.
    package var chat: ChatRequest?
    /// Those that grant the client something, such as a lock.
    package var grants: [ServiceMessage] = []
    /// It lists all items of a service.
    package var isList = false
    /// One of its messages is for a service that operators use.
    package var isAdministrative = false
    package var createsRoom = false
    /// It, or an operation of its bulk, was admitted only because it is `JobWork`.
    package var isJobWork = false
    /// It is a query that needs permission to write.
    package var requiresWriteAccess = false
    package var idempotencyKey: String?
    package var call: Call?
    /// Nil if it needs a log entry to itself.
    package var claims: EntryClaims?

    /// A retry at any node gets the same answer, so what it is granted must not be revoked.
    package var keepsAnswer: Bool { idempotencyKey != nil || call?.isAttempt == false }

    package init() {}

    package init(
        caller: TextKey? = nil, growth: Growth = .none, size: Int = NodeBase.commandOverhead
    ) {
        self.caller = caller
        self.growth = growth
        self.size = size
    }

    /// Replaces the fields that follow from the commands alone, after an agent has rewritten them. All
    /// others stay, such as the caller, its key and the work that is reserved.
    package mutating func updateCommands(from rewritten: RequestInfo) {
        messages = rewritten.messages
        grants = rewritten.grants
        claims = rewritten.claims
        validationError = rewritten.validationError
        since = rewritten.since
        needsResolving = rewritten.needsResolving
        maxWait = rewritten.maxWait
        growth = rewritten.growth
        evictableSize = rewritten.evictableSize
        size = rewritten.size
        isList = rewritten.isList
        isAdministrative = rewritten.isAdministrative
        requiresWriteAccess = rewritten.requiresWriteAccess
    }
}
