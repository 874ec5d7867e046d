// Tells `Admission` what the node holds. Only reads.
extension NodeBase {
    /// The estimated memory that a command adds to the state, beyond its own bytes.
    package static let commandOverhead = 400

    /// `NodeLimits.stateBytes`, or less if a member's disk cannot hold that.
    public var stateLimit: Int { admission.stateLimit }

    /// How many bytes of evictable values may stay; nil if all do. It leaves a little room, so that
    /// not every write needs an eviction.
    ///
    /// A follower leaves this to the leader, unless it has far less room: it may hold more blocks in
    /// memory, or have a lower limit.
    package var evictionTarget: Int? {
        let room = admission.evictableRoom(stateBytes: state.byteCount)
        let excess = state.services.evictableBytes - room
        let isDue =
            raft.role == .leader ? excess > 0 : excess > stateLimit / 12 && isApplyingRecentEntries
        return isDue ? max(room - stateLimit / 200, 0) : nil
    }

    /// The number of requests that count against `WaitingCommands.limit`.
    public var waitCount: Int { requests.waiting.count + requests.endingWaits + watches.count }

    /// `agentRequests` are the unanswered requests that the base does not track.
    package func load(of caller: TextKey?, agentRequests: Int = 0) -> NodeLoad {
        var load = NodeLoad(
            stateBytes: state.byteCount, evictableBytes: state.services.evictableBytes,
            members: state.members.count,
            hasJobs: state.services.hasJobs)
        load.all = CallerLoads.Load(
            pending: requests.count + agentRequests - requests.endingWaits,
            pendingBytes: requests.bytes,
            waiting: waitCount, waitingBytes: requests.waiting.bytes)
        guard let caller else { return load }
        load.caller = requests.loads[caller]
        load.caller.waiting += watches.loads[caller].waiting
        load.callerLists = clients.listLoads[caller].pending
        return load
    }

    /// For growth that an agent can leave out, such as the progress of a job.
    package func checkGrowth(_ info: RequestInfo) -> Limit? {
        let load = load(of: info.caller)
        return admission.checkGrowth(info, load)
    }

    /// True if the next entry must be recorded in the ledger or the headroom.
    package func needsLedger(adding bytes: Int) -> Bool {
        admission.needsLedger(
            stateBytes: state.byteCount + bytes, storedBytes: state.services.blockSizes.stored)
    }

    package var callerWithMostWaits: String? {
        func waits(_ caller: TextKey) -> Int {
            requests.loads[caller].waiting + watches.loads[caller].waiting
        }
        let callers = requests.loads.table.map(\.key) + watches.loads.table.map(\.key)
        return callers.max { waits($0) < waits($1) }?.text
    }
}
