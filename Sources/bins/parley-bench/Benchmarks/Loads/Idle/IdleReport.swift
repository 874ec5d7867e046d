import ProgramKit

/// The results of `parley-bench idle`.
struct IdleReport {
    let options: IdleOptions
    /// Connections that closed unexpectedly.
    let lost: Int
    /// Connections that were pinged while they were held.
    let pinged: Int
    let openSeconds: Double
    /// Round-trip latency in nanoseconds, without and with the idle connections.
    let before: Histogram
    let during: Histogram
    let memoryBefore: ProcessMemory?
    let memory: ProcessMemory?

    /// Prints the table and the JSON line.
    func print() {
        let count = options.connections
        Output.line(
            """
            connections    \(count) in \(fixed(openSeconds, 1)) s, held for \(options.seconds) s, \
            \(lost) lost, \(pinged) pinged
            before         \(before.summary)
            with them      \(during.summary)
            """)
        var fields: JSONFields = [
            "ok": lost == 0, "connections": count, "lost": lost,
            "pinged": pinged, "open_s": JSONLiteral(openSeconds), "held_s": options.seconds,
            "before_ms": before.json(), "with_ms": during.json(),
        ]
        if let memoryBefore, let memory {
            func perConnection(_ part: KeyPath<ProcessMemory, Int>) -> Int {
                (memory[keyPath: part] - memoryBefore[keyPath: part]) / count
            }
            let anonymous = perConnection(\.anonymous)
            let rss = perConnection(\.resident)
            let slab = perConnection(\.slab)
            let tcp = perConnection(\.tcpBuffers)
            Output.line(
                """
                user space     \(anonymous) B per connection (anonymous), \(rss) B (RSS)
                kernel         \(slab) B per connection (slab), \(tcp) B (TCP buffers), both ends
                node           \(memory.resident >> 20) MiB resident, \(memory.descriptors) open files
                """)
            fields += [
                "user_anonymous_bytes": anonymous, "user_rss_bytes": rss,
                "kernel_slab_bytes": slab, "kernel_tcp_bytes": tcp,
            ]
        }
        printResult(of: "idle", fields)
    }
}
