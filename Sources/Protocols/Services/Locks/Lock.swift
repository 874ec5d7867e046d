/// The holders and waiters of one lock.
struct Lock: Equatable, Sendable {
    /// By fence.
    var holders = OrderedMap<UInt64, LockClaim>()
    /// By number, in order of arrival.
    var waiters = OrderedMap<UInt64, LockClaim>()

    /// True if the claim can be granted without waiting.
    func admits(_ claim: LockClaim) -> Bool { waiters.isEmpty && mayHold(claim) }

    /// The first waiter, if it could hold the lock now.
    var grantable: (key: UInt64, value: LockClaim)? {
        waiters.first.flatMap { mayHold($0.value) ? $0 : nil }
    }

    /// True if the lock is free, or if both its holders and the claim are shared.
    func mayHold(_ claim: LockClaim) -> Bool {
        guard let holder = holders.first else { return true }
        return holder.value.isShared && claim.isShared
    }

    /// The owners that block the claim: the holders, and the waiters numbered below `number`. With
    /// `start`, only the waiters from that number on. `budget` limits how many claims are visited.
    func blockers(
        of claim: LockClaim, from start: UInt64?, before number: UInt64, _ budget: inout Int
    ) -> [TextKey] {
        var blockers: [TextKey] = []
        func visit(at other: LockClaim) {
            budget -= 1
            if other.owner.isEmpty || other.isShared && claim.isShared { return }
            blockers.append(TextKey(other.owner))
        }
        if start == nil {
            for (_, holder) in holders.prefix(max(budget, 0)) { visit(at: holder) }
        }
        for (other, waiter) in waiters.elements(from: start ?? 0) {
            guard other < number, budget > 0 else { break }
            visit(at: waiter)
        }
        return blockers
    }
}

/// Identifies a holder or waiter of a lock.
struct LockClaimID: Comparable, Sendable {
    let name: TextKey
    let number: UInt64

    @inline(__always)
    static func < (a: LockClaimID, b: LockClaimID) -> Bool {
        a.name == b.name ? a.number < b.number : a.name < b.name
    }
}

/// A holder or waiter of a lock.
struct LockClaim: Wire {
    /// Empty if the client is anonymous.
    let owner: String
    let isShared: Bool
    /// The duration of the grant, or of the last renewal that took effect.
    var lease: Interval
    /// The command that created the claim; `noCommand` after a renewal.
    var ticket: Ticket
    /// When the lease expires or the wait times out.
    var expiresAt = ClusterTime.zero

    init(_ options: AcquireOptions, _ ticket: Ticket) {
        owner = options.owner
        isShared = options.isShared
        lease = options.lease
        self.ticket = ticket
    }

    func grant(_ fence: UInt64, _ lease: Interval) -> LockGrant {
        LockGrant(owner: owner, isShared: isShared, fence: fence, lease: lease)
    }

    func write(to writer: inout ByteWriter) {
        writer.write(fields: owner, isShared, lease, ticket, expiresAt)
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        owner = try reader.read()
        isShared = try reader.read()
        lease = try reader.read()
        ticket = try reader.read()
        expiresAt = try reader.read()
    }
}
