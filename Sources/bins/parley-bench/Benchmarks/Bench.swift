import Glibc
import ProgramKit

// The table of parley-bench's commands with its usage text, and the process's CPU time.

package let bench = Program(
    "parley-bench",
    """
    Usage: parley-bench <command> [options]

    Commands:
      chat      chat load over WebSocket; checks for loss, duplicates and reordering
      check     check all services on real nodes while you inject faults
      history   check that a recorded history of calls is linearizable
      http      locks, queues and cache over HTTP
      redis     the same queues and reads on Redis, for comparison
      fan-out   chat load that only counts deliveries
      nats      the same load on NATS JetStream, for comparison
      idle      idle connections to one node: memory, and whether it stays responsive
      echo      a WebSocket echo server on the node's own server code
      steps     the longest step of a node, for each command and query in its worst state
      disk      run a script of storage operations on a data directory
      state     write latency while the state grows to 1 GB

    parley-bench <command> --help shows the options of a command.
    parley-bench --version shows the version and commit.
    """,
    [
        .load("chat", ChatLoad.self),
        .load("check", CheckRun.self),
        .benchmark("history", HistoryCheck.run),
        .load("http", HTTPLoad.self),
        .load("redis", RedisLoad.self),
        .load("fan-out", FanOutLoad<RoomClient>.self),
        .load("nats", FanOutLoad<NATSClient>.self),
        .load("idle", IdleLoad.self),
        .benchmark("echo", EchoServer.run),
        .benchmark("steps", StepsBench.run),
        .benchmark("disk", DiskRun.run),
        .load("state", StateLoad.self),
    ])

/// The user and system CPU time that this process has used so far.
func processorSeconds() -> Double {
    var usage = rusage()
    getrusage(RUSAGE_SELF.rawValue, &usage)
    func seconds(_ time: timeval) -> Double { Double(time.tv_sec) + Double(time.tv_usec) / 1e6 }
    return seconds(usage.ru_utime) + seconds(usage.ru_stime)
}
