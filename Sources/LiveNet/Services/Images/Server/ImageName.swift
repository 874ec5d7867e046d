/// The names of an image's files.
public enum ImageName {
    /// The internal name, under which nodes read and write the image.
    public static func internalName(of id: String) -> String { ".\(id).image" }

    /// The image ID in an internal name; nil for any other file.
    static func id(of name: String) -> String? {
        name.hasPrefix(".") && name.hasSuffix(".image") && name.utf8.count > 7
            ? String(name.dropFirst().dropLast(6)) : nil
    }

    /// True for an ID of the form that nodes give to images.
    static func isGenerated(_ id: String) -> Bool {
        id.utf8.count == 32 && id.allSatisfy(\.isHexDigit)
    }

    /// The human-readable name, such as `3f2a_cat.png`. `start` is a prefix of the content.
    static func file(of id: String, _ name: String, startingWith start: [UInt8]) -> String {
        "\(id)_\(sanitized(name, startingWith: Array(start.prefix(12))))"
    }

    private static let signatures: [(start: [UInt8], fileExtension: String)] = [
        ([0x89, 0x50, 0x4E, 0x47], "png"), ([0xFF, 0xD8, 0xFF], "jpg"),
        (Array("GIF8".utf8), "gif"), (Array("BM".utf8), "bmp"),
    ]

    /// The file extension for an image that begins with these bytes; nil if the format is unknown.
    static func fileExtension(startingWith start: [UInt8]) -> String? {
        if start.starts(with: Array("RIFF".utf8)), start.suffix(4) == Array("WEBP".utf8)[...] {
            return "webp"
        }
        return signatures.first { start.starts(with: $0.start) }?.fileExtension
    }

    /// Replaces the characters that are special to a shell or a file system. Corrects the extension
    /// to match the content, if the format is known.
    package static func sanitized(_ name: String, startingWith start: [UInt8]) -> String {
        let replaced = name.utf8.suffix(100).map { byte -> UInt8 in
            switch byte {
            case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E: byte
            default: 0x5F
            }
        }
        var stem = String(decoding: replaced, as: UTF8.self)
        while stem.hasPrefix(".") || stem.hasPrefix("-") { stem.removeFirst() }
        let fileExtension = fileExtension(startingWith: start)
        let parts = stem.split(separator: ".", omittingEmptySubsequences: false)
        let currentExtension = parts.count > 1 ? parts.last.map { $0.lowercased() } : nil
        if let currentExtension,
            fileExtension == nil || currentExtension == fileExtension
                || currentExtension == "jpeg" && fileExtension == "jpg"
        {
            return stem
        }
        let base = parts.count > 1 ? parts.dropLast().joined(separator: ".") : stem
        return "\(base.isEmpty ? "image" : base).\(fileExtension ?? "bin")"
    }
}
