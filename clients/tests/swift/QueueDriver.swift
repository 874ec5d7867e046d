// The commands of the driver that name a queue.

import Foundation
import ParleyClient

private struct PlannedFailure: Error, CustomStringConvertible {
    let description: String
}

extension Parley {
    func run(_ command: JSON, on queue: String) async throws -> JSON {
        let id = command["id"].string ?? ""
        switch command["do"].string! {
        case "send":
            return .string(
                try await send(
                    queue, command["data"], dedup: command["dedup"].string,
                    key: command["key"].string, replace: command["replace"] == true,
                    attempts: command["attempts"].int, group: command["group"].string,
                    keep: command["keep"].double, timeLimit: command["time_limit"].double,
                    backoff: command["backoff"].double, limit: command["limit"].int,
                    traceparent: command["traceparent"].string))
        case "submit":
            let sent = try await submit(queue, command["data"], dedup: command["dedup"].string)
            return [.string(sent.id), .bool(sent.duplicate)]
        case "send_named":
            let sent = try await submit(
                queue, command["data"], delay: command["delay"].double,
                at: command["at"].double.map(Date.init(timeIntervalSince1970:)),
                key: command["key"].string, replace: command["replace"] == true)
            return [.string(sent.id), .bool(sent.duplicate), json(sent.replaced)]
        case "job_by_key":
            guard let job = try await jobByKey(queue, command["key"].string!) else { return .null }
            return [json(job.id), json(job.key), json(job.at?.timeIntervalSince1970)]
        case "cancel_by_key":
            return json(try await cancelByKey(queue, command["key"].string!)?.rawValue)
        case "failures":
            return json(try await job(queue, id)?.history.map { [$0.worker, $0.trace] })
        case "work":
            let (lease, grace) = (command["lease"].double ?? 30, command["grace"].double!)
            let concurrency = command["concurrency"].int ?? 1
            if let path = command["exit_at"].string { Task { try await closeAndExit(at: path) } }
            try await work(queue, concurrency: concurrency, lease: lease, grace: grace) {
                try await handle($0)
            }
        case "job":
            let job = try await job(queue, id, wait: command["wait"].double ?? 0)
            return job.map(describe) ?? .null
        case "jobs":
            let state = JobState(rawValue: command["state"].string ?? "ready")!
            let ids = jobs(queue, state: state).map { JSON.string($0.id) }
            return .array(try await ids.reduce(into: []) { $0.append($1) })
        case "cancel": return json(try await cancel(queue, id)?.rawValue)
        case "retry": try await retry(queue, id)
        case "pause": try await pause(queue)
        case "resume": try await resume(queue)
        case "limit":
            try await setRateLimit(queue, command["rate"].int, per: command["per"].double ?? 1)
        case "schedule":
            return describe(
                try await schedules.set(
                    queue, id, command["data"], cron: command["cron"].string,
                    timezone: command["timezone"].string, every: command["every"].double,
                    startAt: command["start_at"].double.map(Date.init(timeIntervalSince1970:)),
                    endAt: command["end_at"].double.map(Date.init(timeIntervalSince1970:)),
                    paused: command["paused"].bool,
                    overlap: command["overlap"].string.flatMap(Schedule.Overlap.init),
                    group: command["group"].string, timeLimit: command["time_limit"].double))
        case "get_schedule": return try await schedules.get(queue, id).map(describe) ?? .null
        case "schedules":
            let ids = schedules.list(queue).map { JSON.string($0.id) }
            return .array(try await ids.reduce(into: []) { $0.append($1) })
        case "unschedule": try await schedules.delete(queue, id)
        case "source":
            return describe(
                try await sources.set(
                    queue, id, rooms: command["rooms"].string!,
                    events: command["events"].array?.map {
                        RoomChange.Event(rawValue: $0.string!)!
                    },
                    timeLimit: command["time_limit"].double, limit: command["limit"].int))
        case "get_source": return try await sources.get(queue, id).map(describe) ?? .null
        case "sources": return try await collect(sources.list(queue)) { json($0.id) }
        case "delete_source": try await sources.delete(queue, id)
        case let other: fatalError("unknown command \(other)")
        }
        return .null
    }

