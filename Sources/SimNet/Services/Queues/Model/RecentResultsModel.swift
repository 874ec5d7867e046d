/// The results of jobs without `keep`, as one list.
package struct RecentResultsModel: Sendable {
    private struct Result: Sendable {
        let queue: TextKey
        let job: JobView
        let bytes: Int
    }

    /// In the order in which they finished.
    private var results: [Result] = []

    package var expiries: [ClusterTime] { results.compactMap(\.job.dueAt) }

    func job(_ id: UInt64, in queue: TextKey) -> JobView? {
        results.first { $0.job.id == id && $0.queue == queue }?.job
    }

    package func queue(expiringAt time: ClusterTime) -> TextKey? {
        results.first { $0.job.dueAt == time }?.queue
    }

    /// Until it fits, the queue that holds the most loses its oldest result.
    mutating func add(_ active: JobView, result: [UInt8], to queue: TextKey, _ entry: ModelEntry) {
        var job = active.withoutBody
        job.state = .done
        job.result = result
        job.finishedAt = entry.stamp
        let life = entry.limits.recentResultLife
        let step = max(life.nanoseconds / 60, 1)
        job.dueAt = ClusterTime(nanoseconds: (entry.stamp + life).nanoseconds / step * step)
        let new = Result(
            queue: queue, job: job, bytes: 160 + queue.text.utf8.count + job.encoded().count)
        let room = entry.limits.recentResultBytes - 800 - new.bytes
        guard room >= 0 else { return }
        while case let sizes = sizes, sizes.reduce(0, { $0 + $1.0 }) > room,
            let largest = sizes.max(by: <)?.1
        {
            removeOldest(of: largest)
        }
        results.append(new)
    }

    /// Nil stands for all.
    mutating func remove(_ id: UInt64?, from queue: TextKey) {
        results.removeAll { $0.queue == queue && $0.job.id == id ?? $0.job.id }
    }

    mutating func expire(_ entry: ModelEntry) {
        for _ in 0..<entry.limits.queueWorkPerEntry {
            guard let time = expiries.min(), time <= entry.stamp,
                let queue = results.filter({ $0.job.dueAt == time }).map(\.queue).min()
            else { return }
            removeOldest(of: queue)
        }
    }

    /// What each queue holds.
    private var sizes: [(Int, TextKey)] {
        var sizes = SortedMap<TextKey, Int>()
        for result in results { sizes[result.queue] = (sizes[result.queue] ?? 800) + result.bytes }
        return sizes.map { ($0.value, $0.key) }
    }

    /// Of the jobs that finished at the same time, the one that was sent first.
    private mutating func removeOldest(of queue: TextKey) {
        let jobs = results.filter { $0.queue == queue }.map(\.job)
        remove(jobs.filter { $0.finishedAt == jobs[0].finishedAt }.map(\.id).min(), from: queue)
    }
}

extension QueueModel {
    /// A job without `keep` that is done and has left its queue.
    package func recentResult(_ id: UInt64, in name: String) -> JobView? {
        job(id, in: name) == nil ? recent.job(id, in: TextKey(name)) : nil
    }

    /// Does what a command does to the recent results. Returns nil if it goes on to its queue.
    mutating func applyToResults(_ command: QueueCommand, of name: String, _ entry: ModelEntry)
        -> ExpectedOutcome<QueueAnswer>?
    {
        switch command {
        case .complete(let receipt, let result?) where entry.version.supports(.reliableResults):
            guard let job = job(heldWith: receipt, in: name), job.options.keep == .zero else {
                return nil
            }
            recent.add(job.view, result: result, to: TextKey(name), entry)
            return nil
        case .purge:
            recent.remove(nil, from: TextKey(name))
            return nil
        case .cancelJob(let id):
            defer { recent.remove(id, from: TextKey(name)) }
            return recentResult(id, in: name).map { _ in .done(.canceled(.done)) }
        case .retryJob(let id):
            return recentResult(id, in: name).map { _ in .refused(.notDead(.done)) }
        case .awaitJob(let id, _):
            return recentResult(id, in: name).map { .refused(.job($0, at: entry.stamp)) }
        default: return nil
        }
    }
}
