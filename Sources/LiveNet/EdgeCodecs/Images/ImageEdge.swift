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
public enum ImageEdge: ServiceEdge {
    public static var service: UInt8 { Images.number }
    public static var name: String { "image" }
    /// The version of tus that the server supports.
    public static let version = "1.0.0"

    public static let routes = [
        HTTPRoute(
            "image.begin", .post, "/images",
            "Begin a tus 1.0 upload; the first bytes may come with it",
            fields: [
                "Upload-Length": "how many bytes the image has",
                "Upload-Metadata": "filename and parley-room, with values in Base64. parley-room "
                    + "is the ID of a room whose readers may download the image, and with which it "
                    + "is deleted",
                "Upload-Checksum": "of the bytes in the body: sha256 and the checksum in Base64",
            ], body: .bytes(bytesType),
            responses: [
                HTTPResponseSpec(
                    201, "the upload is begun",
                    fields: ["Location", "Upload-Offset", "Upload-Expires"], type: nil),
                HTTPResponseSpec(404, "this cluster has no such room"),
                HTTPResponseSpec(409, "the room is closed"),
                HTTPResponseSpec(413, "the image is too large"),
                HTTPResponseSpec(415, "the body has another type"),
            ], request: create),
        HTTPRoute(
            "image.progress", .head, "/images/{id}", "How far an upload has come",
            responses: [
                HTTPResponseSpec(
                    200, "the upload's progress",
                    fields: [
                        "Upload-Offset", "Upload-Length", "Upload-Metadata", "Upload-Expires",
                    ],
                    type: nil),
                HTTPResponseSpec(404, "there is no such upload or image", type: nil),
                HTTPResponseSpec(423, "the state is temporarily unknown; try again", type: nil),
            ]
        ) { .images(.state, $0.key) },
        HTTPRoute(
            "image.delete", .delete, "/images/{id}", "Delete an image, or end its upload",
            responses: [
                HTTPResponseSpec(204, "it is gone", type: nil),
                HTTPResponseSpec(404, "there is none"),
            ]
        ) { .image($0.key, .remove) },
        HTTPRoute(
            "image.list", .get, "/images", "All complete images, or all unfinished uploads",
            [
                "after": "begin with this id; only a next of null ends the list",
                "unfinished": "true for unfinished uploads",
                "owner":
                    "only those of this caller, such as web/ann, including its unfinished uploads",
            ], request: list),
    ]

    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        let id = message.key
        switch message.command(to: Images.self) {
        case .make(let new)?:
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
                "owner": lookup.owner,
            ])
    }

    /// The content type of image bytes in an upload.
    static let bytesType = "application/offset+octet-stream"

    /// True if the request's content type announces image bytes. Such a body is streamed.
    public static func hasBytes(_ fields: HTTPFields) -> Bool {
        fields.mediaType == bytesType
    }

    private static func create(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        let fields = request.http.fields
        if !hasBytes(fields) {
            // Some clients send an empty object instead of no body.
            guard (try? request.expectNoBody()) != nil else {
                throw HTTPProblem(
                    .unsupportedMediaType, "Another type",
                    "The bytes of an image have the type \(bytesType), here and in PATCH. Forms are not "
                        + "understood.")
            }
        }
        _ = try Checksum.read(fields)
        // Each upload gets a new id and timestamp, so a retried request would not be recognized.
        guard fields["idempotency-key"] == nil else {
            throw .invalid(
                "Idempotency-Key",
                "It cannot be used with a new upload. If the response was lost, start another one: an upload "
                    + "that makes no progress expires after a day.")
        }
        guard let text = fields["upload-length"], let length = UInt64(text) else {
            throw .invalid(
                "Upload-Length", "Upload-Length must give the size of the image in bytes.")
        }
        guard length <= Images.maxLength else {
            throw HTTPProblem(
                .contentTooLarge, "The image is too large",
                "An image has at most \(Images.maxLength) bytes.")
        }
        if hasBytes(fields), let count = fields["content-length"].flatMap({ UInt64($0) }) {
            guard count <= length else {
                throw .invalid(
                    "Upload-Length", "The body has \(count) bytes, more than Upload-Length says.")
            }
        }
        let metadata = fields["upload-metadata"] ?? ""
        guard metadata.utf8.count <= 4_096, let values = NewImage.values(inMetadata: metadata)
        else {
            throw .invalid(
                "Upload-Metadata",
                "It has pairs of a name and a value in Base64, separated by commas, 4,096 bytes.")
        }
        let name = values["filename"] ?? values["name"] ?? ""
        let new = NewImage(
            length: length, name: String(name.prefix(200)), metadata: metadata, at: .now)
        guard !new.hasInvalidRoom else {
            throw .invalid(
                "Upload-Metadata", "\(NewImage.roomKey) must be the ID of a room, in Base64.")
        }
        return .image(hexString(randomBytes(16)), .make(new))
    }

    private static func list(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        let (isUnfinished, start) = (try request.flag("unfinished"), request["after"] ?? "")
        guard let owner = request["owner"] else {
            return .images(isUnfinished ? .uploads : .list, start)
        }
        guard TextRules.hasValidNameLength(owner) else {
            throw .invalid("owner", "It names a token's issuer and user, as in web/ann.")
        }
        return .images(of: owner, onlyUnfinished: isUnfinished, from: start)
    }

    public static func response(
        _ answer: ServiceMessage, in context: ResponseContext
    ) -> HTTPResponse {
        let id = answer.key
        switch answer.answer(of: Images.self) {
        case .made?:
            return HTTPResponse(
                HTTPStatus(201),
                fields: [
                    "Location": "/images/\(id)", "Upload-Offset": "0",
                    "Upload-Expires": date(in: Images.uploadExpiry),
                ])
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
        case .overQuota?:
            return HTTPProblem(.stateFull).explained(
                by: "The space for images is used up; parley doctor shows what limits it."
            ).response
        case .roomNotFound?: return HTTPProblem(.roomNotFound).response
        case .roomClosed?:
            return HTTPProblem(.invalidState).explained(by: "The room is closed.").response
        case .removed?: return HTTPResponse(HTTPStatus(204))
        case .absent?:
            return HTTPProblem(.notFound, "No such image", "There is no image \(id).").response
        case .list(let images, let next)?:
            return .json {
                $0.field("images", objects: images) {
                    $0.field("id", $1.id)
                    $0.field("name", $1.name)
                    $0.field("length", $1.length)
                    $0.field("complete", $1.isComplete)
                    $0.field("owner", $1.owner)
                    $0.field("room_id", $1.room?.description)
                }
                $0.field("next", next)
            }
        case .uploads(let uploads, let next)?:
            return .json {
                $0.field("uploads", objects: uploads) {
                    $0.field("id", $1.id)
                    $0.field("name", $1.view.name)
                    $0.field("length", $1.view.length)
                    $0.field("offset", $1.view.offset)
                    $0.field("nodes", $1.holders.map(\.description))
                    $0.field("owner", $1.owner)
                    $0.field("room_id", $1.room?.description)
                }
                $0.field("next", next)
            }
        case .exists?, .taken?, .added?, .superseded?, .otherEpoch?, .noted?, .appointed?, nil:
            return HTTPProblem(.outcomeUnknown).response
        }
    }

    /// The current time plus `interval`, as an HTTP date.
    public static func date(in interval: Interval) -> String {
        var time = time(nil) + Int(interval.milliseconds / 1_000)
        var parts = tm()
        gmtime_r(&time, &parts)
        var text = [CChar](repeating: 0, count: 40)
        let count = strftime(&text, text.count, "%a, %d %b %Y %H:%M:%S GMT", &parts)
        return String(decoding: text.prefix(count).map(UInt8.init(bitPattern:)), as: UTF8.self)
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

    /// The header fields of all image responses: the tus version, and CORS headers that let any
    /// page read them.
    public static let fields: HTTPFields = [
        "Tus-Resumable": version, "Tus-Version": version, "Access-Control-Allow-Origin": "*",
        "Access-Control-Expose-Headers": "Location, ETag, Upload-Offset, Upload-Length, "
            + "Upload-Metadata, Upload-Expires, Tus-Resumable, Tus-Version, Tus-Extension, "
            + "Tus-Max-Size, Tus-Checksum-Algorithm, Age, Retry-After, WWW-Authenticate, "
            + "Content-Disposition, Content-Range, Accept-Ranges",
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

extension HTTPAction {
    /// The action for a request that uploads or downloads image bytes; nil for any other request.
    static func ofImage(_ request: HTTPRequest) throws(HTTPProblem) -> HTTPAction? {
        guard ImageEdge.isAddressed(by: request) else { return nil }
        if let version = request.fields["tus-resumable"], version != ImageEdge.version,
            request.method != .options
        {
            throw HTTPProblem(
                HTTPStatus(412), "Another version",
                "tus \(ImageEdge.version) is the only supported version.")
        }
        guard let target = try? HTTPTarget(request.target), target.segments.first == "images",
            request.method == .patch || request.method == .get
        else { return nil }
        // A trailing slash is ignored.
        let names = target.segments.dropFirst().filter { !$0.isEmpty }
        guard names.count == 1, let id = names.first else { return nil }
        guard request.method == .patch else {
            return .download(
                id: id, range: request.fields["range"], ifNoneMatch: request.fields["if-none-match"]
            )
        }
        guard ImageEdge.hasBytes(request.fields) else {
            throw HTTPProblem(
                .unsupportedMediaType, "Another type",
                "Pieces of an image have the type \(ImageEdge.bytesType).")
        }
        guard let text = request.fields["upload-offset"], let offset = UInt64(text) else {
            throw .invalid(
                "Upload-Offset",
                "Upload-Offset must give the offset of these bytes; HEAD returns the current offset."
            )
        }
        return .upload(
            id: id, offset: offset, hasChecksum: try Checksum.read(request.fields) != nil)
    }
}
