// What lookups, lists and statistics must show. It changes nothing.
extension QueueModel {
    package func job(_ id: UInt64, in name: String) -> Job? {
        queues.read(TextKey(name)) { queue in queue.index(of: id).map { queue.jobs[$0] } } ?? nil
    }

    /// The job that a worker holds with this receipt.
    package func job(heldWith receipt: QueueReceipt, in name: String) -> Job? {
        job(receipt.message, in: name).flatMap {
            $0.view.state == .active && $0.delivery == receipt.delivery ? $0 : nil
        }
    }

    /// The cluster time of an answer, derived from the age of the oldest message. Nil if the queue
    /// has no messages.
    package func time(of name: String, _ view: QueueView) -> ClusterTime? {
        queues[TextKey(name)]?.oldest.map { $0 + view.oldest }
    }

    package func answer(_ query: QueueQuery, of name: String, at now: ClusterTime) -> QueueAnswer {
        let queue = queues[TextKey(name)] ?? Queue()
        switch query {
        case .state: return .state(queue.view(at: now))
        case .list:
            let named = queues.filter { $0.key >= TextKey(name) }.map {
                NamedQueue(name: $0.key.text, view: $0.value.view(at: now))
            }
            return .list(Array(named.prefix(500)), next: named.dropFirst(500).first?.name)
        case .dead(let first):
            let dead = queue.jobs.map(\.view).filter { $0.state == .dead && $0.id >= first }
            let page = Self.page(of: dead) { $0.body?.count ?? 0 }.map {
                Delivery(
                    receipt: QueueReceipt(message: $0.id, delivery: 0), count: $0.deliveries,
                    body: $0.body)
            }
            return .dead(page, next: dead.dropFirst(page.count).first?.id)
        case .job(let id):
            let view = job(id, in: name)?.view ?? recentResult(id, in: name)
            return view.map { .job($0, at: now) } ?? .notFound
        case .jobs(let state, let after, let limit):
            let jobs = queue.jobs.filter { $0.view.state == state && $0.view.id > after }
            let page = Self.page(of: jobs, limit: max(limit, 1), size: \.nominalBytes).map(\.view)
            return .jobs(page, next: page.count < jobs.count ? page.last?.id : nil, at: now)
        case .settings: return .settings(queue.settings)
        case .named(let key):
            return queue.jobs(named: key).last.map { .job($0.view, at: now) } ?? .notFound
        case .source(let id):
            return queue.sources[TextKey(id)].map { .source($0.view) } ?? .notFound
        case .sources(let after):
            let sources = queue.sources.filter { $0.key > TextKey(after) }.map(\.value.view)
            let page = Self.page(of: sources) { _ in 0 }
            return .sources(page, next: page.count < sources.count ? page.last?.id : nil)
        case .schedule(let id):
            return queue.schedules[TextKey(id)].map { .schedule($0) } ?? .notFound
        case .schedules(let after):
            let schedules = queue.schedules.filter { $0.key > TextKey(after) }.map(\.value)
            let page = Self.page(of: schedules) { $0.definition.body.count }
            return .schedules(page, next: page.count < schedules.count ? page.last?.id : nil)
        }
    }

    /// A page has at most 100 items, and ends with the one that brings it to 1 MiB.
    private static func page<Item>(
        of items: [Item], limit: Int = 100, size: (Item) -> Int
    ) -> [Item] {
        var bytes = 0
        return items.prefix(min(limit, 100)).filter { item in
            defer { bytes += size(item) }
            return bytes < 1 << 20
        }
    }
}

extension QueueModel.Queue {
    package func count(_ state: JobState) -> Int { jobs.count { $0.view.state == state } }

    /// When the oldest job that is not done was sent.
    fileprivate var oldest: ClusterTime? { jobs.first { $0.view.state != .done }?.view.sentAt }

    /// The size that its statistics show.
    private var nominalBytes: Int {
        var bytes = 300 * (consumers.count + watchers.count)
        if settings != QueueSettings() { bytes += 1_200 }
        for key in keys { bytes += 200 + 2 * key.text.utf8.count }
        for hold in holds { bytes += 200 + 2 * hold.group.utf8.count }
        return jobs.reduce(bytes) { $0 + $1.nominalBytes }
    }

    fileprivate func view(at now: ClusterTime) -> QueueView {
        var view = QueueView()
        view.ready = count(.ready)
        view.delayed = count(.delayed)
        view.taken = count(.active)
        view.dead = count(.dead)
        view.done = count(.done)
        view.waiting = consumers.count
        view.schedules = schedules.count
        view.bytes = nominalBytes
        view.settings = settings
        view.totals = totals
        view.sources = sources.count
        view.oldest = max(.zero, now - (oldest ?? now))
        let readySince = jobs.lazy.filter { $0.view.state == .ready }.map(\.readySince).min()
        view.oldestReady = max(.zero, now - (readySince ?? now))
        return view
    }
}

extension QueueModel.Job {
    private var isPlain: Bool {
        options == JobOptions() && view.origin == nil && !isIndexed && trace == nil
    }
    private var isIndexed: Bool { !view.name.isEmpty || view.at != nil }

    fileprivate var nominalBytes: Int { contentBytes + (isPlain ? 300 : 500) }

    private var contentBytes: Int {
        var bytes = 2 * options.group.utf8.count + (view.origin?.schedule.utf8.count ?? 0)
        bytes += (view.body?.count ?? 0) + (view.progress?.count ?? 0) + (view.result?.count ?? 0)
        bytes += 3 * view.name.utf8.count + (trace.map { 25 + $0.state.utf8.count } ?? 0)
        for failure in view.history {
            for text in [failure.reportedError, failure.worker, failure.trace] {
                bytes += text?.utf8.count ?? 0
            }
        }
        return bytes
    }
}
