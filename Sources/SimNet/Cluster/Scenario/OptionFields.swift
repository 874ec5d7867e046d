/// One of a fixed set of values that scenarios refer to by name.
protocol NamedChoice: CaseIterable, Sendable {
    var name: String { get }
}

/// A named option of a run, which scenarios set and shrinking resets.
public struct OptionField: Sendable {
    /// The name in scenarios.
    public let name: String
    /// The syntax of a value, for error messages.
    let syntax: String
    /// Formats the value for a scenario. Equal values have equal texts.
    let text: @Sendable (Options) -> String
    /// Parses and sets the value; false if the text is invalid.
    let set: @Sendable (String, inout Options) -> Bool
    private let copyValue: @Sendable (Options, inout Options) -> Void

    private init<Value>(
        _ name: String, _ path: WritableKeyPath<Options, Value> & Sendable, syntax: String,
        text: @escaping @Sendable (Value) -> String,
        value: @escaping @Sendable (String) -> Value?
    ) {
        self.name = name
        self.syntax = syntax
        self.text = { text($0[keyPath: path]) }
        set = { text, options in
            guard let value = value(text) else { return false }
            options[keyPath: path] = value
            return true
        }
        copyValue = { $1[keyPath: path] = $0[keyPath: path] }
    }

    private init(_ name: String, _ path: WritableKeyPath<Options, Interval> & Sendable) {
        self.init(
            name, path, syntax: "a time such as 300us, 20ms or 1.5s, up to 3600s", text: { $0.text }
        ) { text in
            Interval(text).flatMap { $0 >= .zero && $0 <= .seconds(3_600) ? $0 : nil }
        }
    }

    private init(_ name: String, _ path: WritableKeyPath<Options, Bool> & Sendable) {
        self.init(name, path, syntax: "'yes' or 'no'", text: { $0 ? "yes" : "no" }) {
            $0 == "yes" ? true : $0 == "no" ? false : nil
        }
    }

