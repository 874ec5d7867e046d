/// Without faults, there are no elections, refusals, disconnections or long waits.
///
/// The world reports each disturbance and how long its effects may last. A leadership transfer
/// causes one election, which must take no longer than its messages and writes require.
package struct Calm: Checker {
    package static let name = "calm"
    /// How many steps were checked while the cluster was calm.
    package private(set) var exercised = 0

    /// Latency bounds for a cluster without faults, and the refusals that are allowed even then.
    package struct Bounds: Sendable {
        /// The longest time that a request may wait at its node.
        package var wait = Interval.zero
        /// The longest time from a leadership transfer request until another node leads.
        package var handover = Interval.zero
        /// The time after which a node times out a request.
        package var patience = Interval.zero
        /// Refusals that are expected because the run uses small limits.
        package var excused: [RequestError] = []
        /// Clients may be disconnected, because histories are too short for those that fall behind.
        package var dropsClients = false

        package init() {}
    }

    private let bounds: Bounds
    /// When the cluster became or will become calm, unless `isDisturbedIndefinitely`.
    private var since = Instant.zero
    private var isHopeless = true
    /// The end of the window in which a new leader may take over.
    private var handoverEnds = Instant.zero
    /// The term in which each leadership transfer request was acted on.
    private var followed: [UInt64: Term] = [:]
    /// The nodes that are shutting down.
    private var leaving = PerNode(false)

    package init(_ bounds: Bounds) { self.bounds = bounds }

    /// A disturbance may have effects until `time`, or indefinitely if the flag is set.
    package mutating func disturbed(until time: Instant, isHopeless: Bool) {
        since = max(since, time)
        self.isHopeless = isHopeless
    }

    /// All disturbances are over. Their effects may last until `time`.
    package mutating func recovers(by time: Instant) { since = time }

    /// A node was asked to transfer its leadership, if it is the leader.
    package mutating func handsOver(at now: Instant) { handoverEnds = now + bounds.handover }

    /// A leader acts on an operator's transfer request. Only one term may act on each request.
    package mutating func follows(_ wish: UInt64, in term: Term) throws(Violation) {
        guard let first = followed.updateValue(term, forKey: wish), first != term else { return }
        throw Violation(
            Self.name,
            "the leader of term \(term.rawValue) hands over, and that of \(first.rawValue) had done so"
        )
    }

    package mutating func leaves(_ id: NodeID) { leaving[id] = true }

    package mutating func starts(_ id: NodeID) { leaving[id] = false }

    /// `localTime` is the time on the node's clock.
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
                // `majorityAtRisk` can persist indefinitely without any other fault.
                guard let error = message.failure, error.isTransient, error != .majorityAtRisk,
                    !bounds.excused.contains(error)
                else { continue }
                // During an upgrade, new services and commands are unavailable until the last node
                // is upgraded.
                if case .serviceFailed(let service, _, .unavailable) = message,
                    max(Services.since(service), event.commandSince(from: connection))
                        > node.place.pointee.state.clusterVersion
                {
                    continue
                }
                // The request may have begun during the disturbance and only time out now.
                if error == .unavailable || error == .outcomeUnknown,
                    now - since < bounds.patience
                {
                    continue
                }
                throw violation("\(id) tells client \(connection.slot) \(message)", now)
            // An upgrade can enable images, which triggers a coordinator election.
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
    /// The lowest cluster version that supports this client's command in this event, or 0 if there
    /// is no such command.
    fileprivate func commandSince(from client: ConnectionID) -> UInt32 {
        guard case .request(client, .service(let message, _)) = self else { return 0 }
        return Services.traits(of: message).since
    }
}

extension ServerMessage {
    /// The error, if this message reports a failed request.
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
