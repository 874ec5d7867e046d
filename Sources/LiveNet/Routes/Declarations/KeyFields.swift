import LiveCodecs
import Protocols

/// How the cache and the registers are listed and watched.
enum KeyFields {
    static let prefix = Field(
        "prefix", .string.bytes(0...TextRules.maximumName),
        "Lists only the keys that begin with this, up to 10,000 per page instead of 100, unless the read is stale."
    )
    static let after = CommonFields.after(.string.bytes(0...TextRules.maximumName))
    private static let version = Field(
        "index", .unsigned, "Waits until the version differs from this one. 0 means absent."
    )
    .alias(of: CommonFields.index).excludes(CommonFields.consistency)
    private static let pageIndex = Field(
        "index", .unsigned, "Waits until the list's `index` differs from this one."
    )
    .alias(of: CommonFields.index).excludes(CommonFields.consistency)

    /// The query parameters of a read of one key, and of a list.
    static let ofValue: [AnyField] = [version, wait(for: version)]
    static let ofList: [AnyField] = [prefix, after, pageIndex, wait(for: pageIndex)]

    private static func wait(for index: AnyField) -> AnyField {
        Field("wait", .seconds(.zero...Watches.maxWait), default: 60, "Seconds to wait for that.")
            .alias(of: CommonFields.wait).ignored(without: index)
    }

    static func listing(_ request: RouteRequest) throws(HTTPProblem) -> KeyListing {
        let listing = KeyListing(
            after: request[after] ?? "", isWatched: request.has(pageIndex),
            isStale: request[CommonFields.consistency] == "stale")
        guard !listing.isWatched || listing.after.isEmpty else {
            throw .invalid("after", "Send after or index, not both. A watch has only one page.")
        }
        return listing
    }

    /// For clients. A watch adds its `index`.
    static func request(for listing: KeyListing, of prefix: String, at path: String) -> HTTPRequest
    {
        HTTPRequest(
            .get, path, query: ["prefix": prefix.unlessEmpty, "after": listing.after.unlessEmpty])
    }

    static let tooManyKeys = HTTPResponseSpec(409, "the prefix has too many keys to be watched")
    static let tooManyKeysProblem = HTTPProblem(
        .conflict, "Too many keys",
        "A watch covers at most 10,000 keys, and 2 MiB of registers. Watch a longer prefix.")
}

extension Shape {
    /// One page of a list whose keys can be watched.
    func watchablePage(_ name: StaticString, _ description: String)
        -> Shape<([Value], next: String?, index: UInt64?)>
    {
        .init {
            $0.list(name, of: self, description) { $0.0 }
            $0.member("next", .next) { $0.next }
            $0.optional("index", "If this is the only page: send it back to wait for a change.") {
                $0.index
            }
        }
    }
}
