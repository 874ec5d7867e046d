/// Validates strings from clients.
///
/// Every valid string can be written in XML 1.0 (section 2.2, Char), so it can be sent to another
/// cluster, and contains no terminal control sequences.
public enum TextRules {
    /// The maximum length of a message's content, in Unicode scalars.
    public static let maximumContent = 5_000
    /// The maximum length of a room name, user name, key or client message ID, in bytes.
    public static let maximumName = 255
    /// The maximum length of a room description, in bytes.
    public static let maximumDescription = 4_096

    /// Checks only the length, which is enough for a name that refers to something that exists.
    public static func hasValidNameLength(_ name: String) -> Bool {
        !name.isEmpty && name.utf8.count <= maximumName
    }

    /// True if the string contains an ASCII control character, such as a line break.
    public static func hasASCIIControl(_ text: String) -> Bool {
        text.utf8.contains { $0 < 0x20 || $0 == 0x7F }
    }

    /// Validates a new name: it must have no control characters and no leading or trailing
    /// whitespace.
    public static func isName(_ name: String) -> Bool {
        guard hasValidNameLength(name) else { return false }
        let scalars = name.unicodeScalars
        guard let first = scalars.first, let last = scalars.last,
            !first.properties.isWhitespace, !last.properties.isWhitespace
        else { return false }
        return scalars.allSatisfy { !isControl($0) && !isNoncharacter($0) }
    }

    /// Validates a description: it must be within the limit, and the only control characters
    /// allowed are tab, line feed and carriage return.
    public static func isDescription(_ text: String) -> Bool {
        text.utf8.count <= maximumDescription
            && text.unicodeScalars.allSatisfy {
                $0 == "\t" || $0 == "\n" || $0 == "\r" || !isControl($0) && !isNoncharacter($0)
            }
    }

    public static func fitsContentLimit(_ content: String) -> Bool {
        content.utf8.count <= maximumContent || content.unicodeScalars.count <= maximumContent
    }

    /// Validates message content: it must not be all whitespace, and the only control characters
    /// allowed are tab, line feed and carriage return.
    public static func isContent(_ content: String) -> Bool {
        var content = content
        let isPlain = content.withUTF8 { bytes in
            // Without an early exit, the compiler checks many bytes at a time.
            let highest = bytes.reduce(0) { max($0, $1 &- 0x20) }
            return highest > 0 && highest < 0x7F - 0x20
        }
        return isPlain || isContentSlowPath(content)
    }

    /// Handles content that is not a single line of printable ASCII.
    private static func isContentSlowPath(_ content: String) -> Bool {
        var isVisible = false
        for scalar in content.unicodeScalars {
            switch scalar {
            case "\t", "\n", "\r": break
            default:
                if isControl(scalar) || isNoncharacter(scalar) { return false }
                if !isVisible, !scalar.properties.isWhitespace { isVisible = true }
            }
        }
        return isVisible
    }

    /// Unicode general category Cc.
    private static func isControl(_ scalar: Unicode.Scalar) -> Bool {
        scalar.value < 0x20 || (0x7F..<0xA0).contains(scalar.value)
    }

    /// The two Unicode noncharacters that XML excludes.
    private static func isNoncharacter(_ scalar: Unicode.Scalar) -> Bool {
        scalar.value == 0xFFFE || scalar.value == 0xFFFF
    }
}
