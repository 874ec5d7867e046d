import LiveLoop
import Protocols

/// Finds the sources that skip events, for the log and `/metrics`.
///
/// A source is reported for a minute after its last skipped event, so that a short burst is
/// noticed.
struct SourceMonitor {
    struct Report {
        let key: SourceKey
        let skipped: Int
        /// Why it skips events; nil once it has caught up and stayed so for a while.
        fileprivate(set) var reason: String?
        fileprivate var reportedUntil = Instant.zero
    }

    /// The sources that have ever skipped an event.
    private var reports = OrderedMap<SourceKey, Report>()
    /// The events that were skipped before the node started are known.
    private var hasBaseline = false

    /// Clients choose the names, and each costs Prometheus memory.
    private static let maxExported = 100
    private static let reportLife = Interval.seconds(60)

    var skipping: [Report] {
        Array(reports.map(\.value).filter { $0.reason != nil }.prefix(Self.maxExported))
    }

    /// The state must be up to date.
    mutating func update(_ queues: Queues, at now: Instant) {
        let earlier = exchange(&reports, with: OrderedMap())
        for (key, source) in queues.sources.all where source.skipped > 0 {
            let old = earlier[key]
            var report = Report(key: key, skipped: source.skipped)
            if source.gaps > 0 || hasBaseline && source.skipped != old?.skipped {
                report.reportedUntil = now + Self.reportLife
                report.reason =
                    switch source.status {
                    case .suspended: "suspended"
                    case .stateFull: "cluster_full"
                    case .active: queues.isAtLimit(source, of: key.first) ? "queue_full" : "burst"
                    }
            } else if let old, old.reportedUntil > now {
                report = old
            }
            reports[key] = report
        }
        hasBaseline = true
    }

    func write(to writer: inout JSONWriter) {
        writer.field("skipping_sources", objects: skipping) { writer, report in
            writer.field("queue", report.key.first.text)
            writer.field("source", report.key.second.text)
            writer.field("reason", report.reason)
            writer.field("skipped", report.skipped)
        }
    }

    /// The samples of `parley_source_skipped_total` and `parley_source_skipping`.
    var samples: (skipped: String, skipping: String) {
        let all = skipping + reports.map(\.value).filter { $0.reason == nil }
        return all.prefix(Self.maxExported).reduce(into: ("", "")) { text, report in
            let queue = QueueMetrics.label(report.key.first.text)
            let id = QueueMetrics.label(report.key.second.text)
            let labels = "queue=\"\(queue)\",source=\"\(id)\""
            text.0 += "parley_source_skipped_total{\(labels)} \(report.skipped)\n"
            if let reason = report.reason {
                text.1 += "parley_source_skipping{\(labels),reason=\"\(reason)\"} 1\n"
            }
        }
    }
}

extension LiveNode {
    /// Updates `sourceMonitor`, and logs a source that skips events.
    func checkSources(_ now: Instant) {
        guard
            let queues = withNode({
                $0.base.session == nil ? nil : $0.state.services.state(of: Queues.self)
            })
        else { return }
        sourceMonitor.update(queues, at: now)
        guard let first = sourceMonitor.skipping.first, isWarningDue("sources", now) else { return }
        log.warning(
            "a source skips events; parley doctor lists all that do",
            [
                "queue": .text(first.key.first.text), "source": .text(first.key.second.text),
                "reason": .text(first.reason ?? ""), "skipped": .int(first.skipped),
            ])
    }
}
