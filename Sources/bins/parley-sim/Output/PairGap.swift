import SimNet

/// A group of pairs that seeds do not reach, and why.
struct PairGap: Sendable {
    let reason: String
    /// Parts of the names of rows; empty for all.
    var rows: [String] = []
    var except: [String] = []
    /// Empty for all.
    var circumstances: [Circumstance] = []

    func contains(_ row: String, _ circumstance: Circumstance) -> Bool {
        (circumstances.isEmpty || circumstances.contains(circumstance))
            && (rows.isEmpty || rows.contains { row.contains($0) })
            && !except.contains { row.contains($0) }
    }

    static let all: [PairGap] =
        MessageCounts.exemptions.filter { $0.group == "requests" }.map {
            PairGap(reason: $0.reason, rows: $0.names)
        } + impossible + notGenerated

    /// `MessageCounts` cannot decode a sample of `QueueCommand.schedule`, so it has no name.
    private static let schedule = "queue.kind16"
    private static let batches: [Circumstance] = [.inBatch, .withKey, .inBatchInBulk, .rolledBack]
    private static let envelopes = batches + [.inBulk, .afterSibling, .beforeSibling]
    private static let company: [Circumstance] = [
        .inBatchInBulk, .rolledBack, .afterSibling, .beforeSibling,
    ]
    private static let snapshots = named("inSnapshot")
    private static let waiters: [Circumstance] = [
        .withWaiter, .withSeveralWaiters, .inSnapshotWithWaiter,
    ]

    private static func named(_ prefix: String) -> [Circumstance] {
        Circumstance.allCases.filter { "\($0)".hasPrefix(prefix) }
    }

    private static let impossible = [
        PairGap(
            reason: "only nodes create it",
            rows: [
                "runSchedule", "runSource", "allowSourceJobs", "releaseJobs", "putSource+creator",
                "putSource+group", "repack", "recordDisk", "recordAccess",
                "+moderated", "+firstRun", schedule + "+creator",
            ]),
        PairGap(
            reason: "only queries can be watched", except: [".query"], circumstances: [.asWatch]),
        PairGap(
            reason: "queries are not logged", rows: [".query"],
            circumstances: batches + snapshots + [.numbered]),
        PairGap(
            reason: "chat requests and transfers have no envelopes", rows: ["chat.", "transfer."],
            circumstances: envelopes + [.numbered]),
        PairGap(
            reason: "not logged, or logged under another name", rows: ["chat.", "transfer."],
            circumstances: snapshots),
        PairGap(
            reason: "a command that waits must be sent alone",
            rows: ["+wait", "awaitJob", "+isProvisional"], circumstances: envelopes),
        PairGap(
            reason: "only locks and queues have waiters", except: ["lock.", "queue."],
            circumstances: waiters),
        PairGap(
            reason: "names no job",
            rows: [
                "send", "receive", "revive", "purge", "configure", schedule, "schedule",
                "query.state",
                "query.list", "query.settings", "Source", "query.source", "Named", "query.named",
            ], circumstances: named("job")),
        PairGap(
            reason: "must be sent without other commands",
            rows: ["room.create", "room.deleteRoom", "member."], circumstances: company),
        PairGap(
            reason: "bulks refuse it",
            rows: ["room.create", "room.deleteRoom", "member.", "revocation.", "image."],
            except: ["image.remove"], circumstances: [.inBulk]),
        PairGap(
            reason: "clients watch a room, not a query", rows: ["room.query"],
            circumstances: [.asWatch]),
        PairGap(reason: "lookups do not find a canceled job", circumstances: [.jobCanceled]),
        PairGap(
            reason: "names no existing room", rows: [".create", "Rooms", "query.rooms", "listen"],
            circumstances: named("room") + [.withWatcher, .inSnapshotWithWatcher]),
    ]

    private static let notGenerated = [
        PairGap(
            reason: "simulated uploaders have no sessions, watches or bursts",
            rows: ["image.", "transfer."],
            circumstances: [.numbered, .asWatch, .withWatcher, .inSnapshotWithWatcher, .inBurst]),
        PairGap(
            reason: "a single client revokes tokens, in a session", rows: ["revocation."],
            circumstances: [.alone, .withWatcher, .inSnapshotWithWatcher, .inBurst]),
        PairGap(
            reason: "simulated operators and uploaders send one command at a time",
            rows: ["member.", "revocation.", "image."], except: ["image.remove"],
            circumstances: envelopes),
        PairGap(
            reason: "simulated uploaders remove one image at a time, without a key",
            rows: ["image.remove"], circumstances: company + [.withKey]),
    ]
}
