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
    /// A lock that the client no longer holds.
    private var lastReleased: Held?
    /// The client has acquired a lock since faults stopped.
    private var hasAcquired = false

    package init(_ options: WorkloadOptions, _ id: ClientID) {
        names = options.keys
        owner = "c\(id.rawValue)"
        self.options = options
    }

    /// Shows that abandoned locks expire, pass to waiters and can be released.
    package var isSatisfied: Bool { hasAcquired && held.isEmpty }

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
        if let oldest = held.first {
            switch prng.int(in: 0..<10) {
            case 0..<5: return .lock(oldest.name, .release(fence: oldest.fence))
            case 5, 6: return .lock(oldest.name, .renew(fence: oldest.fence, lease: lease(&prng)))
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
                    : .renew(fence: lastReleased.fence, lease: lease(&prng)))
        default: break
        }
        return .lock(name, .acquire(acquireOptions(&prng)))
    }

    private func acquireOptions(_ prng: inout Prng) -> AcquireOptions {
        let names = ["", "", "somebody", owner, owner, owner, owner, owner, owner, owner]
        return AcquireOptions(
            owner: names[prng.int(in: 0..<names.count)], isShared: prng.chance(1, in: 3),
            lease: lease(&prng),
            wait: prng.chance(1, in: 3) ? .zero : options.randomDuration(100..<4_000, &prng))
    }

    private func lease(_ prng: inout Prng) -> Interval {
        options.randomDuration(500..<5_000, &prng)
    }

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        let answer = answer.answer(of: Locks.self)
        switch (request.command(to: Locks.self), answer) {
        case (nil, .state?), (nil, .list?), (.acquire?, .held?), (.acquire?, .deadlock?),
            // The answer arrived after the lease had expired.
            (.acquire?, .stale?),
            (.renew?, .renewed?):
            return true
        case (.acquire?, .granted(let grant)?):
            held.append(Held(name: request.key, fence: grant.fence))
            if isQuiescing { hasAcquired = true }
            return true
        case (.release(nil)?, .released?), (.release(nil)?, .free?), (.release(nil)?, .stale?):
            return true
        case (.renew(let fence, _)?, .free?), (.renew(let fence, _)?, .stale?),
            (.release(let fence?)?, .released?), (.release(let fence?)?, .free?),
            (.release(let fence?)?, .stale?):
            lastReleased = held.first { $0.fence == fence } ?? lastReleased
            held.removeAll { $0.fence == fence }
            return true
        default: return false
        }
    }
}
