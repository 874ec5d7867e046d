/// The value of `Upload-Metadata` (tus 1.0, Creation).
struct UploadMetadata: Equatable, Sendable {
    /// The pairs as they were sent, except that the room's key has its documented spelling.
    let text: String
    let fileName: String

    private static let maxBytes = 4_096
    private static let maxNameLength = 200

    static let type = FieldType<UploadMetadata>(
        .string,
        "pairs of a name, a space and a value in Base64, separated by commas, in at most \(maxBytes) bytes"
    ) { raw throws(HTTPProblem) in
        guard try raw.text().utf8.count <= maxBytes else { throw raw.invalid("is too long") }
        var rooms: Set<UniqueID?> = []
        let text = try raw.text().split(separator: ",", omittingEmptySubsequences: false).map {
            pair in
            let key = pair.drop { $0 == " " }.prefix { !" =:".contains($0) }
            guard FieldNames.spelling(of: String(key), among: ["parley_room"]) != nil else {
                return pair
            }
            let normalized = pair[..<key.startIndex] + NewImage.roomKey + pair[key.endIndex...]
            rooms.insert(
                NewImage.values(inMetadata: String(normalized))?[NewImage.roomKey].flatMap {
                    UniqueID($0)
                })
            return normalized
        }.joined(separator: ",")
        guard text.utf8.count <= maxBytes else { throw raw.invalid("is too long") }
        guard !rooms.contains(nil) else {
            throw raw.invalid("has a \(NewImage.roomKey) that is not the ID of a room")
        }
        guard rooms.count <= 1 else { throw raw.invalid("names two rooms") }
        guard let values = NewImage.values(inMetadata: text) else {
            throw raw.invalid("is malformed")
        }
        return UploadMetadata(
            text: text, fileName: shortened(values["filename"] ?? values["name"] ?? ""))
    }.example("filename Y2F0LnBuZw==")

    /// Keeps the extension, which determines the media type of a download.
    private static func shortened(_ name: String) -> String {
        guard name.count > maxNameLength else { return name }
        let suffix = name.suffix(16).lastIndex(of: ".").map { name[$0...] } ?? ""
        return String(name.prefix(maxNameLength - suffix.count) + suffix)
    }
}
