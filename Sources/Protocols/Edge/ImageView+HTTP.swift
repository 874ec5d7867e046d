extension ImageView {
    /// The response head for the image or a range of it, and the range of bytes to send.
    /// `known` is the value of `If-None-Match`.
    public func head(range text: String?, known: String?) -> (HTTPResponse, Range<UInt64>) {
        let tag = "\"\(String(tag, radix: 16))\""
        // The client may send a list of tags, and a proxy may put `W/` before them.
        if let known, known == "*" || known.contains(tag) {
            return (HTTPResponse(HTTPStatus(304), fields: ["ETag": tag], body: []), 0..<0)
        }
        var head = HTTPResponse(
            .ok,
            fields: [
                "Content-Type": type, "Accept-Ranges": "bytes", "ETag": tag,
                // An uploaded file must never be shown as a page of this server.
                "X-Content-Type-Options": "nosniff", "Content-Disposition": "inline",
            ])
        var range = 0..<length
        if let text, text.hasPrefix("bytes="), !text.contains(",") {
            let parts = text.dropFirst(6).split(separator: "-", omittingEmptySubsequences: false)
            let (first, last) = (
                parts.first.flatMap { UInt64($0) }, parts.last.flatMap { UInt64($0) }
            )
            guard parts.count == 2, first != nil || parts[0].isEmpty && last != nil else {
                head.length = Int(length)
                return (head, range)
            }
            let start = first ?? length - min(length, last ?? 0)
            let end = first == nil ? length : min(length, min(last ?? length, length) + 1)
            guard start < end else {
                head = HTTPResponse(
                    HTTPStatus(416), fields: ["Content-Range": "bytes */\(length)"])
                return (head, 0..<0)
            }
            range = start..<end
            head.status = HTTPStatus(206)
            head.fields.append("Content-Range", "bytes \(start)-\(end - 1)/\(length)")
        }
        head.length = range.count
        return (head, range)
    }

    private var type: String {
        switch name.split(separator: ".").last?.lowercased() {
        case "png": "image/png"
        case "jpg", "jpeg": "image/jpeg"
        case "gif": "image/gif"
        case "bmp": "image/bmp"
        case "webp": "image/webp"
        default: "application/octet-stream"
        }
    }
}
