import LiveCodecs
import Protocols
import Glibc

/// Images over HTTP, with tus 1.0 (https://tus.io/protocols/resumable-upload). Every tus client can
/// upload here, and after a failure it can resume at any node.
///
/// ```
/// POST   /images       Upload-Length: 5242880             201 Location: /images/3f2a...
/// PATCH  /images/3f2a  Upload-Offset: 0, the bytes        204 Upload-Offset: 5242880
/// HEAD   /images/3f2a                                     200 Upload-Offset: 5242880
/// GET    /images/3f2a                                     200 the bytes
/// ```
///
/// `Conversation` streams the bodies of PATCH and GET.
///
/// A refused PATCH has `Upload-Offset` and `Upload-Expires`, unless the node had not looked at the
/// upload yet. A body beyond `Upload-Length` gets 400; with a `Content-Length`, none of it is
/// stored. After a wrong checksum, the connection is closed. The 404 for an unfinished upload has
/// `Cache-Control: no-store`, so that no cache hides the finished image.
public enum ImageEdge: ServiceEdge {
    public static var service: UInt8 { Images.number }
    public static var name: String { "image" }
    /// The version of tus that the server supports.
    public static let version = "1.0.0"

    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        let id = message.key
        switch message.command(to: Images.self) {
        case .make(let new)?, .begin(let new, _, _)?:
            var request = HTTPRequest(.post, "images")
            request.fields.append("Upload-Length", "\(new.length)")
            if !new.metadata.isEmpty { request.fields.append("Upload-Metadata", new.metadata) }
            return request
        case .remove?: return HTTPRequest(.delete, "images", id)
        case .some: return nil
        case nil: break
        }
        guard let lookup = try? ImageLookup(decoding: message.body) else { return nil }
        guard lookup.query != .state else { return HTTPRequest(.head, "images", id) }
        return HTTPRequest(
            .get, "images",
            query: [
                "after": id.unlessEmpty, "unfinished": lookup.query == .uploads ? "true" : nil,
                "owner": lookup.owner, "room": lookup.room?.description,
            ])
    }

    /// The content type of image bytes in an upload.
    static let bytesType = "application/offset+octet-stream"

    /// True if the request's content type announces image bytes. Such a body is streamed.
    public static func hasBytes(_ fields: HTTPFields) -> Bool {
        fields.mediaType == bytesType
    }

    public static func response(
        _ answer: ServiceMessage, in context: ResponseContext
    ) -> HTTPResponse {
        let id = answer.key
        switch answer.answer(of: Images.self) {
        case .made?, .taken?:
            var response = HTTPResponse(
                HTTPStatus(201),
                fields: [
                    "Location": "/images/\(id)", "Upload-Offset": "0",
                    "Upload-Expires": date(in: Images.uploadExpiry),
                ])
            if context.request.command(to: Images.self)?.newImage?.user != nil {
                response.fields.append("Parley-Owner", "user")
            }
            return response
        case .state(let view)?:
            // Only HEAD sends this query. For a complete image it gets the header fields of GET.
            var response =
                view.isComplete
                ? view.head(range: nil, known: nil).0 : HTTPResponse(.ok, fields: [:])
            response.fields.append("Cache-Control", "no-store")
            response.fields.append("Upload-Offset", "\(view.offset)")
            response.fields.append("Upload-Length", "\(view.length)")
            // Earlier versions stored metadata with line breaks, which would add header fields.
            if !view.metadata.isEmpty, !TextRules.hasASCIIControl(view.metadata) {
                response.fields.append("Upload-Metadata", view.metadata)
            }
            if let left = view.left { response.fields.append("Upload-Expires", date(in: left)) }
            return response
        case .overQuota?: return context.refuse(.imageQuota)
        case .roomNotFound?: return HTTPProblem(.roomNotFound).response
        case .roomClosed?:
            return HTTPProblem(.invalidState).explained(by: "The room is closed.").response
        case .removed?: return HTTPResponse(HTTPStatus(204))
        case .absent?:
            return HTTPProblem(.notFound, "No such image", "There is no image \(id).").response
        case .list(let images, let next)?: return page.response((images, nil, next))
        case .uploads(let uploads, let next)?: return page.response((nil, uploads, next))
        case .exists?, .added?, .superseded?, .otherEpoch?, .noted?, .appointed?, nil:
            return HTTPProblem(.outcomeUnknown).response
        }
    }

    /// The current time plus `interval`, as an HTTP date.
    public static func date(in interval: Interval) -> String {
        var time = time(nil) + Int(interval.milliseconds / 1_000)
        var parts = tm()
        gmtime_r(&time, &parts)
        var text = [CChar](repeating: 0, count: 40)
        strftime(&text, text.count, "%a, %d %b %Y %H:%M:%S GMT", &parts)
        return String(nulTerminated: text)
    }

    /// True for requests about images.
    public static func isAddressed(by request: HTTPRequest) -> Bool {
        request.target.hasPrefix("/images")
    }

    /// Classifies a request for the header fields of its responses.
    static func subject(of request: HTTPRequest) -> HTTPSubject {
        guard isAddressed(by: request) else { return .other }
        let isUpload = request.method == .head && request.fields["tus-resumable"] != nil
        return isUpload ? .upload : .images
    }

    /// The header fields of all image responses: the tus version, and CORS headers that let an
    /// allowed page read them. A cache must not pass them on to a page that the node would refuse.
    public static let fields: HTTPFields = [
        "Tus-Resumable": version, "Tus-Version": version, "Access-Control-Allow-Origin": "*",
        "Access-Control-Expose-Headers": "Location, ETag, Upload-Offset, Upload-Length, "
            + "Upload-Metadata, Upload-Expires, Tus-Resumable, Tus-Version, Tus-Extension, "
            + "Tus-Max-Size, Tus-Checksum-Algorithm, Age, Retry-After, WWW-Authenticate, "
            + "Content-Disposition, Content-Range, Accept-Ranges, Parley-Owner",
        "Vary": "Origin",
    ]

    /// The server's capabilities, for OPTIONS.
    public static var capabilities: KeyValuePairs<String, String> {
        [
            "Access-Control-Allow-Methods": "GET, HEAD, POST, PATCH, DELETE, OPTIONS",
            "Access-Control-Allow-Headers": AllowedOrigins.allowedHeaders,
            "Access-Control-Max-Age": "86400",
            "Tus-Extension": "creation,creation-with-upload,termination,expiration,checksum",
            "Tus-Checksum-Algorithm": Checksum.names.joined(separator: ","),
            "Tus-Max-Size": "\(Images.maxLength)",
        ]
    }
}
