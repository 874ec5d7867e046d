/// What the answer to a read of the cache or of registers says about the versions of keys.
package struct SeenVersions: Sendable {
    /// The keys that exist.
    package private(set) var present = OrderedMap<TextKey, UInt64>()
    /// The keys that a query has named, and that the answer has room for.
    private var named: [TextKey] = []
    /// The part of a prefix that one page of a list spans.
    private var page: (prefix: String, start: TextKey, end: TextKey?)?

    /// Nil if the answer shows no versions.
    package init?(_ answer: ServiceMessage, to query: ServiceMessage) {
        guard query.isQuery else { return nil }
        switch answer.answer(of: Registers.self) {
        case .value(let content)?: add(query.key, content.version)
        case .list(let registers, let next)?:
            addPage(registers.map { ($0.key, $0.content.version) }, of: query, before: next)
        case .some: return nil
        case nil:
            switch answer.answer(of: Cache.self) {
            case .value(let value, _)?: add(query.key, value.version)
            case .absent?, .missed?: add(query.key, 0)
            case .list(let keys, let next, _)?:
                addPage(keys.map { ($0.key, $0.version) }, of: query, before: next)
            case .values(let values, _)?:
                guard case .values(let keys)? = try? CacheQuery(decoding: query.body) else {
                    return nil
                }
                for (key, value) in zip(keys, values) { add(key, value?.version ?? 0) }
            default: return nil
            }
        }
    }

    /// 0 if the key is absent; nil if the answer says nothing about it.
    package func version(of key: TextKey) -> UInt64? {
        if let version = present[key] { return version }
        guard let page else { return named.contains(key) ? 0 : nil }
        let isSpanned = key >= page.start && page.end.map { key < $0 } ?? true
        return isSpanned && key.text.utf8.starts(with: page.prefix.utf8) ? 0 : nil
    }

    private mutating func add(_ key: String, _ version: UInt64) {
        named.append(TextKey(key))
        if version > 0 { present[TextKey(key)] = version }
    }

    private mutating func addPage(
        _ items: [(String, UInt64)], of query: ServiceMessage, before next: String?
    ) {
        page = (query.key, TextKey(query.keyListing?.after ?? ""), next.map { TextKey($0) })
        for (key, version) in items { present[TextKey(key)] = version }
    }
}

extension ServiceMessage {
    /// The page that this query asks for, if it lists a prefix of the cache or of registers.
    package var keyListing: KeyListing? {
        guard isQuery else { return nil }
        if service == Registers.number, case .list(let page)? = try? RegisterQuery(decoding: body) {
            return page
        }
        if service == Cache.number, case .list(let page)? = try? CacheQuery(decoding: body) {
            return page
        }
        return nil
    }

    /// What a client sends back to wait until this answer to a query changes.
    package var watchIndex: UInt64 {
        answer(of: Cache.self)?.index ?? answer(of: Registers.self)?.index ?? fingerprint
    }
}
