// The relations between drawn options. The table draws each option on its own, and these rules then
// change those that do not fit the others. Nodes and scenarios accept values that break them.
extension Options {
    static let unreachedJobBlockBytes = 1 << 30

    mutating func fit() {
        fitFeatures()
        fitTimeouts()
        fitCallers()
        fitWork()
        if load.lagPeriod > .zero { fitLimitsToLag() }
        if disks.areSmall { fitLimitsToSmallDisks() }
        fitFaultsIntoRun()
    }

    private var storesMuch: Bool { load.archiveBytes + load.streamBytes + load.backlogBytes > 0 }

    /// Some client may remove a member.
    private var hasOperator: Bool {
        load.changesMembers || load.replacementAt > .zero || load.focus.isEmpty
            || load.focus.contains(.service(Members.number))
    }

    /// Switches off what cannot be combined with another feature.
    private mutating func fitFeatures() {
        // Images are uploaded over HTTP only, and WebSocket has no watches.
        let needsHTTP = load.focus.contains(.images) || load.watchers > 0
        load.speaksHTTP = bytes && (load.speaksHTTP || needsHTTP)
        if !bytes {
            garbageChance = 0
            pingInterval = Options().pingInterval
        }
        // Each request of the ballast, or of a greedy caller, would take a tenth of a small disk.
        if disks.areSmall {
            load.lagPeriod = .zero
            load.hasGreedyCaller = false
        }
        // Both need the busy host.
        if load.replacementAt > .zero { load.lagPeriod = .zero }
        // The operator may need an intact pack to copy a destroyed block back into.
        if self[.blockDestroyed] > .zero {
            self[.packDamaged] = .zero
            lastCopyPeriod = .zero
        }
        if nodes == 1 {
            load.lagPeriod = .zero
            disks.outage = .zero
            disks.largeCount = 0
        }
        if disks.largeCount > 0 { disks.endFull = false }
        // A full cluster must drain without an operator, so it has no other clients that store data.
        let hasOtherWriters = load.lagPeriod + load.replacementAt > .zero || load.changesMembers
        if bytes || hasOtherWriters {
            load.pipelines = 0
            limits.stateBytes = NodeLimits.production.stateBytes
        }
        if load.pipelines > 0 {
            undersizedStateBytes = 0
            state.jobBlockBytes = disks.areSmall ? 8 << 10 : Self.unreachedJobBlockBytes
        }
        // Uploads and a greedy caller need many requests in a short time.
        if load.stretch > 1 {
            load.hasGreedyCaller = false
            load.focus.removeAll { $0 == .images }
        }
        if load.hasGreedyCaller {
            load.archiveBytes = 0
            load.streamBytes = 0
            load.backlogBytes = 0
        }
        // Their durable data would fill the crawlers' small state.
        if storesMuch || load.fillBytes > 0 || load.pipelines > 0 || load.hasGreedyCaller {
            load.crawlBytes = 0
        }
        if !managesSpace { disks.backupPeriod = .zero }
        // Commands share an entry only if they arrive before the same tick. A tick that is due at
        // once is at most 20 microseconds late.
        if load.hasBursts { jitter = .microseconds(4) }
    }

    private mutating func fitTimeouts() {
        raft.electionLower = max(raft.electionLower, raft.heartbeat * 3)
        raft.electionUpper = max(raft.electionUpper, raft.electionLower + raft.heartbeat * 3)
        raft.readLease = min(raft.readLease, raft.electionLower / 2)
        // Without faults, a leader must keep its followers.
        jitter = min(jitter, raft.heartbeat / 4)
        diskJitter = min(diskJitter, raft.heartbeat / 8)
        tickLateness = min(tickLateness, raft.heartbeat / 16)
        // While a member is leaving, an upload may wait for a second and a tick before it counts that
        // member's copy. With shorter timeouts, every attempt would be aborted or expire first.
        if hasOperator {
            limits.imageStallTimeout = max(limits.imageStallTimeout, .milliseconds(1_500))
            state.uploadExpiry = max(state.uploadExpiry, .milliseconds(1_500))
        }
        // Another cluster never receives messages that a room's host trimmed before it joined.
        if mix == .clusters, shortHistoryAge > .zero {
            shortHistoryAge = max(shortHistoryAge, .seconds(15))
        }
        if keptHistory > 0 { shortHistoryAge = .zero }
        if state.historyAge > .zero { state.historyAge = shortHistoryAge * 2 }
        // After the clients have left, the cluster idles until their sessions expire.
        if leaves, load.stretch == 1 {
            let longest = Interval.seconds(20) / load.timeoutDivisor
            state.clientSessionLife = min(state.clientSessionLife, longest)
            state.nodeSessionLife = min(state.nodeSessionLife, longest)
        }
    }

