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
                    attempts: command["attempts"].int, group: command["group"].string,
                    keep: command["keep"].double, timeLimit: command["time_limit"].double,
                    backoff: command["backoff"].double, limit: command["limit"].int))
        case "submit":
            let sent = try await submit(queue, command["data"], dedup: command["dedup"].string)
            return [.string(sent.id), .bool(sent.duplicate)]
        case "failures":
            return json(try await job(queue, id)?.history.map { [$0.worker, $0.trace] })
        case "work":
            let (lease, grace) = (command["lease"].double ?? 30, command["grace"].double!)
            try await work(queue, lease: lease, grace: grace) { try await handle($0) }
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
        case let other: fatalError("unknown command \(other)")
        }
        return .null
    }

    /// Does what the job's data says.
    private func handle(_ job: Job<JSON>) async throws -> JSON {
        let data = job.data
        if data["progress"] != .null { try await job.progress(data["progress"]) }
        emit([
            "job": data, "attempts": json(job.attempts), "group": json(job.group),
            "schedule": json(job.schedule), "due": json(job.scheduledAt?.timeIntervalSince1970),
        ])
        while let path = data["until"].string, access(path, F_OK) != 0 {
            try await Task.sleep(for: .milliseconds(50))
        }
        if let activity = data["until_lost"].string {
            defer { emit(["lost": .bool(job.lost)]) }
            while true {
                try await Task.sleep(for: .milliseconds(50))
                if activity == "reporting" { try await job.progress(1) }
            }
        }
        if let text = data["error"].string {
            if data["final"] == true { throw PermanentError(text) }
            throw PlannedFailure(description: text)
        }
        var result = data["nan"] == true ? .double(.nan) : data["result"]
        for _ in 0..<(data["nesting"].int ?? 0) { result = [result] }
        if let key = data["commit"].string {
            try await job.commit([operation("cache.increment", key)], result: result)
        }
        return result
    }
}

private func json(_ value: some Encodable) -> JSON {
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
