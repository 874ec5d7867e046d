// Drives `NodeStorage`.
// Changes `storage`, `isStorageSettled` and `raft.condition`, and lends it `state`. Its effects
// step Raft, submit commands, resume reads, and change `admission` and `maintenance`.
extension NodeBase {
    package typealias Woken = [(waiter: BlockWaiter, isLoaded: Bool)]

    package mutating func runStorage(_ duty: NodeStorage.Duty) {
        if storage.isDue(duty, applied: state.applied.index, at: now) { stepStorage(.run(duty)) }
    }

    /// Steps storage and performs its effects. Only a `disk` event wakes waiters.
    @discardableResult
    package mutating func stepStorage(_ event: NodeStorage.Event) -> Woken {
        // An effect may cause another step, so the outbox is not reused.
        var out = Outbox<NodeStorage.Effect>()
        var woken = Woken()
        updateStorageInputs()
        storage.step(event, &state, at: now, into: &out)
        raft.condition = storage.condition
        isStorageSettled =
            if case .run(.blocks(isTick: false)) = event { storage.isIdle } else { false }
        merge(out.marks)
        for effect in out.effects { perform(effect, &woken) }
        return woken
    }

    package mutating func onDiskUsage(_ usage: DiskUsage) {
        let applied = max(state.applied.index, raft.log.start.index)
        // A replay may have millions of entries, whereas Raft limits those that wait for the disk.
        let isCountable = raft.log.lastIndex - applied <= 4_096
        storage.log.unappliedBytes = isCountable ? raft.log.bytes(after: applied) : nil
        storage.log.unwrittenBytes = raft.log.bytes(after: raft.durableIndex)
        let wasClosed = storage.isLogClosed
        stepStorage(.diskUsage(usage))
        if wasClosed, !storage.isLogClosed, raft.role == .leader { maintenance.mustPropose = true }
    }

    /// False if this node leads, and its log has no space for the proposal.
    mutating func hasSpace(for event: Raft.Event) -> Bool {
        guard case .propose(_, let payload) = event, raft.role == .leader else { return true }
        guard !storage.admitsProposal(payloadBytes: payload.count, at: now) else { return true }
        mark(.proposalDropped)
        return false
    }

    private mutating func perform(_ effect: NodeStorage.Effect, _ woken: inout Woken) {
        switch effect {
        case .disk(let request): emit(.storage(request))
        case .readEntries(let index):
            let bytes = max(configuration.limits.logTailBytes / 8, configuration.raft.appendBytes)
            emit(.storage(.readEntries(raft.log.slice(from: index, maximumBytes: bytes))))
        case .send(let peer, let message): emit(.send(peer, .storage(message)))
        case .raft(let event): stepRaft(event)
        case .proposeEntry: if session != nil { submit(.keepAlive) }
        case .giveUp(let loss):
            if requests.count < configuration.limits.pendingRequests { submit(.giveUp(loss)) }
        case .wake(.read(let number), let result):
            var isLoaded = result == .loaded
            if result == .unavailable, let read = requests.reads[number] {
                let needed = state.blocks(readBy: read.purpose, storage)
                isLoaded = !needed.contains { storage.isUnavailable($0.name, state) }
            }
            if isLoaded { requests.resume(read: number) }
            woken.append((.read(number), isLoaded))
        case .wake(let waiter, let result): woken.append((waiter, result == .loaded))
        case .charge(let caller, let reads):
            if isApplyingRecentEntries { charge(reads * Work.blockRead, to: TextKey(caller)) }
        case .evicted(let owner, let bytes):
            let service = owner == .payloads ? state.services.payloadService : nil
            let key = service == nil ? TextKey("") : nil
            admission.creditEviction(
                StateChange(freeing: bytes, of: service ?? ServiceTable.historyService, key: key))
        case .limitsChanged: admission.disks = storage.disk.limits
        case .resumeRestoring: resumeRestoring()
        case .resume(let time): maintenance.scheduleResume(time)
        case .note(let note): emit(.note(Note(note)))
        }
    }

    private mutating func updateStorageInputs() {
        storage.log.role = raft.role
        storage.log.term = raft.term
        storage.log.leader = raft.leader
        let contact = raft.role == .leader || raft.leader == nil ? nil : raft.lastLeaderContact
        storage.log.leaderContact = contact
        storage.log.quorum = raft.quorum
        storage.log.commitIndex = raft.commitIndex
        storage.log.durableIndex = raft.durableIndex
        storage.log.lastIndex = raft.log.lastIndex
        storage.log.purgeThrough = raft.purgeThrough
        if storage.log.snapshot?.point != raft.snapshot?.point {
            storage.log.snapshot = raft.snapshot
        }
        storage.log.canTakeSnapshot = raft.canTakeSnapshot
        storage.log.isSendingSnapshot = raft.progress.values.contains {
            if case .snapshot = $0.state { true } else { false }
        }
        storage.log.incoming = raft.incoming?.progress
        storage.log.isRestoring = restoration.isSome
        storage.log.isCaughtUp = session != nil
        storage.peers = storagePeers
    }

    var storagePeers: StoragePeers {
        var peers = StoragePeers()
        peers.voters = state.members
        peers.learners = state.learners
        peers.logged = raft.latestMembers
        peers.connected = peering.accepted
        return peers
    }

    // MARK: Reports

    package var stalledEntry: LogIndex? { storage.stalledEntry(state) }
    package var unrecoverableBlockCount: Int { storage.unrecoverableBlockCount(state) }
    package func damagedBlocks(limit: Int) -> [DamagedBlock] {
        storage.damagedBlocks(limit: limit, state)
    }
}
