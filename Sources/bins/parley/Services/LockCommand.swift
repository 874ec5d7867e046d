import Console
import EdgeCodecs
import Protocols

/// `parley lock`: runs a command under a lock, or lists the locks.
enum LockCommand {
    static let usage = """
        usage: parley lock run NAME [options] [--] COMMAND [ARGUMENT ...]
               parley lock list [options]

        run    takes the lock, runs the command and gives the lock back. While the command runs the
               lock is renewed. If it is lost, because no node can be reached for the time of the
               lease, the command is stopped, with all that it has started. What a command leaves in
               the background when it ends by itself goes on without the lock. The command finds the
               lock's fence in PARLEY_FENCE.
        list   who holds which lock

          --ttl TIME       how long the lock is held without being renewed (30s)
          --wait TIME      how long to wait for the lock (not at all)
          --keep TIME      how long the lock stays taken after the command (not at all); a job that many
                           hosts start at the same time then runs once, even if their clocks differ
          --owner NAME     who takes it; shows in the list, and finds deadlocks
          --shared         others may hold it, too, if they share it

        \(NodeClient.usage)
        run: the exit code of the command; 1 somebody else has the lock; 3 no node could do it; 75 the lock was lost;
        127 the command cannot be started.
        """

    static func run(_ words: inout Arguments) throws -> Int32 {
        switch words.next() {
        case "run": return try lockAndRun(&words)
        case "list": return try list(&words)
        case let option? where option.hasPrefix("-"): throw UsageError.unknown(option)
        case let other: throw UsageError("lock takes run or list, not \(other ?? "nothing")")
        }
    }

    private static func lockAndRun(_ words: inout Arguments) throws -> Int32 {
        var name: String?
        var lease = Interval.seconds(30)
        var wait = Interval.zero
        var keep = Interval.zero
        var query = ""
        var command: [String] = []
        let nodes = try NodeClient(&words) { word, words throws(UsageError) in
            switch word {
            case "--": command = words.takeRest()
            case "--ttl": lease = try words.time(of: word)
            case "--wait": wait = try words.time(of: word, upTo: .seconds(3_600))
            case "--keep": keep = try words.time(of: word, upTo: .seconds(86_400))
            case "--owner": query += "&owner=" + pathSegment(try words.value(of: word))
            case "--shared": query += "&lock_type=shared"
            case _ where word.hasPrefix("-"): return false
            case _ where name == nil: name = try SystemText.checked(word)
            // Everything that follows belongs to the command, even if it looks like an option.
            default: command = [word] + words.takeRest()
            }
            return true
        }
        guard let name else { throw UsageError("the name of the lock is missing") }
        guard !command.isEmpty else { throw UsageError("the command is missing") }
        guard lease >= .seconds(1) else { throw UsageError("--ttl must be a second at least") }
        var run = LockRun(
            nodes, path: "/lock/\(pathSegment(name))", lease: lease, keep: keep,
            command: command)
        return try run.run(query: query, patience: wait)
    }

    private static func list(_ words: inout Arguments) throws -> Int32 {
        try NodeClient(&words).list("/locks", ["LOCK", "TYPE", "OWNERS", "WAITING"], of: "locks") {
            [
                $0.string("lock_name") ?? "", $0.string("type") ?? "",
                ($0.strings("owners") ?? []).joined(separator: ","),
                "\($0.int64("waiter_count") ?? 0)",
            ]
        }
    }
}
