/// The workload and checker of each service. A new service needs an entry here.
///
/// Seeds choose entries by index, so adding or reordering entries changes the clients of existing
/// seeds. The first entry must be that of the registers. It also executes the `read` and `write` orders
/// of scenarios.
package let serviceSimulations = [
    ServiceSimulation(Registers.number, RegisterWorkload.self) { LinearizabilityChecker() },
    ServiceSimulation(Locks.number, LockWorkload.self) { LockChecker() },
    ServiceSimulation(Queues.number, QueueWorkload.self) { QueueChecker() },
    ServiceSimulation(Cache.number, CacheWorkload.self) { CacheChecker() },
    ServiceSimulation(Batch.service, BatchWorkload.self) {
        BatchAtomicityChecker()
    },
    ServiceSimulation(Bulk.service, BulkWorkload.self) { BulkOrderChecker() },
    ServiceSimulation(Members.number, speaksHTTP: false, MembershipWorkload.self) {
        MembershipChecker()
    },
]

/// The checkers of all services, and further ones that share their workloads. Images are uploaded by
/// `ImageClient`.
package func makeServiceCheckers() -> [any ServiceChecker] {
    serviceSimulations.map { $0.makeChecker() } + [
        UploadChecker(), WaiterChecker(), JobChecker(), GroupChecker(), ThrottleChecker(),
        AttemptChecker(), RetryChecker(),
        ScheduleChecker(), SourceChecker(), KeyChecker(), CounterChecker(), UploadJobChecker(),
        LoadChecker(), WatchChecker(),
    ]
}
