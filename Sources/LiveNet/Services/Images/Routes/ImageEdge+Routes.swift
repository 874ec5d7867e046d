import LiveCodecs
import Protocols

/// The HTTP API for images: uploads by the tus 1.0 protocol, downloads, listing and deletion.
extension ImageEdge {
    public static let routes = [
        HTTPRoute(
            "image.begin", .post, "/images",
            "Begin a tus 1.0 upload; the first bytes may come with it",
            headers: [length, metadata, checksum, noRoom, noUser] + missingExtensions,
            body: .bytes(bytesType, isRequired: false),
            responses: [
                HTTPResponseSpec(
                    201, "the upload is begun",
                    headers: [
                        "Location": .string("The path of the image."),
                        "Parley-Owner": .string("`user`, with `parley-user`."),
                    ] + progress),
                HTTPResponseSpec(404, "this cluster has no such room"),
                HTTPResponseSpec(409, "the room is closed"), otherVersion,
                HTTPResponseSpec(
                    413, "the image is too large, or larger than the token's `max_upload_size`"),
                mismatch,
            ], handler: create),
        HTTPRoute(
            "image.progress", .head, "/images/{id}", "How far an upload has come",
            headers: CommonFields.readConditions,
            responses: [
                HTTPResponseSpec(
                    200, "the upload's progress",
                    headers: progress + [
                        "Upload-Length": length.schema, "Upload-Metadata": metadata.schema,
                    ]),
                CommonFields.notModified,
                HTTPResponseSpec(404, "there is no such upload or image").withoutBody,
                CommonFields.conditionFailed.withoutBody,
                HTTPResponseSpec(423, "the state is temporarily unknown; try again").withoutBody,
            ]
        ) { .images(.state, $0.key) },
        HTTPRoute(
            "image.delete", .delete, "/images/{id}", "Delete an image, or end its upload",
            responses: [
                HTTPResponseSpec(204, "it is gone"), HTTPResponseSpec(404, "there is none"),
                otherVersion,
            ]
        ) { .image($0.key, .remove) },
        HTTPRoute(
            "image.list", .get, "/images", "List the complete images, or the unfinished uploads",
            query: [CommonFields.after, isUnfinished, owner, room],
            responses: [
                .ok("one page, which may be empty although more follow", page),
                HTTPResponseSpec(404, "there is no such room"),
            ]
        ) { request in
            let isUnfinished = request[isUnfinished]
            let start = request[CommonFields.after] ?? ""
            return request[owner].map { .images(of: $0, onlyUnfinished: isUnfinished, from: start) }
                ?? request[room].map { .images(in: $0, onlyUnfinished: isUnfinished, from: start) }
                ?? .images(isUnfinished ? .uploads : .list, start)
        },
    ]

    /// The routes that `Conversation` handles, because their bodies are streamed.
    static let streamingRoutes = [download, append]

    private static let download = HTTPRoute(
        "image.get", .get, "/images/{id}", "Download an image",
        headers: [range, ifRange] + CommonFields.readConditions, body: .ignored,
        responses: [
            HTTPResponseSpec(
                200, "the image, with the media type of its name's extension", headers: file
            )
            .with("application/octet-stream", .bytes).with("*/*", .bytes),
            HTTPResponseSpec(
                206, "a part",
                headers: file + ["Content-Range": .string("The position of the part.")]
            )
            .with("application/octet-stream", .bytes).with("*/*", .bytes),
            CommonFields.notModified, HTTPResponseSpec(404, "there is no complete image"),
            CommonFields.conditionFailed,
            HTTPResponseSpec(416, "the image has no such bytes").withoutBody,
        ])
    private static let append = HTTPRoute(
        "image.append", .patch, "/images/{id}", "Send the next bytes of an upload",
        headers: [offset, checksum, noTrailer, noRoom, noUser],
        body: .bytes(bytesType, isRequired: true),
        responses: [
            HTTPResponseSpec(204, "the bytes are stored", headers: progress),
            HTTPResponseSpec(404, "there is no such upload"),
            HTTPResponseSpec(409, "the upload is at another offset", headers: progress),
            otherVersion, mismatch,
        ])

    /// The action for a request that uploads or downloads image bytes; nil for any other request.
    static func transfer(_ http: HTTPRequest, into request: RouteRequest) throws(HTTPProblem)
        -> HTTPAction?
    {
        if let sent = http.fields["tus-resumable"], sent != version, http.method != .options {
            throw HTTPProblem(
                HTTPStatus(412), "Another version", "tus \(version) is the only supported version.")
        }
        guard let target = try? HTTPTarget(sent: http.target), target.segments.first == "images",
            let route = streamingRoutes.first(where: { $0.method == http.method })
        else { return nil }
        // A trailing slash is ignored.
        let names = target.segments.dropFirst().filter { !$0.isEmpty }
        guard names.count == 1, let id = names.first else { return nil }
        try request.read(http, target, to: route)
        guard route === download else {
            return .upload(id: id, offset: request[offset], hasChecksum: request.has(checksum))
        }
        return .download(
            id: id, range: request[range], ifNoneMatch: request[CommonFields.knownTags],
            ifMatch: request[CommonFields.requiredTags], ifRange: request[ifRange])
    }

    private static func create(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        let length = request[length]
        let metadata = request[metadata]
        if request.dataLength > length {
            throw .invalid(
                "Upload-Length",
                "The body has \(request.dataLength) bytes, more than Upload-Length says.")
        }
        let new = NewImage(
            length: length, name: metadata?.fileName ?? "", metadata: metadata?.text ?? "", at: .now
        )
        let isShort = request.dataLength > 0 || request.has(CommonFields.idempotencyKey)
        return .image(hexString(randomBytes(16)), isShort ? .begin(new) : .make(new))
    }

