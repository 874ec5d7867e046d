/// All faults and client orders of one run, drawn or written before it begins.
///
/// ## Overview
/// A plan is a value. Removing one fault leaves all others unchanged, including the details that
/// each draws from its own salt. So a plan can be shrunk, written by hand and printed.
public struct Plan: Equatable, Sendable {
    /// The faults and orders, in order of time.
    public var faults: [PlannedFault] = []
    /// Which nodes must serve at the end.
    public var finalPhase = FinalPhase()

    package init() {}

    /// Sorts the faults by time; simultaneous ones keep their order.
    package mutating func sortByTime() {
        faults = faults.enumerated().sorted {
            ($0.element.at, $0.offset) < ($1.element.at, $1.offset)
        }.map(\.element)
    }

    /// The number of scripted clients that the orders need. They have the lowest numbers.
    package var requiredClients: Int {
        faults.reduce(0) { count, planned in
            if case .order(let client, _) = planned.action { max(count, client + 1) } else { count }
        }
    }

    package func orders(of client: Int) -> [ClientOrder] {
        faults.compactMap { if case .order(client, let order) = $0.action { order } else { nil } }
    }

    /// If so, every scripted client is a raw one, unless it has orders for chat or registers.
    package var hasRawOrders: Bool {
        faults.contains { if case .order(_, .raw) = $0.action { true } else { false } }
    }

    /// The rooms in a client's orders, each once. A client without rooms uses a service.
    package func rooms(of client: Int) -> [String] {
        var rooms: [String] = []
        for planned in faults {
            guard case .order(client, let order) = planned.action, let room = order.room,
                !rooms.contains(room)
            else { continue }
            rooms.append(room)
        }
        return rooms
    }

    /// True if the client's orders change the members.
    package func isOperator(_ client: Int) -> Bool {
        faults.contains {
            if case .order(client, let order) = $0.action { order.isForOperator } else { false }
        }
    }
}

/// The last phase of a run: the faults stop for a majority and continue for the other nodes.
public struct FinalPhase: Equatable, Sendable {
    /// The fault that continues for a node outside the healthy majority.
    public enum Condition: String, CaseIterable, Sendable {
        /// It is never started again.
        case down
        /// It is cut off in both directions.
        case cutOff
        /// Its messages arrive, but it receives none.
        case heardOnly
        /// It receives messages, but its own are lost.
        case hearsOnly
        /// Only the faults of its own process and disk continue.
        case connected
    }

    /// The indexes of the hosts in the healthy majority ("core"); nil for all with undamaged data.
    package var core: [Int]?
    /// The condition of each host if it is outside the healthy majority; `down` beyond the end of the
    /// array.
    package var conditions: [Condition] = []

    package init() {}

    package func condition(of host: Int) -> Condition {
        host < conditions.count ? conditions[host] : .down
    }
}

/// One fault or order, with all its parameters.
public struct PlannedFault: Equatable, Sendable {
    /// The time since the run's start.
    package var at: Interval
    package var action: FaultAction
    /// Seeds the details that `action` leaves open. Faults with equal actions and salts have equal
    /// details.
    package var salt: UInt32

    package init(at: Interval, _ action: FaultAction, salt: UInt32 = 0) {
        self.at = at
        self.action = action
        self.salt = salt
    }
}

/// The effects of its last step that a process still performs before it dies.
public enum LastEffects: String, CaseIterable, Sendable {
    /// The salt decides, including whether the crash comes during that step or soon after it.
    case drawn
    /// All of them. The writes are then in progress.
    case all
    /// All but the writes, so that messages are sent whose data is not durable.
    case said
    /// Only the writes, so that data may be durable although no message announced it.
    case wrote
}

/// The kinds of steps for which an ambush waits.
public enum StepKind: String, CaseIterable, Sendable {
    /// Any step.
    case any
    /// A step that writes term or vote.
    case hardState
    /// A step that writes entries.
    case entries
    /// A step that saves a snapshot, compacts the log, or restarts it after a snapshot.
    case snapshot
    /// A step that answers a client.
    case answer
}

/// What happens to the packs of a node.
public enum PackDamage: String, CaseIterable, Sendable {
    /// Some bytes of one pack change.
    case flip
    /// One pack loses its end.
    case truncate
    /// One pack is deleted, or all of them.
    case delete
    /// The index of the packs changes, loses its end or is deleted.
    case index
    /// The node is moved to a copy of its directory, which has no holes.
    case copy
    /// One of its blocks is destroyed on every node.
    case everywhere
    /// One of its blocks is destroyed on every other node, so that it has the last copy.
    case elsewhere
}

