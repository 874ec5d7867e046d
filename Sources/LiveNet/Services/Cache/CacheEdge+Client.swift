import LiveCodecs
import Protocols

/// Writes the requests that the routes of the cache read, for simulated clients and benchmarks.
extension CacheEdge {
    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        let key = message.key
        guard let command = message.command(to: Cache.self) else {
            return query(message).map { request(for: $0, key) }
        }
        let lifetime = command.life.map(secondsText)
        switch command {
        case .put(_, let version, _, _): return write(command, key, miss: nil).ifVersion(version)
        case .fill(_, let version, _, _): return write(command, key, miss: version)
        case .remove(let version): return HTTPRequest(.delete, "cache", key).ifVersion(version)
        case .increment(let amount, _, let mustExist):
            return HTTPRequest(
                .post, "cache", key, "increment",
                query: ["by": "\(amount)", "ttl": lifetime, "if_exists": mustExist ? "true" : nil])
        case .touch: return HTTPRequest(.patch, "cache", key, query: ["ttl": lifetime])
        case .removePrefix: return HTTPRequest(.delete, "cache", query: ["prefix": key])
        case .evict: return nil
        }
    }

    private static func request(for query: CacheQuery, _ key: String) -> HTTPRequest {
        switch query {
        case .value, .invalidation: HTTPRequest(.get, "cache", key)
        case .load: HTTPRequest(.get, "cache", key, query: ["load": "true"])
        case .list(let listing): KeyFields.request(for: listing, of: key, at: "cache")
        case .values(let keys):
            HTTPRequest(.post, "cache", body: JSONWriter.object { $0.field("keys", keys) })
        }
    }

    /// Bytes go in Base64, so that the request can also be part of a batch or bulk.
    private static func write(_ command: CacheCommand, _ key: String, miss: UInt64?) -> HTTPRequest
    {
        func flag(_ option: CacheOptions) -> String? {
            command.options.contains(option) ? "true" : nil
        }
        let value = command.bytes ?? []
        let data =
            command.options.contains(.binary)
            ? Array(#""\#(Base64.encode(value))","encoding":"base64""#.utf8) : value
        return HTTPRequest(
            .post, "cache", key,
            query: [
                "ttl": command.life.map(secondsText), "miss_version": miss.map { "\($0)" },
                "evictable": flag(.evictable), "keep_ttl": flag(.keepsLifetime),
                "if_exists": flag(.mustExist),
            ], body: Array("{\"data\":".utf8) + data + Array("}".utf8))
    }
}
