import LiveCodecs
import ProgramKit
import Protocols

/// `parley schedule`: manages recurring jobs.
enum ScheduleCommand {
    static let usage = """
        usage: parley schedule set QUEUE ID JSON --cron EXPRESSION [--timezone ZONE] [options]
               parley schedule set QUEUE ID JSON --every TIME [options]
               parley schedule list QUEUE
               parley schedule get|delete QUEUE ID

        set      create or replace a schedule that sends JSON to the queue, and print its next run.
                 With - for JSON, it is read from standard input
        list     list the schedules of a queue
        get      show one schedule
        delete   delete a schedule; the jobs that it has sent stay

          --cron '0 3 * * *'  minute, hour, day of month, month and day of week; L is a month's last day
          --timezone ZONE     such as Europe/Berlin (default UTC)
          --missed once|skip  after downtime, send one job for all missed runs (default), or none
          --overlap allow|skip  with skip, send no job while the previous one is unfinished
          --start-at DATE     no run before this time, such as 2027-01-31T09:00:00Z
          --end-at DATE       no run after this time
          --pause, --resume   stop or continue sending jobs; without them, a paused schedule stays paused
        \(JobOptions.usage)

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        var positional: [String] = []
        var job = JobOptions()
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch (action, argument) {
            case ("set", "--cron"), ("set", "--timezone"), ("set", "--missed"):
                job.fields.add("\(argument.dropFirst(2))", text: try arguments.value(of: argument))
            case ("set", "--start-at"), ("set", "--end-at"), ("set", "--overlap"):
                let name = String(argument.dropFirst(2).map { $0 == "-" ? "_" : $0 })
                job.fields.add(name, text: try arguments.value(of: argument))
            case ("set", "--pause"), ("set", "--resume"):
                job.fields.add("paused", text: "\(argument == "--pause")")
            case ("set", "--every"):
                let maximum = ScheduleTiming.intervals.upperBound
                job.fields.add(
                    "every", seconds: try arguments.duration(of: argument, upTo: maximum))
            case (_, "--"): positional += arguments.takeRemaining()
            case ("set", _) where argument.hasPrefix("--"):
                return try job.parse(argument, &arguments)
            case _ where argument.hasPrefix("--"): return false
            default: positional.append(argument)
            }
            return true
        }
        try positional.prefix(2).forEach(RequestFields.checkSegment)
        let segments = positional.prefix(2).map(pathSegment)
        let path =
            "/queue/\(segments.first ?? "")/schedules"
            + segments.dropFirst().map { "/\($0)" }.joined()
        switch (action, positional.count) {
        case ("set", 3):
            guard job.fields.has("cron") != job.fields.has("every") else {
                throw UsageError("set expects either --cron or --every")
            }
            try job.fields.add("data", json: positional[2])
            return try nodes.show("PUT", path, job.fields.body) { nextRun(of: $0) }
        case ("set", 4...):
            throw UsageError(
                "'\(positional[3])' is an unexpected argument: put quotes around the JSON and the "
                    + "cron expression")
        case ("list", 1):
            return try nodes.list(
                path, of: "schedules",
                columns: [
                    "ID": "id", "CRON": "cron", "TIMEZONE": "timezone", "EVERY": "every",
                    "NEXT RUN": "next_run", "RUNS": "runs", "SKIPPED": "skipped",
                    "PAUSED": "paused",
                ])
        case ("get", 2):
            let response = try nodes.request("GET", path)
            return try nodes.show(response) { _ in JSONObject(response.body).lines(except: "queue")
            }
        case ("delete", 2): return try nodes.show("DELETE", path) { _ in "" }
        default:
            throw UsageError(
                "schedule expects set QUEUE ID JSON, list QUEUE, or get or delete QUEUE ID")
        }
    }

    /// Empty if there is none, after printing why.
    private static func nextRun(of schedule: JSONReader) -> String {
        if let next = schedule.string("next_run") { return next }
        let state =
            schedule.bool("paused") == true ? "is paused" : "has no run before its end"
        Output.error("parley: the schedule \(state)")
        return ""
    }
}
