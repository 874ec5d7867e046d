import ParleyKernel

/// Why a string is not a valid key. The error never includes the string, because a mistyped key is
/// still almost the key.
public enum EncryptionKeyError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The string does not have 64 characters.
    case length(Int)
    /// A character is not a hexadecimal digit. Positions start at 1.
    case notHexadecimal(position: Int)

    public var description: String {
        let hint = "it must be 64 hexadecimal digits, such as `openssl rand -hex 32` prints"
        return switch self {
        case .length(let count): "\(count) characters; \(hint)"
        case .notHexadecimal(let position):
            "not a hexadecimal digit at character \(position); \(hint)"
        }
    }
}

/// The secret that all members of a cluster share: 32 bytes. Never printed.
public struct EncryptionKey: Equatable, Sendable, CustomStringConvertible {
    public let bytes: [UInt8]

    /// The all-zero key, used when none is configured.
    public static let none = EncryptionKey(bytes: [UInt8](repeating: 0, count: 32))

    public init(bytes: [UInt8]) {
        precondition(bytes.count == 32, "a key has 32 bytes")
        self.bytes = bytes
    }

    /// Parses 64 hexadecimal digits in either case. Surrounding white space is ignored, because
    /// keys are often read from files.
    public init(hex text: String) throws(EncryptionKeyError) {
        var digits = Array(text.utf8)[...]
        while let last = digits.last, last <= 0x20 { digits.removeLast() }
        while let first = digits.first, first <= 0x20 { digits.removeFirst() }
        if let index = digits.firstIndex(where: { $0.hexadecimalValue == nil }) {
            throw .notHexadecimal(position: index - digits.startIndex + 1)
        }
        guard digits.count == 64, let bytes = decodeHex(Array(digits)) else {
            throw .length(digits.count)
        }
        self.bytes = bytes
    }

    public var description: String { "EncryptionKey(hidden)" }
}
