// What becomes of the result of a job:
//
//                    the result is there            it cannot be stored
//     with keep      it stays with the job          the job becomes a dead letter
//     without        it joins the `RecentResults`   the job is done, and forgotten
//
// A batch whose acknowledgment would make a dead letter is rolled back, because its writes would
// happen again when the job is retried.
//
// Whether there is room is decided before the command is proposed; see `QueueAgent.resolve`.
//
// Changes `recent`, and completes or fails the job in its queue.
extension Queues {
    /// The largest result that nodes without `ClusterFeature.reliableResults` accept.
    package static let maxFormerResultBytes = 64 << 10
    /// A larger result is left out of the answers that sessions store, and `finalize` fills it in.
    static let maxQuotedResultBytes = 64 << 10

    /// The memory that the results of jobs without `keep` take, besides `byteCount`.
    public var recentResultBytes: Int { recent?.value.byteCount ?? 0 }

    /// Whether the job has `keep`; nil if the queue has no such unacknowledged job.
    package func isKept(_ job: UInt64, in name: String) -> Bool? {
        table.read(TextKey(name)) { $0.messages.read(job) { $0.isKept } } ?? nil
    }

    /// Acknowledges a job whose worker has a result; nil if that cannot be stored.
    mutating func complete(
        _ receipt: QueueReceipt, with result: [UInt8]?, in name: TextKey,
        _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> Reply<QueueAnswer> {
        let number = receipt.message
        let job = table.read(name) { $0.isCurrent(receipt) ? $0.messages[number] : nil } ?? nil
        if result == nil, job?.isKept == true {
            change(name, &entry, &work) { queue, entry, work in
                queue.fail(number, .unstorableResult, JobFailure(isFinal: true), &entry, &work)
                queue.deliver(&entry, &work)
            }
            // The command has failed, so nothing else reports the change to watches.
            entry.recordChange(of: ServiceKey(Self.number, name))
            return .done(.resultNotStored)
        }
        if let job, let result, !job.isKept {
            var view = job.view(number)
            view.state = .done
            view.result = result
            view.finishedAt = entry.stamp
            view.dueAt = Self.endOfRecentResult(entry)
            updateRecent { $0.add(view, to: name, &entry) }
        }
        return applyToQueue(.complete(receipt, result: result), name, &entry, &work)
    }

    /// Rounded down to a second of the minute, so that expiries need few entries of their own.
    private static func endOfRecentResult(_ entry: borrowing AppliedEntry) -> ClusterTime {
        let life = entry.limits.recentResultLife
        let excess = (entry.stamp + life).nanoseconds % max(life.nanoseconds / 60, 1)
        return entry.stamp + Interval(nanoseconds: life.nanoseconds - excess)
    }

    /// Returns the answer, unless the command is also for the queue itself.
    mutating func applyToRecentResults(
        _ command: QueueCommand, _ name: TextKey, _ entry: inout AppliedEntry
    ) -> QueueAnswer? {
        switch command {
        case .purge:
            updateRecent { $0.purge(name, &entry) }
            return nil
        case .cancelJob(let id):
            let wasThere = updateRecent { $0.remove(id, from: name) }
            return wasThere && !isInQueue(id, name) ? .canceled(.done) : nil
        case .retryJob(let id), .awaitJob(let id, _):
            guard var job = recentResult(id, in: name) else { return nil }
            entry.work += Work.copying(job.result?.count ?? 0)
            if case .retryJob = command { return .notDead(job.state) }
            if job.result?.count ?? 0 > Self.maxQuotedResultBytes { job.result = [] }
            return .job(job, at: entry.stamp)
        default: return nil
        }
    }

    /// A job without `keep` that is done, without its body.
    func recentResult(_ id: UInt64, in name: TextKey) -> JobView? {
        isInQueue(id, name) ? nil : recent?.value.job(id, in: name)
    }

    /// A job stays in its queue for a moment if its entry had no work left for its watchers.
    private func isInQueue(_ id: UInt64, _ name: TextKey) -> Bool {
        table.read(name) { $0.finished.contains(id) } == true
    }

    mutating func updateRecent<Result>(_ change: (inout RecentResults) -> Result) -> Result {
        let result = recent.update(default: RecentResults(), change)
        if recent?.value.isEmpty == true { recent = nil }
        return result
    }
}

extension QueuedMessage {
    /// It stays after its acknowledgment, with its result.
    var isKept: Bool { hasDetails && details.options.keep > .zero }
}
