import SimCore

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
/// the run settles: all faults end, all hosts restart, and the goals must be reached. The same seed
/// always gives the same run.
public struct Simulation<M: HostMachine> {
    /// A statement about all hosts, which are in the order of their IDs.
    public typealias Condition = (_ hosts: [SimulatedHost<M>]) -> Bool

    struct Property {
        var name: String
        var premise: Condition?
        var condition: Condition
    }

    struct Clients {
        var count: Int
        var timeout: Interval
        var pause: Interval
        var request: (inout Prng) -> M.Request
    }

    struct Model {
        var isIgnored: (M.Response) -> Bool
        var isUnknown: (M.Response) -> Bool
        var check: ([ClientCall<M.Request, M.Response>]) -> Linearization
    }

    let hostCount: Int
    let makeMachine: (HostStart) throws -> M
    private(set) var invariants: [Property] = []
    private(set) var goals: [Property] = []
    private(set) var clients: Clients?
    private(set) var model: Model?
    private(set) var faultKinds = FaultKinds.all
    private(set) var scriptedFaults: [ScriptedFault]?
    private(set) var faultDuration = Interval.seconds(3)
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

    /// Adds from 1 to 32 clients. Each sends one request at a time, to a random host that is up.
    ///
    /// - Parameters:
    ///   - timeout: How long a client waits for a response. It also gives up if the host crashes.
    ///   - pause: The longest time between a client's requests.
    ///   - request: Generates a request. It must use no other source of randomness.
    public func clients(
        _ count: Int, timeout: Interval = .seconds(1), pause: Interval = .milliseconds(100),
        request: @escaping (_ random: inout Prng) -> M.Request
    ) -> Self {
        precondition((1...32).contains(count), "a simulation has from 1 to 32 clients")
        precondition(timeout > .zero && pause >= .zero, "timeout and pause must be positive")
        return with {
            $0.clients = Clients(count: count, timeout: timeout, pause: pause, request: request)
        }
    }

    /// Requires that the clients' history is linearizable: the responses are those of a single copy
    /// of the state, to which each request is applied at some moment while its client waits.
    ///
    /// A request without a response may take effect at any later time, or never. A history that is
    /// too large to decide fails the run.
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
            $0.model = Model(isIgnored: model.isIgnored, isUnknown: model.isUnknown) {
                model.check($0, limit: searchLimit)
            }
        }
    }

    // MARK: Faults

    /// Restricts the kinds of faults. Each seed enables some of them, and draws how often they
    /// strike: a bug that one fault exposes is often hidden by another (Groce and others, "Swarm
    /// testing", 2012).
    public func faults(_ kinds: FaultKinds) -> Self {
        with { ($0.faultKinds, $0.scriptedFaults) = (kinds, nil) }
    }

    /// Injects exactly these faults in place of drawn ones. They must strike within `duration`.
    ///
    /// - Parameter background: Faults that strike at random throughout the run. Only `messageLoss`,
    ///   `duplication`, `delays` and `clockDrift` can.
    public func script(_ faults: [ScriptedFault], background: FaultKinds = []) -> Self {
        precondition(background.isSubset(of: .continuous), "these faults must be scripted")
        precondition(
            faults.allSatisfy { $0.planned.action.hosts.allSatisfy((0..<hostCount).contains) },
            "the hosts of this script are numbered from 1 to \(hostCount)")
        return with { ($0.faultKinds, $0.scriptedFaults) = (background, faults) }
    }

    /// Sets how long faults strike and clients send requests: 3 seconds by default.
    ///
    /// - Parameter settle: How long the goals may take after that: 30 seconds by default.
    public func duration(_ duration: Interval, settle: Interval? = nil) -> Self {
        let settle = settle ?? settleLimit
        precondition(duration >= .zero && settle >= .zero, "a duration cannot be negative")
        precondition(duration + settle <= .seconds(7_200), "a run lasts at most two hours")
        return with { ($0.faultDuration, $0.settleLimit) = (duration, settle) }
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
