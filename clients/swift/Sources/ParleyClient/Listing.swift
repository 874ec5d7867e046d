extension Parley {
    /// A list that is fetched in pages while you iterate over it.
    public struct Listing<Element: Sendable>: AsyncSequence, Sendable {
        typealias Page = (elements: [Element], next: String?)

        /// Fetches the next page when it runs out of elements.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let fetch: @Sendable (String?) async throws -> Page
            var elements: ArraySlice<Element> = []
            var after: String?
            var hasMore = true

            public mutating func next() async throws -> Element? {
                while elements.isEmpty, hasMore {
                    let page = try await fetch(after)
                    elements = page.elements[...]
                    after = page.next
                    hasMore = page.next != nil
                }
                return elements.popFirst()
            }
        }

        /// Gets nil for the first page, and then the `next` of the previous one.
        let fetch: @Sendable (String?) async throws -> Page

        public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(fetch: fetch) }
    }
}

extension Parley.Answer {
    /// Decodes a page whose elements are in `field`.
    func page<Element>(_ field: String, _ decode: (JSON) -> Element?) throws
        -> Parley.Listing<Element>.Page
    {
        let json = try checked().json
        let elements: [Element] = try required(json[field].array).map { try required(decode($0)) }
        return (elements, json["next"].string)
    }
}

/// An element of a list whose object also has a `key`.
struct Keyed<Entry: Decodable>: Decodable {
    private enum CodingKeys: CodingKey {
        case key
    }

    let key: String
    let entry: Entry

    init(from decoder: any Decoder) throws {
        key = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .key)
        entry = try Entry(from: decoder)
    }
}
