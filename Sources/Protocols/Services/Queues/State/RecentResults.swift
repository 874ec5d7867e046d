/// The jobs without `keep` that have just finished with a result, so that a lookup which arrives after
/// a fast worker still finds it.
///
/// They share `StateLimits.recentResultBytes`, which lies outside the limit of the state: finishing a
/// job must free room, and must not need any. If that share is used up, the queue that holds the most
/// loses its oldest result. So a busy queue does not displace the results of a quiet one.
///
/// The share is a constant because all nodes must forget the same results, and `STATE_LIMIT` is
/// each node's own setting. Old results yield to new ones, because a wait needs the newest. A
/// default `keep` would instead hold the data of every job, and make its worker wait for room.
///
/// Only a lookup by ID finds one of these jobs, and its data is gone.
struct RecentResults: Equatable, Sendable {
    fileprivate struct Job: Equatable, Sendable {
        let finishedAt: ClusterTime
        /// An encoded `JobView`, which takes much less memory than the struct.
        let view: [UInt8]
    }

    fileprivate struct OfQueue: Equatable, Sendable {
        var jobs = OrderedMap<UInt64, Job>()
        /// When each job expires, in the order in which they finished.
        var expiries = OrderedMap<Pair<ClusterTime, UInt64>, ClusterTime>()
        var jobBytes = 0

        var byteCount: Int { jobs.isEmpty ? 0 : RecentResults.queueOverhead + jobBytes }
    }

    private var queues = OrderedMap<TextKey, OfQueue>()
    private var bySize = OrderedMap<Pair<Int, TextKey>, Nothing>()
    private var byExpiry = OrderedMap<Pair<ClusterTime, TextKey>, Nothing>()
    /// Estimated memory use, which is also more than the size in a snapshot.
    private(set) var byteCount = 0

    private static let queueOverhead = 800
    private static let jobOverhead = 160

    var isEmpty: Bool { queues.isEmpty }
    var nextExpiry: ClusterTime? { byExpiry.first?.key.first }

    func job(_ id: UInt64, in name: TextKey) -> JobView? {
        let job = queues.read(name) { $0.jobs[id] } ?? nil
        return job.flatMap { try? JobView(decoding: $0.view) }
    }

    /// Makes room for a job that is done, and adds it.
    mutating func add(_ job: JobView, to name: TextKey, _ entry: inout AppliedEntry) {
        let view = job.encoded()
        let room = entry.limits.recentResultBytes - Self.queueOverhead - Self.size(of: view, name)
        guard room >= 0 else { return }
        while byteCount > room, let largest = bySize.lastKey?.second {
            removeOldest(of: largest, &entry)
        }
        insert(job, view, name)
        entry.work += Work.item + Work.copying(view.count)
    }

    /// Returns false if there is no such job.
    @discardableResult
    mutating func remove(_ id: UInt64, from name: TextKey) -> Bool {
        update(name) { queue in
            guard let job = queue.jobs.removeValue(forKey: id) else { return false }
            queue.expiries[Pair(job.finishedAt, id)] = nil
            queue.jobBytes -= Self.size(of: job.view, name)
            return true
        }
    }

    mutating func purge(_ name: TextKey, _ entry: inout AppliedEntry) {
        entry.work += update(name) { exchange(&$0, with: OfQueue()).jobs.count } / 8
    }

    mutating func expire(_ entry: inout AppliedEntry) {
        for _ in 0..<entry.limits.queueWorkPerEntry {
            guard let due = byExpiry.first?.key, due.first <= entry.stamp else { return }
            removeOldest(of: due.second, &entry)
        }
    }

    private mutating func removeOldest(of name: TextKey, _ entry: inout AppliedEntry) {
        guard case let id?? = queues.read(name, { $0.expiries.first?.key.second }) else {
            preconditionFailure("a queue without recent results is indexed")
        }
        remove(id, from: name)
        entry.recordChange(of: ServiceKey(Queues.number, name))
        entry.work += Work.item
    }

    private mutating func insert(_ job: JobView, _ view: [UInt8], _ name: TextKey) {
        guard let finishedAt = job.finishedAt, let end = job.dueAt else {
            preconditionFailure("a recent result has no end")
        }
        update(name) { queue in
            queue.jobs[job.id] = Job(finishedAt: finishedAt, view: view)
            queue.expiries[Pair(finishedAt, job.id)] = end
            queue.jobBytes += Self.size(of: view, name)
        }
    }

    /// Keeps the indexes and the size up to date.
    private mutating func update<Result>(_ name: TextKey, _ change: (inout OfQueue) -> Result)
        -> Result
    {
        let (result, old, new) = queues.update(name, default: OfQueue()) { queue in
            let old = (bytes: queue.byteCount, expiry: queue.expiries.first?.value)
            let result = change(&queue)
            return (result, old, (bytes: queue.byteCount, expiry: queue.expiries.first?.value))
        }
        byteCount += new.bytes - old.bytes
        bySize[Pair(old.bytes, name)] = nil
        if new.bytes > 0 { bySize[Pair(new.bytes, name)] = Nothing() } else { queues[name] = nil }
        if old.expiry != new.expiry {
            if let time = old.expiry { byExpiry[Pair(time, name)] = nil }
            if let time = new.expiry { byExpiry[Pair(time, name)] = Nothing() }
        }
        return result
    }

    /// A snapshot repeats the queue's name for each job.
    private static func size(of view: [UInt8], _ name: TextKey) -> Int {
        jobOverhead + name.text.utf8.count + view.count
    }
}

// MARK: - Snapshots

extension RecentResults {
    /// Yields each job with the name of its queue, in the form that `restore` takes.
    struct Parts: Sendable {
        private var queues: OrderedMap<TextKey, OfQueue>.Iterator
        private var jobs = OrderedMap<UInt64, Job>().makeIterator()
        private var name = ""

        init(_ results: RecentResults) { queues = results.queues.makeIterator() }

        mutating func next() -> (queue: String, view: [UInt8])? {
            while true {
                if let (_, job) = jobs.next() { return (name, job.view) }
                guard let (key, queue) = queues.next() else { return nil }
                name = key.text
                jobs = queue.jobs.makeIterator()
            }
        }
    }

    /// Appends a job, and returns false if it is invalid or out of order.
    mutating func restore(_ view: [UInt8], to name: TextKey) -> Bool {
        guard let job = try? JobView(decoding: view), job.finishedAt != nil, job.dueAt != nil,
            queues.last.map({ Pair($0.key, $0.value.jobs.lastKey ?? 0) < Pair(name, job.id) })
                ?? true
        else { return false }
        insert(job, view, name)
        return true
    }

    func checkInvariants(_ check: inout Invariants) {
        var expected = RecentResults()
        var parts = Parts(self)
        while let (name, view) = parts.next() { _ = expected.restore(view, to: TextKey(name)) }
        check("recent results are indexed by their size and their end", self == expected)
        check("no recent results take no memory", !isEmpty)
    }
}
