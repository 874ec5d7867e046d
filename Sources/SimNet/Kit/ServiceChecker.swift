/// Compares the answers that clients of a service receive with each other and with the state of the nodes.
public protocol ServiceChecker: Checker {
    /// A node has applied more entries. It is passed as a pointer, because copying a node after
    /// each step would cost too much.
    mutating func stepped(_ id: NodeID, _ node: UnsafePointer<Node>) throws(Violation)
    /// A node answers a client.
    mutating func answers(_ id: NodeID, _ answer: ServiceMessage, _ node: UnsafePointer<Node>)
        throws(Violation)
    /// A client asked, was answered, or gave up.
    mutating func observed(_ client: ClientID, _ observation: Observation, at now: Instant)
        throws(Violation)
    /// The run is over and all clients have their answers. `state` is the one that the nodes agree on.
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

/// One operation of one client.
public struct Asked: Hashable, Sendable {
    package var client: ClientID
    package var operation: Int

    package init(client: ClientID, operation: Int) {
        self.client = client
        self.operation = operation
    }
}

/// A checker that remembers requests until they are answered.
public protocol QuestionChecker: ServiceChecker {
    associatedtype Question
    /// The requests without an answer.
    var questions: [Asked: Question] { get set }
    /// A client sends a request. Returns what to remember of it; nil if the checker does not need it.
    mutating func asks(_ request: ServiceMessage, at now: Instant) -> Question?
    /// A client has its answer; nil if the request was surely not done. A request that is never
    /// answered may still be done at any time.
    mutating func hears(
        _ answer: ServiceMessage?, to question: Question, _ client: ClientID, at now: Instant
    ) throws(Violation)
}

extension QuestionChecker {
    /// The earliest time at which an interval can end that began at `start` or later. Clocks run
    /// fast by less than 5%.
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
