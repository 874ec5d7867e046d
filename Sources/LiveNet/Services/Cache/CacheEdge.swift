import LiveCodecs
import Protocols

/// The cache over HTTP, below `/cache/{key}`. The entity tag is the version.
///
/// ```
/// POST /cache/page?ttl=60  {"data": "hello"}   200 ETag: "17" {"status": "data updated", ...}
/// GET  /cache/page                             200 ETag: "17" {"data": "hello", ...}
/// ```
public enum CacheEdge: ServiceEdge {
    public static var service: UInt8 { Cache.number }
    public static var name: String { "cache" }

    public static let routes = [
        HTTPRoute(
            "cache.get", .get, "/cache/{key}", "Read a value", query: [isLoad],
            headers: CommonFields.readConditions,
            responses: [
                .ok("the value", value, headers: CommonFields.entityTag + CommonFields.age),
                CommonFields.notModified, HTTPResponseSpec(404, "there is no value"),
                CommonFields.conditionFailed,
            ], isShareable: true
        ) { ServiceMessage(Cache.self, $0.key, query: $0[isLoad] ? CacheQuery.load : .value) },
        HTTPRoute(
            "cache.set", .post, "/cache/{key}", "Write a value", query: [lifetime, missVersion],
            headers: CommonFields.writeConditions,
            body: .object([data], example: #"{"data": "any JSON value"}"#),
            echoes: [value.schema],
            responses: [
                .ok("it is written", written, headers: CommonFields.entityTag),
                CommonFields.conditionFailed,
            ], isShareable: true
        ) {
            if let version = $0[missVersion] {
                return .cache($0.key, .fill($0[data], missVersion: version, life: $0[lifetime]))
            }
            return .cache(
                $0.key, .put($0[data], ifVersion: $0[CommonFields.ifMatch], life: $0[lifetime]))
        },
        HTTPRoute(
            "cache.delete", .delete, "/cache/{key}", "Delete a value",
            headers: CommonFields.writeConditions,
            responses: [
                .ok("there is no value now", deleted),
                HTTPResponseSpec(404, "there was none"), CommonFields.conditionFailed,
            ], isShareable: true
        ) { .cache($0.key, .remove(ifVersion: $0[CommonFields.ifMatch])) },
        HTTPRoute(
            "cache.invalidate", .post, "/cache/invalidate/{key}",
            "For clients of older systems: no copy is ever out of date here, so nothing is dropped",
            body: .ignored,
            responses: [.ok("the copy is current", invalidated)]
        ) { ServiceMessage(Cache.self, $0.key, query: CacheQuery.invalidation) },
        HTTPRoute(
            "cache.increment", .post, "/cache/{key}/increment",
            "Add to an integer; a missing value counts as 0", query: [amount, firstLifetime],
            responses: [
                .ok("the new value", sum, headers: CommonFields.entityTag),
                HTTPResponseSpec(409, "the value is not an integer, or the sum would overflow"),
            ], isShareable: true
        ) { .cache($0.key, .increment(by: $0[amount], life: $0[firstLifetime])) },
        HTTPRoute(
            "cache.list", .get, "/cache", "List the keys, without their values",
            query: [CommonFields.after],
            responses: [.ok("one page", page)]
        ) { ServiceMessage(Cache.self, $0[CommonFields.after] ?? "", query: CacheQuery.list) },
    ]

    private static let data = Field(
        required: "data", .json.null(means: Array("null".utf8)),
        "The value.")
    private static let lifetimes = FieldType.seconds(Cache.minLifetime...Cache.maxLifetime)
    private static let lifetime = Field(
        "ttl", lifetimes, "Seconds until the value expires. Without it, the value stays.")
    private static let firstLifetime = Field(
        "ttl", lifetimes, "Seconds until the value expires, unless it already has a lifetime.")
    private static let isLoad = Field(
        "load", .boolean, default: false,
        "You will compute a missing value, so a 404 has the `miss_version` with which to store it.")
    private static let missVersion = Field(
        "miss_version", .unsigned,
        "From a read with `load`. If the key may have changed since that read, the status is 412."
    ).excludes(CommonFields.ifMatch)
    private static let amount = Field(
        "by", .integer(Int.min...Int.max), default: 1, "The amount, which may be negative.")

    private static let key = Schema.string("The key of the value.")
    private static let expiry = Schema.number("Seconds until the value expires, if it does.")
    private static let value = Shape<(key: String, value: CachedValue, isLocalRead: Bool)> {
        $0.member("key", key) { $0.key }
        $0.member("data", "The value.") { RawJSON(stored: $0.value.bytes) }
        $0.member("source", "`cache (LRU)` if the node answered without asking another one.") {
            $0.isLocalRead ? "cache (LRU)" : "database (cached for future)"
        }
        $0.member("cache_state", "Always `S`, for clients of older systems.") { _ in "S" }
        $0.member("version", CommonFields.version) { $0.value.version }
    }
    static let miss = Shape<UInt64> {
        $0.member("miss_version", "For a read with `load`: send it with the computed value.") { $0 }
    }
    private static let written = Shape<(key: String, data: RawJSON?, version: UInt64)> {
        $0.status("data updated")
        $0.member("key", key) { $0.key }
        $0.member("new_data", "The value.") { $0.data }
        $0.member("cache_state", "Always `M`, for clients of older systems.") { _ in "M" }
        $0.member("version", CommonFields.version) { $0.version }
    }
    private static let sum = Shape<(key: String, sum: Int, version: UInt64, ttl: Interval?)> {
        $0.member("key", key) { $0.key }
        $0.member("data", "The sum.") { $0.sum }
        $0.member("version", CommonFields.version) { $0.version }
        $0.optional("ttl", expiry) { $0.ttl }
    }
    private static let page = Shape<(item: CachedKey, now: ClusterTime)> {
        $0.member("key", key) { $0.item.key }
        $0.member("version", CommonFields.version) { $0.item.version }
        $0.member("bytes", "The size of the value.") { $0.item.byteCount }
        $0.member("expires_in", expiry) { $0.item.end.map($0.now.until) }
    }.page("values", "The keys, in order.")
    private static let deleted = done("data deleted")
    private static let invalidated = done("cache invalidated")

    private static func done(_ status: String) -> Shape<String> {
        Shape {
            $0.status(status)
            $0.member("key", key) { $0 }
        }
    }

    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        switch message.command(to: Cache.self) {
        case .put(let value, let version, let lifetime)?:
            HTTPRequest(
                .post, "cache", message.key, query: ["ttl": lifetime.map(secondsText)],
                body: body(with: value)
            ).ifVersion(version)
        case .fill(let value, let version, let lifetime)?:
            HTTPRequest(
                .post, "cache", message.key,
                query: ["ttl": lifetime.map(secondsText), "miss_version": "\(version)"],
                body: body(with: value))
        case .remove(let version)?: HTTPRequest(.delete, "cache", message.key).ifVersion(version)
        case .increment(let amount, let lifetime)?:
            HTTPRequest(
                .post, "cache", message.key, "increment",
                query: ["by": "\(amount)", "ttl": lifetime.map(secondsText)])
        case nil where message.body == CacheQuery.list.encoded():
            HTTPRequest(.get, "cache", query: ["after": message.key.unlessEmpty])
        case nil where message.body == CacheQuery.load.encoded():
            HTTPRequest(.get, "cache", message.key, query: ["load": "true"])
        case nil: HTTPRequest(.get, "cache", message.key)
        }
    }

