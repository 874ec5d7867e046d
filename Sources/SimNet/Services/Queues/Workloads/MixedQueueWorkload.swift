/// Adds keys and sources to all that `QueueWorkload` does, so that they meet purges, pauses, dead
/// letters and schedules. Only the reference model can judge such queues.
///
/// A few names serve as keys, groups, deduplication IDs and source IDs, in both of its queues and
/// in those of other workloads. The queues themselves are named like locks and registers.
struct MixedQueueWorkload: ServiceWorkload {
    private static let names = ["a", "a", "b", "k0"]
    private static let sources = ["a", "shared", SourceWorkload.source]

    private var base: QueueWorkload

    init(_ options: WorkloadOptions, _ id: ClientID) {
        var options = options
        options.keys = [0, 0, 1].map { BatchKeys.shared[$0] }
        base = QueueWorkload(options, id)
    }

    var isSatisfied: Bool { base.isSatisfied }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        if !isQuiescing, prng.chance(1, in: 5) { return keyOrSourceRequest(&prng) }
        let request = base.next(operation, isQuiescing: isQuiescing, &prng)
        guard case .send(var job)? = request.command(to: Queues.self),
            base.options.keys.contains(request.key), RequestRules.isValid(request) == true
        else { return request }
        if prng.chance(2, in: 3) {
            job.jobKey = prng.pick(Self.names)
            job.replaces = prng.chance(2, in: 3)
        }
        if prng.chance(1, in: 8) { job.deduplicationID = prng.pick(Self.names) }
        if job.delay == .zero, prng.chance(1, in: 8) { job.at = base.options.timeInRun(&prng) }
        return .queue(request.key, .send(job))
    }

    private func keyOrSourceRequest(_ prng: inout Prng) -> ServiceMessage {
        let queue = prng.pick(base.options.keys)
        let name = prng.pick(Self.names)
        let id = prng.pick(Self.sources)
        switch prng.below(12) {
        case 0, 1: return .queue(queue, .cancelNamed(name))
        case 2..<5: return .queues(.named(name), queue)
        case 5..<8: return .queue(queue, .deleteSource(id))
        case 8, 9: return .queues(prng.pick([.source(id), .sources(after: name)]), queue)
        default:
            var source = SourceDefinition(rooms: prng.pick(["", "room 0", "room g", "b", "a"]))
            if prng.chance(1, in: 2) { source.events = RoomChange.Kind.allCases }
            if !source.rooms.isEmpty { source.events.removeAll { $0 == .image } }
            let kept = prng.pick(source.events)
            source.events = source.events.filter { $0 == kept || prng.chance(1, in: 2) }
            source.priority = prng.pick([0, 5])
            source.attempts = prng.int(in: 1..<4)
            source.limit = prng.pick([2, 6, 16])
            source.options = base.jobOptions(&prng)
            source.options.group = ""
            return .queue(queue, .putSource(id, source))
        }
    }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        let query = request.isQuery ? try? QueueQuery(decoding: request.body) : nil
        switch (request.command(to: Queues.self), query) {
        case (.cancelNamed?, _), (.putSource?, _), (.deleteSource?, _), (_, .named?), (_, .source?),
            (_, .sources?):
            return answer.answer(of: Queues.self) != nil
        default: return base.accept(answer, to: request, isQuiescing: isQuiescing)
        }
    }
}
