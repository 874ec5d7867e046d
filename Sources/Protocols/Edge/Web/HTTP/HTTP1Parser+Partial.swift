/// Access to a request that is not complete yet.
extension HTTP1Parser {
    /// A body up to this size is cheaper to buffer than to check its head separately.
    private static let shortBodyBytes = 4 << 10

    /// True when the head is complete, and the body is incomplete and long or of unknown length.
    var isInLongBody: Bool {
        guard case .fixedBody(let remaining) = phase else { return isInBody }
        return draft.body.count + remaining > Self.shortBodyBytes
    }

    /// The request being parsed, without its body.
    ///
    /// A head may be rejected before its `Origin` is parsed, for example because an earlier line is
    /// too long. A browser hides a response without CORS headers from the page, so the unparsed
    /// bytes are also searched for the fields that determine those headers.
    var partialHead: HTTPRequest {
        var head = draft
        head.body = []
        guard !isInBody else { return head }
        let lines = buffer[start...].split(separator: 0x0A).prefix { $0.count > 1 }
        if head.target.isEmpty, let words = lines.first?.prefix(64).split(separator: 0x20),
            words.count > 1
        {
            head.target = String(decoding: words[1], as: UTF8.self)
        }
        for line in lines {
            guard let (name, value) = try? parseField(line.startIndex..<line.endIndex - 1),
                ["origin", "host"].contains(HTTPFields.lowercased(buffer[name]))
            else { continue }
            head.fields.append(name: name, value: value, in: buffer)
        }
        if head.host.isEmpty { head.host = head.fields["host"] ?? "" }
        return head
    }
}
