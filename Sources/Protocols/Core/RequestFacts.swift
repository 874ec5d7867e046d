/// What the node has to know of a request. It is worked out once, when the request comes, with one
/// decoding of each command; all later code reads it here.
public struct RequestFacts: Equatable, Sendable {
    /// What a request needs of the budget of the replicated state.
    package enum Growth: Equatable, Sendable {
        /// Nothing that lasts.
        case none
        /// Little: it may use the eighth that is kept beyond the budget.
        case small
        /// Like `small`, and it ends by itself: an idempotency key, or a place in a line. A caller who has
        /// filled the state can still have that, for it may be the worker who empties it.
        case transient
        /// As much as it likes: it is refused as soon as the budget is used up.
        case full
    }

    /// What is wrong with the request, whatever the state is.
    package var fault: RequestError?
    /// How many plain requests it counts for.
    package var cost = 1
    /// The first cluster version whose members all understand it.
    package var since: UInt32 = 1
    /// How long the client would wait, besides the time that a request takes.
    package var patience = Interval.zero
    package var growth = Growth.none
    /// About how many bytes it may add to the state.
    package var size = NodeCore.commandOverhead
    /// What the request asks of services: one message, or all commands of a batch.
    package var messages: [ServiceMessage] = []
    /// Those of them that give the client something, such as a lock.
    package var gifts: [ServiceMessage] = []
    /// It is a question about all that a service has.
    package var isList = false
    /// The client's own name for the request, under which it gets the same answer again.
    package var name: String?

    package init(
        fault: RequestError? = nil, cost: Int = 1, since: UInt32 = 1,
        patience: Interval = Interval.zero, growth: RequestFacts.Growth = Growth.none,
        size: Int = NodeCore.commandOverhead, messages: [ServiceMessage] = [],
        gifts: [ServiceMessage] = [], isList: Bool = false, name: String? = nil
    ) {
        self.fault = fault
        self.cost = cost
        self.since = since
        self.patience = patience
        self.growth = growth
        self.size = size
        self.messages = messages
        self.gifts = gifts
        self.isList = isList
        self.name = name
    }
}
