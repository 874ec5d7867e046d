/// Builds the response head of an image download: conditions, byte ranges, media type and file name.
extension ImageView {
    /// The response head for the image or a range of it, and the range of bytes to send.
    /// `known` is the value of `If-None-Match`.
    public func head(range text: String?, known: String?) -> (HTTPResponse, Range<UInt64>) {
        head(range: text, known: known, ifMatch: nil, ifRange: nil)
    }

    func head(range text: String?, known: String?, ifMatch: String?, ifRange: String?) -> (
        HTTPResponse, Range<UInt64>
    ) {
        let tag = "\"\(String(tag, radix: 16))\""
        if let response = HTTPResponse.conditional(on: tag, ifMatch: ifMatch, ifNoneMatch: known) {
            return (response, 0..<0)
        }
        let name = fileName
        let type = Self.mediaType(of: name)
        let disposition =
            (type.isInline ? "inline" : "attachment") + Self.dispositionParameters(name)
        var head = HTTPResponse(
            .ok,
            fields: [
                "Content-Type": type.name, "Accept-Ranges": "bytes", "ETag": tag,
                // An uploaded file must never be shown as a page of this server.
                "X-Content-Type-Options": "nosniff", "Content-Disposition": disposition,
            ])
        var range = 0..<length
        // A date or a weak tag in `If-Range` never matches (RFC 9110, 13.1.5).
        if let text, ifRange ?? tag == tag, text.lowercased().hasPrefix("bytes="),
            !text.contains(",")
        {
            let parts = text.dropFirst(6).split(separator: "-", omittingEmptySubsequences: false)
            let first = parts.first.flatMap { UInt64($0) }
            let last = parts.last.flatMap { UInt64($0) }
            // A malformed range is ignored. Digits that overflow in the last position mean the end.
            guard parts.count == 2, parts.joined().allSatisfy({ $0.isASCII && $0.isNumber }),
                first != nil || parts[0].isEmpty && last != nil
            else {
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

    /// The name without directories, and without characters that control a terminal or the
    /// direction of text, which can disguise an extension (RFC 6266, 4.3).
    private var fileName: String {
        let scalars = name.unicodeScalars
        let base = scalars.split(omittingEmptySubsequences: false) { $0 == "/" || $0 == "\\" }.last
        var clean = String.UnicodeScalarView()
        for scalar in base ?? scalars[...] {
            switch scalar.value {
            case 0..<0x20, 0x7F...0x9F, 0x61C, 0x200E, 0x200F, 0x202A...0x202E, 0x2066...0x2069:
                break
            default: clean.append(scalar)
            }
        }
        return clean.allSatisfy { $0 == "." || $0 == " " } ? "" : String(clean)
    }

    /// The parameters of `Content-Disposition`, as RFC 6266 advises in appendix D: `filename` in
    /// ASCII, followed by `filename*` (RFC 8187, 3.2) if that has changed the name.
    private static func dispositionParameters(_ name: String) -> String {
        guard !name.isEmpty else { return "" }
        let fallback = name.unicodeScalars.map { scalar -> UInt8 in
            scalar.isASCII && scalar != "\"" && scalar != "%" ? UInt8(scalar.value) : 0x5F
        }
        let plain = "; filename=\"\(String(decoding: fallback, as: UTF8.self))\""
        guard !fallback.elementsEqual(name.utf8) else { return plain }
        return plain + "; filename*=UTF-8''" + pathSegment(name)
    }

    /// Lists only types that cannot run a script in the origin that shows them. The disposition
    /// would not be enough: a page that fetches the image into a blob URL keeps only its type.
    ///
    /// Downloads have no `Content-Security-Policy: sandbox`, because it breaks the browsers' PDF
    /// viewers, and a blob URL would not inherit it.
    private static func mediaType(of name: String) -> (name: String, isInline: Bool) {
        switch name.split(separator: ".").last?.lowercased() {
        case "png": ("image/png", true)
        case "jpg", "jpeg", "jfif": ("image/jpeg", true)
        case "gif": ("image/gif", true)
        case "bmp": ("image/bmp", true)
        case "webp": ("image/webp", true)
        case "avif": ("image/avif", true)
        case "heic": ("image/heic", true)
        case "heics": ("image/heic-sequence", true)
        case "heif", "hif": ("image/heif", true)
        case "jxl": ("image/jxl", true)
        case "tif", "tiff": ("image/tiff", true)
        case "dng": ("image/x-adobe-dng", true)
        case "pdf": ("application/pdf", true)
        case "txt", "log": ("text/plain; charset=utf-8", true)
        case "mp3": ("audio/mpeg", true)
        case "m4a", "m4b": ("audio/mp4", true)
        // An Opus file is an Ogg container (RFC 7845, 9). `audio/opus` is for RTP.
        case "ogg", "oga", "opus": ("audio/ogg", true)
        case "wav": ("audio/wav", true)
        case "aac": ("audio/aac", true)
        case "flac": ("audio/flac", true)
        case "amr": ("audio/amr", true)
        case "caf": ("audio/x-caf", true)
        case "weba": ("audio/webm", true)
        case "mp4", "m4v": ("video/mp4", true)
        case "mov", "qt": ("video/quicktime", true)
        case "3gp", "3gpp": ("video/3gpp", true)
        case "3g2": ("video/3gpp2", true)
        case "webm": ("video/webm", true)
        case "mkv": ("video/x-matroska", true)
        case "ogv": ("video/ogg", true)
        case "csv": ("text/csv", false)
        case "zip": ("application/zip", false)
        default: ("application/octet-stream", false)
        }
    }
}

extension UploadProgress {
    /// tus requires `Upload-Expires` in every response to a `PATCH` of an unfinished upload.
    func add(to fields: inout HTTPFields, _ codec: any ConversationCodec) {
        fields.append("Upload-Offset", "\(offset)")
        if let left { fields.append("Upload-Expires", codec.date(in: left)) }
    }
}
