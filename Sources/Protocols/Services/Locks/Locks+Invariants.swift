// What is true of the locks between two entries.

extension Locks {
    package func checkInvariants(_ check: inout Invariants) {
        var claims = 0
        var named = 0
        var shared = 0
        var behind = 0
        var bytes = 0
        for (name, lock) in table {
            check("a lock with waiters has a holder", !lock.holders.isEmpty)
            check(
                "exactly the locks of the backlog have a grantable waiter",
                (lock.grantable != nil) == backlog.contains(name))
            if lock.grantable != nil { behind += 1 }
            for (fence, holder) in lock.holders {
                check("an exclusive holder is alone", holder.isShared || lock.holders.count == 1)
                guard holder.isShared else { continue }
                let id = LockClaimID(name: name, number: fence)
                check(
                    "a shared holder is found by its owner",
                    sharedHolders.contains(Pair(TextKey(holder.owner), id)))
                shared += 1
            }
            for (number, claim) in [lock.holders, lock.waiters].joined() {
                let id = LockClaimID(name: name, number: number)
                check("fences are not reused", number <= lastNumber)
                check("a lease or wait ends", expiries.time(of: id) == claim.expiresAt)
                check("a claim can be canceled", claimsByTicket.contains(Pair(claim.ticket, id)))
                claims += 1
                bytes += Locks.size(claim, id)
                guard !claim.owner.isEmpty else { continue }
                check(
                    "the deadlock search finds a claim",
                    claimsByOwner.contains(Pair(TextKey(claim.owner), id)))
                named += 1
            }
        }
        check(
            "a removed claim is in no index",
            expiries.count == claims && claimsByTicket.count == claims
                && claimsByOwner.count == named && sharedHolders.count == shared)
        check("a free lock has no backlog", backlog.count == behind)
        check("the sizes of the claims add up", byteCount == bytes)
    }
}