    private init<Number: FixedWidthInteger & Sendable>(
        _ name: String, _ path: WritableKeyPath<Options, Number> & Sendable,
        syntax: String = "a whole number, 0 or more", in range: ClosedRange<Number> = 0...1 << 40
    ) {
        self.init(name, path, syntax: syntax, text: { "\($0)" }) { text in
            Number(text).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    private init<Item: NamedChoice>(
        _ name: String, _ path: WritableKeyPath<Options, [Item]> & Sendable
    ) {
        let syntax = "'none' or some of \(Self.text(of: Array(Item.allCases)))"
        self.init(name, path, syntax: syntax, text: { Self.text(of: $0) }) { text in
            let names = text == "none" ? [] : text.split(separator: ",")
            let items = names.compactMap { name in Item.allCases.first { $0.name == name } }
            return items.count == names.count ? items : nil
        }
    }

    static func text(of items: [some NamedChoice]) -> String {
        items.isEmpty ? "none" : items.map(\.name).joined(separator: ",")
    }

    /// All options that a scenario can set, in the order in which they are printed.
    package static let all: [OptionField] = [
        OptionField("settling", \.settling),
        OptionField("liveness-bound", \.stallPeriod),
        OptionField("loss", \.lossChance),
        OptionField("duplicate", \.duplicateChance),
        OptionField("reorder", \.reorderChance),
        OptionField("late", \.lateChance),
        OptionField("lateness", \.lateness),
        OptionField("echo", \.echoChance),
        OptionField("forged", \.forgeChance),
        OptionField("garbage", \.garbageChance),
        OptionField("ping", \.pingInterval),
        OptionField("bytes", \.bytes),
        OptionField("upgrades", \.upgrades),
        OptionField("rollout", \.rolloutAt),
        OptionField("replacement", \.load.replacementAt),
        OptionField("leaves", \.leaves),
        OptionField("mistakes", \.makesMistakes),
        OptionField("cramped", \.undersizedStateBytes),
        OptionField("cramped-rooms", \.undersizedRoomLimit),
        OptionField("cramped-members", \.undersizedMemberLimit),
        OptionField(
            "drift", \.clockDrift, syntax: "a whole number of parts per million",
            in: -500_000...500_000),
        OptionField("heartbeat", \.raft.heartbeat),
        OptionField("election-from", \.raft.electionLower),
        OptionField("election-to", \.raft.electionUpper),
        OptionField("read-lease", \.raft.readLease),
        OptionField("disk-stall", \.raft.diskStall),
        OptionField("latency", \.latency),
        OptionField("jitter", \.jitter),
        OptionField("disk-latency", \.diskLatency),
        OptionField("disk-jitter", \.diskJitter),
        OptionField("capacity", \.disks.capacity),
        OptionField("large-disks", \.disks.largeCount),
        OptionField("page", \.disks.pageBytes, syntax: "128 to 65536", in: 128...65_536),
        OptionField("outage", \.disks.outage),
        OptionField("ends-full", \.disks.endFull),
        OptionField("backups", \.disks.backupPeriod),
        OptionField("tick-lateness", \.tickLateness),
        OptionField("segment", \.segmentBytes),
        OptionField("log-batch", \.logBatchBytes),
        OptionField("block-length", \.blockLength, syntax: "a whole number up to 16", in: 0...16),
        OptionField("snapshot-log", \.limits.snapshotLogBytes),
        OptionField("snapshot-part", \.limits.snapshotPartBytes),
        OptionField("log-tail", \.limits.logTailBytes),
        OptionField("restore-bytes", \.limits.restoreBytes),
        OptionField("erasure-delay", \.limits.erasureDelay),
        OptionField("block-cache", \.limits.blockCacheBytes),
        OptionField("block-idle", \.limits.blockIdleTime),
        OptionField("trailing", \.raft.trailingBytes),
        OptionField("inflight", \.raft.inflightCount),
        OptionField("inflight-bytes", \.raft.inflightBytes),
        OptionField("append-bytes", \.raft.appendBytes),
        OptionField("acknowledges-commits", \.raft.acknowledgesCommits),
        OptionField("uncommitted", \.raft.uncommittedBytes),
        OptionField("history", \.state.historyCount),
        OptionField("history-bytes", \.state.historyBytes),
        OptionField("history-age", \.state.historyAge),
        OptionField("history-block", \.state.historyBlockBytes),
        OptionField("job-block", \.state.jobBlockBytes),
        OptionField("node-session", \.state.nodeSessionLife),
        OptionField("client-session", \.state.clientSessionLife),
        OptionField("client-sessions", \.state.clientSessions),
        OptionField("outcomes", \.state.outcomesPerSession),
        OptionField("message-keys", \.state.messageKeyCount),
        OptionField("message-key-life", \.state.messageKeyLife),
        OptionField("expiries", \.state.expiriesPerEntry, in: 1...1 << 40),
        OptionField("lock-owners", \.state.lockOwnersPerAnswer, in: 1...1 << 40),
        OptionField("lock-query-owners", \.state.lockOwnersPerQuery, in: 1...1 << 40),
        OptionField("lock-page", \.state.locksPerPage, in: 1...1 << 40),
        OptionField("cache-page", \.state.cacheKeysPerPage, in: 1...1 << 40),
        OptionField("prefix-page", \.state.keysPerPrefixPage, in: 1...1 << 40),
        OptionField("answer-bytes", \.state.valueBytesPerAnswer, in: 1...1 << 40),
        OptionField("cache-removals", \.state.cacheRemovals, in: 1...1 << 40),
        OptionField("register-block", \.state.registerBlockBytes, in: 0...64 << 10),
        OptionField("idempotency-key-life", \.state.idempotencyKeyLife),
        OptionField("idempotency-keys", \.state.idempotencyKeyCount),
        OptionField("work-per-entry", \.state.workPerEntry),
        OptionField("slice", \.state.itemsPerSlice, in: 1...1 << 40),
        OptionField("lends-spare-work", \.limits.lendsSpareWork),
        OptionField("work-unit", \.limits.workUnit),
        OptionField("caller-work", \.limits.callerWork, in: 0...100),
        OptionField("member-limit", \.limits.memberLimit),
        OptionField("reports-pauses", \.reportsPauses),
        OptionField("queue-work-per-entry", \.state.queueWorkPerEntry),
        OptionField("deduplication-window", \.state.deduplicationWindow),
        OptionField("idle-queue-life", \.state.idleQueueLife),
        OptionField("recent-result-life", \.state.recentResultLife),
        OptionField("recent-result-bytes", \.state.recentResultBytes),
        OptionField("schedule-grace", \.state.scheduleGrace),
        OptionField("scheduled-job-limit", \.state.scheduledJobLimit),
        OptionField("late-answer-life", \.state.lateAnswerLife),
        OptionField("late-answer-bytes", \.state.lateAnswerBytes),
        OptionField("late-answer-total", \.state.lateAnswerTotalBytes),
        OptionField("request-timeout", \.limits.requestTimeout),
        OptionField("proposal-retry", \.limits.proposalRetry),
        OptionField("drain-span", \.limits.drainSpan),
        OptionField("pending", \.limits.pendingRequests),
        OptionField("pending-bytes", \.limits.pendingBytes),
        OptionField("image-bytes", \.limits.imageBytes),
        OptionField("image-quota", \.limits.imageQuota),
        OptionField("image-stall", \.limits.imageStallTimeout),
        OptionField("image-copies", \.limits.imageCopies),
        OptionField("image-batch", \.limits.imageBatch),
        OptionField("image-page", \.state.imagesPerPage),
        OptionField("upload-expiry", \.state.uploadExpiry),
        OptionField("caller-uploads", \.limits.uploadsPerCaller),
        OptionField("caller-rate", \.limits.callerRate),
        OptionField("user-rate", \.limits.userRate),
        OptionField("caller-connections", \.limits.callerConnections),
        OptionField("backlog", \.limits.clientBacklog),
        OptionField("apply-batch", \.limits.applyBatch),
        OptionField("commands-per-entry", \.limits.commandsPerEntry),
        OptionField("checkpoint", \.limits.checkpointEntries),
        OptionField("upgrade-delay", \.limits.upgradeDelay),
        OptionField("join-history", \.limits.joinHistory),
        OptionField("history-batch", \.limits.historyBatch, in: 1...1 << 40),
        OptionField("history-per-tick", \.limits.historyPerTick, in: 1...1 << 40),
        OptionField("outbox", \.state.outboxItems),
        OptionField("inactivity", \.limits.inactivityTimeout),
        OptionField("cleanup", \.limits.cleanupInterval),
        OptionField("kept-history", \.keptHistory),
        OptionField("short-history", \.shortHistory),
        OptionField("short-history-age", \.shortHistoryAge),
        OptionField("rate", \.limits.rateLimit),
        OptionField("rate-burst", \.limits.rateBurst),
        OptionField("image-disk", \.imageDiskFactor, in: 1...100_000),
        OptionField("failing", \.failingSteps),
        OptionField("image-capacity", \.imageCapacity),
        OptionField("shares-images", \.sharesImages),
        OptionField("image-failures", \.imageFailureChance),
        OptionField("focus", \.load.focus),
        OptionField("operations", \.load.operations),
        OptionField("crowd", \.load.crowd),
        OptionField("more-rooms", \.load.extraRooms),
        OptionField("stretch", \.load.stretch, in: 1...10_000),
        OptionField("pace", \.load.pace, syntax: "a whole number from 1 to 100", in: 1...100),
        OptionField("removes-members", \.load.removesMembers),
        OptionField("near-repeats", \.load.repeatsWithChanges),
        OptionField("varied-sizes", \.load.variesSizes),
        OptionField("aimed-at", \.aimedMarks),
        OptionField("hides-damage", \.disks.hideDamage),
        OptionField("last-copy", \.lastCopyPeriod),
        OptionField("bursts", \.load.hasBursts),
        OptionField("chat-bursts", \.load.hasChatBursts),
        OptionField("sources", \.load.usesSources),
        OptionField("upload-jobs", \.load.followsUploads),
        OptionField("watchers", \.load.watchers, syntax: "a whole number up to 4", in: 0...4),
        OptionField("archive", \.load.archiveBytes),
        OptionField("stream", \.load.streamBytes),
        OptionField("backlog-jobs", \.load.backlogBytes),
        OptionField("pipelines", \.load.pipelines),
        OptionField("state-limit", \.limits.stateBytes),
        OptionField("crawl", \.load.crawlBytes),
        OptionField("fill", \.load.fillBytes),
        OptionField("hot-spot", \.load.hasHotSpot),
        OptionField("combined", \.load.combinesRequests),
        OptionField("libraries", \.load.usesLibraries),
        OptionField("lag", \.load.lagPeriod),
        OptionField("link-delay", \.load.linkDelay),
        OptionField("shared-users", \.load.sharesUsers),
        OptionField("erratic-chat", \.load.hasErraticChat),
        OptionField("chat-updates", \.load.hasChatUpdates),
        OptionField("busy-backend", \.load.hasBusyBackend),
        OptionField("vanishes", \.load.vanishes),
        OptionField("http", \.load.speaksHTTP),
        OptionField("tokens", \.load.tokens),
        OptionField("greedy", \.load.hasGreedyCaller),
        OptionField("changes-members", \.load.changesMembers),
        OptionField("shared-message-ids", \.load.sharesMessageIDs),
    ]

    /// What only seeds draw. A scenario has lines of its own for them, or states the faults that they
    /// lead to.
    static let forDraws: [OptionField] =
        [
            OptionField("nodes", \.nodes, in: 1...15),
            OptionField("for", \.duration),
            OptionField("longest-downtime", \.downtime),
            OptionField("longest-pause", \.pause),
            OptionField("longest-cut", \.cut),
            OptionField("longest-stall", \.diskStall),
        ] + Fault.allCases.map { OptionField("\($0)", \.[$0]) }

    public static func named(_ name: String) -> OptionField? { all.first { $0.name == name } }

    /// True if this option has the same value in both.
    package func isEqual(_ a: Options, _ b: Options) -> Bool { text(a) == text(b) }

    package func copy(from source: Options, to target: inout Options) { copyValue(source, &target) }
}
