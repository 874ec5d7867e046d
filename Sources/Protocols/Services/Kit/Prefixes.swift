// What the services share whose keys can be listed, watched or removed by prefix.

/// The keys that a command or query is about, and for which its caller needs permission.
public enum KeyReach: Equatable, Sendable {
    case key
    /// All keys that begin with the message's key.
    case prefix
    /// These keys, of which the first is the message's key.
    case keys([String])
}

/// A query for one page of the keys that begin with its own key, in order.
public struct KeyListing: Wire {
    /// The `next` of the previous page; empty for the first.
    public var after: String
    /// The client waits for a change, so a page is of no use unless it has all keys.
    public var isWatched: Bool
    /// No caller is charged for a stale read, so it gets a short page.
    public var isStale: Bool

    public init(after: String = "", isWatched: Bool = false, isStale: Bool = false) {
        self.isStale = isStale
        self.after = after
        self.isWatched = isWatched
    }

    package func start(prefix: String) -> TextKey { max(TextKey(prefix), TextKey(after)) }

    /// The maximum number of keys on the page.
    package func limit(prefix: String, _ limits: PageLimits) -> Int {
        prefix.isEmpty && !isWatched || isStale ? limits.keys : limits.keysOfPrefix
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: after, isWatched, isStale)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        after = try reader.read()
        isWatched = try reader.read()
        isStale = try reader.read()
    }
}

/// The part of `StateLimits` that bounds a `KeyListing`.
package struct PageLimits: Equatable, Sendable {
    package let keys: Int
    package let keysOfPrefix: Int
    package let valueBytes: Int

    package init(_ limits: StateLimits) {
        keys = limits.cacheKeysPerPage
        keysOfPrefix = limits.keysPerPrefixPage
        valueBytes = limits.valueBytesPerAnswer
    }
}

extension Sequence {
    /// The `index` for which a client waits: a digest of these keys and their versions, or 0 if
    /// there are none. It has 53 bits, to fit in a JSON number.
    @inlinable
    public func watchIndex(_ item: (Element) -> (key: String, version: UInt64)) -> UInt64 {
        var digest = Digest()
        var isEmpty = true
        for element in self {
            let (key, version) = item(element)
            digest.combine(key)
            digest.combine(version)
            isEmpty = false
        }
        return isEmpty ? 0 : Swift.max(digest.value >> 11, 1)
    }
}

extension TextKey {
    /// Compares bytes, unlike `String.hasPrefix`.
    public func begins(with prefix: String) -> Bool { text.utf8.starts(with: prefix.utf8) }

    /// The keys of the map with which this one begins, longest first. Each step shortens the bound
    /// for the next, so the time does not depend on the other keys.
    @inlinable
    public func prefixes<Value>(in map: OrderedMap<TextKey, Value>) -> [TextKey] {
        var found: [TextKey] = []
        var bound: TextKey? = self
        while let candidate = bound.flatMap(map.keyAtMost) {
            if begins(with: candidate.text) { found.append(candidate) }
            bound = longestPrefix(before: candidate)
        }
        return found
    }

    /// The longest prefix that is less than `other`, which must not be greater than this key.
    @usableFromInline
    func longestPrefix(before other: TextKey) -> TextKey? {
        var common = String.UnicodeScalarView()
        for (own, theirs) in zip(text.unicodeScalars, other.text.unicodeScalars) {
            guard own == theirs else { return TextKey(String(common)) }
            common.append(own)
        }
        return common.popLast().map { _ in TextKey(String(common)) }
    }
}
