import SimEngine

/// One fault of a script. Its description is the Swift expression that creates it.
///
/// Hosts are numbered from 1, and `at` is the time since the start of the run. A fault without a
/// duration lasts until the run settles.
public struct ScriptedFault: Equatable, Sendable, CustomStringConvertible {
    /// What a crash does to data that was written but not synced.
    public enum DataLoss: Sendable {
        /// Only the process dies. A write in progress may still be cut short.
        case nothing
        /// The power fails. The fault's variant decides which writes are lost, torn or reordered.
        case someUnsynced
        /// The power fails, and only synced data survives.
        case allUnsynced
    }

    /// The steps during which a crash can strike.
    public enum Step: Sendable {
        case anyStep
        /// A step with a `disk` effect.
        case write
        /// A step with a `respond` effect.
        case response
        /// A step with a `send` effect.
        case send
        /// A step with several `send` effects.
        case broadcast
    }

    let planned: PlannedFault
    public let description: String

    // MARK: Processes

    /// Crashes hosts, which restart after the duration. `variant` seeds the details.
    public static func crash(
        _ hosts: Int..., at: Interval, for duration: Interval? = nil,
        losing loss: DataLoss = .allUnsynced, variant: UInt32 = 0
    ) -> Self {
        Self(at, .crash(hosts.map { $0 - 1 }, loss.loss, downtime: duration), variant)
    }

    /// Crashes a host during or just after its next step of a kind, not counting `skipping` such
    /// steps. `variant` seeds the details, such as which of the step's effects are still performed.
    public static func crash(
        _ host: Int, during step: Step, skipping: Int = 0, after: Interval,
        for duration: Interval? = nil, losing loss: DataLoss = .allUnsynced, variant: UInt32 = 0
    ) -> Self {
        let action = FaultAction.ambush(
            host - 1, step.kind, after: skipping, .drawn, loss.loss, downtime: duration)
        return Self(after, action, variant)
    }

    /// Suspends a process. Its clock keeps running.
    public static func pause(_ host: Int, at: Interval, for duration: Interval) -> Self {
        Self(at, .pause(host - 1, lasting: duration))
    }

    /// Makes each step of a host take this long.
    public static func slowHost(_ host: Int, step: Interval, at: Interval, for duration: Interval)
        -> Self
    {
        Self(at, .slowNode(host - 1, step: step, lasting: duration))
    }

    // MARK: Network

    /// Cuts these hosts off from the others. Unless `closesLinks`, no host gets a `linkDown`.
    public static func partition(
        _ hosts: [Int], at: Interval, for duration: Interval? = nil, closesLinks: Bool = false
    ) -> Self {
        Self(at, .partition(hosts.map { $0 - 1 }, noticed: closesLinks, lasting: duration))
    }

    /// Drops all messages from a host.
    public static func cut(
        from host: Int, at: Interval, for duration: Interval? = nil, closesLinks: Bool = false
    ) -> Self {
        Self(at, .oneWay(host - 1, incoming: false, noticed: closesLinks, lasting: duration))
    }

    /// Drops all messages to a host.
    public static func cut(
        to host: Int, at: Interval, for duration: Interval? = nil, closesLinks: Bool = false
    ) -> Self {
        Self(at, .oneWay(host - 1, incoming: true, noticed: closesLinks, lasting: duration))
    }

    /// Drops the messages from one host to another.
    public static func cut(
        from: Int, to: Int, bothWays: Bool = false, at: Interval, for duration: Interval? = nil,
        closesLinks: Bool = false
    ) -> Self {
        Self(
            at, .cut(from - 1, to - 1, bothWays: bothWays, noticed: closesLinks, lasting: duration))
    }

    /// Holds back the messages from one host to another until the duration has passed.
    public static func clog(from: Int, to: Int, at: Interval, for duration: Interval) -> Self {
        Self(at, .clog(from - 1, to - 1, lasting: duration))
    }

    /// Breaks the link between two hosts, which then reconnect.
    public static func resetLink(_ a: Int, _ b: Int, at: Interval, noticedWithin: Interval = .zero)
        -> Self
    {
        Self(at, .resetLink(a - 1, b - 1, within: noticedWithin))
    }

    // MARK: Disks

    /// Makes a host's writes take `factor` times as long.
    public static func slowDisk(_ host: Int, factor: Int, at: Interval, for duration: Interval)
        -> Self
    {
        Self(at, .slowDisk(host - 1, factor: factor, lasting: duration))
    }

    /// Lets none of a host's writes complete.
    public static func stallDisk(_ host: Int, at: Interval, for duration: Interval) -> Self {
        Self(at, .stallDisk(host - 1, lasting: duration))
    }

    /// Fails an operation of the host's next write. The host stops, and restarts after the duration.
    public static func failDisk(
        _ host: Int, after: Interval, for duration: Interval? = nil, variant: UInt32 = 0
    ) -> Self {
        Self(after, .failSync(host - 1, downtime: duration), variant)
    }

    /// Fails the host's next write that needs space. The host stops, and restarts after the duration.
    public static func fillDisk(
        _ host: Int, after: Interval, for duration: Interval? = nil, variant: UInt32 = 0
    ) -> Self {
        Self(after, .fillDisk(host - 1, downtime: duration), variant)
    }

    // MARK: Plans