    private mutating func fitCallers() {
        let production = NodeLimits.production
        // A client that is throttled must not count as idle.
        if limits.inactivityTimeout > .zero, limits.rateLimit < production.rateLimit {
            limits.inactivityTimeout = limits.inactivityTimeout + .seconds(2)
        }
        if !load.tokens || load.hasGreedyCaller || limits.inactivityTimeout > .zero {
            limits.callerRate = production.callerRate
            limits.userRate = 0
            limits.callerConnections = 0
        }
        // Each client must be able to connect, and two of them may share a user.
        if limits.callerConnections == 1, load.sharesUsers || load.focus.contains(.images) {
            limits.callerConnections = 2
        }
        // The messages of a greedy caller are large.
        if load.hasGreedyCaller {
            limits.pendingBytes = production.pendingBytes
            raft.uncommittedBytes = RaftConfiguration().uncommittedBytes
            undersizedStateBytes = 0
        }
    }

    /// Clients must be able to finish once the faults have stopped.
    private mutating func fitWork() {
        // A member that waits for its budget would be removed as idle, and pay for another catch-up.
        if limits.inactivityTimeout > .zero { limits.workUnit = NodeLimits().workUnit }
        if !usesPacks {
            limits.workUnit = NodeLimits().workUnit
            state.itemsPerSlice = StateLimits().itemsPerSlice
        }
        // An application reads many blocks.
        if storesMuch, limits.workUnit > NodeLimits().workUnit { limits.callerWork = 100 }
        // With tiny parts, one snapshot of much data would take most of the run.
        if storesMuch || load.pipelines > 0 || load.hasGreedyCaller {
            limits.snapshotPartBytes = max(limits.snapshotPartBytes, 512)
        }
        if load.crawlBytes > 0 { limits.snapshotPartBytes = max(limits.snapshotPartBytes, 4_096) }
    }

    /// The others take a snapshot whenever the ballast is written, and keep no log before it.
    private mutating func fitLimitsToLag() {
        raft.trailingBytes = 0
        limits.snapshotLogBytes = BallastWorkload.minBytes
        limits.snapshotPartBytes = max(limits.snapshotPartBytes, 2_048)
        // A node that reloads would lose its clients, and the other two would reject the ballast.
        limits.restoreBytes = NodeLimits().restoreBytes
        limits.pendingBytes = NodeLimits().pendingBytes
        raft.uncommittedBytes = RaftConfiguration().uncommittedBytes
    }

    private mutating func fitLimitsToSmallDisks() {
        // Buffers are no larger, relative to the disk, than those of a real node.
        disks.pageBytes = min(disks.pageBytes, 256)
        segmentBytes = min(max(segmentBytes, 8 << 10), disks.capacity / 3)
        limits.snapshotPartBytes = min(max(limits.snapshotPartBytes, 2 << 10), 8 << 10)
        raft.inflightBytes = min(raft.inflightBytes, 32 << 10)
        raft.appendBytes = min(raft.appendBytes, 8 << 10)
        raft.trailingBytes = min(raft.trailingBytes, 32 << 10)
        // Only the disk limits what the client stores, and a block has messages of several users.
        let defaults = StateLimits()
        state.historyCount = defaults.historyCount
        state.historyBytes = defaults.historyBytes
        state.historyAge = .zero
        keptHistory = 0
        shortHistory = 0
        shortHistoryAge = .zero
        state.historyBlockBytes = disks.capacity / 64
        undersizedStateBytes = 0
        limits.workUnit = NodeLimits().workUnit
        limits.pendingBytes = NodeLimits().pendingBytes
        raft.uncommittedBytes = RaftConfiguration().uncommittedBytes
    }

    /// Every fault that is enabled strikes before the faults stop, however short the run is.
    private mutating func fitFaultsIntoRun() {
        settling = min(settling, duration / 3)
        // Faults outside the healthy majority are planned for the whole stall period.
        let latest = max((duration - settling) / 2, stallPeriod / 2_000)
        meanIntervals = meanIntervals.map { min($0, latest) }
        for path in [\Options.load.lagPeriod, \.load.replacementAt, \.rolloutAt, \.lastCopyPeriod] {
            self[keyPath: path] = min(self[keyPath: path], latest)
        }
    }
}
