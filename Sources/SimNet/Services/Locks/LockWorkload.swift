/// Acquires a few locks, sometimes two at once, and does not always release them.
package struct LockWorkload: ServiceWorkload {
    private struct Held: Equatable, Sendable {
        let name: String
        let fence: UInt64
    }

    private let names: [String]
    private let owner: String
    private let options: WorkloadOptions
    private var held: [Held] = []
    /// A grant after a wait. The libraries renew it before they use it.
    private var unconfirmed: Held?
    /// A lock that the client no longer holds.
    private var lastReleased: Held?
    /// Where the next page of the last list begins.
    private var nextPage: String?
    /// The client has acquired a lock since faults stopped.
    private var hasAcquired = false

    package init(_ options: WorkloadOptions, _ id: ClientID) {
        names = options.keys
        owner = "c\(id.rawValue)"
        self.options = options
    }

    /// Shows that abandoned locks expire, pass to waiters and can be released.
    package var isSatisfied: Bool { hasAcquired && held.isEmpty }

    package var hasFollowUp: Bool { unconfirmed != nil }

    package mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng)
        -> ServiceMessage
    {
        let name = names[prng.int(in: 0..<names.count)]
        if isQuiescing {
            if let first = held.first { return .lock(first.name, .release(fence: first.fence)) }
            let acquireOptions = AcquireOptions(
                owner: "", isShared: false, lease: .seconds(5), wait: .seconds(20))
            return .lock(name, .acquire(acquireOptions))
        }
        if let grant = unconfirmed.take(), prng.chance(1, in: 2) {
            return .lock(grant.name, renewal(of: grant.fence, &prng))
        }
        if let start = nextPage.take() { return .locks(.list, start) }
        if options.isIrregular, prng.chance(1, in: 3) { return unusualRequest(name, &prng) }
        if let oldest = held.first {
            switch prng.int(in: 0..<10) {
            case 0..<5: return .lock(oldest.name, .release(fence: oldest.fence))
            case 5, 6: return .lock(oldest.name, renewal(of: oldest.fence, &prng))
            case 7: held.removeFirst()
            default: break
            }
        }
        switch prng.int(in: 0..<40) {
        case 0, 1: return .locks(.state, name)
        case 2: return .locks(.list, prng.chance(1, in: 2) ? "" : name)
        case 3: return .lock(name, .release(fence: nil))
        case 4:
            guard let lastReleased else { break }
            return .lock(
                lastReleased.name,
                prng.chance(1, in: 2)
                    ? .release(fence: lastReleased.fence)
                    : renewal(of: lastReleased.fence, &prng))
        default: break
        }
        return .lock(name, .acquire(acquireOptions(&prng)))
    }

    private func unusualRequest(_ name: String, _ prng: inout Prng) -> ServiceMessage {
        if options.sendsInvalidRequests, prng.chance(1, in: 5) {
            return invalidRequest(name, &prng)
        }
        var acquire = acquireOptions(&prng)
        // A fence that is not valid for this lock, unless the client holds it.
        let fence = prng.pick([0, .max, held.last?.fence ?? 1, lastReleased?.fence ?? 1])
        switch prng.below(12) {
        case 0, 1, 2: return .locks(.state, name)
        case 3: return .locks(.list, prng.pick(["", name, options.unusualKey(&prng)]))
        case 4: return .lock(name, .release(fence: fence))
        case 5: return .lock(name, .renew(fence: fence, lease: RequestRules.leases.lowerBound))
        case 6: return .lock(options.unusualKey(&prng), .acquire(acquire))
        case 7:
            // Nobody else uses this lock, so nobody has to wait for a day.
            acquire.lease = RequestRules.leases.upperBound
            acquire.wait = .zero
            return .lock("\(name) of \(owner)", .acquire(acquire))
        case 8: acquire.lease = RequestRules.leases.lowerBound
        case 9: acquire.wait = prng.pick([.milliseconds(1), RequestRules.waits.upperBound])
        case 10:
            acquire.owner = prng.pick([
                "\u{E9} \(owner)", String(repeating: "o", count: RequestRules.maxNameBytes),
            ])
        default: acquire.isShared = true
        }
        return .lock(name, .acquire(acquire))
    }

    /// A request that is invalid, or whose name is only valid for reading and releasing.
    private func invalidRequest(_ name: String, _ prng: inout Prng) -> ServiceMessage {
        var acquire = acquireOptions(&prng)
        switch prng.below(9) {
        case 0: acquire.lease = RequestRules.leases.outlier(&prng)
        case 1: acquire.wait = RequestRules.waits.outlier(&prng)
        case 2:
            let long = String(repeating: "o", count: RequestRules.maxNameBytes + 1)
            acquire.owner = prng.pick([" a", "a ", "a\u{1F}b", "a\u{7F}b", long])
        case 3:
            let lease = RequestRules.leases.outlier(&prng)
            let maySet = options.mayMeetOldNodes || prng.chance(1, in: 2)
            return .lock(
                name,
                maySet ? .renew(fence: .max, lease: lease) : .extend(fence: .max, lease: lease))
        case 4: return .lock(options.invalidKey(&prng), .acquire(acquire))
        case 5: return .lock(options.invalidKey(&prng), .release(fence: .max))
        case 6: return .locks(.state, options.invalidKey(&prng))
        default:
            // An unknown kind of command or query.
            let isQuery = prng.chance(1, in: 2)
            return ServiceMessage(
                service: Locks.number, key: name, isQuery: isQuery, body: UInt8.max)
        }
        return .lock(name, .acquire(acquire))
    }

    private func acquireOptions(_ prng: inout Prng) -> AcquireOptions {
        let names = ["", "", "somebody", owner, owner, owner, owner, owner, owner, owner]
        return AcquireOptions(
            owner: names[prng.int(in: 0..<names.count)], isShared: prng.chance(1, in: 3),
            lease: lease(&prng),
            wait: prng.chance(1, in: 3) ? .zero : options.randomDuration(100..<4_000, &prng))
    }

    /// A library's routine renewal, a script's renewal without a duration, or one as for `keep`.
    private func renewal(of fence: UInt64, _ prng: inout Prng) -> LockCommand {
        switch options.mayMeetOldNodes ? 0 : prng.below(3) {
        case 0: .renew(fence: fence, lease: lease(&prng))
        case 1: .extend(fence: fence, lease: lease(&prng))
        default: .extend(fence: fence, lease: nil)
        }
    }

    private func lease(_ prng: inout Prng) -> Interval {
        options.randomDuration(500..<5_000, &prng)
    }

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        let answer = answer.answer(of: Locks.self)
        switch (request.command(to: Locks.self), answer) {
        case (nil, .list(_, let next)?):
            nextPage = next
            return true
        case (nil, .state?), (.acquire?, .held?), (.acquire?, .deadlock?),
            // The answer arrived after the lease had expired.
            (.acquire?, .stale?),
            (.renew?, .renewed?), (.extend?, .renewed?):
            return true
        case (.acquire(let acquire)?, .granted(let grant)?):
            held.append(Held(name: request.key, fence: grant.fence))
            if acquire.wait > .zero { unconfirmed = held.last }
            if isQuiescing { hasAcquired = true }
            return true
        case (.release(nil)?, .released?), (.release(nil)?, .free?), (.release(nil)?, .stale?):
            return true
        case (.renew(let fence, _)?, .free?), (.renew(let fence, _)?, .stale?),
            (.extend(let fence, _)?, .free?), (.extend(let fence, _)?, .stale?),
            (.release(let fence?)?, .released?), (.release(let fence?)?, .free?),
            (.release(let fence?)?, .stale?):
            let ended = Held(name: request.key, fence: fence)
            if held.contains(ended) { lastReleased = ended }
            held.removeAll { $0 == ended }
            return true
        default: return false
        }
    }
}
