/// The reason that a request is rejected. The connection cannot be reused afterward.
///
/// Anything that two parsers could interpret differently is rejected, to prevent request smuggling
/// (RFC 9112, 11.2).
public enum HTTP1Error: String, Error, Equatable, Sendable, CaseIterable {
    /// Not `method SP target SP version`, or contains an invalid character.
    case badRequestLine = "the request line is malformed"
    case bareLineFeed = "a line ends in LF without CR"
    /// Not in origin form, absolute form or, for OPTIONS, `*`; or has invalid percent-encoding.
    case badTarget = "the request target is malformed"
    /// Not `name: value`, a space before the colon, or a control character.
    case badField = "a header field is malformed"
    /// Obsolete line folding (RFC 9112, 5.2).
    case foldedField = "a header field is folded over two lines"
    /// Host is missing in HTTP/1.1, repeated or invalid.
    case badHost = "exactly one valid Host is needed"
    case badContentLength = "Content-Length is repeated or not a number"
    case conflictingLength = "Content-Length and Transfer-Encoding are mutually exclusive"
    /// The last transfer coding is not `chunked`, `chunked` is repeated, or the version is
    /// HTTP/1.0.
    case badTransferCoding = "Transfer-Encoding must be exactly chunked, and needs HTTP/1.1"
    /// A chunk has an invalid size or terminator.
    case badChunk = "a chunk is malformed"
    /// The request line exceeds its limit.
    case targetTooLong = "the request line is too long"
    /// The header or trailer section exceeds its size limit.
    case fieldsTooLarge = "the header fields are too large"
    case tooManyFields = "there are too many header fields"
    /// The body or its chunk extensions exceed their limit.
    case bodyTooLarge = "the body is too large"
    /// An Expect value other than `100-continue`.
    case unknownExpectation = "the only supported expectation is 100-continue"
    /// A transfer coding other than `chunked`.
    case unknownTransferCoding = "the transfer coding is not supported"
    /// A method that is not in `HTTPMethod`.
    case unknownMethod = "the method is not supported"
    /// A major version other than 1.
    case unsupportedVersion = "only HTTP/1.1 and HTTP/1.0 are supported"
    /// Not `version SP three digits SP reason`. Only for responses.
    case badStatusLine = "the status line is malformed"
    case truncated = "the connection ended inside a response"

    public var status: HTTPStatus {
        switch self {
        case .badRequestLine, .bareLineFeed, .badTarget, .badField, .foldedField, .badHost,
            .badContentLength, .conflictingLength, .badTransferCoding, .badChunk:
            .badRequest
        case .targetTooLong: .uriTooLong
        case .fieldsTooLarge, .tooManyFields: .requestHeaderFieldsTooLarge
        case .bodyTooLarge: .contentTooLarge
        case .unknownExpectation: .expectationFailed
        case .unknownTransferCoding, .unknownMethod: .notImplemented
        case .unsupportedVersion: .versionNotSupported
        case .badStatusLine, .truncated: .badGateway
        }
    }

    /// A one-line message for the client, without a final period.
    public var explanation: String { rawValue }
}

/// The limits of one HTTP/1 request.
public struct HTTP1Limits: Equatable, Sendable {
    /// The maximum size of the request line, excluding its CRLF.
    public var maximumRequestLineBytes: Int
    /// The maximum total size of the field lines. Trailers and chunk extensions each have the same
    /// limit.
    public var maximumFieldBytes: Int
    /// The maximum number of field lines. Trailers have the same limit.
    public var maximumFields: Int
    /// The maximum size of the decoded body.
    public var maximumBodyBytes: Int
    /// By how much the body of an acknowledgment may exceed that. It has a receipt besides the result,
    /// which may be as large as a job.
    public static let acknowledgmentEnvelopeBytes = 4 << 10
    /// Streams the bodies of image uploads: the request is returned before its body, which may have
    /// any length. Applies below `/images`, to PATCH requests and to POST requests with the tus
    /// content type.
    public var streamsPatches = false

    /// All limits must be positive, except that the body limit may be 0.
    public init(
        maximumRequestLineBytes: Int = 8_192, maximumFieldBytes: Int = 16_384,
        maximumFields: Int = 100, maximumBodyBytes: Int = 1 << 20
    ) {
        self.maximumRequestLineBytes = maximumRequestLineBytes
        self.maximumFieldBytes = maximumFieldBytes
        self.maximumFields = maximumFields
        self.maximumBodyBytes = maximumBodyBytes
    }
}