    private init(_ at: Interval, _ action: FaultAction, _ variant: UInt32 = 0) {
        self.init(PlannedFault(at: at, action, salt: variant))!
    }

    /// Nil for a fault that no script can express.
    init?(_ planned: PlannedFault) {
        guard let (name, arguments) = Self.call(planned) else { return nil }
        self.planned = planned
        description = ".\(name)(\(arguments.compactMap { $0 }.joined(separator: ", ")))"
    }

    public static func == (a: Self, b: Self) -> Bool { a.description == b.description }

    /// The function and its arguments; nil for an argument that has its default value.
    private static func call(_ planned: PlannedFault) -> (String, [String?])? {
        let at = "at: \(planned.at.literal)"
        let after = "after: \(planned.at.literal)"
        let variant = planned.salt == 0 ? nil : "variant: \(planned.salt)"
        func list(_ hosts: [Int]) -> String { hosts.map { "\($0 + 1)" }.joined(separator: ", ") }
        func time(_ duration: Interval?) -> String? { duration.map { "for: \($0.literal)" } }
        func links(_ closes: Bool) -> String? { closes ? "closesLinks: true" : nil }
        func details(_ loss: Loss) -> [String?] {
            let name = loss == .power ? "someUnsynced" : "nothing"
            return [loss == .unsynced ? nil : "losing: .\(name)", variant]
        }
        switch planned.action {
        case .crash(let hosts, let loss, let downtime) where loss != .torn:
            return ("crash", [list(hosts), at, time(downtime)] + details(loss))
        case .ambush(let host, let kind, let count, .drawn, let loss, let downtime)
        where loss != .torn:
            let arguments = [
                list([host]), "during: .\(Step(kind))", count == 0 ? nil : "skipping: \(count)",
                after, time(downtime),
            ]
            return ("crash", arguments + details(loss))
        case .pause(let host, let duration): return ("pause", [list([host]), at, time(duration)])
        case .slowNode(let host, let step, let duration):
            return ("slowHost", [list([host]), "step: \(step.literal)", at, time(duration)])
        case .partition(let hosts, let closes, let duration):
            return ("partition", ["[\(list(hosts))]", at, time(duration), links(closes)])
        case .oneWay(let host, let incoming, let closes, let duration):
            let end = "\(incoming ? "to" : "from"): \(host + 1)"
            return ("cut", [end, at, time(duration), links(closes)])
        case .cut(let from, let to, let bothWays, let closes, let duration):
            let ends = "from: \(from + 1), to: \(to + 1)" + (bothWays ? ", bothWays: true" : "")
            return ("cut", [ends, at, time(duration), links(closes)])
        case .clog(let from, let to, let duration):
            return ("clog", ["from: \(from + 1), to: \(to + 1)", at, time(duration)])
        case .resetLink(let a, let b, let within):
            let delay = within == .zero ? nil : "noticedWithin: \(within.literal)"
            return ("resetLink", [list([a, b]), at, delay])
        case .slowDisk(let host, let factor, let duration):
            return ("slowDisk", [list([host]), "factor: \(factor)", at, time(duration)])
        case .stallDisk(let host, let duration):
            return ("stallDisk", [list([host]), at, time(duration)])
        case .failSync(let host, let downtime):
            return ("failDisk", [list([host]), after, time(downtime), variant])
        case .fillDisk(let host, let downtime):
            return ("fillDisk", [list([host]), after, time(downtime), variant])
        default: return nil
        }
    }
}

/// One request that a shrunk run keeps. Its description is the Swift expression that creates it.
public struct ScriptedRequest: Equatable, Sendable, CustomStringConvertible {
    let number: Int
    let client: Int
    let host: Int
    let at: Interval

    /// The request that the seed generates for this operation of this client. It is sent at `at`,
    /// or when the client's previous one has ended.
    public static func operation(_ number: Int, client: Int, to host: Int, at: Interval) -> Self {
        Self(number: number, client: client, host: host, at: at)
    }

    public var description: String {
        ".operation(\(number), client: \(client), to: \(host), at: \(at.literal))"
    }
}

extension ScriptedFault.DataLoss {
    fileprivate var loss: Loss {
        switch self {
        case .nothing: .nothing
        case .someUnsynced: .power
        case .allUnsynced: .unsynced
        }
    }
}

// A plan names the steps of Parley's nodes. Two kinds that only Raft has stand in for the sends.
extension ScriptedFault.Step {
    var kind: StepKind {
        switch self {
        case .anyStep: .any
        case .write: .entries
        case .response: .answer
        case .send: .hardState
        case .broadcast: .snapshot
        }
    }

    init(_ kind: StepKind) {
        switch kind {
        case .any: self = .anyStep
        case .entries: self = .write
        case .snapshot: self = .broadcast
        case .hardState: self = .send
        case .answer: self = .response
        }
    }
}

extension Interval {
    /// The Swift expression for this interval, in the largest unit that is exact.
    var literal: String {
        let units: [(String, Int64)] = [
            ("seconds", 1_000_000_000), ("milliseconds", 1_000_000), ("microseconds", 1_000),
        ]
        for (name, size) in units where nanoseconds % size == 0 {
            return ".\(name)(\(nanoseconds / size))"
        }
        return "Interval(nanoseconds: \(nanoseconds))"
    }
}
