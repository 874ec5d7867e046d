/// The simulated clients and the checker of each service. A new service needs an entry here.
///
/// The first entry also handles the orders of scenarios to read and to write.
package let serviceProofs = [
    ServiceProof(Registers.number, RegisterUse.self) { Linearizability() },
    ServiceProof(Locks.number, LockUse.self) { Exclusion() },
    ServiceProof(Queues.number, QueueUse.self) { Custody() },
    ServiceProof(Cache.number, CacheUse.self) { Freshness() },
    ServiceProof(0, since: Cache.since, BatchUse.self) { WholePairs() },
    ServiceProof(Members.number, speaksHTTP: false, MemberUse.self) { Standings() },
]

/// The checkers of all services. Images have clients of their own kind (`ImageClient`).
package func makeServiceCheckers() -> [any ServiceChecker] {
    serviceProofs.map { $0.makeChecker() } + [Uploads(), Waiting()]
}
