import LiveCodecs
import Console
import Protocols

/// `parley lock`: runs a command under a lock, or lists the locks.
enum LockCommand {
    static let usage = """
        usage: parley lock run NAME [options] [--] COMMAND [ARGUMENT ...]
               parley lock list [options]

        run    acquire the lock, run the command and release the lock. The lease is renewed while
               the command runs. If the lock is lost, because no node can be reached before the
               lease expires, the command and all its descendants are stopped. If the command
               exits by itself, its background processes keep running without the lock. The
               command receives the lock's fencing token in PARLEY_FENCE.
        list   list the locks and their owners

          --ttl TIME       the lease: how long the lock is held without renewal (default 30s)
          --wait TIME      how long to wait for the lock (default: do not wait)
          --keep TIME      how long to keep the lock after the command exits (default: release it), so
                           that a job scheduled on many hosts runs once, even if their clocks differ
          --owner NAME     the owner's name, shown in the list and used to detect deadlocks
          --shared         acquire a shared lock instead of an exclusive one

        \(NodeClient.usage)
        run exits with the command's exit code, or: 1 the lock is held by someone else; 3 no node
        could handle the request; 75 the lock was lost; 127 the command cannot be started.
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        switch arguments.next() {
        case "run": return try lockAndRun(&arguments)
        case "list": return try list(&arguments)
        case let option? where option.hasPrefix("-"): throw UsageError.unknown(option)
        case let other: throw UsageError("lock expects run or list, got \(other ?? "nothing")")
        }
    }

    private static func lockAndRun(_ arguments: inout Arguments) throws -> Int32 {
        var name: String?
        var lease = Interval.seconds(30)
        var wait = Interval.zero
        var keep = Interval.zero
        var query = ""
        var command: [String] = []
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch argument {
            case "--": command = arguments.takeRemaining()
            case "--ttl": lease = try arguments.duration(of: argument, upTo: Locks.maxLease)
            case "--wait": wait = try arguments.duration(of: argument, upTo: Locks.maxWait)
            case "--keep": keep = try arguments.duration(of: argument, upTo: Locks.maxLease)
            case "--owner": query += "&owner=" + pathSegment(try arguments.value(of: argument))
            case "--shared": query += "&lock_type=shared"
            case _ where argument.hasPrefix("-"): return false
            case _ where name == nil: name = argument
            // Everything that follows belongs to the command, even if it looks like an option.
            default: command = [argument] + arguments.takeRemaining()
            }
            return true
        }
        try CommandLine.requireUTF8(exceptLast: command.count)
        guard let name else { throw UsageError("the lock name is missing") }
        try RequestFields.checkName(name)
        guard !command.isEmpty else { throw UsageError("the command is missing") }
        guard lease >= .seconds(1) else {
            throw UsageError("--ttl must be at least one second, not \(lease.text)")
        }
        var run = LockRunner(
            nodes, path: "/lock/\(pathSegment(name))", lease: lease, keep: keep,
            command: command)
        return try run.run(query: query, maxWait: wait)
    }

    private static func list(_ arguments: inout Arguments) throws -> Int32 {
        try CommandLine.requireUTF8()
        return try NodeClient(&arguments).list(
            "/locks", ["LOCK", "TYPE", "OWNERS", "WAITING"], of: "locks"
        ) {
            [
                $0.string("lock_name") ?? "", $0.string("type") ?? "",
                ($0.strings("owners") ?? []).joined(separator: ","),
                "\($0.int64("waiter_count") ?? 0)",
            ]
        }
    }
}
