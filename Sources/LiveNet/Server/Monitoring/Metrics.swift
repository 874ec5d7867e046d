import Glibc
import LiveCodecs
import LiveLoop
import LiveRoutes
import Protocols

/// The `/metrics` route: JSON, or the Prometheus text format for clients that accept plain text.
/// Only reads the node, but refreshes `sourceMonitor` and the health findings, which may log.
extension LiveNode {
    func metrics(_ request: HTTPRequest) -> HTTPResponse {
        let accepts = request.fields["accept"] ?? ""
        let isForPrometheus = accepts.contains("text/plain") || accepts.contains("openmetrics")
        guard isForPrometheus, !accepts.contains("application/json") else { return .json(write) }
        return HTTPResponse(
            .ok, fields: ["Content-Type": "text/plain; version=0.0.4; charset=utf-8"],
            body: Array(prometheusText.utf8))
    }

    private struct Metric {
        let name: String
        let value: UInt64
        let help: String

        init(_ name: String, _ value: some BinaryInteger, _ help: String) {
            self.name = name
            self.value = UInt64(value)
            self.help = help
        }
    }

    /// The sum of the node's counters and those of all client loops.
    private var total: Counters { clients.counters.reduce(into: counters) { $0.add($1) } }

    private var scalarMetrics: [Metric] {
        let counters = total
        return [
            Metric("steps_total", counters.steps, "Events that the node has handled."),
            Metric("connections_total", counters.connections, "WebSocket connections opened."),
            Metric(
                "connections_refused_total", counters.connectionsRefused,
                "Connections closed immediately for lack of descriptors."),
            Metric("connections", clients.count, "Open connections of clients."),
            Metric("client_requests_total", counters.requests, "Requests of clients."),
            Metric("rpc_requests_total", counters.calls, "Requests over XML-RPC."),
            Metric(
                "unauthenticated_total", counters.unauthenticated,
                "Requests refused for lack of a valid token."),
            Metric("deliveries_total", counters.deliveries, "Chat messages handed to clients."),
            Metric("pending_requests", node.pendingCount, "Requests without an answer yet."),
            Metric(
                "backup_last_success_timestamp_seconds", lastBackupTime,
                "When a complete backup was last confirmed to this node; 0 if never."),
            Metric("log_syncs_total", storage.syncs, "Syncs of files and directories."),
            Metric("log_batches_total", storage.batches, "Batches of the log that are durable."),
            Metric("log_written_bytes_total", storage.bytesWritten, "Bytes written to the log."),
            Metric("log_memory_bytes", node.raft.log.residentBytes, "Entries held in memory."),
            Metric("disk_free_bytes", diskFreeBytes, "Free space for the data directory."),
            Metric("image_cache_bytes", images.cacheBytes, "Memory for recent downloads."),
            Metric("image_disk_free_bytes", images.measure()?.free ?? 0, "Free space for images."),
            Metric(
                "image_disk_writable", node.imageDiskReport.trouble == nil ? 1 : 0,
                "0 while the node cannot write images."),
            Metric(
                "state_bytes", node.state.byteCount,
                "An estimate of the state in memory, without evictable values."),
            Metric(
                "evictable_bytes", node.state.services.evictableBytes,
                "The memory of the cached values that may be evicted."),
            Metric(
                "state_limit_bytes", settings.limits.stateBytes,
                "The state size at which writes are refused."),
            Metric(
                "storage_full", node.exhaustedStorage == nil ? 0 : 1,
                "1 while even small writes of every caller are refused for lack of space."),
            Metric("ready", node.isReady ? 1 : 0, "1 while the node serves."),
            Metric("raft_term", node.raft.term.rawValue, "The current Raft term."),
            Metric("raft_is_leader", node.raft.role == .leader ? 1 : 0, "1 on the leader."),
            Metric(
                "raft_commit_index", node.raft.commitIndex.rawValue, "The last entry committed."),
            Metric(
                "raft_applied_index", node.state.applied.index.rawValue, "The last entry applied."),
            Metric(
                "raft_elections_total", counters[.campaigned],
                "Elections that this node has started."),
            Metric(
                "cache_hits_total", counters[.readAlone],
                "Reads that were answered locally."),
            Metric(
                "cache_misses_total", counters[.readAsked],
                "Reads that needed a round trip to the leader."),
            Metric(
                "dead_letters", node.state.services.state(of: Queues.self)?.deadCount ?? 0,
                "The dead letters of all queues."),
            Metric("memory_bytes", Self.residentBytes, "Resident memory of the process."),
        ] + [quorumMetrics, certificateMetrics, blockMetrics, imageMetrics].joined()
            + redisMetrics
    }

