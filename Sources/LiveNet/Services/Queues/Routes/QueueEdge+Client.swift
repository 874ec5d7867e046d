import LiveCodecs
import Protocols

/// Encodes commands and queries as HTTP requests, for clients.
extension QueueEdge {
    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        if let command = message.command(to: Queues.self) {
            return httpRequest(for: command, message.key)
        }
        return (try? QueueQuery(decoding: message.body)).map { httpRequest(for: $0, message.key) }
    }

    private static func httpRequest(for command: QueueCommand, _ name: String) -> HTTPRequest? {
        switch command {
        case .send(let new): return httpRequest(for: new, name)
        case .receive(let options):
            return HTTPRequest(
                .post, "queue", name, "receive",
                query: [
                    "wait": secondsText(options.wait),
                    "visibility": secondsText(options.visibility),
                    "max": "\(options.count)", "ack": options.isFinal ? "auto" : nil,
                    "provisional": options.isProvisional ? "true" : nil,
                ])
        case .acknowledge, .complete, .giveBack, .refund, .fail, .extend, .report,
            .extendBlocked, .renew:
            return workerRequest(for: command, name)
        case .acknowledgeEach(let receipts):
            let body = JSONWriter.object { $0.field("receipts", receipts.map(\.text)) }
            return HTTPRequest(.post, "queue", name, "acks", body: body)
        case .purge: return HTTPRequest(.delete, "queue", name)
        case .purgeDead: return HTTPRequest(.delete, "queue", name, "dead")
        case .revive: return HTTPRequest(.post, "queue", name, "dead", "requeue")
        case .cancelJob(let id): return HTTPRequest(.delete, "queue", name, "messages", "\(id)")
        case .retryJob(let id):
            return HTTPRequest(.post, "queue", name, "messages", "\(id)", "retry")
        case .awaitJob(let id, let wait):
            return HTTPRequest(
                .get, "queue", name, "messages", "\(id)", query: ["wait": secondsText(wait)])
        case .configure(let change):
            let body = JSONWriter.object {
                if let isPaused = change.isPaused { $0.field("paused", isPaused) }
                if let rate = change.rate { $0.field("rate", rate == 0 ? nil : rate) }
                if let per = change.per { $0.field("per", per) }
            }
            return HTTPRequest(.put, "queue", name, "settings", body: body)
        case .schedule(let id, let definition, _, _):
            let body = Shape<ScheduleDefinition> {
                $0.include(scheduleDefinition) { $0 }
                $0.optional(QueueFields.attempts) { specified(attempts: $0.attempts) }
                $0.optional(isSchedulePaused) { $0.isPaused }
            }.json(definition)
            return HTTPRequest(.put, "queue", name, "schedules", id, body: body)
        case .unschedule(let id): return HTTPRequest(.delete, "queue", name, "schedules", id)
        case .cancelNamed(let job): return HTTPRequest(.delete, "queue", name, "keys", job)
        case .putSource(let id, let definition, _, _):
            let body = Shape<SourceDefinition> {
                $0.include(sourceDefinition) { $0 }
                $0.optional(QueueFields.attempts) { specified(attempts: $0.attempts) }
            }.json(definition)
            return HTTPRequest(.put, "queue", name, "sources", id, body: body)
        case .deleteSource(let id, _): return HTTPRequest(.delete, "queue", name, "sources", id)
        case .runSchedule, .runSource, .allowSourceJobs, .releaseJobs, .repack: return nil
        }
    }

    private static func specified(attempts: Int) -> Int? {
        attempts == Queues.unspecifiedAttempts ? nil : attempts
    }

    private static func httpRequest(for new: NewMessage, _ name: String) -> HTTPRequest {
        var request = HTTPRequest(
            .post, "queue", name,
            query: [
                "delay": new.at == nil ? secondsText(new.delay) : nil,
                "at": new.at.map { CivilTime($0).text }, "priority": "\(new.priority)",
                "dedup": new.deduplicationID.unlessEmpty,
                "attempts": specified(attempts: new.attempts)?.description,
                "limit": "\(new.limit)", "keep": new.options.keep.unlessZero.map(secondsText),
                "time_limit": new.options.timeLimit.unlessZero.map(secondsText),
                "backoff": new.options.ownBackoff.map(secondsText),
                "group": new.options.group.unlessEmpty, "key": new.jobKey.unlessEmpty,
                "replace": new.replaces ? "true" : nil,
            ], body: new.body)
        if let trace = new.trace {
            request.fields.append(TraceFields.parent.name, trace.parent)
            if !trace.state.isEmpty { request.fields.append(TraceFields.state.name, trace.state) }
        }
        return request
    }

    /// The request for a command with one receipt; nil for all others.
    private static func workerRequest(for command: QueueCommand, _ name: String) -> HTTPRequest? {
        func request(
            _ action: String, _ receipt: QueueReceipt,
            _ query: KeyValuePairs<String, String?> = [:],
            more: (inout JSONWriter) -> Void = { _ in }
        ) -> HTTPRequest {
            let body = JSONWriter.object {
                $0.field("receipt", receipt.text)
                more(&$0)
            }
            return HTTPRequest(.post, "queue", name, action, query: query, body: body)
        }
        switch command {
        case .acknowledge(let receipts) where receipts.count == 1:
            return request("ack", receipts[0])
        case .complete(let receipt, let result?):
            return request("ack", receipt) { $0.field("result", RawJSON(stored: result)) }
        case .complete(let receipt, nil):
            return request("ack", receipt) { $0.field("result_dropped", true) }
        case .giveBack(let receipt, let delay):
            return request("nack", receipt, ["delay": delay.unlessZero.map(secondsText)])
        case .refund(let receipt, let delay):
            return request("nack", receipt, ["delay": secondsText(delay), "refund": "true"])
        case .fail(let receipt, let failure):
            return request("nack", receipt, ["delay": failure.delay.map(secondsText)]) {
                if let error = failure.error { $0.field("error", error) }
                if let trace = failure.trace { $0.field("trace", trace) }
                if let worker = failure.worker { $0.field("worker", worker) }
                if failure.isFinal { $0.field("final", true) }
            }
        case .extend(let receipt, _), .extendBlocked(let receipt, _), .report(let receipt, _, _),
            .renew(let receipt, _):
            guard let renewal = command.renewal else { return nil }
            let query: KeyValuePairs<String, String?> = [
                "visibility": renewal.duration.map(secondsText),
                "shorten": renewal.mayShorten ? nil : "false",
            ]
            return request("extend", receipt, query) {
                if renewal.isBlocked { $0.field("blocked", true) }
                if let progress = renewal.progress {
                    $0.field("progress", RawJSON(stored: progress))
                }
            }
        default: return nil
        }
    }

    private static func httpRequest(for query: QueueQuery, _ name: String) -> HTTPRequest {
        switch query {
        case .state: HTTPRequest(.get, "queue", name, "stats")
        case .dead(let first):
            HTTPRequest(.get, "queue", name, "dead", query: ["after": "\(first)"])
        case .list: HTTPRequest(.get, "queues", query: ["after": name.unlessEmpty])
        case .job(let id): HTTPRequest(.get, "queue", name, "messages", "\(id)")
        case .jobs(let state, let after, let limit):
            HTTPRequest(
                .get, "queue", name, "messages",
                query: ["state": state.name, "after": "\(after)", "limit": "\(limit)"])
        case .settings: HTTPRequest(.get, "queue", name, "settings")
        case .schedule(let id): HTTPRequest(.get, "queue", name, "schedules", id)
        case .schedules(let after):
            HTTPRequest(.get, "queue", name, "schedules", query: ["after": after.unlessEmpty])
        case .named(let job): HTTPRequest(.get, "queue", name, "keys", job)
        case .source(let id): HTTPRequest(.get, "queue", name, "sources", id)
        case .sources(let after):
            HTTPRequest(.get, "queue", name, "sources", query: ["after": after.unlessEmpty])
        }
    }
}
