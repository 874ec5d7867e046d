/// Elects the coordinator of uploads: the node with the highest id among those that can reach each
/// other (Garcia-Molina, "Elections in a distributed computing system", 1982).
///
/// ```
/// node 1                    node 2                    node 3 is dead
///   │ heartbeats from 3 stop
///   │ election ───────────►   │ election ──────────────►
///   │ ◄────────────────── ok  │ no answer
///   │ ◄───────── coordinator  │ coordinates
/// ```
///
/// The result is only a proposal, because two nodes may elect themselves during a partition. The
/// actual coordinator is the one appointed in the log, and only the majority side can write to the
/// log.
public struct Bully: Machine {
    /// A timeout, or a message of the election.
    public enum Event: Equatable, Sendable {
        /// The deadline has passed.
        case tick
        case received(NodeID, BullyMessage)
    }

    /// The messages and results of the election.
    public enum Effect: Equatable, Sendable {
        case send(NodeID, BullyMessage)
        /// This node now regards that member as the coordinator.
        case elected(NodeID)
    }

    enum Role: UInt8 {
        /// Follows a coordinator, or waits for one.
        case follower
        /// Has sent `election` to the members with higher ids, and waits for an `ok`.
        case candidate
        case coordinator
    }

    /// The interval between heartbeats of a coordinator.
    private static let heartbeat = Interval.milliseconds(150)
    /// How long a coordinator may be silent before a new election.
    private static let coordinatorTimeout = Interval.milliseconds(500)
    /// How long a candidate waits for an `ok`.
    private static let electionTimeout = Interval.milliseconds(200)

    private let id: NodeID
    /// All members, this one included.
    let members: [NodeID]
    private(set) var role = Role.follower
    private var wakeAt = Instant.zero
    /// The coordinator, as far as this member knows.
    public private(set) var coordinator: NodeID?

    /// The member starts an election on its first tick.
    public init(id: NodeID, members: [NodeID]) {
        self.id = id
        self.members = members
    }

    private var others: [NodeID] { members.filter { $0 != id } }

    public var deadline: Instant? { wakeAt }

    public mutating func step(_ event: Event, at now: Instant, into out: inout Outbox<Effect>) {
        switch event {
        case .tick: if wakeAt <= now { onTick(now, &out) }
        case .received(let sender, let message): onMessage(message, from: sender, now, &out)
        }
    }

    private mutating func onTick(_ now: Instant, _ out: inout Outbox<Effect>) {
        switch role {
        case .follower: campaign(now, &out)
        case .candidate: becomeCoordinator(now, &out)
        case .coordinator:
            for other in others { out.emit(.send(other, .heartbeat)) }
            wakeAt = now + Self.heartbeat
        }
    }

    private mutating func campaign(_ now: Instant, _ out: inout Outbox<Effect>) {
        let higher = others.filter { $0 > id }
        guard !higher.isEmpty else { return becomeCoordinator(now, &out) }
        role = .candidate
        coordinator = nil
        wakeAt = now + Self.electionTimeout
        for other in higher { out.emit(.send(other, .election)) }
    }

    private mutating func becomeCoordinator(_ now: Instant, _ out: inout Outbox<Effect>) {
        role = .coordinator
        wakeAt = now + Self.heartbeat
        for other in others { out.emit(.send(other, .coordinator)) }
        setCoordinator(id, &out)
    }

    private mutating func setCoordinator(_ member: NodeID, _ out: inout Outbox<Effect>) {
        if coordinator != member { out.emit(.elected(member)) }
        coordinator = member
    }

    private mutating func onMessage(
        _ message: BullyMessage, from sender: NodeID, _ now: Instant, _ out: inout Outbox<Effect>
    ) {
        switch message {
        case .election:
            guard sender < id else { return }
            out.emit(.send(sender, .ok))
            if role == .coordinator {
                out.emit(.send(sender, .coordinator))
            } else if role == .follower, coordinator == nil {
                // A follower that has a coordinator relies on its own timeout instead.
                campaign(now, &out)
            }
        case .ok:
            // A member with a higher id is alive, and will become the coordinator.
            guard role == .candidate, sender > id else { return }
            role = .follower
            wakeAt = now + Self.coordinatorTimeout
        case .coordinator, .heartbeat:
            guard sender > id else {
                // The sender took over while this member was unreachable, or cannot reach the
                // coordinator that this member follows.
                if role == .follower, coordinator == nil { campaign(now, &out) }
                if role == .coordinator { out.emit(.send(sender, .coordinator)) }
                return
            }
            // Of two coordinators, follow the one with the higher id.
            if role == .follower, let coordinator, coordinator > sender { return }
            role = .follower
            wakeAt = now + Self.coordinatorTimeout
            setCoordinator(sender, &out)
        }
    }

    public func digest(into digest: inout Digest) {
        digest.combine(UInt64(role.rawValue))
        digest.combine(UInt64(coordinator?.rawValue ?? 0))
        digest.combine(UInt64(bitPattern: wakeAt.nanoseconds))
    }
}