    private var quorumMetrics: [Metric] {
        let voters = node.members.count
        let connected = node.liveMembers.count
        return [
            Metric("voters", voters, "The members that count for a majority."),
            Metric(
                "voters_connected", connected, "The voters that this node reaches, with itself."),
            Metric(
                "failures_tolerated", max(connected - (voters / 2 + 1), 0),
                "How many more voters may fail before writes stop."),
        ]
    }

    private var certificateMetrics: [Metric] {
        let expiry = certificate?.context.expiry
        return [
            Metric(
                "certificate_expiry_timestamp_seconds", expiry?.time ?? 0,
                "When the first certificate in the chain for clients expires; 0 without one."),
            Metric(
                "certificate_expiring", expiry?.isNear == true ? 1 : 0,
                "1 once less than 14 days and a quarter of its lifetime are left for any of them."),
        ]
    }

    private var blockMetrics: [Metric] {
        [
            Metric(
                "state_disk_bytes", node.state.services.blockSizes.stored,
                "Chat history and jobs in packs."),
            Metric("block_loads_total", counters[.blockLoaded], "Steps that loaded from packs."),
            Metric(
                "block_repairs_total", counters[.blockRepaired],
                "Steps that replaced a damaged block with a peer's."),
            Metric(
                "damaged_blocks", node.base.storage.damagedBlockCount,
                "Blocks that this node knows to be damaged in its packs."),
            Metric(
                "unrecoverable_blocks", node.base.unrecoverableBlockCount,
                "Damaged blocks of which no member has a good copy."),
        ]
    }

    private var imageMetrics: [Metric] {
        let report = node.imageReport(limit: 0)
        return [
            Metric(
                "image_repairs_total", counters[.imageRepaired],
                "Steps that completed the repair of an image."),
            Metric(
                "damaged_images", report.damagedCount,
                "Images whose files this node knows to be damaged or gone."),
            Metric(
                "unrecoverable_images", report.unrecoverableCount,
                "Damaged images of which no member has a good copy."),
        ]
    }

    private var redisMetrics: [Metric] {
        guard let redis else { return [] }
        let copy = redis.copy
        let age = loop.now - (copy.completeAt ?? redis.startedAt)
        return [
            Metric("redis_connected", copy.isConnected ? 1 : 0, "1 while connected to Redis."),
            Metric(
                "redis_copy_age_seconds", age.milliseconds / 1_000,
                "How far the copy of the queues in Redis may be behind."),
            Metric(
                "redis_foreign_keys", copy.foreignKeyCount,
                "Queues that this node does not copy, because other programs use their keys."),
        ]
    }

    private func write(_ writer: inout JSONWriter) {
        writer.field("node", "\(settings.node)")
        // Legacy names and formats, for existing dashboards.
        writer.field("cache_hits", counters[.readAlone])
        writer.field("cache_misses", counters[.readAsked])
        let cache = node.state.services.sizes.first { $0.name == Cache.name }
        writer.key("cache_stats")
        writer.beginObject()
        writer.field("size", cache?.count ?? 0)
        writer.field("maxsize", settings.limits.stateBytes / Self.meanSize(of: cache))
        writer.key("states")
        writer.beginObject()
        writer.field("S", cache?.count ?? 0)
        writer.endObject()
        writer.endObject()
        for metric in scalarMetrics {
            writer.key(metric.name)
            writer.value(metric.value)
        }
        for service in node.state.services.sizes {
            writer.key(service.name + "_count")
            writer.value(service.count)
            writer.key(service.name + "_bytes")
            writer.value(service.bytes)
        }
        writePools(to: &writer)
        refusals.write(to: &writer, at: loop.now)
        checkSources(loop.now)
        sourceMonitor.write(to: &writer)
        for (name, histogram, _) in histograms {
            writer.key(name)
            writer.beginObject()
            writer.field("count", histogram.count)
            writer.key("sum")
            writer.raw(Array("\(histogram.sum)".utf8))
            writer.endObject()
        }
    }

    /// The mean size of a cached value in bytes; an estimate if the cache is empty.
    private static func meanSize(of cache: ServiceSize?) -> Int {
        guard let cache, cache.count > 0 else { return 200 }
        return max(1, cache.bytes / cache.count)
    }

