/// Why a request is refused; the connection cannot be used for another after it.
///
/// Anything that two readers could understand differently is refused, for such requests are how
/// one is smuggled inside another (RFC 9112, 11.2).
public enum HTTP1Error: String, Error, Equatable, Sendable, CaseIterable {
    /// Not `method SP target SP version`, or a character that must not be there.
    case badRequestLine = "the request line is malformed"
    /// A line that ends in LF alone.
    case bareLineFeed = "a line ends in LF without CR"
    /// Not a path, an absolute `http` address or, for OPTIONS, `*`; or a broken escape in it.
    case badTarget = "the request target is malformed"
    /// Not `name: value`, a space before the colon, or a control character.
    case badField = "a header field is malformed"
    /// A field continued on a second line (RFC 9112, 5.2).
    case foldedField = "a header field is folded over two lines"
    /// No Host in 1.1, more than one, or one that is no host.
    case badHost = "exactly one valid Host is needed"
    /// A Content-Length that is repeated or no number.
    case badContentLength = "Content-Length is repeated or no number"
    /// Content-Length together with Transfer-Encoding.
    case conflictingLength = "Content-Length and Transfer-Encoding exclude each other"
    /// A Transfer-Encoding whose last coding is not one `chunked`, or one in HTTP/1.0.
    case badTransferCoding = "Transfer-Encoding must be exactly chunked, and needs HTTP/1.1"
    /// A chunk whose size or end is wrong.
    case badChunk = "a chunk is malformed"
    /// A request line over its limit.
    case targetTooLong = "the request line is too long"
    /// Fields or trailers over their limit of bytes.
    case fieldsTooLarge = "the header fields are too large"
    /// More fields than the limit.
    case tooManyFields = "there are too many header fields"
    /// A body over its limit, or chunk extensions out of proportion.
    case bodyTooLarge = "the body is too large"
    /// An Expect that is not `100-continue`.
    case unknownExpectation = "only 100-continue can be expected"
    /// A transfer coding other than `chunked`.
    case unknownTransferCoding = "the transfer coding is not supported"
    /// A method that is not in `HTTPMethod`.
    case unknownMethod = "the method is not supported"
    /// Another major version.
    case unsupportedVersion = "only HTTP/1.1 and HTTP/1.0 are spoken here"
    /// Not `version SP three digits SP reason`; of a response alone.
    case badStatusLine = "the status line is malformed"
    /// The connection ended inside a response.
    case truncated = "the connection ended inside a response"

    /// The status to answer with.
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

    /// What to tell the person at the other end, one line without a full stop.
    public var explanation: String { rawValue }
}

/// The limits of one HTTP/1 request.
public struct HTTP1Limits: Equatable, Sendable {
    /// Bytes of the request line without its CRLF.
    public var maximumRequestLineBytes: Int
    /// Bytes of all field lines together; trailers and chunk extensions have the same again.
    public var maximumFieldBytes: Int
    /// Field lines; trailer lines have the same again.
    public var maximumFields: Int
    /// Bytes of the decoded body.
    public var maximumBodyBytes: Int
    /// Hand out requests with bytes of an image before their body, which comes in parts and may have
    /// any length. These are all PATCH requests, and POST requests with the content type of tus.
    public var streamsPatches = false

    /// Makes limits; every one must be positive, the body's may be 0.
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
