import SimEngine

/// Runs a `HostMachine` on several simulated hosts, injects faults, and checks its properties.
///
/// ```swift
/// try Simulation<Election>(hosts: 3)
///     .always("at most one leader") { hosts in hosts.count { $0.machine.isLeader } <= 1 }
///     .eventually("a leader") { hosts in hosts.contains { $0.machine.isLeader } }
///     .run(seeds: 0..<1_000)
/// ```
///
/// Each seed gives one run. For the run's `duration`, faults strike and clients send requests. Then
/// the run settles: all faults end, all hosts restart, and the goals must be reached. Finally, each
/// client sends a request to each host. The same seed always gives the same run.
///
/// `Wire` messages are encoded and decoded. One that a live host would drop, because it exceeds
/// 8 MiB or cannot be decoded, fails the run. Other messages are passed as values.
///
/// A run fails as `endless` after 65,536 events within 500 ms, usually because a `deadline` does not
/// move. The first 16 seeds, every 64th and each failure run two copies of each machine, which must
/// behave alike.
public struct Simulation<M: HostMachine> {
    /// A statement about all hosts, which are in the order of their IDs.
    public typealias Condition = (_ hosts: [SimulatedHost<M>]) -> Bool

    struct Property {
        var name: String
        var premise: Condition?
        var condition: Condition
    }

    struct Client {
        var timeout: Interval
        var pause: Interval
        var request: (inout Prng, Int, Int) -> M.Request
    }

    struct Model {
        var isIgnored: (M.Response) -> Bool
        var isDefinite: (M.Response?) -> Bool
        var check: ([ClientCall<M.Request, M.Response>]) -> Linearization
        var conflict: ([ClientCall<M.Request, M.Response>]) -> Conflict<M.Response>
    }

    let hostCount: Int
    let makeMachine: (HostStart) throws -> M
    let wireType = M.Message.self as? any Wire.Type
    private(set) var invariants: [Property] = []
    private(set) var goals: [Property] = []
    private(set) var clients: [Client] = []
    private(set) var scriptedRequests: [ScriptedRequest]?
    private(set) var models: [Model] = []
    private(set) var requiresResponses = false
    private(set) var faultKinds = FaultKinds.all
    private(set) var scriptedFaults: [ScriptedFault]?
    private(set) var faultDuration: Interval?
    private(set) var settleLimit = Interval.seconds(30)
    private(set) var makeLabel: ((M) -> String)?

    /// Simulates from 1 to 15 hosts, with the IDs 1, 2 and so on.
    ///
    /// - Parameter machine: Creates a host's machine at each start. Use it to pass options.
    public init(hosts: Int, machine: @escaping (HostStart) throws -> M = { try M($0) }) {
        precondition((1...15).contains(hosts), "a simulation has from 1 to 15 hosts")
        hostCount = hosts
        makeMachine = machine
    }

    // MARK: Properties

    /// Adds an invariant, which must hold after every step of every host.
    ///
    /// - Parameter premise: Limits the invariant to the states that it is about. If no run reaches
    ///   such a state, the invariant has tested nothing, and the result has a warning.
    public func always(
        _ name: String, when premise: Condition? = nil, _ condition: @escaping Condition
    ) -> Self {
        with { $0.invariants.append(Property(name: name, premise: premise, condition: condition)) }
    }

    /// Adds a goal, which must be reached while the run settles.
    ///
    /// Goals are checked every 100 ms, starting one second after the faults have ended, once no
    /// client is waiting.
    public func eventually(_ name: String, _ condition: @escaping Condition) -> Self {
        with { $0.goals.append(Property(name: name, condition: condition)) }
    }

    // MARK: Clients

    /// Adds clients, up to 32 in all. Each sends one request at a time, to a host that is up, even
    /// across a partition. Call it again for clients of another kind.
    ///
    /// - Parameters:
    ///   - timeout: How long a client waits for a response. It also gives up if the host crashes.
    ///   - pause: The longest time between a client's requests.
    ///   - request: Generates a request. It must use no other source of randomness.
    public func clients(
        _ count: Int, timeout: Interval = .seconds(1), pause: Interval = .milliseconds(100),
        request: @escaping (_ random: inout Prng) -> M.Request
    ) -> Self {
        clients(count, timeout: timeout, pause: pause) { prng, _, _ in request(&prng) }
    }

    /// Adds clients whose requests can be unique. `client` counts all clients of the simulation, and
    /// `operation` the requests of that client, both from 0.
    public func clients(
        _ count: Int, timeout: Interval = .seconds(1), pause: Interval = .milliseconds(100),
        request: @escaping (_ random: inout Prng, _ client: Int, _ operation: Int) -> M.Request
    ) -> Self {
        precondition(count > 0 && clients.count + count <= 32, "a simulation has 1 to 32 clients")
        precondition(timeout > .zero && pause >= .zero, "timeout and pause must be positive")
        let client = Client(timeout: timeout, pause: pause, request: request)
        return with { $0.clients += repeatElement(client, count: count) }
    }

