/// A Redis server with the commands that `QueueCopy` uses, as the Redis documentation defines them.
package struct SimRedis: Sendable {
    /// The leftmost element of each list comes first.
    package var lists = SortedMap<TextKey, [[UInt8]]>()
    /// The members of the only set, which is stored under `setKey`.
    package var members: [TextKey] = []
    /// The only hash: the length, the first and the last element of lists.
    private var fingerprints = SortedMap<TextKey, [[UInt8]]>()
    /// How often the script has begun a list anew.
    private(set) var rebuilds = 0

    private static let setKey = TextKey("parley:queues")

    package init() {}

    /// Loses all data, like a server that restarts without persistence.
    mutating func flush() {
        lists.removeAll()
        members = []
        fingerprints.removeAll()
    }

    package mutating func answer(_ command: [[UInt8]]) -> RedisValue {
        func text(_ position: Int) -> String {
            position < command.count ? String(decoding: command[position], as: UTF8.self) : ""
        }
        let key = TextKey(text(1))
        let list = lists[key] ?? []
        switch (text(0), Int(text(2)), Int(text(3))) {
        case ("SMEMBERS", _, _) where lists.contains(key): return .error("WRONGTYPE not a set")
        case ("SMEMBERS", _, _) where key == Self.setKey:
            return .list(members.map { .text(Array($0.text.utf8)) })
        case ("LLEN", _, _): return .number(list.count)
        case ("LRANGE", let start?, let stop?):
            let lower = max(start < 0 ? list.count + start : start, 0)
            let upper = min(stop < 0 ? list.count + stop : stop, list.count - 1)
            return .list(lower <= upper ? list[lower...upper].map { .text($0) } : [])
        case ("EVAL", 3?, _) where text(3) == Self.setKey.text:
            let end = 10 + (Int(text(9)) ?? 0)
            return change(
                TextKey(text(5)), (6..<end).compactMap { Int(text($0)) }, pushing: command[end...])
        default: return .error("ERR unknown command or wrong arguments: \(text(0))")
        }
    }

    /// The effect of the only script. `RedisCopyTests` runs the script itself.
    private mutating func change(
        _ key: TextKey, _ numbers: [Int], pushing bodies: ArraySlice<[UInt8]>
    ) -> RedisValue {
        let trustsNames = numbers[0] == 1
        let length = numbers[1]
        let trimmed = numbers[2]
        var list = lists[key] ?? []
        let isTrusted = members.contains(key) && (trustsNames || !fingerprints.contains(key))
        guard list.isEmpty || isTrusted || fingerprints[key] == Self.fingerprint(list) else {
            forget(key)
            return .number(-1)
        }
        guard length < 0 || length == list.count else { return .number(-2) }
        if length < 0 {
            list = []
            if !bodies.isEmpty { rebuilds += 1 }
        }
        for position in numbers.dropFirst(4).sorted(by: >) {
            guard position < list.count else { return .error("ERR index out of range") }
            list.remove(at: position)
        }
        list = bodies.reversed() + list.dropLast(trimmed)
        forget(key)
        lists[key] = list.isEmpty ? nil : list
        if !list.isEmpty {
            members.append(key)
            fingerprints[key] = Self.fingerprint(list)
        }
        return .number(list.count)
    }

    private mutating func forget(_ key: TextKey) {
        members.removeAll { $0 == key }
        fingerprints[key] = nil
    }

    private static func fingerprint(_ list: [[UInt8]]) -> [[UInt8]] {
        [Array("\(list.count)".utf8), list.first ?? [], list.last ?? []]
    }
}
