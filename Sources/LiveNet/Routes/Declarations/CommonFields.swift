import LiveCodecs
import Protocols

/// The fields that the routes of several services share.
enum CommonFields {
    /// `OpenAPI` describes it once, and not as a parameter of each route.
    static let clusterVersion = Field("cluster_version", .integer(0...UInt32.max), "")

    // MARK: Reads

    static let consistency = Field(
        "consistency", .choice("linearizable", "stale"), default: "linearizable",
        "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be.")
    /// Every read can wait for a change. Only the routes whose responses have an `index` say so.
    static let index = Field("index", .unsigned, "").excludes(consistency)
    /// Every other field that asks to wait is an alias of this one.
    static let wait = Field("wait", .seconds(.zero...Watches.maxWait), default: 60, "").ignored(
        without: index)

    static let after = after(.string)

    static func after<Value>(_ type: FieldType<Value>) -> Field<Value?> {
        Field("after", type, "The `next` of the previous page.")
    }

    static func limit(_ maximum: Int, default count: Int) -> Field<Int> {
        Field("limit", .integer(1...maximum), default: count, "The maximum size of the page.")
    }

    // MARK: Leases

    static let shorten = Field(
        "shorten", .boolean, default: true,
        "With `false`, a lease that already ends later stays as it is.")

    // MARK: Conditions

    static let knownTags = Field(
        "If-None-Match", .string.example(#""3""#),
        "The ETags of the copies that you have. If one is current, the status is 304."
    ).list()
    static let requiredTags = Field(
        "If-Match",
        .string.example(#""3""#).map { tags, _ in UInt64(tags).map { "\"\($0)\"" } ?? tags },
        "A list of ETags. Unless one is current, the status is 412."
    ).list()
    static let readConditions: [AnyField] = [knownTags, requiredTags]

    /// Version 0 means that there is no value.
    static let ifMatch = Field(
        "If-Match",
        FieldType<UInt64>(.string, #"one version in quotes, such as "3""#) {
            raw throws(HTTPProblem) in
            let text = try raw.text().asName
            let digits = text.filter { $0 != "\"" }
            guard let version = UInt64(digits) else { throw raw.invalid("is not a version") }
            guard raw.isParameter || text == "\"\(digits)\"" && version > 0 else {
                throw raw.invalid("is not an ETag")
            }
            return version
        }.example(#""3""#),
        "Changes the value only if it has this ETag, which is its version in quotes.")
    static let ifNoneMatch = Field(
        "If-None-Match", .choice([UInt64(0)]) { _ in "*" }, "Succeeds only if there is no value."
    ).alias(of: ifMatch)
    static let writeConditions: [AnyField] = [ifMatch, ifNoneMatch]
    static let noConditions: [AnyField] = writeConditions.map {
        Field($0.name, .refused("This route has no conditions."), "")
    }

    static let notModified = HTTPResponseSpec(
        304, "`If-None-Match` has the current ETag", headers: entityTag)
    static let conditionFailed = HTTPResponseSpec(
        412, "the condition is not met", headers: entityTag)
    static let entityTag: Schema.Properties = ["ETag": .string("Identifies the current version.")]
    static let age: Schema.Properties = [
        "Age": .integer("For a stale read: how many seconds old the copy may be.")
    ]
    static let version = Schema.integer("Increases with every write of the value.")

    // MARK: Idempotency

    static let idempotencyKey = Field(
        "Idempotency-Key", key, "A repetition with the same key gets the first response again.")
    /// For the routes to which the libraries send no key.
    static let undocumentedKey = Field(idempotencyKey.name, key, "").alias(of: idempotencyKey)

    private static let key = FieldType.label.bytes(1...TextRules.maximumName).map {
        text, raw throws(HTTPProblem) in
        guard !Call.isNamed(by: text) else {
            if Call(key: text) != nil { return text }
            throw raw.invalid("names a call, but not as parley-call/SLOT/NUMBER/POSITION")
        }
        var text = text
        // Invalid UTF-8 was replaced by U+FFFD, which could make different keys collide.
        if text.withUTF8({ $0.contains(0xEF) }), text.unicodeScalars.contains("\u{FFFD}") {
            throw raw.invalid("is not UTF-8")
        }
        guard !IdempotencySlot.isMalformed(text) else {
            throw raw.invalid(
                "names a slot, but not as parley-slot/NAME/NUMBER with numbers from 1")
        }
        return text
    }
}