    private func closeAndExit(at path: String) async throws {
        try await waitForFile(path)
        await close()
        exit(0)
    }

    /// Does what the job's data says.
    private func handle(_ job: Job<JSON>) async throws -> JSON {
        let data = job.data
        let messages = try await collect(job.messages()) {
            [json($0.sequence), json($0.content), json($0.deleted)]
        }
        if let change = job.change {
            let event: JSON = [
                json(change.kind.rawValue), json(change.roomName), json(change.username),
                json(change.sequence),
            ]
            var line = [
                "change": event, "room_deleted": json(change.roomDeleted), "messages": messages,
            ]
            line["restriction"] = change.restriction.map {
                [
                    json($0.rawValue), json(change.changedBy),
                    details(change.at, change.until, change.reason),
                ]
            }
            line["image"] = change.image.map {
                [
                    json($0.id), json($0.name), json($0.length), json($0.complete), json($0.owner),
                    json($0.roomID),
                ]
            }
            emit(.object(line))
            return .null
        }
        if let key = job.key { emit(["key": json(key), "messages": json(messages.array?.count)]) }
        if let trace = job.traceparent { emit(["traceparent": json(trace)]) }
        if data["progress"] != .null { try await job.progress(data["progress"]) }
        emit([
            "job": data, "attempts": json(job.attempts), "group": json(job.group),
            "schedule": json(job.schedule), "due": json(job.scheduledAt?.timeIntervalSince1970),
        ])
        if let path = data["until"].string { try await waitForFile(path) }
        if data["close"] == true { await close() }
        if let activity = data["until_lost"].string {
            defer { emit(["lost": .bool(job.lost)]) }
            while true {
                try await Task.sleep(for: .milliseconds(50))
                if activity == "reporting" { try await job.progress(1) }
            }
        }
        if let key = data["load"].string {
            emit(["loaded": .int(try await cache.load(key) { 1 })])
        }
        if let text = data["error"].string {
            if data["final"] == true { throw PermanentError(text) }
            throw PlannedFailure(description: text)
        }
        var result = data["nan"] == true ? .double(.nan) : data["result"]
        if let length = data["length"].int {
            result = .string(String(repeating: "x", count: length))
        }
        for _ in 0..<(data["nesting"].int ?? 0) { result = [result] }
        if let key = data["commit"].string {
            try await job.commit([operation("cache.increment", key)], result: result)
        }
        return result
    }
}

func collect<Element>(_ list: Parley.Listing<Element>, _ describe: (Element) -> JSON) async throws
    -> JSON
{
    var all: [JSON] = []
    for try await element in list { all.append(describe(element)) }
    return .array(all)
}

func json(_ value: some Encodable) -> JSON {
    try! JSONDecoder().decode(JSON.self, from: JSONEncoder().encode(value))
}

private func describe(_ job: Parley.JobInfo) -> JSON {
    [
        "state": json(job.state.rawValue), "data": try! job.data.decode(JSON.self),
        "error": json(job.error), "progress": job.progress, "result": job.result,
        "has_started": .bool(job.startedAgo != nil), "history": json(job.history.map(\.outcome)),
    ]
}

private func describe(_ schedule: Parley.Schedule) -> JSON {
    [
        "data": schedule.data, "cron": json(schedule.cron), "every": json(schedule.every),
        "time_limit": json(schedule.timeLimit),
        "options": [
            json(schedule.startAt?.timeIntervalSince1970),
            json(schedule.endAt?.timeIntervalSince1970), .bool(schedule.paused),
            .string(schedule.overlap.rawValue),
        ],
        "next_run": json(schedule.nextRun?.timeIntervalSince1970),
    ]
}

private func describe(_ source: Parley.Source) -> JSON {
    [
        json(source.rooms), json(source.events.map(\.rawValue)), json(source.timeLimit),
        json(source.jobs), json(source.skipped),
    ]
}