    private var histograms: [(name: String, Histogram, help: String)] {
        let counters = total
        return [
            ("log_sync_seconds", counters.syncs, "How long the disk took for a batch of the log."),
            (
                "log_append_seconds", counters.appends,
                "From a write to the log until it is durable."
            ),
            (
                "request_seconds", counters.requestLatencies,
                "From a request over HTTP to its answer."
            ),
            ("loop_lag_seconds", counters.lags, "How late the event loop handled its deadlines."),
        ]
    }

    private var prometheusText: String {
        var text = ""
        func begin(_ name: String, _ kind: String, _ help: String) {
            text += "# HELP parley_\(name) \(help)\n# TYPE parley_\(name) \(kind)\n"
        }
        for metric in scalarMetrics {
            begin(metric.name, metric.name.hasSuffix("_total") ? "counter" : "gauge", metric.help)
            text += "parley_\(metric.name) \(metric.value)\n"
        }
        begin("service_items", "gauge", "Rooms, locks, queues and so on, by service.")
        for service in node.state.services.sizes {
            text += "parley_service_items{service=\"\(service.name)\"} \(service.count)\n"
        }
        begin("service_bytes", "gauge", "An estimate of each service's part of the state.")
        for service in node.state.services.sizes {
            text += "parley_service_bytes{service=\"\(service.name)\"} \(service.bytes)\n"
        }
        text += poolMetrics
        begin("refusals_total", "counter", "Requests and operations that each limit has refused.")
        text += refusals.samples
        checkSources(loop.now)
        let sources = sourceMonitor.samples
        begin("source_skipped_total", "counter", "Events that got no job of their own, by source.")
        text += sources.skipped
        begin("source_skipping", "gauge", "1 if a source has had gaps in the last minute, and why.")
        text += sources.skipping
        begin(
            "finding", "gauge", "1 for each of the node's findings, by name, severity and subject.")
        text += findingSamples
        let now = loop.now
        text += QueueMetrics.text { first in
            withNode { $0.answer(.queues(.list, first), at: now) }?.answer(of: Queues.self)
        }
        for (name, histogram, help) in histograms {
            begin(name, "histogram", help)
            text += histogram.text("parley_\(name)")
        }
        begin("rare_paths_total", "counter", "How often each rare path of the machines was taken.")
        let counters = total
        for mark in Mark.allCases {
            text += "parley_rare_paths_total{path=\"\(mark)\"} \(counters[mark])\n"
        }
        return text
    }

    private var diskFreeBytes: Int {
        var disk = statvfs()
        guard statvfs(settings.dataDirectory, &disk) == 0 else { return 0 }
        return Int(clamping: UInt64(disk.f_bavail) &* UInt64(disk.f_frsize))
    }

    /// The second number of `statm` is the resident memory in pages.
    private static var residentBytes: Int {
        let fields = ((try? readText("/proc/self/statm")) ?? "").split(separator: " ")
        return (fields.count > 1 ? Int(fields[1]) ?? 0 : 0) * sysconf(Int32(_SC_PAGESIZE))
    }
}

/// A histogram of durations.
struct Histogram {
    /// The upper bounds of the buckets, in microseconds.
    private static let bounds: [Int64] = [
        100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 1_000_000,
        5_000_000,
    ]
    private var buckets = [UInt64](repeating: 0, count: bounds.count)
    private(set) var count: UInt64 = 0
    /// In seconds.
    private(set) var sum = 0.0

    mutating func add(_ time: Interval) {
        count += 1
        sum += Double(time.nanoseconds) / 1e9
        for index in buckets.indices where time <= .microseconds(Self.bounds[index]) {
            buckets[index] += 1
            return
        }
    }

    mutating func add(_ other: Histogram) {
        count += other.count
        sum += other.sum
        for index in buckets.indices { buckets[index] += other.buckets[index] }
    }

    /// The histogram in the Prometheus text format.
    func text(_ name: String) -> String {
        var text = ""
        var cumulative: UInt64 = 0
        for (index, bound) in Self.bounds.enumerated() {
            cumulative += buckets[index]
            text += "\(name)_bucket{le=\"\(Double(bound) / 1e6)\"} \(cumulative)\n"
        }
        return text + "\(name)_bucket{le=\"+Inf\"} \(count)\n\(name)_sum \(sum)\n"
            + "\(name)_count \(count)\n"
    }
}
