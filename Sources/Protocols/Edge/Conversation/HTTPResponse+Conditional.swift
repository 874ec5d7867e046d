// Evaluates `If-Match` and `If-None-Match` against an entity tag.

extension HTTPResponse {
    /// The response to a read whose condition fails; nil if the read goes ahead (RFC 9110, 13.2.2).
    ///
    /// Conditions on dates do not apply, because no response has `Last-Modified` (13.1.3, 13.1.4).
    package static func conditional(on tag: String, ifMatch: String?, ifNoneMatch: String?)
        -> HTTPResponse?
    {
        func has(_ list: String, anyOf tags: String...) -> Bool {
            list.utf8.split { $0 == UInt8(ascii: ",") || $0 <= 0x20 }.contains { sent in
                (tags + ["*"]).contains { $0.utf8.elementsEqual(sent) }
            }
        }
        if let ifMatch, !has(ifMatch, anyOf: tag) {
            return .problem(
                HTTPStatus(412), "If-Match lacks the current ETag.", fields: ["ETag": tag])
        }
        // Only this comparison is weak: a proxy that compresses puts `W/` before a tag.
        guard let ifNoneMatch, has(ifNoneMatch, anyOf: tag, "W/" + tag) else { return nil }
        return HTTPResponse(HTTPStatus(304), fields: ["ETag": tag], body: [])
    }
}
