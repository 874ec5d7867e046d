/// Something that may be true when a request arrives: a column of the pair coverage.
package enum Circumstance: UInt8, CaseIterable, Sendable {
    // How it is sent.
    case alone
    case numbered
    case inBatch
    case withKey
    case inBulk
    case inBatchInBulk
    case asWatch
    /// It follows another operation on its object in the same request.
    case afterSibling
    /// It precedes such an operation.
    case beforeSibling
    /// The batch is stopped by a later command.
    case rolledBack
    /// Another client's request for the object reached the node less than 50 microseconds earlier.
    case inBurst
    // The node.
    case atLeader
    case atFollower
    case atLaggingFollower
    case atLearner
    case withToken
    case inOldCluster
    case nearStateLimit
    case nearPendingLimit
    // Other clients of its object, on any node.
    case withWaiter
    case withSeveralWaiters
    case withWatcher
    /// A node that has a client learns of it from a snapshot.
    case inSnapshot
    /// The same, while a client waits for the object.
    case inSnapshotWithWaiter
    /// The same, while a client watches the object.
    case inSnapshotWithWatcher
    // The object.
    case queueEmpty
    case queueReady
    case queueLong
    case queueDelayed
    case queueTaken
    case queueDead
    case queueDone
    case queueScheduled
    case queuePaused
    case queueRateLimited
    case queueHoldingBack
    case jobReady
    case jobDelayed
    case jobActive
    case jobDead
    case jobDone
    case jobCanceled
    case jobInGroup
    case jobScheduled
    case jobOnLastAttempt
    case lockFree
    case lockExclusive
    case lockShared
    case lockSeveralHolders
    case cacheAbsent
    case cachePermanent
    case cacheExpiring
    case roomAbsent
    case roomPublic
    case roomPrivate
    case roomVacant
    case roomTrimmed
    case roomEdited
    case roomRead

    /// False for the modes of another service's objects.
    func applies(toService name: Substring) -> Bool {
        switch rawValue {
        case Self.roomAbsent.rawValue...: name == "room" || name == "chat"
        case Self.cacheAbsent.rawValue...: name == Cache.name
        case Self.lockFree.rawValue...: name == Locks.name
        case Self.queueEmpty.rawValue...: name == Queues.name
        default: true
        }
    }

    /// Those whose condition is true.
    static func all(_ conditions: KeyValuePairs<Circumstance, Bool>) -> Set<Circumstance> {
        Set(conditions.filter(\.value).map(\.key))
    }
}

extension ReplicatedState {
    /// The settings and modes of the object that an operation touches.
    func modes(for operation: PairOperation) -> Set<Circumstance> {
        let key = operation.object.key
        switch operation.object.service {
        case Queues.number:
            return modes(ofQueue: key).union(operation.job.map { modes(ofJob: $0, key) } ?? [])
        case Locks.number:
            let answer = services.state(of: Locks.self)?.answer(.state, of: key, at: stamp)
            guard case .state(let lock)? = answer, let holder = lock.holders.first else {
                return [.lockFree]
            }
            return Circumstance.all([
                .lockExclusive: !holder.isShared, .lockShared: holder.isShared,
                .lockSeveralHolders: lock.holderCount > 1,
            ])
        case Cache.number:
            guard let value = services.state(of: Cache.self)?[key] else { return [.cacheAbsent] }
            return [value.end == nil ? .cachePermanent : .cacheExpiring]
        case Chat.number:
            guard let room = UniqueID(key).flatMap({ room($0) }) else { return [.roomAbsent] }
            return Circumstance.all([
                .roomPublic: !room.isPrivate, .roomPrivate: room.isPrivate,
                .roomVacant: room.memberCount == 0, .roomTrimmed: room.history.firstSequence > 1,
                .roomEdited: room.history.revision > 0, .roomRead: !room.readPositions.isEmpty,
            ])
        default: return []
        }
    }

    private func modes(ofQueue name: String) -> Set<Circumstance> {
        let answer = services.state(of: Queues.self)?.answer(.state, of: name, at: stamp)
        guard case .state(let queue)? = answer else { return [.queueEmpty] }
        return Circumstance.all([
            .queueEmpty: queue.ready + queue.delayed + queue.taken == 0,
            .queueReady: queue.ready > 0, .queueLong: queue.ready > 32,
            .queueDelayed: queue.delayed > 0, .queueTaken: queue.taken > 0,
            .queueDead: queue.dead > 0, .queueDone: queue.done > 0,
            .queueScheduled: queue.schedules > 0, .queuePaused: queue.settings.isPaused,
            .queueRateLimited: queue.settings.rate != nil,
            .queueHoldingBack: queue.ready > 0 && queue.waiting > 0,
        ])
    }

    private func modes(ofJob id: UInt64, _ queue: String) -> Set<Circumstance> {
        let answer = services.state(of: Queues.self)?.answer(.job(id), of: queue, at: stamp)
        guard case .job(let job, _)? = answer else { return [] }
        return Circumstance.all([
            .jobReady: job.state == .ready, .jobDelayed: job.state == .delayed,
            .jobActive: job.state == .active, .jobDead: job.state == .dead,
            .jobDone: job.state == .done, .jobCanceled: job.state == .canceled,
            .jobInGroup: !job.group.isEmpty, .jobScheduled: job.origin != nil,
            .jobOnLastAttempt: job.deliveries == job.attempts,
        ])
    }
}
