import LiveLoop
import Protocols

/// Reports which shared resources are nearly exhausted, and by whom.
/// Changes `poolsCheckedAt` and `poolWarnings`, and has the job sources checked. Only reads the
/// node.
extension LiveNode {
    private static let poolCheckInterval = Interval.seconds(5)
    private static let poolWarningInterval = Interval.seconds(60)

    private var pools: [PoolUsage] {
        withNode { $0.pools + $0.servicePools + [$0.base.diskPool].compactMap(\.self) } + [
            clients.budgets.usage, clients.connectionUsage,
        ]
    }

    /// Logs each pool that is nearly exhausted, once a minute.
    func checkPools(_ now: Instant) {
        guard now >= poolsCheckedAt + Self.poolCheckInterval else { return }
        poolsCheckedAt = now
        checkSources(now)
        for pool in pools where pool.isNearlyExhausted && isWarningDue(pool.name, now) {
            log.warning(
                "pool nearly exhausted",
                [
                    "pool": .text(pool.name), "caller": .text(pool.caller ?? "unknown"),
                    "used": .int(pool.used), "limit": .int(pool.limit),
                ])
        }
    }

    func isWarningDue(_ topic: String, _ now: Instant) -> Bool {
        if let last = poolWarnings[topic], now - last < Self.poolWarningInterval { return false }
        poolWarnings[topic] = now
        return true
    }

    /// Writes the `pools` field of `/metrics`.
    func writePools(to writer: inout JSONWriter) {
        writer.field("pools", objects: pools) { writer, pool in
            writer.field("name", pool.name)
            writer.field("used", pool.used)
            writer.field("limit", pool.limit)
            writer.field("nearly_exhausted", pool.isNearlyExhausted)
            writer.field("caller", pool.caller)
        }
    }

    /// The pools in the Prometheus text format.
    var poolMetrics: String {
        let pools = pools
        func gauge(_ name: String, _ help: String, _ sample: (PoolUsage) -> (String, Int)) -> String
        {
            var text = "# HELP parley_pool_\(name) \(help)\n# TYPE parley_pool_\(name) gauge\n"
            for pool in pools {
                let (labels, value) = sample(pool)
                text += "parley_pool_\(name){pool=\"\(pool.name)\"\(labels)} \(value)\n"
            }
            return text
        }
        return gauge("used", "How much of a shared resource is in use.") { ("", $0.used) }
            + gauge("limit", "The limit of a shared resource; 0 for none.") { ("", $0.limit) }
            + gauge(
                "nearly_exhausted",
                "1 at 85 % or more, labeled with the caller that holds the most."
            ) {
                let caller = QueueMetrics.label($0.caller ?? "unknown")
                return $0.isNearlyExhausted ? (",caller=\"\(caller)\"", 1) : ("", 0)
            }
    }
}
