/// A Redis server with the commands that `QueueCopy` uses, as the Redis documentation defines them.
struct SimRedis: Sendable {
    /// The leftmost element of each list comes first.
    var lists = SortedMap<TextKey, [[UInt8]]>()
    /// The members of the only set, which is stored under `setKey`.
    private(set) var members: [TextKey] = []
    /// How many lists were moved to a backup name.
    private(set) var renamedCount = 0
    /// The commands since `MULTI`. Nil outside a transaction.
    private var transaction: [[[UInt8]]]?

    static let setKey = TextKey("parley:queues")
    private static let ok = RedisValue.text(Array("OK".utf8))

    /// Discards the open transaction, as Redis does when a connection closes.
    mutating func disconnect() { transaction = nil }

    /// Loses all data, like a server that restarts without persistence.
    mutating func flush() {
        lists.removeAll()
        members = []
    }

    mutating func answer(_ command: [[UInt8]]) -> RedisValue {
        switch (String(decoding: command[0], as: UTF8.self), transaction) {
        case ("MULTI", nil):
            transaction = []
            return Self.ok
        case ("EXEC", let commands?):
            transaction = nil
            return .list(commands.map { execute($0) })
        case (_, .some):
            transaction?.append(command)
            return .text(Array("QUEUED".utf8))
        case (_, nil): return execute(command)
        }
    }

    private mutating func execute(_ command: [[UInt8]]) -> RedisValue {
        func text(_ position: Int) -> String {
            position < command.count ? String(decoding: command[position], as: UTF8.self) : ""
        }
        let key = TextKey(text(1))
        switch text(0) {
        case "SMEMBERS" where lists.contains(key): return .error("WRONGTYPE not a set")
        case "SMEMBERS" where key == Self.setKey:
            return .list(members.map { .text(Array($0.text.utf8)) })
        case "SADD" where key == Self.setKey:
            if !members.contains(TextKey(text(2))) { members.append(TextKey(text(2))) }
        case "SREM" where key == Self.setKey: members.removeAll { $0 == TextKey(text(2)) }
        // The effect of the only script. `RedisCopyTests` runs the script itself.
        case "EVAL" where text(2) == "2" && text(3) == Self.setKey.text:
            let name = TextKey(text(4))
            rename(Self.setKey)
            if !members.contains(name) {
                members.append(name)
                rename(name)
            }
            lists[name] = nil
        case "DEL": lists[key] = nil
        default:
            var list = lists[key] ?? []
            defer { lists[key] = list.isEmpty ? nil : list }
            return Self.execute(text(0), command, Int(text(2)), Int(text(3)), on: &list)
        }
        return .number(1)
    }

    /// Executes a list command. `first` and `second` are its arguments after the key, as numbers.
    private static func execute(
        _ verb: String, _ command: [[UInt8]], _ first: Int?, _ second: Int?,
        on list: inout [[UInt8]]
    ) -> RedisValue {
        let count = list.count
        func slice(_ start: Int, _ stop: Int) -> [[UInt8]] {
            let lower = max(start < 0 ? count + start : start, 0)
            let upper = min(stop < 0 ? count + stop : stop, count - 1)
            return lower <= upper ? Array(list[lower...upper]) : []
        }
        switch (verb, first, second) {
        case ("LLEN", _, _): return .number(count)
        case ("LPUSH", _, _) where command.count > 2: list = command[2...].reversed() + list
        case ("LSET", let position?, _):
            guard list.indices.contains(position) else { return .error("ERR index out of range") }
            list[position] = command[3]
        case ("LREM", 0?, _): list.removeAll { $0 == command[3] }
        case ("LTRIM", let start?, let stop?): list = slice(start, stop)
        case ("LRANGE", let start?, let stop?): return .list(slice(start, stop).map { .text($0) })
        default: return .error("ERR unknown command or wrong arguments: \(verb)")
        }
        return ok
    }

    /// Moves another program's list out of the way. Its contents are not needed again.
    private mutating func rename(_ key: TextKey) {
        if lists.contains(key) { renamedCount += 1 }
        lists[key] = nil
    }
}
