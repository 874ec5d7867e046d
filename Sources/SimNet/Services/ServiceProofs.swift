/// The workload and checker of each service. A new service needs an entry here.
///
/// The first entry also executes the `read` and `write` orders of scenarios.
package let serviceProofs = [
    ServiceProof(Registers.number, RegisterUse.self) { Linearizability() },
    ServiceProof(Locks.number, LockUse.self) { Exclusion() },
    ServiceProof(Queues.number, QueueUse.self) { Custody() },
    ServiceProof(Cache.number, CacheUse.self) { Freshness() },
    ServiceProof(0, since: Cache.since, BatchUse.self) { WholePairs() },
    ServiceProof(Members.number, speaksHTTP: false, MemberUse.self) { Standings() },
]

/// The checkers of all services, plus two without a `ServiceWorkload`. Images are uploaded by
/// `ImageClient`.
package func makeServiceCheckers() -> [any ServiceChecker] {
    serviceProofs.map { $0.makeChecker() } + [Uploads(), Waiting()]
}
