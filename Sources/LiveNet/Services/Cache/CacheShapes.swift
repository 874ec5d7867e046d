import LiveCodecs
import Protocols

/// The JSON objects in the responses of the cache.
enum CacheShapes {
    /// A value that was read at the time `now`. If it is bytes, they follow the JSON if `isAppended`.
    typealias Item = (key: String, value: CachedValue, now: ClusterTime, isAppended: Bool)

    private static let key = Schema.string("The key of the value.")
    private static let expiry = Schema.number("Seconds until the value expires, if it does.")
    private static let encoding = Schema.choice(["base64", "appended"])(
        "Present if the value is bytes. With `appended`, `data` is their length.")

    /// A client may send it back as a `ttl`, so it is never less than the shortest one.
    static func lifetime(of value: CachedValue, at now: ClusterTime) -> Interval? {
        value.end.map { max(now.until($0), Cache.minLifetime) }
    }

    private static let item = Shape<Item>(named: "CachedValue") {
        $0.member("key", key) { $0.key }
        $0.custom("data", .any("The value.")) { item, json in
            guard item.value.options.contains(.binary) else {
                return RawJSON(stored: item.value.bytes).appendJSON(to: &json)
            }
            if item.isAppended { return item.value.bytes.count.appendJSON(to: &json) }
            json.append(UInt8(ascii: "\""))
            Base64.append(item.value.bytes, to: &json)
            json.append(UInt8(ascii: "\""))
        }
        $0.member("version", CommonFields.version) { $0.value.version }
        $0.optional("ttl", expiry) { lifetime(of: $0.value, at: $0.now) }
        $0.optional("encoding", encoding) {
            $0.value.options.contains(.binary) ? $0.isAppended ? "appended" : "base64" : nil
        }
        $0.flag("evictable", "True if the value is only a copy.") {
            $0.value.options.contains(.evictable)
        }
    }
    static let value = Shape<(item: Item, isLocalRead: Bool)> {
        $0.include(item) { $0.item }
        $0.member("source", "`cache (LRU)` if the node answered without asking another one.") {
            $0.isLocalRead ? "cache (LRU)" : "database (cached for future)"
        }
        $0.member("cache_state", "Always `S`, for clients of older systems.") { _ in "S" }
    }
    static let values = Shape<(items: [Item], unread: [String])> {
        $0.list("values", of: item, "The values that exist, in the order of the request.") {
            $0.items
        }
        $0.member("unread", "The keys that did not fit in this response. Ask for them again.") {
            $0.unread
        }
    }
    static let miss = Shape<UInt64> {
        $0.member("miss_version", "For a read with `load`: send it with the computed value.") { $0 }
    }
    static let written = Shape<(key: String, data: RawJSON?, version: UInt64)> {
        $0.status("data updated")
        $0.member("key", key) { $0.key }
        $0.optional("new_data", "The value, unless it is bytes.") { $0.data }
        $0.member("cache_state", "Always `M`, for clients of older systems.") { _ in "M" }
        $0.member("version", CommonFields.version) { $0.version }
    }
    static let touched = Shape<(key: String, version: UInt64)> {
        $0.member("key", key) { $0.key }
        $0.member("version", CommonFields.version) { $0.version }
    }
    static let sum = Shape<(key: String, sum: Int, version: UInt64, ttl: Interval?)> {
        $0.member("key", key) { $0.key }
        $0.member("data", "The sum.") { $0.sum }
        $0.member("version", CommonFields.version) { $0.version }
        $0.optional("ttl", expiry) { $0.ttl }
    }
    static let page = Shape<(item: CachedKey, now: ClusterTime)> {
        $0.member("key", key) { $0.item.key }
        $0.member("version", CommonFields.version) { $0.item.version }
        $0.member("bytes", "The size of the value.") { $0.item.byteCount }
        $0.member("expires_in", expiry) { $0.item.end.map($0.now.until) }
    }.watchablePage("values", "The keys, in order.")
    static let deleted = done("data deleted")
    static let invalidated = done("cache invalidated")
    static let prefixDeleted = Shape<String> {
        $0.status("data deleted")
        $0.member("prefix", "The prefix that no value has now.") { $0 }
    }

    private static func done(_ status: String) -> Shape<String> {
        Shape {
            $0.status(status)
            $0.member("key", key) { $0 }
        }
    }
}
