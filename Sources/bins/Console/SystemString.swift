import Glibc

/// Lossless conversion between Swift strings and the bytes of arguments and file names.
///
/// Linux allows any bytes in them; a file from an old disk or archive may have a Latin-1 name.
/// Swift would replace invalid UTF-8, and the string would name a different file. Instead, each
/// invalid byte is escaped as one of 128 private-use code points (U+10FF80 to U+10FFFF), and
/// `bytes(of:)` restores it.
public enum SystemString {
    private static let escapeBase: UInt32 = 0x10_FF00
    private static let escapes: ClosedRange<UInt32> = 0x10_FF80...0x10_FFFF

    /// The arguments of this process, starting with the program's name.
    public static var arguments: [String] {
        (0..<Int(CommandLine.argc)).compactMap { CommandLine.unsafeArgv[$0].map { string($0) } }
    }

    public static func string(_ bytes: UnsafePointer<CChar>) -> String {
        string(Array(UnsafeRawBufferPointer(start: bytes, count: strlen(bytes))))
    }

    public static func string(_ bytes: [UInt8]) -> String {
        if let text = String(validating: bytes, as: UTF8.self), isValidUTF8(text) { return text }
        var result = String.UnicodeScalarView()
        var rest = bytes[...]
        while let byte = rest.first {
            let length = byte < 0x80 ? 1 : byte < 0xE0 ? 2 : byte < 0xF0 ? 3 : 4
            // Bytes that encode an escape are escaped too, so that the conversion is reversible.
            if let text = String(validating: rest.prefix(length), as: UTF8.self), isValidUTF8(text)
            {
                result.append(contentsOf: text.unicodeScalars)
                rest = rest.dropFirst(length)
            } else {
                result.append(Unicode.Scalar(escapeBase + UInt32(byte))!)
                rest = rest.dropFirst()
            }
        }
        return String(result)
    }

    /// The inverse of `string(_:)`.
    public static func bytes(of text: String) -> [UInt8] {
        guard !isValidUTF8(text) else { return Array(text.utf8) }
        return text.unicodeScalars.flatMap { scalar in
            escapes.contains(scalar.value)
                ? [UInt8(scalar.value - escapeBase)] : Array(String(scalar).utf8)
        }
    }

    /// False if the string contains escaped bytes.
    public static func isValidUTF8(_ text: String) -> Bool {
        // In UTF-8 every escape starts with 0xF4, which is rare otherwise.
        !text.utf8.contains(0xF4) || !text.unicodeScalars.contains { escapes.contains($0.value) }
    }

    /// The string for display: an escaped byte appears as `\xFC`.
    public static func displayString(_ text: String) -> String {
        guard !isValidUTF8(text) else { return text }
        return text.unicodeScalars.map { scalar in
            escapes.contains(scalar.value)
                ? "\\x" + String(scalar.value - escapeBase, radix: 16, uppercase: true)
                : String(scalar)
        }.joined()
    }

    /// Returns the string, or throws if it is not valid UTF-8, which nodes require.
    public static func validated(_ text: String) throws(UsageError) -> String {
        guard isValidUTF8(text) else { throw UsageError("'\(displayString(text))' is not UTF-8") }
        return text
    }

    /// Calls `body` with the original bytes as a C string.
    public static func withBytes<Result>(
        of text: String, _ body: (UnsafePointer<CChar>) throws -> Result
    ) rethrows -> Result {
        try (bytes(of: text) + [0]).withUnsafeBufferPointer {
            try $0.withMemoryRebound(to: CChar.self) { try body($0.baseAddress!) }
        }
    }
}
