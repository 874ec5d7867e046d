import LiveCodecs
import LiveRoutes
import ProgramKit
import Protocols

/// The actions of `parley queue` that inspect and control jobs, and a queue's settings.
enum JobCommand {
    static let actions = ["jobs", "job", "cancel", "retry", "pause", "resume", "limit", "settings"]

    static let synopsis = """
               parley queue jobs NAME [--state ready|delayed|active|dead|done]
               parley queue job NAME (ID | --key KEY) [--wait TIME]
               parley queue cancel NAME (ID | --key KEY)
               parley queue retry NAME ID
               parley queue pause|resume|settings NAME
               parley queue limit NAME COUNT|none [--per TIME]
        """

    static let descriptions = """
        jobs      list the jobs in one state (default ready)
        job       show one job; times are in seconds. With --wait, wait for its end, and exit with
                  code 1 unless it is done
        cancel    remove a job; a worker that holds it is told when it next extends it.
                  With --key, also remove the job that was to run after it
        retry     make a dead letter ready again
        pause     deliver nothing until resume; sending still works
        limit     deliver at most COUNT jobs in --per (default 1s), to all workers together
        settings  show whether the queue is paused or limited
        """

    static func run(_ action: String, _ arguments: inout Arguments) throws -> Int32 {
        var positional: [String] = []
        var state = "ready"
        var key: String?
        var maxWait = Interval.zero
        var settings = RequestFields()
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch (action, argument) {
            case ("jobs", "--state"): state = try arguments.value(of: argument)
            case ("job", "--key"), ("cancel", "--key"): key = try arguments.value(of: argument)
            case ("job", "--wait"):
                maxWait = try arguments.duration(of: argument, upTo: .seconds(3_600))
            case ("limit", "--per"):
                settings.add("per", seconds: try arguments.duration(of: argument))
            case (_, "--"): positional += arguments.takeRemaining()
            case _ where argument.hasPrefix("--"): return false
            default: positional.append(argument)
            }
            return true
        }
        if positional.count == 2 { positional[1] = positional[1].withoutSurroundingSpace }
        if let key { positional.append(key) }
        try positional.forEach(RequestFields.checkSegment)
        let queue = "/queue/\(pathSegment(positional.first ?? ""))"
        let jobs = queue + (key == nil ? "/messages" : "/keys")
        let job = "\(jobs)/\(pathSegment(positional.last ?? ""))"
        switch (action, positional.count) {
        case ("jobs", 1):
            return try nodes.list(
                "\(queue)/messages?limit=100&state=\(pathSegment(state))", of: "messages",
                columns: [
                    "ID": "id", "DELIVERIES": "deliveries", "KEY": "key", "GROUP": "group",
                    "MESSAGE": "message", "ERROR": "error",
                ])
        case ("job", 2) where key != nil && maxWait > .zero:
            // A job loses its key when it ends, so nodes wait only by ID.
            let found = try nodes.request("GET", job)
            guard found.status == .ok else { return try nodes.show(found) { _ in "" } }
            let id = pathSegment(JSONObject(found.body).cell("id"))
            return try show("\(queue)/messages/\(id)", within: maxWait, nodes)
        case ("job", 2): return try show(job, within: maxWait, nodes)
        case ("cancel", 2): return try nodes.show("DELETE", job) { _ in "" }
        case ("retry", 2): return try nodes.show("POST", job + "/retry") { _ in "" }
        case ("settings", 1):
            let response = try nodes.request("GET", queue + "/settings")
            return try nodes.show(response) { _ in
                JSONObject(response.body).lines(["paused", "rate", "per"])
            }
        case ("pause", 1), ("resume", 1): try settings.add("paused", json: "\(action == "pause")")
        case ("limit", 2):
            let rate = positional[1] == "none" ? "null" : Int(positional[1]).map { "\($0)" }
            guard let rate else {
                throw UsageError(
                    "limit expects a number of jobs, or none, not '\(positional[1])'; --per sets the period"
                )
            }
            try settings.add("rate", json: rate)
            // The node would keep the period of an earlier limit.
            if rate != "null", !settings.has("per") { settings.add("per", seconds: .seconds(1)) }
        case ("job", _), ("cancel", _):
            throw UsageError(
                "\(action) expects a queue name and a job ID, or --key instead of the ID")
        case ("retry", _): throw UsageError("retry expects a queue name and a job ID")
        case ("limit", _): throw UsageError("limit expects a queue name and a number of jobs")
        default: throw UsageError("\(action) expects a queue name")
        }
        return try nodes.show("PUT", queue + "/settings", settings.body) { _ in "" }
    }

    private static func show(
        _ path: String, within maxWait: Interval, _ nodes: NodeClient
    ) throws -> Int32 {
        let response = try nodes.get(for: maxWait) {
            $0 > .zero ? "\(path)?wait=\($0.inSeconds)" : path
        }
        let code = try nodes.show(response) { _ in
            let job = JSONObject(response.body)
            let failures = job.objects("history").map { failure in
                let worker = failure.string("worker").map { " on \($0)" } ?? ""
                let trace = failure.string("trace").map { "\n\($0.withoutSurroundingSpace)" } ?? ""
                return "\ndelivery \(failure.cell("delivery")) \(failure.cell("outcome"))"
                    + Output.sanitized("\(worker): \(failure.cell("error"))\(trace)")
            }
            return job.lines([
                "id", "key", "state", "message", "group", "schedule", "deliveries", "attempts",
                "age", "started_ago", "finished_ago", "due_in", "at", "progress", "result",
                "result_dropped", "error",
            ]) + failures.joined()
        }
        guard code == 0, maxWait > .zero else { return code }
        return JSONObject(response.body).string("state") == "done" ? 0 : 1
    }
}
