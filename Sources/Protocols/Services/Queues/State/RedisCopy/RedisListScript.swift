/// A change of one list in Redis, which is made only if the list is Parley's own.
///
/// Every write of `QueueCopy` is one call of this script, so no other client comes between the check
/// and the change. After a change, the script records the list's *fingerprint*: its length, and
/// hashes of its first and last element. A key without the recorded fingerprint was made or changed
/// by another program, and may hold that program's jobs. It is left alone as long as it exists.
///
/// Nodes of cluster version 28 record only the names of their lists. Such a list is taken over.
struct RedisListScript {
    /// The key of the set with the names of all copied queues.
    static let names = Array("parley:queues".utf8)
    /// The key of the hash with their fingerprints.
    static let fingerprints = Array("parley:queues:fingerprints".utf8)
    /// The reply if the key is another program's. Otherwise the reply is the list's new length, or
    /// -2 if `length` was wrong.
    static let foreignKey = -1

    let key: TextKey
    /// The length that the list must have; nil to start with an empty one.
    var length: Int?
    /// The indexes of the elements to remove, counted from the left.
    var removed: [Int] = []
    /// How many elements to remove on the right, after those.
    var trimmed = 0
    /// The elements to add on the left, oldest first.
    var pushed: [[UInt8]] = []

    /// The arguments of `EVAL`. With `trustsNames`, a recorded name outweighs a wrong fingerprint.
    func arguments(trustsNames: Bool) -> [[UInt8]] {
        let numbers = [trustsNames ? 1 : 0, length ?? -1, trimmed, removed.count] + removed
        return [Self.source, Array("3".utf8), Self.names, Self.fingerprints, Array(key.text.utf8)]
            + numbers.map { Array("\($0)".utf8) } + pushed
    }

    /// A script that fails keeps its earlier writes, so whatever can fail comes first: the types of
    /// the two own keys, and `SADD`, which Redis refuses if it is out of memory. No message can equal
    /// the tombstone, and `unpack` takes only a few thousand values.
    private static let source = Array(
        """
        local call, names, prints, key = redis.call, KEYS[1], KEYS[2], KEYS[3]
        local length, trimmed, removed = tonumber(ARGV[2]), tonumber(ARGV[3]), tonumber(ARGV[4])
        local function fingerprint()
          return call('LLEN', key) .. ':' .. redis.sha1hex(call('LINDEX', key, 0))
            .. ':' .. redis.sha1hex(call('LINDEX', key, -1))
        end
        local function forget(reply)
          call('SREM', names, key)
          call('HDEL', prints, key)
          return reply
        end
        local isNamed, recorded = call('SISMEMBER', names, key) == 1, call('HGET', prints, key)
        local isTrusted = isNamed and (ARGV[1] == '1' or not recorded)
        local kind = call('TYPE', key).ok
        if kind ~= 'none' and not (kind == 'list' and (isTrusted or recorded == fingerprint())) then
          return forget(-1)
        end
        if length >= 0 and length ~= call('LLEN', key) then return -2 end
        if #ARGV > 4 or length >= 0 then call('SADD', names, key) end
        if length < 0 then call('DEL', key) end
        for i = 5, 4 + removed do call('LSET', key, ARGV[i], '\\0gone') end
        if removed > 0 then call('LREM', key, 0, '\\0gone') end
        if trimmed > 0 then call('LTRIM', key, 0, -trimmed - 1) end
        for i = 5 + removed, #ARGV, 1000 do
          call('LPUSH', key, unpack(ARGV, i, math.min(i + 999, #ARGV)))
        end
        length = call('LLEN', key)
        if length == 0 then return forget(0) end
        call('HSET', prints, key, fingerprint())
        return length
        """.utf8)
}
