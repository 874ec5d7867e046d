import LiveCodecs
import Protocols

/// The cache over HTTP, below `/cache/{key}`. The entity tag is the version.
///
/// ```
/// POST /cache/page?ttl=60  {"data": "hello"}   200 ETag: "17" {"status": "data updated", ...}
/// GET  /cache/page                             200 ETag: "17" {"data": "hello", ...}
/// ```
///
/// A value named `invalidate` cannot be incremented, because the legacy route has that path.
///
/// A read of many keys counts once toward the rate limits. The metrics of hits and misses count a
/// bulk of reads once, include the reads of registers, and leave out stale reads.
public enum CacheEdge: ServiceEdge {
    public static var service: UInt8 { Cache.number }
    public static var name: String { "cache" }

    public static let routes = valueRoutes + manyRoutes

    private static let valueRoutes = [
        HTTPRoute(
            "cache.get", .get, "/cache/{key}", "Read a value", query: [isLoad] + KeyFields.ofValue,
            headers: CommonFields.readConditions,
            responses: [
                .ok(
                    "the value. Bytes come as they are, unless `Accept` names JSON",
                    CacheShapes.value,
                    headers: CommonFields.entityTag + CommonFields.age + lifetimeHeader
                ).with(bytesType, .bytes),
                CommonFields.notModified, noValue, CommonFields.conditionFailed,
            ], isShareable: true
        ) { ServiceMessage(Cache.self, $0.key, query: $0[isLoad] ? CacheQuery.load : .value) },
        HTTPRoute(
            "cache.set", .post, "/cache/{key}", "Write a value", query: writeFields,
            headers: CommonFields.writeConditions,
            body: .object([data, encoding], example: #"{"data": "any JSON value"}"#),
            echoes: [CacheShapes.value.schema], responses: writeResponses, isShareable: true
        ) { request throws(HTTPProblem) in
            guard request[encoding] != nil else { return write(request[data], [], request) }
            return write(try bytes(inBase64: request[data]), .binary, request)
        },
        HTTPRoute(
            "cache.set_bytes", .put, "/cache/{key}", "Write a value of bytes", query: writeFields,
            headers: CommonFields.writeConditions, body: .raw(bytesType), responses: writeResponses
        ) { write($0.data, .binary, $0) },
        HTTPRoute(
            "cache.touch", .patch, "/cache/{key}", "Change the lifetime of a value",
            query: [lifetime],
            responses: [
                .ok("it is changed", CacheShapes.touched, headers: CommonFields.entityTag), noValue,
            ], isShareable: true
        ) { .cache($0.key, .touch(life: $0[lifetime])) },
        HTTPRoute(
            "cache.delete", .delete, "/cache/{key}", "Delete a value",
            headers: CommonFields.writeConditions,
            responses: [
                .ok("there is no value now", CacheShapes.deleted),
                HTTPResponseSpec(404, "there was none"), CommonFields.conditionFailed,
            ], isShareable: true
        ) { .cache($0.key, .remove(ifVersion: $0[CommonFields.ifMatch])) },
        HTTPRoute(
            "cache.invalidate", .post, "/cache/invalidate/{key}",
            "For clients of older systems: no copy is ever out of date here, so nothing is dropped",
            body: .ignored,
            responses: [.ok("the copy is current", CacheShapes.invalidated)]
        ) { ServiceMessage(Cache.self, $0.key, query: CacheQuery.invalidation) },
        HTTPRoute(
            "cache.increment", .post, "/cache/{key}/increment",
            "Add to an integer; a missing value counts as 0",
            query: [amount, firstLifetime, mustExist],
            responses: [
                .ok("the new value", CacheShapes.sum, headers: CommonFields.entityTag),
                HTTPResponseSpec(409, "the value is not an integer, or the sum would overflow"),
                HTTPResponseSpec(412, "there is no value, despite `if_exists`"),
            ], isShareable: true
        ) {
            .cache(
                $0.key,
                .increment(by: $0[amount], life: $0[firstLifetime], mustExist: $0[mustExist]))
        },
    ]

    private static let manyRoutes = [
        HTTPRoute(
            "cache.get_many", .post, "/cache", "Read many values at one instant",
            body: .object([keys], example: #"{"keys": ["a", "b"]}"#),
            responses: [
                .ok(
                    "the values. If `Accept` names only bytes: this object, a newline, and then all values of bytes",
                    CacheShapes.values
                ).with(bytesType, .bytes)
            ], retry: .unchanged
        ) { .cached(keys: $0[keys]) },
        HTTPRoute(
            "cache.list", .get, "/cache", "List the keys, without their values",
            query: KeyFields.ofList,
            responses: [.ok("one page", CacheShapes.page), KeyFields.tooManyKeys]
        ) { request throws(HTTPProblem) in
            let query = CacheQuery.list(try KeyFields.listing(request))
            return ServiceMessage(Cache.self, request[KeyFields.prefix] ?? "", query: query)
        },
        HTTPRoute(
            "cache.delete_prefix", .delete, "/cache", "Delete all values with a prefix, at once",
            query: [prefix], responses: [.ok("they are deleted", CacheShapes.prefixDeleted)]
        ) { .cache($0[prefix], .removePrefix) },
    ]

    // MARK: Fields

    private static let bytesType = "application/octet-stream"
    private static let data = Field(
        required: "data", .json.null(means: Array("null".utf8)),
        "The value.")
    private static let encoding = Field(
        "encoding", .choice("base64"),
        "Stores the bytes that `data` encodes, as in a batch or bulk.")
    private static let lifetimes = FieldType.seconds(Cache.minLifetime...Cache.maxLifetime)
    private static let lifetime = Field(
        "ttl", lifetimes, "Seconds until the value expires. Without it, the value stays."
    ).overridesEcho()
    private static let firstLifetime = Field(
        "ttl", lifetimes, "Seconds until the value expires, unless it already has a lifetime.")
    private static let keepsLifetime = Field(
        "keep_ttl", .boolean, default: false,
        "A value that has a lifetime keeps it. Otherwise `ttl` applies.")
    private static let isEvictable = Field(
        "evictable", .boolean, default: false,
        "The value is only a copy, which the cluster drops when it needs the room.")
    private static let mustExist = Field(
        "if_exists", .boolean, default: false, "Succeeds only if there is a value.")
    private static let isLoad = Field(
        "load", .boolean, default: false,
        "You will compute a missing value, so a 404 has the `miss_version` with which to store it.")
    private static let missVersion = Field(
        "miss_version", .unsigned,
        "From a read with `load`. If the key may have changed since that read, the status is 412."
    ).excludes(CommonFields.ifMatch)
    private static let amount = Field(
        "by", .integer(Int.min...Int.max), default: 1, "The amount, which may be negative.")
    private static let keys = Field(
        required: "keys", .list(of: .reference, 1...Cache.maxKeysPerRead), "The keys to read.")
    private static let prefix = Field(
        required: "prefix", .reference, "The beginning of the keys. It must not be empty.")
    private static let writeFields: [AnyField] = [
        lifetime, keepsLifetime, isEvictable, mustExist, missVersion,
    ]

    private static let lifetimeHeader: Schema.Properties = [
        "Parley-TTL": .number("For bytes: seconds until the value expires, if it does.")
    ]
    private static let noValue = HTTPResponseSpec(404, "there is no value")
    private static let writeResponses = [
        .ok("it is written", CacheShapes.written, headers: CommonFields.entityTag),
        CommonFields.conditionFailed,
    ]

    private static func write(
        _ value: [UInt8], _ kind: CacheOptions, _ request: RouteRequest
    ) -> ServiceMessage {
        var options = kind
        if request[isEvictable] { options.insert(.evictable) }
        if request[keepsLifetime] { options.insert(.keepsLifetime) }
        if request[mustExist] { options.insert(.mustExist) }
        let life = request[lifetime]
        let command: CacheCommand =
            if let version = request[missVersion] {
                .fill(value, missVersion: version, life: life, options: options)
            } else {
                .put(value, ifVersion: request[CommonFields.ifMatch], life: life, options: options)
            }
        return .cache(request.key, command)
    }

    private static func bytes(inBase64 json: [UInt8]) throws(HTTPProblem) -> [UInt8] {
        // The decoder alone would skip padding in the middle, and drop a lone last character.
        guard json.first == UInt8(ascii: "\""),
            case let text = Array(JSONScanner.string(json[...]).utf8),
            let bytes = Base64.decode(text),
            text.count - text.suffix(2).count(where: { $0 == UInt8(ascii: "=") })
                == (bytes.count * 4 + 2) / 3
        else { throw .invalid("data", "With encoding, data must be a string in Base64.") }
        return bytes
    }

    /// True if a client that reads bytes wants them in JSON, as one that is generated does. That is
    /// the default for many values, but not for one.
    static func prefersJSON(_ request: HTTPRequest) -> Bool {
        let types = request.fields.contains("accept") ? request.fields.tokens(of: "accept") : []
        return types.contains { $0.hasPrefix("application/json") }
            || request.method == .post && !types.contains { $0.hasPrefix(bytesType) }
    }

    // MARK: Responses

    private static func absent(_ key: String) -> HTTPProblem {
        HTTPProblem(.notFound, "No such key", "\(key) has no value.")
    }

    /// The value, the result of a change, or 412 with the current version.
    public static func response(
        _ answer: ServiceMessage, in context: ResponseContext
    ) -> HTTPResponse {
        let key = answer.key
        let decoded = answer.answer(of: Cache.self)
        switch decoded {
        case .value(let value, let now)?
        where value.options.contains(.binary) && !context.needsJSON:
            return response(bytesOf: value, at: now)
        case .value(let value, let now)?:
            return CacheShapes.value.response(((key, value, now, false), context.isLocalRead))
                .tagged(value.version)
        case .values(let values, let now)?: return response(values, at: now, in: context)
        case .absent?: return absent(key).response
        case .missed(let version)?: return absent(key).response(with: CacheShapes.miss, version)
        case .outdated?:
            let detail = "\(key) may have changed since it was read, so the value is not stored."
            return HTTPProblem(HTTPStatus(412), "Outdated value", detail).response
        case .written(let version)?:
            let command = context.request.command(to: Cache.self)
            let data = command?.options.contains(.binary) == true ? nil : command?.bytes
            return CacheShapes.written.response((key, data.map { RawJSON($0) }, version))
                .tagged(version)
        case .touched(let version)?:
            return CacheShapes.touched.response((key, version)).tagged(version)
        case .removed?: return CacheShapes.deleted.response(key)
        case .prefixRemoved?: return CacheShapes.prefixDeleted.response(key)
        case .changed(let version)?:
            let now = version == 0 ? "has no value" : "has version \(version)"
            return HTTPProblem(HTTPStatus(412), "Another version", "\(key) \(now).").response
                .tagged(version)
        case .current?: return CacheShapes.invalidated.response(key)
        case .list(let keys, let next, let time)?:
            let isFirst =
                if case .list(let listing)? = query(context.request) { listing.after.isEmpty } else
                { false }
            return CacheShapes.page.response(
                (keys.map { ($0, time) }, next, isFirst ? decoded?.index : nil))
        case .sweeping?: return HTTPProblem(.unavailable).response
        case .tooManyKeys?: return KeyFields.tooManyKeysProblem.response
        case .incremented(let sum, let version, let lifetime)?:
            return CacheShapes.sum.response((key, sum, version, lifetime)).tagged(version)
        case .notInteger?:
            return HTTPProblem(.conflict, "Not an integer", "\(key) is not a 64-bit integer.")
                .response
        case .overflow?:
            return HTTPProblem(.conflict, "Overflow", "The sum would not fit in 64 bits.").response
        case .evicted?, nil: return HTTPProblem(.outcomeUnknown).response
        }
    }

    private static let bytesFields: HTTPFields = [
        "Content-Type": bytesType, "Cache-Control": "no-store", "X-Content-Type-Options": "nosniff",
    ]

    private static func response(bytesOf value: CachedValue, at now: ClusterTime) -> HTTPResponse {
        var response = HTTPResponse(.ok, fields: bytesFields, body: value.bytes)
        if let lifetime = CacheShapes.lifetime(of: value, at: now) {
            response.fields.append("Parley-TTL", secondsText(lifetime))
        }
        return response.tagged(value.version)
    }

    private static func response(
        _ values: [CachedValue?], at now: ClusterTime, in context: ResponseContext
    ) -> HTTPResponse {
        guard case .values(let keys)? = query(context.request) else {
            return HTTPProblem(.outcomeUnknown).response
        }
        let items: [CacheShapes.Item] = zip(keys, values).compactMap { key, value in
            value.map { (key, $0, now, !context.needsJSON) }
        }
        var body = CacheShapes.values.json((items, Array(keys.dropFirst(values.count))))
        if context.needsJSON { return HTTPResponse(.ok, fields: .json, body: body) }
        // A value from an earlier release may have line ends as white space.
        if body.contains(0x0A) { body = JSONScanner(body).compact(body.indices) }
        let binary = items.filter { $0.value.options.contains(.binary) }
        body.reserveCapacity(binary.reduce(body.count + 1) { $0 + $1.value.bytes.count })
        body.append(0x0A)
        for item in binary { body.append(bytes: item.value.bytes) }
        return HTTPResponse(.ok, fields: bytesFields, body: body)
    }

    static func query(_ message: ServiceMessage) -> CacheQuery? {
        message.isQuery ? try? CacheQuery(decoding: message.body) : nil
    }
}
