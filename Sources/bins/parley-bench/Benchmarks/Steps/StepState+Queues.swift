import Protocols

/// Queue benchmarks. Each state is built at its usual size, given here, and at ten times that. Each row
/// runs on a copy of its state. In an `.ask` row, `$0` is the request's position in a batch or bulk.
extension StepState {
    static var queues: [StepState] {
        [
            StepState("queue-jobs", 99_000) { node, size in
                node.fill(size) { job(group: "g\($0 / 10)") }
                let large = NewMessage(denseJSON(bytes: size))
                return [
                    .ask("send") { job(group: "g\($0)") },
                    .ask("send a large job") { _ in queue(.send(large)) },
                    .ask("receive") { _ in receive() },
                    .ask("purge", frees: true) { _ in queue(.purge) },
                    .event("give up a block") { $0.propose(.giveUp(.payloads(block: 0))) },
                    .ask("state") { _ in .queues(.state, "q") },
                    .ask("jobs") { _ in .queues(.jobs(.ready, after: 0, limit: 100), "q") },
                    .ask("settings") { _ in .queues(.settings, "q") },
                ]
            },
            StepState("queue-leases", 10_000, leases),
            StepState("queue-dead", 10_000) { node, size in
                let receipts = lease(size, &node)
                node.fill(size) { queue(.fail(receipts[$0], JobFailure(isFinal: true))) }
                return [
                    .ask("revive") { _ in queue(.revive) },
                    .ask("purge dead") { _ in queue(.purgeDead) },
                    .ask("retry") { queue(.retryJob(receipts[$0].message)) },
                    .ask("dead") { _ in .queues(.dead(from: 0), "q") },
                ]
            },
            StepState("queue-workers", 6_000) { node, size in
                node.ask(queue(.configure(QueueSettingsChange(isPaused: true))))
                node.fill(size) { job(group: "g\($0)") }
                for number in 0..<size {
                    let client =
                        number < size / 2 ? TimedNode.client : node.connect(as: "u\(number)")
                    node.ask(receive(1, wait: TimedNode.life), from: client)
                }
                return [
                    .ask("resume") { _ in queue(.configure(QueueSettingsChange(isPaused: false))) },
                    .ask("purge") { _ in queue(.purge) },
                    .expiry, .disconnect, .withdrawal, .sessionEnd, .sessionLoss,
                ]
            },
            StepState("queue-watchers", 3_000) { node, size in
                let receipts = lease(size, &node)
                for number in 0..<size {
                    let job = receipts[number / Queues.maxWatchersPerJob].message
                    node.ask(queue(.awaitJob(job, wait: TimedNode.life)))
                }
                let result = denseJSON(bytes: min(size, 16_000))
                return [
                    .ask("complete") { queue(.complete(receipts[$0], result: result)) },
                    .ask("acknowledge") { acknowledge(receipts, page: $0) },
                    .ask("purge") { _ in queue(.purge) },
                    .expiry,
                ]
            },
            StepState("queue-names", 10_000) { node, size in
                node.fill(size) { job(to: "q\($0)") }
                return [
                    .ask("send") { job(to: "q\($0 * 37)") },
                    .ask("list") { _ in .queues(.list, "") },
                ]
            },
            StepState("queue-schedules", 800, schedules),
            StepState("queue-keys", 10_000, keys),
            StepState("queue-sources", 880, sources),
        ]
    }

    private static func leases(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        let receipts = lease(size, &node)
        node.fill(size) { job(group: "g\($0)") }
        let data = denseJSON(bytes: min(size, Queues.maxProgressBytes))
        return [
            .ask("acknowledge") { acknowledge(receipts, page: $0) },
            .ask("acknowledge each") { queue(.acknowledgeEach(page($0, of: receipts))) },
            .ask("give back") { queue(.giveBack(receipts[$0], delay: .zero)) },
            .ask("refund") { queue(.refund(receipts[$0], delay: .zero)) },
            .ask("extend") { queue(.extend(receipts[$0], .seconds(9))) },
            .ask("extend while blocked") { queue(.extendBlocked(receipts[$0], .seconds(9))) },
            .ask("renew") { queue(.renew(receipts[$0], JobRenewal())) },
            .ask("report") { queue(.report(receipts[$0], .seconds(9), progress: data)) },
            .ask("fail") { queue(.fail(receipts[$0], JobFailure(error: "e", isFinal: true))) },
            .ask("cancel") { queue(.cancelJob(receipts[$0].message)) },
            .ask("await") { queue(.awaitJob(receipts[$0].message, wait: .seconds(9))) },
            .ask("job") { .queues(.job(receipts[$0].message), "q") },
            .ask("purge", frees: true) { _ in queue(.purge) },
            .expiry,
        ]
    }

