/// What queries can read of a `ServiceModel` after one entry.
struct ServiceTables: Sendable {
    let locks: LockModel
    let queues: QueueModel
    let images: ImageModel
    let cache: CacheModel.Contents
    let registers: RegisterModel
    let downtime: Interval

    /// The cluster time at which a query was answered, if the answer reveals it. It is known to be
    /// no earlier than `stamp`.
    func time(of answer: ServiceMessage, since stamp: ClusterTime) -> ClusterTime? {
        switch answer.answer(of: Cache.self) {
        case .list(_, _, let time)?, .value(_, let time)?, .values(_, let time)?:
            return time + (.zero - downtime)
        default: break
        }
        if let told = answer.answer(of: Images.self) {
            return images.time(of: told, about: answer.key, since: stamp + downtime)
                .map { $0 + (.zero - downtime) }
        }
        switch answer.answer(of: Locks.self) {
        case .state(let view)?:
            return locks.time(of: [NamedLock(name: answer.key, view: view)], since: stamp)
        case .list(let list, _)?: return locks.time(of: list, since: stamp)
        default: break
        }
        switch answer.answer(of: Queues.self) {
        case .job(_, let time)?, .jobs(_, _, let time)?: return time
        case .state(let view)?: return queues.time(of: answer.key, view)
        case .list(let list, _)?:
            return list.lazy.compactMap { queues.time(of: $0.name, $0.view) }.first
        default: return nil
        }
    }

    /// The answer to a query. Nil for services that are not modeled.
    func answer(to request: ServiceMessage, at now: ClusterTime) -> ServiceMessage? {
        switch request.service {
        case Locks.number:
            guard let query = try? LockQuery(decoding: request.body) else { return nil }
            return request.answer(locks.answer(query, of: request.key, at: now).encoded())
        case Queues.number:
            guard let query = try? QueueQuery(decoding: request.body) else { return nil }
            return request.answer(queues.answer(query, of: request.key, at: now).encoded())
        case Images.number:
            guard let query = try? ImageLookup(decoding: request.body) else { return nil }
            return request.answer(
                images.answer(query, of: TextKey(request.key), at: now + downtime).encoded())
        case Cache.number:
            guard let query = try? CacheQuery(decoding: request.body) else { return nil }
            let answer = cache.answer(
                query, of: TextKey(request.key), at: now + downtime, locks.limits,
                version: images.version)
            return request.answer(answer.encoded())
        case Registers.number:
            guard let query = try? RegisterQuery(decoding: request.body) else { return nil }
            return request.answer(registers.answer(query, of: request.key, locks.limits).encoded())
        default: return nil
        }
    }
}

extension ServiceMessage {
    /// True for a query that lists all keys, or those with a prefix.
    var isListQuery: Bool {
        switch service {
        case Locks.number: (try? LockQuery(decoding: body)) == .list
        case Queues.number: (try? QueueQuery(decoding: body)) == .list
        case Images.number: (try? ImageQuery(decoding: body)) != .state
        case Cache.number, Registers.number: keyListing != nil
        default: false
        }
    }
}
