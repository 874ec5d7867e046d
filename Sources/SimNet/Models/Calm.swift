/// Without faults, there are no elections, refusals, disconnections or long waits.
///
/// The world says when a disturbance begins and until when its effects may show. A leader that is
/// asked to hand over causes one election, which must not take longer than its messages and writes.
package struct Calm: Checker {
    package static let name = "calm"
    /// How many steps were checked while the cluster was calm.
    package private(set) var exercised = 0

    /// How long things take without faults, and which refusals are allowed all the same.
    package struct Bounds: Sendable {
        /// The longest time that a request may wait at its node.
        package var wait = Interval.zero
        /// The longest time from a request to hand over the leadership until another node leads.
        package var handover = Interval.zero
        /// The time after which a node gives up a request.
        package var patience = Interval.zero
        /// The refusals that small limits explain.
        package var excused: [RequestError] = []
        /// Clients may be disconnected, because histories are too short for clients that are behind.
        package var dropsClients = false

        package init() {}
    }

    private let bounds: Bounds
    /// The time from which on the cluster is calm, unless `isHopeless`.
    private var since = Instant.zero
    private var isHopeless = true
    /// The end of the time in which a new leader may take over.
    private var handoverEnds = Instant.zero
    /// The term in which each request for another leader was fulfilled.
    private var followed: [UInt64: Term] = [:]
    /// The nodes that are shutting down.
    private var leaving = PerNode(false)

    package init(_ bounds: Bounds) { self.bounds = bounds }

    /// A disturbance may show until `time`, or to the end of the run if `isHopeless`.
    package mutating func disturbed(until time: Instant, isHopeless: Bool) {
        since = max(since, time)
        self.isHopeless = isHopeless
    }

    /// All disturbances are over. Their effects may show until `time`.
    package mutating func recovers(by time: Instant) { since = time }

    /// A node was asked to hand over its leadership, if it has it.
    package mutating func handsOver(at now: Instant) { handoverEnds = now + bounds.handover }

    /// A leader hands over as an operator asked. Only one term may fulfil the same request.
    package mutating func follows(_ wish: UInt64, in term: Term) throws(Violation) {
        guard let first = followed.updateValue(term, forKey: wish), first != term else { return }
        throw Violation(
            Self.name,
            "the leader of term \(term.rawValue) hands over, and that of \(first.rawValue) had done so"
        )
    }

    /// A node was told to shut down.
    package mutating func leaves(_ id: NodeID) { leaving[id] = true }

    /// A node starts.
    package mutating func starts(_ id: NodeID) { leaving[id] = false }

    /// A node handled an event; `reading` is the time on its own clock.
    @inline(__always)
    package mutating func stepped(
        _ id: NodeID, _ node: NodeInPlace, _ event: NodeEvent, _ effects: [NodeEffect],
        before: Glance?, reading: Instant, at now: Instant
    ) throws(Violation) {
        guard !isHopeless, now >= since else { return }
        try look(at: node, id, event, effects, before, reading, now)
    }

    private mutating func look(
        at node: NodeInPlace, _ id: NodeID, _ event: NodeEvent, _ effects: [NodeEffect],
        _ before: Glance?, _ reading: Instant, _ now: Instant
    ) throws(Violation) {
        exercised += 1
        let (role, term) = (node.place.pointee.raft.role, node.place.pointee.raft.term)
        if let before, before.role != role || before.term != term, now > handoverEnds {
            throw violation(
                "\(id) becomes \(role) in term \(term.rawValue) and was \(before.role) in term "
                    + "\(before.term.rawValue)", now)
        }
        if let came = Node.waitingSince(node.place) {
            let wait = reading - came
            if wait > bounds.wait, now - since > wait, now > handoverEnds + bounds.wait {
                throw violation(
                    "a request has waited at \(id) for \(wait.nanoseconds / 1_000) us, where "
                        + "\(bounds.wait.nanoseconds / 1_000) us are enough", now)
            }
        }
        guard !leaving[id] else { return }
        for position in effects.indices {
            switch effects[position] {
            case .reply(let connection, let message):
                // This error can last for ever, without any other fault.
                guard let error = message.failure, error.isTransient, error != .majorityAtRisk,
                    !bounds.excused.contains(error)
                else { continue }
                // During an update, new services and commands wait for the last member.
                if case .serviceFailed(let service, _, .unavailable) = message,
                    max(Services.since(service), event.commandSince(from: connection))
                        > node.place.pointee.state.clusterVersion
                {
                    continue
                }
                // The request may have begun during the disturbance and time out only now.
                if error == .unavailable || error == .outcomeUnknown,
                    now - since < bounds.patience
                {
                    continue
                }
                throw violation("\(id) tells client \(connection.slot) \(message)", now)
            // An update can enable images, and then the nodes elect a coordinator for them.
            case .note(.clusterVersion): handoverEnds = max(handoverEnds, now)
            case .send(_, .images(.bully(.election))) where now > handoverEnds + .seconds(2):
                throw violation("\(id) looks for another coordinator of images", now)
            case .close(let connection, .serviceRestart) where !bounds.dropsClients:
                throw violation("\(id) sends client \(connection.slot) away", now)
            default: continue
            }
        }
    }

    private func violation(_ what: String, _ now: Instant) -> Violation {
        Violation(
            Calm.name,
            "\(what), and whatever was wrong should not show since \((now - since).milliseconds) ms"
        )
    }
}

extension NodeEvent {
    /// The first cluster version that knows the command which this client sends here; else 0.
    fileprivate func commandSince(from client: ConnectionID) -> UInt32 {
        guard case .request(client, .service(let message, _)) = self else { return 0 }
        return Services.traits(of: message).since
    }
}

extension ServerMessage {
    /// The error, if this message says that a request failed.
    package var failure: RequestError? {
        switch self {
        case .chat(.createFailed(let error, _)), .chat(.joinFailed(_, let error, _)),
            .chat(.leaveFailed(_, let error)),
            .chat(.messageFailed(_, _, let error, _)), .chat(.deletionFailed(_, _, let error, _)),
            .serviceFailed(_, _, let error), .failed(let error):
            error
        case .chat(.roomsList), .chat(.roomsPage), .chat(.globalRoomsList), .chat(.roomCreated),
            .chat(.joined),
            .chat(.left), .chat(.messageSent), .chat(.newMessage),
            .chat(.memberJoined), .chat(.memberLeft), .chat(.deletionBegun), .chat(.deletionDone),
            .chat(.roomDeleted),
            .chat(.answer), .sessionOpened, .answered, .images:
            nil
        }
    }
}
