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
        .load("chat", ChatLoad.self),
        .load("check", CheckRun.self),
        .load("http", HTTPLoad.self),
        .load("nats", NATSLoad.self),
        .load("idle", IdleLoad.self),
        .benchmark("echo", EchoServer.run),
        .benchmark("micro", Micro.run),
        .benchmark("disk", DiskRun.run),
        .load("state", StateLoad.self),
        .benchmark("storage", StorageBench.run),
    ])

/// The user and system CPU time that this process has used so far.
func processorSeconds() -> Double {
    var usage = rusage()
    getrusage(RUSAGE_SELF.rawValue, &usage)
    func seconds(_ time: timeval) -> Double { Double(time.tv_sec) + Double(time.tv_usec) / 1e6 }
    return seconds(usage.ru_utime) + seconds(usage.ru_stime)
}
