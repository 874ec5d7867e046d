/// Sanitizes untrusted text for display in a terminal.
public enum SafeText {
    /// The maximum number of combining marks kept on one character; text can stack hundreds.
    private static let maxCombiningMarks = 3

    /// Sanitizes text as one line. Line breaks and tabs become spaces, and other control characters
    /// U+FFFD. Invisible characters, including bidirectional controls, are removed.
    public static func line(_ text: some StringProtocol) -> String {
        var result = String.UnicodeScalarView()
        var marks = 0
        for scalar in text.unicodeScalars {
            let kind = scalar.properties.generalCategory
            switch kind {
            case .control:
                result.append(isSpace(scalar) ? " " : "\u{FFFD}")
                marks = 0
            case .lineSeparator, .paragraphSeparator:
                result.append(" ")
                marks = 0
            case .format, .surrogate: break
            case .nonspacingMark, .enclosingMark:
                marks += 1
                // Without a base character, a mark would combine with whatever is printed before
                // it.
                if marks <= maxCombiningMarks, !result.isEmpty, !isSelector(scalar) {
                    result.append(scalar)
                }
            default:
                result.append(scalar)
                marks = 0
            }
        }
        return String(result)
    }

    /// Splits text at line breaks, and sanitizes each line.
    public static func lines(_ text: String) -> [String] {
        text.split(omittingEmptySubsequences: false) { $0.isNewline }.map { line($0) }
    }

    private static func isSpace(_ scalar: Unicode.Scalar) -> Bool {
        (0x09...0x0D).contains(scalar.value) || scalar.value == 0x85
    }

    /// True for a variation selector, which may change the width of the preceding character.
    private static func isSelector(_ scalar: Unicode.Scalar) -> Bool {
        (0xFE00...0xFE0F).contains(scalar.value) || (0xE0100...0xE01EF).contains(scalar.value)
    }
}
