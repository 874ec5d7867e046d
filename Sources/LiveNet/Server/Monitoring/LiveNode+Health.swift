import LiveCodecs
import LiveLoop
import Protocols

/// Gives `Health` what it needs, and shows its findings in the log and the metrics.
/// Changes `health` and `healthCheckedAt`, and measures the image disk. Only reads the node.
extension LiveNode {
    /// Brings the findings up to date, and returns them.
    @discardableResult
    func checkHealth() -> [Finding] {
        let now = loop.now
        healthCheckedAt = now
        for change in health.update(vitals(at: now), at: now) {
            switch change {
            case .began(let finding):
                let level: LogLevel =
                    switch finding.severity {
                    case .critical: .error
                    case .warning: .warning
                    case .notice: .info
                    }
                log.write(
                    level, "finding",
                    [
                        "name": .text(finding.name.rawValue), "facts": .text(finding.facts),
                        "remedy": .text(finding.remedy),
                    ])
            case .ended(let finding):
                log.info(
                    "finding ended",
                    ["name": .text(finding.name.rawValue), "subject": .text(finding.subject)])
            }
        }
        return health.findings
    }

    private func vitals(at now: Instant) -> Vitals {
        var vitals = withNode { $0.vitals }
        vitals.obstacle = withNode { $0.notReady }.map(text(of:))
        vitals.pools += [clients.budgets.usage, clients.connectionUsage]
        vitals.duplicates = links.duplicates.recent(at: now).map {
            ($0.node, [$0.linked, $0.refused])
        }
        if let expiry = certificate?.context.expiry, expiry.isNear {
            vitals.certificate = (expiry.description, expiry.isPast)
        }
        vitals.syncs = (
            Int(counters.syncs.count), Interval(nanoseconds: Int64(counters.syncs.sum * 1e9))
        )
        vitals.refusedConnections = Int(counters.connectionsRefused)
        vitals.refusals = refusals.all(at: now)
        vitals.skippingSources = sourceMonitor.skipping.map {
            ($0.key, $0.reason ?? "", $0.skipped)
        }
        vitals.isRedisUnreachable = redis?.copy.isConnected == false
        vitals.imageDiskUsage = images.measure()
        vitals.imagesShareDataDisk = images.sharesDataDisk
        return vitals
    }

    /// The samples of `parley_finding`.
    var findingSamples: String {
        checkHealth().map {
            "parley_finding{name=\"\($0.name.rawValue)\",severity=\"\($0.severity.rawValue)\","
                + "subject=\"\(QueueMetrics.label($0.subject))\"} 1\n"
        }.joined()
    }
}
