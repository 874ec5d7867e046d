// Builds the read-only views of a queue: its counts, pages of jobs, and the bodies of deliveries.
extension Queue {
    /// The counts reported by `stats`.
    func view(at stamp: ClusterTime) -> QueueView {
        var view = QueueView()
        view.ready = index.readyCount
        view.taken = index.active.count
        view.dead = index.dead.count
        view.delayed = index.delayed.count
        view.done = finished.count
        view.waiting = consumers.count
        view.schedules = scheduleCount
        view.sources = sourceCount
        view.bytes = size.nominal
        view.settings = control.throttle.settings
        view.totals = control.totals
        if let oldest = messages.first?.sentAt { view.oldest = max(.zero, stamp - oldest) }
        let readySince = index.readySince { number in messages.read(number) { $0.sentAt } }
        if let readySince { view.oldestReady = max(.zero, stamp - readySince) }
        return view
    }

    /// The dead letters starting at `first`, as many as fit in one answer.
    func deadLetters(from first: UInt64, _ reader: inout PayloadReader) -> QueueAnswer {
        var found: [Delivery] = []
        var bytes = 0
        for (number, _) in index.dead.elements(from: first) {
            guard found.count < Queues.maxPageCount,
                reader.cost(ofContent: bytes) < Queues.maxAnswerBytes
            else {
                return .dead(found, next: number)
            }
            guard let message = messages[number] else { continue }
            found.append(
                Delivery(
                    receipt: QueueReceipt(message: number, delivery: 0),
                    count: Int(message.deliveries), body: reader.read(message.body)))
            bytes += message.body.count
        }
        return .dead(found, next: nil)
    }

    /// One page of the jobs in a state, as an encoded `QueueAnswer.jobs`.
    func jobs(
        _ state: JobState, after: UInt64, limit: Int, at stamp: ClusterTime,
        _ reader: inout PayloadReader
    ) -> [UInt8] {
        var writer = ByteWriter(capacity: 8 << 10)
        // The number of jobs takes one byte.
        writer.write(kind: QueueAnswer.jobsKind, 0 as UInt8)
        let page = visitPage(state, after: after, limit: limit, &reader) {
            number, message, body, reader in
            let place = reader.locate(body)
            if let place, !message.hasDetails {
                message.plainJob(number, body: place.range).write(to: &writer, bodyIn: place.bytes)
            } else {
                let bytes = place.map { $0.bytes.copy($0.range) }
                message.view(number, body: bytes, &reader).write(to: &writer)
            }
        }
        writer.bytes[1] = UInt8(page.count)
        writer.write(fields: page.next, stamp)
        return writer.bytes
    }

    /// The blocks that `jobs` reads.
    func blocks(ofJobs state: JobState, after: UInt64, limit: Int) -> [UInt64] {
        var reader = PayloadReader()
        _ = visitPage(state, after: after, limit: limit, &reader) { _, message, body, reader in
            if case .sealed(let span) = body { reader.note(span) }
            if let span = message.result?.span { reader.note(span) }
        }
        return reader.blocks
    }

    /// Calls `visit` for each job of a page. The blocks that it notes count toward the page's size.
    @inline(__always)
    private func visitPage(
        _ state: JobState, after: UInt64, limit: Int, _ reader: inout PayloadReader,
        _ visit: (UInt64, borrowing QueuedMessage, PayloadSlice, inout PayloadReader) -> Void
    ) -> (count: Int, next: UInt64?) {
        let limit = min(max(limit, 1), Queues.maxPageCount)
        let listed = after == .max ? [] : numbers(state, from: after + 1, count: limit + 1)
        var count = 0
        var bytes = 0
        (state == .done ? finished : messages).forEach(of: listed) { number, message, body in
            visit(number, message, body, &reader)
            count += 1
            bytes += message.size.nominal - message.body.count + body.count
            return count < limit && reader.cost(ofContent: bytes) < Queues.maxAnswerBytes
        }
        return (count, count < listed.count ? listed[..<count].last : nil)
    }

    private func numbers(_ state: JobState, from first: UInt64, count: Int) -> [UInt64] {
        switch state {
        case .ready: index.ready(from: first, count: count)
        case .delayed: index.delayed.elements(from: first).prefix(count).map(\.key)
        case .active: index.active.elements(from: first).prefix(count).map(\.key)
        case .dead: index.dead.elements(from: first).prefix(count).map(\.key)
        case .done: finished.elements(from: first).prefix(count).map(\.key)
        case .canceled: []
        }
    }
}

extension QueuedMessage {
    /// The job with its body and its result.
    func view(_ number: UInt64, _ reader: inout PayloadReader) -> JobView {
        let bytes = reader.read(body)
        return view(number, body: bytes, &reader)
    }

    fileprivate func view(_ number: UInt64, body: [UInt8]?, _ reader: inout PayloadReader)
        -> JobView
    {
        var job = view(number)
        job.body = body
        job.result = result.flatMap { reader.read($0) }
        return job
    }
}

extension MessageTable {
    /// Fills in a stored delivery, unless the client no longer holds the message.
    @inline(__always)
    func finalize(_ delivery: inout Delivery, _ reader: inout PayloadReader) {
        _ = read(delivery.receipt.message) { message in
            guard case .inFlight(delivery.receipt.delivery, _, _) = message.state else { return }
            delivery.body = reader.read(message.body)
            delivery.details = message.deliveryDetails
        }
    }
}
