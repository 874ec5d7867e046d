/// Reports the sources that skip events.
extension LiveNode {
    private struct SourceReport {
        let queue: String
        let source: JobSource
        /// Why it skips events now; nil if it has caught up.
        let reason: String?
    }

    /// Clients choose the names, and each costs Prometheus memory.
    private static let maxReportedSources = 100

    /// Those that have ever skipped an event, and first those that still do.
    private var sourceReports: [SourceReport] {
        guard let sources = withNode({ $0.state.services.state(of: Queues.self)?.sources }) else {
            return []
        }
        let all = sources.all.filter { $0.value.skipped > 0 }.map { key, source in
            let reason =
                switch source.status {
                case .suspended: "suspended"
                case .stateFull: "cluster_full"
                case .active: sources.allowance == 0 ? "cluster_full" : "queue_full"
                }
            return SourceReport(
                queue: key.first.text, source: source, reason: source.gaps > 0 ? reason : nil)
        }
        return Array(
            (all.filter { $0.reason != nil } + all.filter { $0.reason == nil }).prefix(
                Self.maxReportedSources))
    }

    func logSkippingSources(_ now: Instant) {
        let skipping = sourceReports.filter { $0.reason != nil }
        guard let first = skipping.first, isWarningDue("sources", now) else { return }
        log.warning(
            "a source skips events; parley doctor lists all that do",
            [
                "queue": .text(first.queue), "source": .text(first.source.id),
                "reason": .text(first.reason ?? ""), "skipped": .int(first.source.skipped),
            ])
    }

    /// Writes the `skipping_sources` field of `/metrics`.
    func writeSkippingSources(to writer: inout JSONWriter) {
        writer.field("skipping_sources", objects: sourceReports.filter { $0.reason != nil }) {
            writer, report in
            writer.field("queue", report.queue)
            writer.field("source", report.source.id)
            writer.field("reason", report.reason)
            writer.field("skipped", report.source.skipped)
        }
    }

    /// The samples of `parley_source_skipped_total` and `parley_source_skipping`.
    var sourceSamples: (skipped: String, skipping: String) {
        sourceReports.reduce(into: ("", "")) { text, report in
            let (queue, id) = (
                QueueMetrics.label(report.queue), QueueMetrics.label(report.source.id)
            )
            let labels = "queue=\"\(queue)\",source=\"\(id)\""
            text.0 += "parley_source_skipped_total{\(labels)} \(report.source.skipped)\n"
            if let reason = report.reason {
                text.1 += "parley_source_skipping{\(labels),reason=\"\(reason)\"} 1\n"
            }
        }
    }
}
