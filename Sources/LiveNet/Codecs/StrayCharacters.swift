import ParleyKernel

// Lets errors name the characters that an editor hides or that look like others.
extension Unicode.Scalar {
    /// True for zero-width characters, such as a byte order mark or a soft hyphen.
    package var isInvisible: Bool { !isASCII && properties.isDefaultIgnorableCodePoint }

    /// True for what a word processor or a web page adds to copied text: invisible characters,
    /// curly quotes and no-break spaces.
    package var isStray: Bool {
        isInvisible || !isASCII && (properties.isQuotationMark || properties.isWhitespace)
    }

    package var isASCIIAlphanumeric: Bool {
        isASCII && (properties.isAlphabetic || ("0"..."9").contains(self))
    }

    /// The character in an error message: `'='`, or `U+200B`.
    package var displayName: String {
        (0x21...0x7E).contains(value)
            ? "'\(self)'" : "U+" + String(hex: UInt64(value), width: 4).uppercased()
    }
}