    private static func schedules(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        let body = denseJSON(bytes: size)
        let hourly = ScheduleDefinition(body, .every(.seconds(3_600)))
        let due = WallTime(milliseconds: TimedNode.start.milliseconds + 20_000)
        node.fill(size) { queue(.schedule("s\($0)", hourly, firstRun: due)) }
        let rare = ScheduleDefinition(denseJSON(bytes: 0), .cron("59 23 29 2 *", .utc))
        return [
            .ask("schedule") { queue(.schedule("s\($0)", rare)) },
            .ask("unschedule") { queue(.unschedule("s\($0)")) },
            .ask("look up") { .queues(.schedule("s\($0)"), "q") },
            .ask("list") { _ in .queues(.schedules(after: ""), "q") },
            .event("all are due") { $0.run(for: TimedNode.life) },
        ]
    }

    private static func keys(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        let due = WallTime(milliseconds: TimedNode.start.milliseconds + 3_600_000)
        func named(_ number: Int) -> ServiceMessage {
            var message = NewMessage(Array("{}".utf8))
            message.jobKey = "k\(number)"
            message.replaces = true
            message.at = due
            message.delay = .seconds(3_600)
            return queue(.send(message))
        }
        node.fill(size, named)
        let moved = (1...512).map {
            MovedPayload(job: UInt64($0), isResult: false, bytes: Array("{}".utf8))
        }
        return [
            .ask("replace", named),
            .ask("look up") { .queues(.named("k\($0)"), "q") },
            .ask("cancel") { queue(.cancelNamed("k\($0)")) },
            .submit("repack", queue(.repack(block: 0, moved))),
            .submit("all are due", queue(.releaseJobs(through: due))),
        ]
    }

    /// The most sources match the rooms `r...`, and each of the others has a prefix of its own. The
    /// source `full` owes a gap for every room.
    private static func sources(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        func put(_ id: String, _ prefix: String, limit: Int = Queues.maxLength) -> ServiceMessage {
            var definition = SourceDefinition(rooms: prefix)
            definition.limit = limit
            return queue(.putSource(id, definition))
        }
        func create(_ name: String) -> String {
            let command = RoomCommand(.create(description: "", users: nil), by: "ann")
            guard case .room(let room)? = node.ask(.room(name, command))?.roomAnswer else {
                preconditionFailure("the room must be created")
            }
            return room.creation.id.description
        }
        func publish(_ room: String) -> ServiceMessage {
            .room(
                room,
                RoomCommand(.publish(content: "a", data: nil, clientMessageID: nil), by: "ann"))
        }
        node.fill(size) { put("s\($0)", "s\($0)/") }
        node.ask(put("full", "r", limit: 1))
        let rooms = (0...size / 10).map { create("r\($0)") }
        node.fill(Queues.maxSourcesPerRoom - 1) { put("r\($0)", "r") }
        let other = create("s0/a")
        return [
            .ask("publish to one") { _ in publish(other) },
            .ask("publish to the most") { publish(rooms[$0 % rooms.count]) },
            .ask("define above all others", fails: true) { put("n\($0)", "s") },
            .ask("delete") { queue(.deleteSource("s\($0)")) },
            .ask("look up") { .queues(.source("s\($0)"), "q") },
            .ask("list") { _ in .queues(.sources(after: ""), "q") },
            .submit("allow jobs", queue(.allowSourceJobs(1 << 29))),
            .event("catch up") {
                $0.ask(put("full", "r"))
                $0.submit(queue(.runSource("full", .active)))
            },
        ]
    }

    private static func queue(_ command: QueueCommand) -> ServiceMessage { .queue("q", command) }

    private static func job(to queue: String = "q", group: String = "") -> ServiceMessage {
        var message = NewMessage(Array("{}".utf8))
        message.options.group = group
        message.options.keep = TimedNode.life
        return .queue(queue, .send(message))
    }

    private static func receive(_ count: Int = 100, wait: Interval = .zero) -> ServiceMessage {
        var options = ReceiveOptions()
        options.count = count
        options.visibility = TimedNode.life
        options.wait = wait
        return queue(.receive(options))
    }

    private static func acknowledge(_ receipts: [QueueReceipt], page: Int) -> ServiceMessage {
        queue(.acknowledge(Self.page(page, of: receipts)))
    }

    private static func page(_ number: Int, of receipts: [QueueReceipt]) -> [QueueReceipt] {
        Array(receipts.dropFirst(number * 100 % receipts.count).prefix(100))
    }

    /// Sends and receives jobs, each in its own group.
    private static func lease(_ count: Int, _ node: inout TimedNode) -> [QueueReceipt] {
        node.fill(count) { job(group: "g\($0)") }
        var receipts: [QueueReceipt] = []
        while case .received(let found)? = node.ask(receive())?.answer(of: Queues.self) {
            receipts += found.map(\.receipt)
        }
        return receipts
    }
}
