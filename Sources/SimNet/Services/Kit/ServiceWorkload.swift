/// Generates one simulated client's requests to a service. `ServiceClient` sends and retries them,
/// in the same way for all services. It sees no node, and changes only its own state.
public protocol ServiceWorkload: Equatable, Sendable {
    init(_ options: WorkloadOptions, _ id: ClientID)
    /// True once the client has completed everything that it must do after faults stop.
    var isSatisfied: Bool { get }
    /// Falls while the client gets closer to being satisfied. Needed only if that takes many requests.
    var remainingOperations: Int { get }
    /// True if the next request follows the last answer without think time.
    var hasFollowUp: Bool { get }
    /// How many of its next requests do not depend on answers, and should travel together.
    var plannedCount: Int { get }
    /// The job whose handler makes the current request.
    var handledJob: JobLease? { get }
    /// True while it keeps sending requests although it is satisfied.
    var isEndless: Bool { get }
    /// Returns the next request. After faults have stopped, `isQuiescing` is true and requests
    /// follow each other without think time.
    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage
    /// How a watcher sends a query. Nil leaves it to the client, which sometimes makes it a watch.
    func poll(_ query: ServiceMessage) -> ClientRequest?
    /// The request for a scenario's order, or nil if the order does not apply to this service.
    func request(for order: ClientOrder, _ operation: Int) -> ServiceMessage?
    /// Handles an answer. Returns false if it is not a valid answer to the request.
    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool
    /// A request was refused with `stateFull`.
    mutating func foundClusterFull()
}

extension ServiceWorkload {
    public var remainingOperations: Int { 0 }
    public var hasFollowUp: Bool { false }
    public var plannedCount: Int { 0 }
    public var handledJob: JobLease? { nil }
    public var isEndless: Bool { false }

    public func poll(_ query: ServiceMessage) -> ClientRequest? { nil }

    public mutating func foundClusterFull() {}

    public func request(for order: ClientOrder, _ operation: Int) -> ServiceMessage? { nil }
}
