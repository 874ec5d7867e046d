/// Compares each step of a node with models of what it must and must not do.
///
/// ## Overview
/// Raft and the node's retries recover from most mistakes, so a wrong line there rarely breaks a
/// promise to clients. It causes a needless election, a resend, a delay or a leak instead. The
/// models find these in the step in which they happen, under any faults, because they depend only
/// on what the node has received and on its own clock.
///
/// ## Function
/// Each model sees the node before and after a step. From time to time, a `StepFuzzer` also gives a
/// copy of the node events that rarely or never occur in a run. After a violation, a node is not
/// checked until it restarts, because its models no longer describe it.
package struct StepChecker: Sendable {
    private var models: [NodeModels] = []
    private var fuzzer = StepFuzzer(seed: 0)
    private var counts = (steps: 0, hellos: 0, periods: 0, drains: 0)

    package init() {}

    /// The name of each model and how many steps it has judged.
    package var exercised: [(name: String, count: Int)] {
        [
            (RaftModel.name, counts.steps), (PeeringModel.name, counts.hellos),
            (RequestModel.name, counts.steps), (UpkeepModel.name, counts.periods),
            (DrainModel.name, counts.drains), (OperatorChecks.name, fuzzer.forks),
        ]
    }

    /// Begins to check a node that has just started from `durable`.
    package mutating func started(
        _ node: UnsafePointer<Node>, from durable: DurableState, at now: Instant
    ) {
        let id = node.pointee.configuration.id
        if models.isEmpty { fuzzer = StepFuzzer(seed: node.pointee.configuration.seed) }
        models.removeAll { $0.raft.id == id }
        models.append(NodeModels(node, durable, at: now))
    }

    /// Steps the node, and returns the first rule that it broke.
    package mutating func step(
        _ node: inout Node, _ id: NodeID, _ event: NodeEvent, at now: Instant,
        into out: inout Outbox<NodeEffect>
    ) -> Violation? {
        guard let index = models.firstIndex(where: { $0.raft.id == id }) else {
            node.step(event, at: now, into: &out)
            return nil
        }
        do throws(Violation) {
            try models[index].step(&node, event, at: now, into: &out)
            counts.steps += 1
            if case .peer(_, .hello) = event { counts.hellos += 1 }
            if models[index].drain.isDraining { counts.drains += 1 }
            if models[index].wasPeriodic { counts.periods += 1 }
            if fuzzer.isDue(isUnusual: models[index].isUnusual), node.halted == nil {
                try fuzzer.run(node, models[index], at: now)
            }
            return nil
        } catch {
            models.remove(at: index)
            return Violation(error.checker, "\(id) \(error.message)")
        }
    }
}

/// A model of one part of a node's behavior.
protocol StepModel: Sendable {
    /// The name in reports.
    static var name: String { get }
}

extension StepModel {
    /// Throws unless the condition holds. The message continues a sentence about the node.
    @inline(__always)
    func require(_ condition: Bool, _ message: @autoclosure () -> String) throws(Violation) {
        guard condition else { throw Violation(Self.name, message()) }
    }
}

/// One step of a node, as the models see it.
struct NodeStep {
    /// The node before the step in `willStep`, and after it in `stepped`.
    var node: UnsafePointer<Node>
    let event: NodeEvent
    /// The time on the node's clock.
    let now: Instant
    let isTick: Bool
    /// True for a tick at which the periodic work is due.
    let isPeriodic: Bool
    let statusBefore: RaftStatus
    let appliedBefore: LogIndex
    let lastBefore: LogIndex
    let sessionBefore: SessionID?
    /// Empty in `willStep`.
    var effects: [NodeEffect] = []

    var applied: LogIndex { node.pointee.core.state.applied.index }
    /// If false, the replicated state was the same throughout the step.
    var didApply: Bool { applied != appliedBefore }
    var session: SessionID? { node.pointee.core.session }
    /// When the node wants its next tick.
    var deadline: Instant { node.pointee.deadline ?? .distantFuture }

    /// The first error that the step reports to a client.
    func failure(to client: ConnectionID) -> RequestError? {
        for case .reply(client, let message) in effects { return message.failure }
        return nil
    }

    func fails(_ client: ConnectionID, with error: RequestError) -> Bool {
        for case .reply(client, let message) in effects where message.failure == error {
            return true
        }
        return false
    }
}

extension Instant {
    /// The distance from `now`, for messages.
    func relative(to now: Instant) -> String {
        self == .distantFuture ? "never" : "in \((self - now).nanoseconds) ns"
    }
}
