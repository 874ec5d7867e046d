/// Answers to queries, and the completion of stored answers. Only reads the queues.
extension Queues {
    /// The maximum number of queues in a list.
    private static let listLimit = 500

    public static func isList(_ query: QueueQuery) -> Bool { query == .list }

    /// Bodies, results and errors are only shown to those who could also receive the messages.
    public static func requiresWriteAccess(_ query: QueueQuery) -> Bool {
        switch query {
        case .job, .jobs, .schedule, .schedules, .named, .source, .sources: true
        case .state, .list, .dead, .settings: false
        }
    }

    public func answer(
        _ query: QueueQuery, of name: String, at stamp: ClusterTime
    ) -> QueueAnswer {
        var reader = PayloadReader(payloads)
        return answer(query, of: TextKey(name), at: stamp, &reader)
    }

    /// A page of jobs is encoded straight from the tables.
    public func answer(encoded query: ServiceMessage, at time: ClusterTime, work: inout Int)
        -> [UInt8]?
    {
        guard let decoded = try? QueueQuery(decoding: query.body) else { return nil }
        guard case .jobs(let state, let after, let limit) = decoded else {
            return answer(decoded, of: query.key, at: time).encoded()
        }
        var reader = PayloadReader(payloads)
        return table.read(TextKey(query.key)) {
            $0.jobs(state, after: after, limit: limit, at: time, &reader)
        } ?? QueueAnswer.jobs([], next: nil, at: time).encoded()
    }

    public func payloadBlocks(readByQuery message: ServiceMessage) -> [UInt64] {
        var reader = PayloadReader()
        switch try? QueueQuery(decoding: message.body) {
        case nil, .state?, .list?, .settings?, .schedule?, .schedules?, .source?, .sources?: break
        case .jobs(let state, let after, let limit)?:
            return table.read(TextKey(message.key)) {
                $0.blocks(ofJobs: state, after: after, limit: limit)
            } ?? []
        case let query?: _ = answer(query, of: TextKey(message.key), at: .zero, &reader)
        }
        return reader.blocks
    }

    private func answer(
        _ query: QueueQuery, of name: TextKey, at stamp: ClusterTime, _ reader: inout PayloadReader
    ) -> QueueAnswer {
        switch query {
        case .state: return .state(table.read(name) { $0.view(at: stamp) } ?? QueueView())
        case .dead(let first):
            return table.read(name) { $0.deadLetters(from: first, &reader) } ?? .dead([], next: nil)
        case .list:
            var list: [NamedQueue] = []
            for (name, queue) in table.elements(from: name) {
                guard list.count < Queues.listLimit else { return .list(list, next: name.text) }
                list.append(NamedQueue(name: name.text, view: queue.view(at: stamp)))
            }
            return .list(list, next: nil)
        case .job(let number):
            guard case let job?? = table.read(name, { $0.message(number) }) else {
                return recentResult(number, in: name).map { .job($0, at: stamp) } ?? .notFound
            }
            return .job(job.view(number, &reader), at: stamp)
        case .jobs(let state, let after, let limit):
            let page = table.read(name) {
                $0.jobs(state, after: after, limit: limit, at: stamp, &reader)
            }
            return page.flatMap { try? QueueAnswer(decoding: $0) }
                ?? .jobs([], next: nil, at: stamp)
        case .settings:
            return .settings(table.read(name) { $0.control.throttle.settings } ?? QueueSettings())
        case .schedule(let id):
            return schedules.all[Pair(name, TextKey(id))].map { .schedule($0) } ?? .notFound
        case .schedules(let after): return schedules.page(of: name, after: TextKey(after))
        case .named(let job):
            let numbers = table.read(name) { $0.index.jobs(named: job) }
            guard let number = numbers?.last else { return .notFound }
            return answer(.job(number), of: name, at: stamp, &reader)
        case .source(let id):
            return sources.all[Pair(name, TextKey(id))].map { .source($0) } ?? .notFound
        case .sources(let after): return sources.page(of: name, after: TextKey(after))
        }
    }

    /// True if the message is in the queue and not acknowledged.
    public func contains(_ message: UInt64, in name: String) -> Bool {
        table.read(TextKey(name)) { $0.messages.contains(message) } ?? false
    }

    /// Fills in the message bodies and sealed or large results, which sessions do not store. Omits
    /// messages that the client no longer holds.
    public func finalize(_ answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage {
        let kind = answer.body.first
        guard kind == QueueAnswer.receivedKind || kind == QueueAnswer.jobKind else { return answer }
        var reader = PayloadReader(payloads)
        return finalize(answer, &reader).map(answer.answered) ?? answer
    }

    public func payloadBlocks(readByAnswer answer: ServiceMessage) -> [UInt64] {
        var reader = PayloadReader()
        _ = finalize(answer, &reader)
        return reader.blocks
    }

    /// The other jobs of a receive would otherwise use up their attempts with the damaged ones.
    public static func mayOmitPayloads(from answer: ServiceMessage) -> Bool {
        if case .received? = answer.answer(of: Queues.self) { true } else { false }
    }

    /// The encoded answer; nil if it is complete.
    @inline(__always)
    private func finalize(_ answer: ServiceMessage, _ reader: inout PayloadReader) -> [UInt8]? {
        guard answer.service == Self.number, answer.isAnswer else { return nil }
        switch answer.body.first {
        case QueueAnswer.receivedKind?:
            let held = table.read(TextKey(answer.key)) { $0.messages }
            return try? Self.finalize(received: answer.body, from: held, &reader)
        case QueueAnswer.jobKind?: return finalize(job: answer, &reader)?.encoded()
        default: return nil
        }
    }

    private static func finalize(
        received answer: [UInt8], from held: MessageTable?, _ reader: inout PayloadReader
    ) throws(DecodeError) -> [UInt8] {
        var stored = ByteReader(answer, in: 1..<answer.count)
        var writer = ByteWriter(capacity: 200)
        // The number of deliveries takes one byte.
        writer.write(kind: QueueAnswer.receivedKind, 0 as UInt8)
        for _ in 0..<(try stored.count(limit: maxMessagesPerCommand)) {
            var delivery = try Delivery(from: &stored)
            if !delivery.body.isSome {
                if let span = delivery.span.take() {
                    delivery.body = reader.read(.sealed(span))
                } else {
                    held?.finalize(&delivery, &reader)
                }
            }
            guard delivery.body.isSome else { continue }
            delivery.write(to: &writer)
            writer.bytes[1] += 1
        }
        try stored.finish()
        return writer.bytes[1] == 0 ? QueueAnswer.empty.encoded() : writer.bytes
    }

    private func finalize(job answer: ServiceMessage, _ reader: inout PayloadReader) -> QueueAnswer?
    {
        guard case .job(var job, let time)? = answer.answer(of: Queues.self) else { return nil }
        let number = job.id
        let message = table.read(TextKey(answer.key)) { $0.message(number) } ?? nil
        job.body = message.flatMap { reader.read($0.body) }
        if job.result == [] {
            let name = TextKey(answer.key)
            guard
                let result = message?.result
                    ?? recentResult(number, in: name)?.result.map(Payload.inline)
            else { return .notFound }
            job.result = reader.read(result)
        }
        return .job(job, at: time)
    }
}
