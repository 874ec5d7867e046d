import LiveCodecs
import Protocols

/// The value of `Upload-Metadata` (tus 1.0, Creation).
struct UploadMetadata: Equatable, Sendable {
    /// The pairs as they were sent, except that Parley's own keys have their documented spelling.
    let text: String
    let fileName: String

    private static let maxBytes = 4_096
    private static let maxNameLength = 200

    static let type = FieldType<UploadMetadata>(
        .string,
        "pairs of a name, a space and a value in Base64, separated by commas, in at most \(maxBytes) bytes"
    ) { raw throws(HTTPProblem) in
        guard try raw.text().utf8.count <= maxBytes else { throw raw.invalid("is too long") }
        var rooms = Set<UniqueID?>()
        var users = Set<String>()
        var otherKeys: [String] = []
        let text = try raw.text().split(separator: ",", omittingEmptySubsequences: false).map {
            pair in
            let key = pair.drop { $0 == " " }.prefix { !" =:".contains($0) }
            let known = FieldNames.spelling(of: String(key), among: ["parley_room", "parley_user"])
            guard let known else {
                otherKeys.append(String(key))
                return pair
            }
            let name = known == "parley_room" ? NewImage.roomKey : NewImage.userKey
            let normalized = pair[..<key.startIndex] + name + pair[key.endIndex...]
            let value = NewImage.values(inMetadata: String(normalized))?[name] ?? ""
            if name == NewImage.roomKey { rooms.insert(UniqueID(value)) }
            if name == NewImage.userKey { users.insert(value) }
            return normalized
        }.joined(separator: ",")
        guard text.utf8.count <= maxBytes else { throw raw.invalid("is too long") }
        guard !rooms.contains(nil) else {
            throw raw.invalid("has a \(NewImage.roomKey) that is not the ID of a room")
        }
        guard rooms.count <= 1 else { throw raw.invalid("names two rooms") }
        if let key = otherKeys.first(where: { isMistaken($0, hasRoom: !rooms.isEmpty) }) {
            throw raw.invalid(
                "has the key '\(key.asName.prefix(ChatJSON.maximumEcho))'. Parley knows only "
                    + "\(NewImage.roomKey) and \(NewImage.userKey); give your own keys other names")
        }
        // Latin-1, as from a browser's `btoa`, would be repaired into another user's name.
        let isRepaired = users.contains { $0.unicodeScalars.contains("\u{FFFD}") }
        guard users.count <= 1, users.allSatisfy(TextRules.isName), !isRepaired else {
            throw raw.invalid("has a \(NewImage.userKey) that is not the name of one user in UTF-8")
        }
        guard let values = NewImage.values(inMetadata: text) else {
            throw raw.invalid("is malformed")
        }
        return UploadMetadata(
            text: text, fileName: shortened(values["filename"] ?? values["name"] ?? ""))
    }.example("filename Y2F0LnBuZw==")

    /// True if an unknown key looks like an attempt at one of Parley's. Ignoring it would store an
    /// ordinary image, which users outside the room can download.
    private static func isMistaken(_ key: String, hasRoom: Bool) -> Bool {
        let name = Spelling.folded(key.asName)
        if name.contains("parley") { return true }
        if ["room", "roomid", "roomname"].contains(name) { return !hasRoom }
        return [NewImage.roomKey, NewImage.userKey].contains {
            abs(name.count - $0.count) <= 3 && Spelling.editDistance(name, $0) <= 2
        }
    }

    /// Keeps the extension, which determines the media type of a download.
    private static func shortened(_ name: String) -> String {
        guard name.count > maxNameLength else { return name }
        let suffix = name.suffix(16).lastIndex(of: ".").map { name[$0...] } ?? ""
        return String(name.prefix(maxNameLength - suffix.count) + suffix)
    }
}