    /// Makes the clients send only these of their requests, as a shrunk failure lists them.
    public func requests(_ requests: [ScriptedRequest]) -> Self {
        precondition(
            requests.allSatisfy {
                clients.indices.contains($0.client) && (1...hostCount).contains($0.host)
            }, "these requests name a client or a host that the simulation does not have")
        return with { $0.scriptedRequests = requests }
    }

    /// Requires that each host answers each client once the faults have ended and the goals are
    /// reached. A host may refuse, but some response must be one that a `linearizable` model neither
    /// ignores nor treats as unknown.
    ///
    /// Clients keep trying for the time of `settle`, and at least three times at each host.
    public func responsive() -> Self {
        with { $0.requiresResponses = true }
    }

    /// Requires that the clients' history is linearizable: the responses are those of a single copy
    /// of the state, to which each request is applied at some moment while its client waits.
    ///
    /// A request without a response may take effect at any later time, or never. A history that is
    /// too large to decide fails the run. A response that comes after the client's timeout is checked
    /// too. Each call adds a model, and each model checks the whole history.
    ///
    /// - Parameters:
    ///   - ignoring: Selects responses that promise that the request had no effect.
    ///   - unknown: Selects responses that leave it open whether the request took effect.
    ///   - searchLimit: How many partial orders to try for one history.
    ///   - apply: The model. It applies a request to the state and returns the correct response.
    public func linearizable<State: Hashable>(
        initial: State, ignoring: ((M.Response) -> Bool)? = nil,
        unknown: ((M.Response) -> Bool)? = nil, searchLimit: Int = 500_000,
        apply: @escaping (_ state: inout State, M.Request) -> M.Response
    ) -> Self {
        let model = SequentialModel(
            initial: initial, isIgnored: ignoring ?? { _ in false },
            isUnknown: unknown ?? { _ in false }, apply: apply)
        return with {
            $0.models.append(
                Model(
                    isIgnored: model.isIgnored, isDefinite: model.isDefinite,
                    check: { model.check($0, limit: searchLimit) },
                    conflict: { model.conflict(in: $0, limit: searchLimit) }))
        }
    }

    // MARK: Faults

    /// Sets the kinds of faults. Each seed enables some of them, and draws how often they
    /// strike: a bug that one fault exposes is often hidden by another (Groce and others, "Swarm
    /// testing", 2012).
    public func faults(_ kinds: FaultKinds) -> Self {
        with {
            $0.faultKinds = kinds
            $0.scriptedFaults = nil
        }
    }

    /// Injects exactly these faults in place of drawn ones. They must strike within `duration`.
    ///
    /// - Parameter background: Faults that strike at random throughout the run. Only `messageLoss`,
    ///   `duplication`, `delays`, `clockDrift` and `staleMessages` can.
    public func script(_ faults: [ScriptedFault], background: FaultKinds = []) -> Self {
        precondition(background.isSubset(of: .continuous), "these faults must be scripted")
        precondition(
            faults.allSatisfy { $0.planned.action.hosts.allSatisfy((0..<hostCount).contains) },
            "the hosts of this script are numbered from 1 to \(hostCount)")
        return with {
            $0.faultKinds = background
            $0.scriptedFaults = faults
        }
    }

    /// Sets how long faults strike and clients send requests. By default, each seed draws a time of
    /// up to 3 seconds, and a script has 3 seconds.
    ///
    /// - Parameter settle: How long the goals may take after that: 30 seconds by default. Both
    ///   together are at most two hours.
    public func duration(_ duration: Interval, settle: Interval? = nil) -> Self {
        let settle = settle ?? settleLimit
        precondition(duration >= .zero && settle >= .zero, "a duration cannot be negative")
        precondition(duration + settle <= .seconds(7_200), "a run lasts at most two hours")
        return with {
            $0.faultDuration = duration
            $0.settleLimit = settle
        }
    }

    /// Sets the short text, such as "leader", that traces and reports show for a machine's state.
    public func label(_ label: @escaping (M) -> String) -> Self {
        with { $0.makeLabel = label }
    }

    private func with(_ change: (inout Self) -> Void) -> Self {
        var copy = self
        change(&copy)
        return copy
    }
}

/// One host of a simulation, as invariants and goals see it.
public struct SimulatedHost<M: HostMachine>: Sendable {
    public let id: NodeID
    public internal(set) var isUp = true
    /// The process is suspended or busy, so `machine` has not seen what has happened meanwhile.
    public internal(set) var isPaused = false
    /// What the host's clock reads now. Compare it with the times that `machine` holds.
    public internal(set) var now = Instant.zero
    /// The current state. For a host that is down, its state when it crashed.
    public internal(set) var machine: M
    var earlier: [M] = []

    /// The state in which each earlier process of this host crashed, oldest first, and then
    /// `machine`. Use it to check that a host keeps its promises across restarts.
    public var history: [M] { earlier + [machine] }
}
