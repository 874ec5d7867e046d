import LiveCodecs
import ProgramKit
import Protocols
import TerminalClient

/// `parley source`: manages the sources that turn room events into jobs.
enum SourceCommand {
    static let usage = """
        usage: parley source set QUEUE ID --rooms PREFIX [options]
               parley source list QUEUE
               parley source get|delete QUEUE ID

        set      create or replace a source, which sends a job to the queue for each event of some rooms,
                 or for each finished upload
        list     list the sources of a queue. SKIPPED counts the events that got no job, and GAPS the
                 rooms that are still owed a gap job for them
        get      show one source
        delete   delete a source; the jobs that it has sent stay

          --rooms PREFIX      the rooms whose names begin with this; '' for all
          --events LIST       the events that get a job, separated by commas. By default:
        \(kinds(RoomChange.Kind.defaults.contains))
                              Only if you name them:
        \(kinds { !RoomChange.Kind.defaults.contains($0) })
          --limit N           skip events while the queue has this many jobs (default 1000000)
        \(JobOptions.usageWithoutGroup)

        \(NodeClient.usage)
        """

    private static func kinds(_ isIncluded: (RoomChange.Kind) -> Bool) -> String {
        let names = RoomChange.Kind.allCases.filter(isIncluded).map(\.name)
        return TextLayout.paragraph(names.joined(separator: ", "), indent: 24)
    }

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        var positional: [String] = []
        var job = JobOptions()
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch (action, argument) {
            case ("set", "--rooms"):
                job.fields.add("rooms", text: try arguments.value(of: argument))
            case ("set", "--events"):
                job.fields.add("events", list: try arguments.list(of: argument))
            case ("set", "--limit"):
                let limit = try arguments.number(of: argument, in: 1...Queues.maxLimit)
                try job.fields.add("limit", json: "\(limit)")
            case (_, "--"): positional += arguments.takeRemaining()
            // The group of a source's job is its room.
            case ("set", _) where argument.hasPrefix("--") && argument != "--group":
                return try job.parse(argument, &arguments)
            case _ where argument.hasPrefix("--"): return false
            default: positional.append(argument)
            }
            return true
        }
        try positional.forEach(RequestFields.checkSegment)
        let sources = "/queue/\(pathSegment(positional.first ?? ""))/sources"
        let source = "\(sources)/\(pathSegment(positional.last ?? ""))"
        switch (action, positional.count) {
        case ("set", 2) where job.fields.has("rooms"):
            return try nodes.show("PUT", source, job.fields.body) { _ in "" }
        case ("list", 1):
            let header = ["ID", "ROOMS", "JOBS", "SKIPPED", "GAPS", "STATE", "EVENTS"]
            return try nodes.list(sources, header, of: "sources", row)
        case ("get", 2):
            let response = try nodes.request("GET", source)
            return try nodes.show(response) { _ in JSONObject(response.body).lines(except: "queue")
            }
        case ("delete", 2): return try nodes.show("DELETE", source) { _ in "" }
        default:
            throw UsageError(
                "source expects set QUEUE ID --rooms PREFIX, list QUEUE, or get or delete QUEUE ID")
        }
    }

    private static func row(_ source: JSONReader) -> [String] {
        func count(_ name: StaticString) -> String { "\(source.int64(name) ?? 0)" }
        let rooms = (source.string("rooms") ?? "") + "*"
        let events = (source.strings("events") ?? []).joined(separator: ",")
        return [
            source.string("id") ?? "", rooms, count("jobs"), count("skipped"), count("gaps"),
            state(of: source), events,
        ]
    }

    private static func state(of source: JSONReader) -> String {
        if source.bool("suspended") == true { return "suspended" }
        if source.bool("cluster_full") == true { return "cluster full" }
        return source.int64("gaps") == 0 ? "active" : "behind"
    }
}
