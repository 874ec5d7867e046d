/// A response status (RFC 9110, 15).
public struct HTTPStatus: Hashable, Sendable {
    public let code: UInt16

    /// `code` must be in 100...599.
    public init(_ code: UInt16) {
        precondition(code >= 100 && code <= 599, "\(code) is not an HTTP status")
        self.code = code
    }

    public static let `continue` = HTTPStatus(100)
    public static let switchingProtocols = HTTPStatus(101)
    public static let ok = HTTPStatus(200)
    public static let accepted = HTTPStatus(202)
    public static let badRequest = HTTPStatus(400)
    public static let notFound = HTTPStatus(404)
    public static let methodNotAllowed = HTTPStatus(405)
    public static let requestTimeout = HTTPStatus(408)
    public static let conflict = HTTPStatus(409)
    public static let contentTooLarge = HTTPStatus(413)
    public static let uriTooLong = HTTPStatus(414)
    public static let unsupportedMediaType = HTTPStatus(415)
    public static let expectationFailed = HTTPStatus(417)
    public static let upgradeRequired = HTTPStatus(426)
    public static let requestHeaderFieldsTooLarge = HTTPStatus(431)
    public static let notImplemented = HTTPStatus(501)
    public static let badGateway = HTTPStatus(502)
    public static let serviceUnavailable = HTTPStatus(503)
    public static let versionNotSupported = HTTPStatus(505)

    /// True when a response of this status never has a body (RFC 9110, 6.4.1).
    public var forbidsBody: Bool { code < 200 || code == 204 || code == 304 }

    /// The standard reason phrase. Clients must not depend on it.
    public var reason: String {
        switch code {
        case 100: "Continue"
        case 101: "Switching Protocols"
        case 200: "OK"
        case 201: "Created"
        case 202: "Accepted"
        case 204: "No Content"
        case 304: "Not Modified"
        case 307: "Temporary Redirect"
        case 308: "Permanent Redirect"
        case 400: "Bad Request"
        case 401: "Unauthorized"
        case 403: "Forbidden"
        case 404: "Not Found"
        case 405: "Method Not Allowed"
        case 406: "Not Acceptable"
        case 408: "Request Timeout"
        case 409: "Conflict"
        case 411: "Length Required"
        case 412: "Precondition Failed"
        case 413: "Content Too Large"
        case 414: "URI Too Long"
        case 415: "Unsupported Media Type"
        case 417: "Expectation Failed"
        case 422: "Unprocessable Content"
        case 426: "Upgrade Required"
        case 429: "Too Many Requests"
        case 431: "Request Header Fields Too Large"
        case 500: "Internal Server Error"
        case 501: "Not Implemented"
        case 502: "Bad Gateway"
        case 503: "Service Unavailable"
        case 504: "Gateway Timeout"
        case 505: "HTTP Version Not Supported"
        case 507: "Insufficient Storage"
        default: "Status \(code)"
        }
    }
}

/// An HTTP response, without the fields that depend on the state of the connection.
public struct HTTPResponse: Equatable, Sendable {
    public var status: HTTPStatus
    /// The header fields. The encoder sets Content-Length, Connection and Transfer-Encoding itself.
    public var fields: HTTPFields
    /// The body; ignored where the status forbids one.
    public var body: [UInt8]
    /// True if the connection must be closed after this response.
    public var closes: Bool
    /// The total length of a streamed body, whose first part may be in `body`.
    public var length: Int?

    public init(
        _ status: HTTPStatus, fields: HTTPFields = HTTPFields(), body: [UInt8] = [],
        closes: Bool = false
    ) {
        self.status = status
        self.fields = fields
        self.body = body
        self.closes = closes
    }

    /// A problem details response (RFC 9457). `detail` is not escaped and must not contain
    /// quotation marks.
    public static func problem(
        _ status: HTTPStatus, _ detail: String, fields: HTTPFields = HTTPFields(),
        closes: Bool = false
    ) -> HTTPResponse {
        var fields = fields
        fields.append("Content-Type", "application/problem+json")
        let body =
            #"{"type":"about:blank","title":"\#(status.reason)","status":\#(status.code),"#
            + #""detail":"\#(detail)"}"#
        return HTTPResponse(status, fields: fields, body: Array(body.utf8), closes: closes)
    }

    /// The bytes to send, with an exact Content-Length (RFC 9112, 4 to 6).
    ///
    /// `keepsAlive` says whether the connection stays open. `omitsBody` is for HEAD, whose response
    /// has the length but no body. An `Upgrade` field is also listed in Connection, as required.
    /// Control characters in values become spaces, to prevent header injection.
    public func encoded(
        keepsAlive: Bool, version: HTTPVersion = .http11, omitsBody: Bool = false
    ) -> [UInt8] {
        var bytes: [UInt8] = []
        encode(
            into: &bytes, adding: HTTPFields(), keepsAlive: keepsAlive, version,
            omitsBody: omitsBody)
        return bytes
    }

    /// `common` follows the response's own fields.
    func encode(
        into bytes: inout [UInt8], adding common: HTTPFields, keepsAlive: Bool,
        _ version: HTTPVersion, omitsBody: Bool
    ) {
        let hasBody = !omitsBody && !status.forbidsBody
        // The status line and the encoder's own fields take less than 160 bytes.
        let size = 160 + fields.bytes.count + common.bytes.count + (hasBody ? body.count : 0)
        bytes.append(atMost: size) { out in
            out.put("HTTP/1.1 ")
            out.put(decimal: UInt64(status.code), width: 3)
            out.put(" ")
            out.put(utf8: status.reason)
            out.put("\r\n")
            fields.putLines(&out)
            common.putLines(&out)
            putConnection(keepsAlive: keepsAlive, version, &out)
            if !status.forbidsBody {
                out.put("Content-Length: ")
                out.put(decimal: UInt64(length ?? body.count))
                out.put("\r\n")
            }
            out.put("\r\n")
            if hasBody { out.put(body) }
        }
    }

    private func putConnection(keepsAlive: Bool, _ version: HTTPVersion, _ out: inout ByteCursor) {
        let upgrades = fields.contains("upgrade")
        let isFinal = status != .switchingProtocols && status != .continue
        let option: StaticString? =
            !isFinal ? nil : !keepsAlive ? "close" : version == .http10 ? "keep-alive" : nil
        guard upgrades || option != nil else { return }
        out.put("Connection: ")
        if upgrades { out.put(option == nil ? "Upgrade" : "Upgrade, ") }
        if let option { out.put(option) }
        out.put("\r\n")
    }
}

extension HTTPFields {
    /// Writes at most `bytes.count` bytes.
    fileprivate func putLines(_ out: inout ByteCursor) {
        forEachLocation { location in
            guard !isSetByEncoder(location.name) else { return }
            out.put(bytes, in: location.name)
            out.put(": ")
            if hasControls {
                out.put(
                    bytes[location.value].map { $0 < 0x20 && $0 != 0x09 || $0 == 0x7F ? 0x20 : $0 })
            } else {
                out.put(bytes, in: location.value)
            }
            out.put("\r\n")
        }
    }

    private func isSetByEncoder(_ name: Range<Int>) -> Bool {
        let candidate: StaticString
        switch name.count {
        case 10: candidate = "connection"
        case 14: candidate = "content-length"
        case 17: candidate = "transfer-encoding"
        default: return false
        }
        return candidate.withSpan { bytes.equalsIgnoringCase($0, in: name) }
    }
}
