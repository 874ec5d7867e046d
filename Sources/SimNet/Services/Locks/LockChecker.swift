/// While a client holds an exclusive lock, no other client holds it, and each later grant has a
/// higher fence.
///
/// A client definitely holds a lock from the answer until the earliest possible end of the lease.
/// The lease began after the request was sent, and cluster time runs at most slightly faster than
/// virtual time. Only a renewal that asks for it may shorten the lease, and no answer may promise a
/// longer one than the log records.
package struct LockChecker: RequestChecker {
    package static let name = "exclusion"
    /// How many grants were compared with others.
    package private(set) var exercised = 0

    package struct PendingRequest: Sendable {
        var at: Instant
        /// The lock commands in the request. A batch may have several.
        var parts: [Part] = []
    }

    struct Part: Sendable {
        var name: String
        /// The highest fence that any client had received when the request began.
        var fence: UInt64
        /// The command releases the lock of any anonymous holder.
        var releasesAnonymous = false
        /// The command is a renewal that may shorten the lease.
        var mayShorten = false
    }

    private struct Hold: Sendable {
        var client: ClientID
        var grant: LockGrant
        var until: Instant
    }

    package var pendingRequests: [OperationID: PendingRequest] = [:]
    private var holds: [String: [Hold]] = [:]
    private var fences: [String: UInt64] = [:]
    /// The number of unanswered renewals that may shorten a lease, by fence. An abandoned renewal
    /// may take effect at any time.
    private var renewals: [UInt64: Int] = [:]
    /// By lock, the number of unanswered requests to release an anonymous holder, and when the last
    /// one was answered. An abandoned release may take effect at any time.
    private var pendingAnonymousReleases: [String: Int] = [:]
    private var lastAnonymousRelease: [String: Instant] = [:]
    /// The latest cluster time that any node has reached.
    private var latestStamp = ClusterTime.zero
    /// A node has served at a version at which every renewal sets the lease.
    private var hasServedOldVersion = false
    /// How far the cluster time of two idle nodes may differ.
    private static let slack = Interval.milliseconds(500)

    package init() {}

    package mutating func stepped(_ id: NodeID, _ node: Node) throws(Violation) {
        latestStamp = max(latestStamp, node.state.stamp)
        if !node.state.effectiveVersion.supports(.repeatedLeases), !node.state.needsRaise {
            hasServedOldVersion = true
        }
    }

    package mutating func answered(
        _ id: NodeID, _ answer: ServiceMessage, _ node: Node
    ) throws(Violation) {
        guard case .granted(let grant)? = answer.answer(of: Locks.self),
            let locks = node.state.services.state(of: Locks.self),
            case .state(let lock) = locks.answer(.state, of: answer.key, at: latestStamp),
            let remaining = lock.holders.first(where: { $0.fence == grant.fence })?.lease
        else { return }
        exercised += 1
        try Self.require(
            grant.lease <= remaining + Self.slack,
            "\(id) says that lock \(answer.key) is taken with fence \(grant.fence) for "
                + "\(grant.lease), but the log allows only \(remaining)"
        )
    }

    package mutating func onRequest(_ request: ServiceMessage, at now: Instant) -> PendingRequest? {
        var pending = PendingRequest(at: now)
        for part in request.parts(for: Locks.self) {
            guard let command = part.command(to: Locks.self) else { continue }
            pending.parts.append(onRequest(command, of: part.key, at: now))
        }
        return pending.parts.isEmpty ? nil : pending
    }

    private mutating func onRequest(
        _ command: LockCommand, of name: String, at now: Instant
    ) -> Part {
        var part = Part(name: name, fence: fences[name] ?? 0)
        switch hasServedOldVersion ? command.downgraded : command {
        // From now on, the lock may be free.
        case .release(let fence):
            holds[name]?.removeAll { $0.grant.fence == fence || fence == nil }
            part.releasesAnonymous = fence == nil
            if fence == nil { pendingAnonymousReleases[name, default: 0] += 1 }
        // The new lease may end before the current one, even if the client receives no answer.
        case .renew(let fence, let lease):
            part.mayShorten = true
            renewals[fence, default: 0] += 1
            updateHold(name, fence) { min($0, Self.earliestEnd(of: lease, from: now)) }
        case .acquire, .extend: break
        }
        return part
    }

    package mutating func onAnswer(
        _ answer: ServiceMessage?, to pending: PendingRequest, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        let answers = answer?.parts(for: Locks.self) ?? []
        for (index, part) in pending.parts.enumerated() {
            if part.releasesAnonymous {
                pendingAnonymousReleases[part.name, default: 0] -= 1
                lastAnonymousRelease[part.name] = now
            }
            // A batch that was stopped had no effect.
            guard answers.count == pending.parts.count else { continue }
            switch answers[index].answer(of: Locks.self) {
            case .granted(let grant)?: try checkGrant(grant, to: client, part, pending.at, now)
            case .renewed(let grant)?:
                let others = (renewals[grant.fence] ?? 0) - (part.mayShorten ? 1 : 0)
                renewals[grant.fence] = others
                updateHold(part.name, grant.fence) {
                    let end = Self.earliestEnd(of: grant.lease, from: pending.at)
                    return others > 0 ? min($0, end) : part.mayShorten ? end : max($0, end)
                }
            default: break
            }
        }
    }

    private mutating func checkGrant(
        _ grant: LockGrant, to client: ClientID, _ part: Part, _ requestedAt: Instant,
        _ now: Instant
    ) throws(Violation) {
        exercised += 1
        try Self.require(
            grant.fence > part.fence,
            "client \(client.rawValue) holds \(part.name) with fence \(grant.fence), and "
                + "\(part.fence) was granted before its request")
        let name = part.name
        let hold = Hold(
            client: client, grant: grant,
            until: Self.earliestEnd(of: grant.lease, from: requestedAt))
        holds[name, default: []].removeAll { $0.until <= now }
        // Another client may have released the lock while the answer was in flight.
        let wasReleased = lastAnonymousRelease[name].map { $0 >= requestedAt } ?? false
        let isFree =
            grant.owner.isEmpty && (pendingAnonymousReleases[name, default: 0] > 0 || wasReleased)
        if hold.until > now, !isFree {
            for other in holds[name] ?? [] where !(other.grant.isShared && grant.isShared) {
                throw Violation(
                    Self.name,
                    "client \(client.rawValue) holds \(name) with fence \(grant.fence), and client "
                        + "\(other.client.rawValue) with fence \(other.grant.fence)")
            }
            holds[name, default: []].append(hold)
        }
        fences[name] = max(fences[name] ?? 0, grant.fence)
    }

    /// Changes the time until which a client definitely holds the lock with this fence.
    private mutating func updateHold(_ name: String, _ fence: UInt64, _ end: (Instant) -> Instant) {
        guard var holds = holds[name] else { return }
        for index in holds.indices where holds[index].grant.fence == fence {
            holds[index].until = end(holds[index].until)
        }
        self.holds[name] = holds
    }
}

extension ServiceMessage {
    /// The message itself or the parts of its batch, filtered by service.
    fileprivate func parts(for service: (some Service).Type) -> [ServiceMessage] {
        var parts = batch?.commands ?? [self]
        if case .done(let answers)? = batchAnswer { parts = answers }
        return parts.filter { $0.service == service.number }
    }
}
