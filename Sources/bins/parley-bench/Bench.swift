import Console
import Glibc

let bench = Program(
    "parley-bench",
    """
    Usage: parley-bench <command> [options]

    Commands:
      chat      load over WebSocket against any nodes; checks loss, doubles and order
      check     chat and all services, while you do what you like to the nodes: does anybody notice?
      http      locks, queues and cache over HTTP; etcd and Redis for comparison
      nats      messages of NATS JetStream, to compare chat with
      idle      idle connections to one node: memory, and whether it stays responsive
      echo      a WebSocket echo server on the node's own server code
      micro     codecs and machines, in nanoseconds
      disk      a script against a data directory, and what is seen
      state     the longest wait while the state grows to 1 GB
      storage   batches made durable a second

    parley-bench <command> --help says more; parley-bench --version names the commit that
    it was built from.
    """,
    [
        .init("chat", ChatOptions.usage) { ChatLoad.run(try ChatOptions(&$0)) },
        .init("check", CheckRun.usage, run: CheckRun.run),
        .init("http", HTTPOptions.usage) { HTTPLoad.run(try HTTPOptions(&$0)) },
        .init("nats", NATSOptions.usage) { NATSLoad.run(try NATSOptions(&$0)) },
        .init("idle", IdleOptions.usage) { IdleLoad.run(try IdleOptions(&$0)) },
        .init("echo", EchoServer.usage, run: EchoServer.run),
        .init("micro", Micro.usage, run: Micro.run),
        .init("disk", DiskRun.usage, run: DiskRun.run),
        .init("state", StateOptions.usage) { StateLoad.run(try StateOptions(&$0)) },
        .init("storage", StorageBench.usage, run: StorageBench.run),
    ])

/// A number with a few decimals, without Foundation.
func fixed(_ value: Double, _ decimals: Int = 2) -> String {
    guard value.isFinite else { return "0" }
    var scale = 1.0
    for _ in 0..<decimals { scale *= 10 }
    let total = Int64((value.magnitude * scale).rounded())
    let whole = "\(value < 0 ? "-" : "")\(total / Int64(scale))"
    guard decimals > 0 else { return whole }
    let rest = String(total % Int64(scale))
    return whole + "." + String(repeating: "0", count: decimals - rest.count) + rest
}

extension JSONLiteral {
    /// A number with a fixed count of decimals.
    init(_ value: Double, decimals: Int = 2) { self.init(fixed(value, decimals)) }
}

/// A time in milliseconds, without the unit.
func milliseconds(_ nanoseconds: Int64, _ decimals: Int = 2) -> String {
    fixed(Double(nanoseconds) / 1e6, decimals)
}

/// The text at the right end of a column.
func column(_ text: String, _ width: Int) -> String {
    String(repeating: " ", count: max(0, width - text.count)) + text
}

/// The processor time that this program has taken so far.
func processorSeconds() -> Double {
    var usage = rusage()
    getrusage(RUSAGE_SELF.rawValue, &usage)
    func seconds(_ time: timeval) -> Double { Double(time.tv_sec) + Double(time.tv_usec) / 1e6 }
    return seconds(usage.ru_utime) + seconds(usage.ru_stime)
}