/// What a planned fault does. Hosts and clients are numbered from 0. A duration of nil lasts until
/// the faults stop, or until another action ends it.
public enum FaultAction: Equatable, Sendable {
    // Network
    /// Cuts these hosts off from the others. If `noticed`, their links close.
    case partition([Int], noticed: Bool, lasting: Interval?)
    /// Cuts off a host in one direction.
    case oneWay(Int, incoming: Bool, noticed: Bool, lasting: Interval?)
    /// Cuts off the second host from messages of the first, or both from each other.
    case cut(Int, Int, bothWays: Bool, noticed: Bool, lasting: Interval?)
    /// Messages from the first host to the second arrive only after this time.
    case clog(Int, Int, lasting: Interval)
    /// A link breaks and may be opened again. Both ends learn of it within this time.
    case resetLink(Int, Int, within: Interval)
    /// All cuts and rules end.
    case heal
    /// Changes what happens to some messages.
    case rule(MessageRule)
    /// Only these hosts can be elected: vote requests of all others are lost. Nil for no limit.
    case candidates([Int]?, lasting: Interval?)
    // Clients
    /// A client's connection is lost.
    case resetClient(Int)
    /// Clients cannot reach a host.
    case unreachable(Int, lasting: Interval)
    /// Gives an order to a scripted client.
    case order(client: Int, ClientOrder)
    // Processes
    /// Processes die; they start again after the downtime.
    case crash([Int], Loss, downtime: Interval?)
    /// A process that is down starts.
    case restart(Int)
    /// A process crashes during or soon after a step of this kind, once it has passed `after` such
    /// steps.
    case ambush(Int, StepKind, after: Int, LastEffects, Loss, downtime: Interval?)
    /// The next start of a host crashes during recovery, and is repeated after the downtime.
    case stumble(Int, Loss, downtime: Interval)
    /// A process is suspended for a while.
    case pause(Int, lasting: Interval)
    /// Each step of a node takes this long.
    case slowNode(Int, step: Interval, lasting: Interval)
    /// A node is told to transfer its leadership and shut down.
    case drain(Int, downtime: Interval?)
    /// The leader is asked to transfer leadership to this host, or to the best candidate.
    case transfer(to: Int?)
    // Disks and clocks
    /// Writes take this many times longer.
    case slowDisk(Int, factor: Int, lasting: Interval)
    /// No write completes for a while.
    case stallDisk(Int, lasting: Interval)
    /// The next sync fails, and the process stops.
    case failSync(Int, downtime: Interval?)
    /// Another program fills the disk for this long. A process that does not manage its space stops
    /// at its next write.
    case fillDisk(Int, downtime: Interval?)
    /// The next write lands elsewhere in the log.
    case misdirect(Int)
    /// One bit of durable data flips. With `tail`, it is in the part of the log that was synced
    /// last before the next crash, and flips while the node is down.
    case rot(Int, tail: Bool)
    /// Damages the packs of a host until it repairs them.
    case damagePacks(Int, PackDamage)
    /// The wall clock jumps.
    case jump(Int, by: Interval)
    /// Copies the data directories.
    case backUp([Int])
    /// Processes die and restart with the last copies of their directories, so that later durable
    /// data is lost. A single host loses only data that a majority of the others has.
    case restore([Int], downtime: Interval?)
    /// Empties the data directory and starts the node again.
    case wipe(Int, downtime: Interval?)
    // Operators
    /// The operator takes or restores a backup.
    case recovery(RecoveryStep)
    // Branches
    /// From here on, all random streams have another seed.
    case reseed(UInt64)
}

/// Changes what happens to messages of one kind on some links. Not in byte mode.
public struct MessageRule: Equatable, Sendable {
    /// What happens to a message.
    public enum Effect: Equatable, Sendable {
        /// It is lost.
        case drop
        /// It arrives with this delay, and later messages may overtake it.
        case delay(Interval)
        /// It arrives, and a second time with this delay.
        case duplicate(Interval)
    }

    package var effect: Effect
    public var kind: MessageKind
    /// The sending host; nil for any.
    package var from: Int?
    /// The receiving host; nil for any.
    package var to: Int?
    /// How many matching messages to skip first.
    package var skip = 0
    /// How many messages it applies to; nil for all.
    public var count: Int?
    /// How long it applies; nil until the faults stop.
    package var lasting: Interval?

    package static func delay(
        _ kind: MessageKind, from host: Int, by delay: Interval, lasting: Interval
    ) -> MessageRule {
        MessageRule(effect: .delay(delay), kind: kind, from: host, lasting: lasting)
    }

    package static func delay(to host: Int, by delay: Interval, lasting: Interval) -> MessageRule {
        MessageRule(effect: .delay(delay), kind: .any, to: host, lasting: lasting)
    }
}