    // MARK: Fields

    private static let length = Field(
        required: "Upload-Length",
        FieldType<UInt64>(
            FieldType.integer(0...Images.maxLength).schema,
            "a number of bytes up to \(Images.maxLength)"
        ) {
            raw throws(HTTPProblem) in
            let length = try FieldType.unsigned.parse(raw)
            guard length <= Images.maxLength else { throw raw.tooLarge }
            return length
        }, "The size of the image in bytes.")
    private static let metadata = Field(
        "Upload-Metadata", UploadMetadata.type,
        "`filename`, `parley-room` and `parley-user`, with values in Base64. `parley-room` is the ID of a room whose readers may download the image, and with which it is deleted. `parley-user` is the user for whom a backend uploads, and who owns the image."
    ).list()
    private static let checksum = Field(
        Checksum.fieldName,
        FieldType<String>.parsed(
            "one of \(Checksum.names.joined(separator: ", ")), a space and the checksum in Base64",
            example: "sha1 2jmj7l5rSw0yVb/vlWAYkK/YBwk="
        ) { Checksum($0) == nil ? nil : $0 },
        "The algorithm, and the checksum of this request's body in Base64.")
    /// Ignoring them would lose the client's data or its checksum.
    private static let missingExtensions: [AnyField] = [
        Field(
            "Upload-Concat",
            .refused(
                "Parley lacks the tus extension concatenation: turn off parallel uploads in the client."
            ), ""),
        Field(
            "Upload-Defer-Length",
            .refused("Parley lacks the tus extension creation-defer-length: send Upload-Length."),
            ""),
        noTrailer,
    ]
    private static let noTrailer = Field(
        "Trailer",
        FieldType<String>.string.map { names, _ throws(HTTPProblem) in
            guard names.lowercased().contains("upload-checksum") else { return names }
            throw .invalid(
                "Trailer",
                "Parley lacks the tus extension checksum-trailer: send Upload-Checksum as a header field."
            )
        } as FieldType<String>, ""
    ).list()
    private static let noRoom = Field("Parley-Room", .refused("It belongs in Upload-Metadata."), "")
    private static let noUser = Field("Parley-User", .refused("It belongs in Upload-Metadata."), "")
    private static let offset = Field(
        required: "Upload-Offset", .unsigned,
        "The position of these bytes. `image.progress` returns the current one.")
    private static let range = Field(
        "Range", .string.example("bytes=0-99"),
        "One range of bytes. If there are several, the whole image is sent."
    ).list()
    private static let ifRange = Field(
        "If-Range", .string.example(#""3""#),
        "The ETag of the part that you have. Unless it is current, `Range` is ignored.")
    private static let isUnfinished = Field(
        "unfinished", .boolean, default: false, "Lists the unfinished uploads instead.")
    private static let owner = Field(
        "owner", .reference,
        "Lists only the images of this caller, such as `web/ann`, including its unfinished uploads."
    )
    private static let room = Field(
        "room", RoomFields.idType,
        "Lists only the attachments of the room with this ID, including unfinished uploads. Its moderators may do that, but not with a stale read."
    ).excludes(owner)

    // MARK: Responses

    private static let otherVersion = HTTPResponseSpec(412, "`Tus-Resumable` names another version")
    private static let mismatch = HTTPResponseSpec(
        460, "the checksum does not match; nothing is stored")
    private static let progress: Schema.Properties = [
        "Upload-Offset": .integer("The number of bytes that are stored."),
        "Upload-Expires": .string("When the upload is deleted unless it continues."),
    ]
    private static let file =
        CommonFields.entityTag + ["Content-Disposition": .string("The name of the file.")]
    private static let identity = Shape<(id: String, name: String, length: UInt64)> {
        $0.member("id", "The ID of the image.") { $0.id }
        $0.member("name", "The name of the file.") { $0.name }
        $0.member("length", length.schema) { $0.length }
    }
    private static let ownership = Shape<(owner: String?, room: UniqueID?, at: WallTime)> {
        $0.member("owner", "The caller who uploaded it, or the user for whom it did.") { $0.owner }
        $0.member("room_id", "The room to which it is attached.") { $0.room }
        $0.member("uploaded_at", "When the upload began.") { $0.at }
    }
    private static let image = Shape<NamedImage> {
        $0.include(identity) { ($0.id, $0.name, $0.length) }
        $0.member("complete", "All its bytes are stored.") { $0.isComplete }
        $0.include(ownership) { ($0.owner, $0.room, $0.at) }
    }
    private static let upload = Shape<NamedUpload> {
        $0.include(identity) { ($0.id, $0.view.name, $0.view.length) }
        $0.member("offset", "The number of bytes that are stored.") { $0.view.offset }
        $0.member("nodes", "The nodes that have them.") { $0.holders }
        $0.include(ownership) { ($0.owner, $0.room, $0.view.at) }
    }
    static let page = Shape<(images: [NamedImage]?, uploads: [NamedUpload]?, next: String?)> {
        $0.when({ $0.images != nil }) {
            $0.list("images", of: image, "The images.") { $0.images ?? [] }
        }
        $0.when({ $0.uploads != nil }) {
            $0.list("uploads", of: upload, "With `unfinished`: the uploads.") { $0.uploads ?? [] }
        }
        $0.member("next", .next) { $0.next }
    }
}
