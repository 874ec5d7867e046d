/// Checks the answers that a service's clients receive against each other and against node state.
public protocol ServiceChecker: Checker {
    /// Called after a node has applied entries. The node is passed by pointer because copying it
    /// after every step would be too slow.
    mutating func stepped(_ id: NodeID, _ node: UnsafePointer<Node>) throws(Violation)
    /// Called when a node answers a client.
    mutating func answers(_ id: NodeID, _ answer: ServiceMessage, _ node: UnsafePointer<Node>)
        throws(Violation)
    /// Called when a client invokes, completes or abandons an operation.
    mutating func observed(_ client: ClientID, _ observation: Observation, at now: Instant)
        throws(Violation)
    /// Called at the end of a run, once all requests are answered. `state` is the converged state.
    mutating func finished(_ state: ReplicatedState) throws(Violation)
}

extension ServiceChecker {
    public mutating func stepped(_ id: NodeID, _ node: UnsafePointer<Node>) throws(Violation) {}
    public mutating func answers(
        _ id: NodeID, _ answer: ServiceMessage, _ node: UnsafePointer<Node>
    ) throws(Violation) {}
    public mutating func observed(
        _ client: ClientID, _ observation: Observation, at now: Instant
    ) throws(Violation) {}
    public mutating func finished(_ state: ReplicatedState) throws(Violation) {}
}

/// Identifies one operation of one client.
public struct Asked: Hashable, Sendable {
    package var client: ClientID
    package var operation: Int

    package init(client: ClientID, operation: Int) {
        self.client = client
        self.operation = operation
    }
}

/// A service checker that tracks each request until it is answered.
public protocol QuestionChecker: ServiceChecker {
    associatedtype Question
    var questions: [Asked: Question] { get set }
    /// Called when a client sends a request. Returns the data to keep until the answer arrives, or
    /// nil to ignore the request.
    mutating func asks(_ request: ServiceMessage, at now: Instant) -> Question?
    /// Called when a request completes. `answer` is nil if the request definitely had no effect. A
    /// request that is never answered may still take effect at any time.
    mutating func hears(
        _ answer: ServiceMessage?, to question: Question, _ client: ClientID, at now: Instant
    ) throws(Violation)
}

extension QuestionChecker {
    /// The earliest possible end of an interval that began at or after `start`, given that clocks
    /// run less than 5% fast.
    public static func end(of time: Interval, from start: Instant) -> Instant {
        start + (time - time / 20)
    }

    public mutating func observed(
        _ client: ClientID, _ observation: Observation, at now: Instant
    ) throws(Violation) {
        switch observation {
        case .invoked(let operation, let request):
            questions[Asked(client: client, operation: operation)] = asks(request, at: now)
        case .returned(let operation, let answer):
            let asked = Asked(client: client, operation: operation)
            guard let question = questions.removeValue(forKey: asked) else { return }
            try hears(answer, to: question, client, at: now)
        case .abandoned(let operation):
            questions[Asked(client: client, operation: operation)] = nil
        case .submitted, .refused, .acknowledged, .joined, .received, .detached: break
        }
    }
}
