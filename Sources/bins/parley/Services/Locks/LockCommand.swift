import LiveCodecs
import ProgramKit
import Protocols

/// `parley lock`: runs a command under a lock, lists the locks, or releases one.
enum LockCommand {
    static let usage = """
        usage: parley lock run NAME [options] [--] COMMAND [ARGUMENT ...]
               parley lock list [options]
               parley lock release NAME [options]

        run      acquire the lock, run the command and release the lock. The lease is renewed while
                 the command runs. If it cannot be renewed in time, or if parley is killed, the
                 command and all its descendants are stopped. If the command exits by itself, its
                 background processes keep running without the lock. The command receives the
                 lock's fencing token in PARLEY_FENCE.
        list     list the locks and their owners
        release  take the lock from its holder, for example to end --keep early. A holder that is
                 still at work finds out at its next renewal. A shared lock loses one holder.

          --ttl TIME       the lease: how long the lock is held without renewal (default 30s)
          --wait TIME      how long to wait for the lock (default: do not wait)
          --keep TIME      how long to keep the lock after the command exits (default: release it), so
                           that a job scheduled on many hosts runs once, even if their clocks differ
          --owner NAME     the owner's name, shown in the list and used to detect deadlocks
                           (default: the host name, the process ID and a random number)
          --shared         acquire a shared lock instead of an exclusive one

        \(NodeClient.usage)
        run exits with the command's exit code, or: 1 the lock is held by someone else; 3 no node
        could handle the request; 75 the lock was lost; 127 the command cannot be started.
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        switch arguments.next() {
        case "run": return try lockAndRun(&arguments)
        case "list": return try list(&arguments)
        case "release": return try release(&arguments)
        case let option? where option.hasPrefix("-"): throw UsageError.unknown(option)
        case let other:
            throw UsageError("lock expects run, list or release, got \(other ?? "nothing")")
        }
    }

    private static func lockAndRun(_ arguments: inout Arguments) throws -> Int32 {
        var name: String?
        var lease = Interval.seconds(30)
        var wait = Interval.zero
        var keep = Interval.zero
        var owner = ""
        var query = ""
        var command: [String] = []
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch argument {
            case "--": command = arguments.takeRemaining()
            case "--ttl": lease = try arguments.duration(of: argument, upTo: Locks.maxLease)
            case "--wait": wait = try arguments.duration(of: argument, upTo: Locks.maxWait)
            case "--keep": keep = try arguments.duration(of: argument, upTo: Locks.maxLease)
            case "--owner": owner = try arguments.value(of: argument)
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
            nodes, path: "/lock/\(pathSegment(name))", owner: owner.isEmpty ? nil : owner,
            lease: lease, keep: keep, command: command)
        return try run.run(query: query, maxWait: wait)
    }

    private static func release(_ arguments: inout Arguments) throws -> Int32 {
        try CommandLine.requireUTF8()
        var name: String?
        let nodes = try NodeClient(&arguments) { argument, _ throws(UsageError) in
            guard name == nil, !argument.hasPrefix("-") else { return false }
            name = argument
            return true
        }
        guard let name else { throw UsageError("the lock name is missing") }
        try RequestFields.checkName(name)
        let path = "/lock/\(pathSegment(name))"
        let state = try nodes.request("GET", path)
        guard state.status == .ok else { return state.reportFailure() }
        // No grant has the fence 0, so the node then says that nobody holds the lock.
        let fence = UInt64(JSONObject(state.body).cell("fence")) ?? 0
        let response = try nodes.request("DELETE", "\(path)?token=\(fence)")
        guard response.status == .ok else { return response.reportFailure() }
        if nodes.isJSON { Output.line(String(decoding: response.body, as: UTF8.self)) }
        return 0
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
