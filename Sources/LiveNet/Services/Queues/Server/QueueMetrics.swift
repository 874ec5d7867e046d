import Protocols

/// Per-queue metrics. Clients choose the names, and each name costs Prometheus memory, so only a
/// few queues are exported.
enum QueueMetrics {
    private static let maxExported = 100
    /// Bounded because the node serves no requests during the scan.
    private static let maxScanned = 10_000

    /// The metrics in the Prometheus text format. `list` returns a page of queues starting at a
    /// name.
    static func text(_ list: (String) -> QueueAnswer?) -> String {
        let exported = largestQueues(list).map { (label($0.name), $0.view) }
        var text = ""
        func metric(_ name: String, _ help: String, _ value: (QueueView) -> some Numeric) {
            let type = name.hasSuffix("_total") ? "counter" : "gauge"
            text += "# HELP parley_queue_\(name) \(help)\n# TYPE parley_queue_\(name) \(type)\n"
            for (label, view) in exported {
                text += "parley_queue_\(name){queue=\"\(label)\"} \(value(view))\n"
            }
        }
        metric("depth", "Messages ready for delivery.", \.ready)
        metric("in_flight", "Messages delivered but not yet acknowledged.", \.taken)
        metric("delayed", "Messages whose delay has not ended.", \.delayed)
        metric("dead_letters", "Messages that were delivered too often.", \.dead)
        metric("waiting_consumers", "Workers that wait for a message.", \.waiting)
        metric("oldest_age_seconds", "The age of the oldest message.") {
            Double($0.oldest.milliseconds) / 1_000
        }
        metric("oldest_ready_age_seconds", "The longest time that a ready message has waited.") {
            Double($0.oldestReady.milliseconds) / 1_000
        }
        metric("done", "Acknowledged messages that are kept.", \.done)
        metric("paused", "1 while the queue is paused.") { $0.settings.isPaused ? 1 : 0 }
        metric("schedules", "The schedules of the queue.", \.schedules)
        metric("sent_total", "Messages that were sent or scheduled.", \.totals.sent)
        metric("completed_total", "Messages that were acknowledged.", \.totals.completed)
        metric("failed_total", "Deliveries that failed.", \.totals.failed)
        return text
    }

    /// The queues with the most dead letters, with ties broken by the number of messages.
    private static func largestQueues(_ list: (String) -> QueueAnswer?) -> ArraySlice<NamedQueue> {
        var found: [NamedQueue] = []
        var next: String? = ""
        while let name = next, found.count < maxScanned,
            case .list(let page, let rest)? = list(name)
        {
            found += page
            next = rest
        }
        func rank(_ view: QueueView) -> (Int, Int) {
            (view.dead, view.ready + view.taken + view.delayed)
        }
        return found.sorted { rank($0.view) > rank($1.view) }.prefix(maxExported)
    }

    /// Escapes a label value for the text format. Stored names may contain line breaks.
    static func label(_ name: String) -> String {
        name.unicodeScalars.map { scalar in
            switch scalar {
            case "\\", "\"": "\\\(scalar)"
            case "\n": "\\n"
            default: "\(scalar)"
            }
        }.joined()
    }
}