    private static func body(with value: [UInt8]) -> [UInt8] {
        Array("{\"data\":".utf8) + value + Array("}".utf8)
    }

    private static func absent(_ key: String) -> HTTPProblem {
        HTTPProblem(.notFound, "No such key", "\(key) has no value.")
    }

    /// The value, the result of a change, or 412 with the current version.
    public static func response(
        _ answer: ServiceMessage, in context: ResponseContext
    ) -> HTTPResponse {
        let key = answer.key
        switch answer.answer(of: Cache.self) {
        case .value(let value)?:
            return Self.value.response((key, value, context.isLocalRead)).tagged(value.version)
        case .absent?: return absent(key).response
        case .missed(let version)?: return absent(key).response(with: miss, version)
        case .outdated?:
            let detail = "\(key) may have changed since it was read, so the value is not stored."
            return HTTPProblem(HTTPStatus(412), "Outdated value", detail).response
        case .written(let version)?:
            let data = context.request.command(to: Cache.self)?.bytes.map { RawJSON($0) }
            return written.response((key, data, version)).tagged(version)
        case .removed?: return deleted.response(key)
        case .changed(let version)?:
            let now = version == 0 ? "has no value" : "has version \(version)"
            return HTTPProblem(HTTPStatus(412), "Another version", "\(key) \(now).").response
                .tagged(version)
        case .current?: return invalidated.response(key)
        case .list(let keys, let next, let time)?:
            return page.response((keys.map { ($0, time) }, next))
        case .incremented(let sum, let version, let lifetime)?:
            return Self.sum.response((key, sum, version, lifetime)).tagged(version)
        case .notInteger?:
            return HTTPProblem(.conflict, "Not an integer", "\(key) is not a 64-bit integer.")
                .response
        case .overflow?:
            return HTTPProblem(.conflict, "Overflow", "The sum would not fit in 64 bits.").response
        case nil: return HTTPProblem(.outcomeUnknown).response
        }
    }
}
