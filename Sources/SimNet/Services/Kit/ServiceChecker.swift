/// Checks the answers that a service's clients receive against each other and against node state.
///
/// It gets nodes and answers as values, so it can change only its own state.
public protocol ServiceChecker: Checker {
    /// How many histories the checker gave up on, because a search exceeded its limit.
    var undecided: Int { get }
    /// Called after a node has applied entries.
    mutating func stepped(_ id: NodeID, _ node: Node) throws(Violation)
    /// Called instead of `stepped` if the nodes are real, with the cluster version at the start.
    mutating func serves(atVersion version: UInt32)
    /// Called when a node answers a client.
    mutating func answered(_ id: NodeID, _ answer: ServiceMessage, _ node: Node)
        throws(Violation)
    /// Called when a client invokes, completes or abandons an operation.
    mutating func observed(_ client: ClientID, _ observation: Observation, at now: Instant)
        throws(Violation)
    /// Called when the bodies or results of these jobs were in a block of which no copy is left.
    mutating func lost(jobs: [UInt64])
    /// Called at the end of a run, once all requests are answered. `state` is the converged state.
    mutating func finished(_ state: ReplicatedState) throws(Violation)
}

extension ServiceChecker {
    public var undecided: Int { 0 }
    public mutating func lost(jobs: [UInt64]) {}
    public mutating func stepped(_ id: NodeID, _ node: Node) throws(Violation) {}
    public mutating func serves(atVersion version: UInt32) {}
    public mutating func answered(
        _ id: NodeID, _ answer: ServiceMessage, _ node: Node
    ) throws(Violation) {}
    public mutating func observed(
        _ client: ClientID, _ observation: Observation, at now: Instant
    ) throws(Violation) {}
    public mutating func finished(_ state: ReplicatedState) throws(Violation) {}
}

/// Identifies one operation of one client.
public struct OperationID: Hashable, Sendable {
    package var client: ClientID
    package var operation: Int

    package init(client: ClientID, operation: Int) {
        self.client = client
        self.operation = operation
    }
}

/// A service checker that tracks each request until it is answered.
public protocol RequestChecker: ServiceChecker {
    associatedtype PendingRequest
    var pendingRequests: [OperationID: PendingRequest] { get set }
    /// Called when a client sends a request. Returns the data to keep until the answer arrives, or
    /// nil to ignore the request.
    mutating func onRequest(_ request: ServiceMessage, at now: Instant) -> PendingRequest?
    /// Called when a request completes. `answer` is nil if the request definitely had no effect. A
    /// request that is never answered may still take effect at any time.
    mutating func onAnswer(
        _ answer: ServiceMessage?, to pending: PendingRequest, _ client: ClientID, at now: Instant
    ) throws(Violation)
}

extension RequestChecker {
    /// The earliest possible end of an interval that began at or after `start`, given that clocks
    /// run less than 5% fast.
    public static func earliestEnd(of duration: Interval, from start: Instant) -> Instant {
        start + (duration - duration / 20)
    }

    public mutating func observed(
        _ client: ClientID, _ observation: Observation, at now: Instant
    ) throws(Violation) {
        switch observation {
        case .invoked(let operation, let request):
            pendingRequests[OperationID(client: client, operation: operation)] = onRequest(
                request, at: now)
        case .returned(let operation, let answer):
            let key = OperationID(client: client, operation: operation)
            guard let pending = pendingRequests.removeValue(forKey: key) else { return }
            try onAnswer(answer, to: pending, client, at: now)
        case .abandoned(let operation):
            pendingRequests[OperationID(client: client, operation: operation)] = nil
        case .submitted, .refused, .acknowledged, .joined, .received, .detached, .followed: break
        }
    }
}
