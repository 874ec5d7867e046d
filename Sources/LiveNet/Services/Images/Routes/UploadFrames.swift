import LiveCodecs
import Protocols

/// Why a connection that uses the framed upload protocol is closed.
public enum UploadFrameError: Error, CustomStringConvertible {
    /// The frame's length is out of range.
    case length(Int)
    /// The frame was sealed with a different key, or modified.
    case key
    /// The frame's content is not a valid message.
    case text

    public var description: String {
        switch self {
        case .length(let count): "a frame of \(count) bytes is out of range"
        case .key: "its frames cannot be decrypted: it has another ENCRYPTION_KEY, or none"
        case .text: "its frame does not contain a valid message"
        }
    }
}

/// Decodes the framed upload protocol, whose clients speak neither HTTP nor TLS
/// (docs/operating/Migration.md):
///
/// ```
/// length (4 bytes) │ nonce (12) │ AES-256-GCM of {"EncryptRequest": {"image_bytes": [137, 80, ...
/// ```
///
/// Each image byte takes about 3.6 bytes of JSON, so the numbers are converted as they arrive, and
/// only the image is kept. Nothing is used until the tag at the end of the frame has been verified.
public final class UploadFrames {
    /// The maximum length of a frame, in bytes.
    public static let maxLength = 100 << 20
    private static let overhead = 12 + 16

    private let cipher: MessageCipher
    private let reader = JSONReader()
    /// The received part of the header or of the tag.
    private var part: [UInt8] = []
    /// The number of ciphertext bytes still to come; nil until the header is complete.
    private var remaining: Int?
    private var scanner = NumberScanner()

    public init(_ key: EncryptionKey) { cipher = MessageCipher(key: key.bytes, seals: false) }

    /// The memory used by the partial frame.
    public var heldBytes: Int { scanner.numbers.count + scanner.text.count }
    public var hasPartialFrame: Bool { remaining != nil || !part.isEmpty }

    /// Processes received bytes, and returns the messages that they complete.
    public func receive(
        _ bytes: UnsafeRawBufferPointer
    ) throws(UploadFrameError) -> [UploadMessage] {
        var messages: [UploadMessage] = []
        var rest = bytes[...]
        while !rest.isEmpty {
            if let count = remaining, count > 0 {
                let taken = min(count, rest.count)
                decrypt(UnsafeRawBufferPointer(rebasing: rest.prefix(taken)))
                guard !scanner.isInvalid else { throw .key }
                rest = rest.dropFirst(taken)
                remaining = count - taken
                continue
            }
            // The header and the tag have 16 bytes each.
            let taken = rest.prefix(16 - part.count)
            part += taken
            rest = rest.dropFirst(taken.count)
            guard part.count == 16 else { continue }
            if remaining == nil { try begin() } else { messages.append(try finish()) }
            part = []
        }
        return messages
    }

    private func begin() throws(UploadFrameError) {
        let length = part[..<4].reduce(0) { $0 << 8 | Int($1) }
        guard length > Self.overhead, length <= Self.maxLength else { throw .length(length) }
        remaining = length - Self.overhead
        scanner = NumberScanner()
        cipher.begin(nonce: Array(part[4...]))
    }

    private func decrypt(_ bytes: UnsafeRawBufferPointer) {
        let plain = [UInt8](unsafeUninitializedCapacity: bytes.count) { buffer, count in
            let start = bytes.baseAddress!.assumingMemoryBound(to: UInt8.self)
            cipher.update(start, bytes.count, to: buffer.baseAddress)
            count = bytes.count
        }
        scanner.scan(plain)
    }

    private func finish() throws(UploadFrameError) -> UploadMessage {
        remaining = nil
        guard cipher.end(tag: &part) else { throw .key }
        let scanned = scanner
        scanner = NumberScanner()
        guard (try? reader.parse(scanned.text)) != nil else { throw .text }
        if reader.rootString == "QueryLeader" { return .leaderQuery }
        guard reader.kind("EncryptRequest") == .object else { return .other }
        guard let id = reader.string("EncryptRequest", "req_id") else { throw .text }
        return .image(
            UploadedImage(
                id: id, user: reader.string("EncryptRequest", "user") ?? "",
                address: reader.string("EncryptRequest", "client_addr"), bytes: scanned.numbers))
    }

    /// Encrypts a message as one frame.
    public static func sealed(_ text: [UInt8], with key: EncryptionKey) -> [UInt8] {
        let nonce = randomBytes(12)
        let cipher = MessageCipher(key: key.bytes, seals: true)
        cipher.begin(nonce: nonce)
        var tag = [UInt8](repeating: 0, count: MessageCipher.tagLength)
        let body = [UInt8](unsafeUninitializedCapacity: text.count) { buffer, count in
            cipher.update(text, text.count, to: buffer.baseAddress)
            count = text.count
        }
        precondition(cipher.end(tag: &tag), "libcrypto cannot seal a frame")
        var frame: [UInt8] = []
        appendBigEndian(UInt32(nonce.count + body.count + tag.count), to: &frame)
        return frame + nonce + body + tag
    }
}

/// Extracts the numbers of `image_bytes` from streamed JSON. The name cannot match inside a string,
/// because quotation marks are escaped there.
private struct NumberScanner {
    /// The JSON without the numbers.
    private(set) var text: [UInt8] = []
    private(set) var numbers: [UInt8] = []
    /// True if the array has something other than numbers from 0 to 255, or if the rest of the text is too long.
    private(set) var isInvalid = false
    private var isInArray = false
    private var number: Int?

    private static let name = Array("\"image_bytes\":".utf8)
    /// The limit for the JSON without the numbers, which has only a few fields.
    private static let maxTextBytes = 64 << 10

    mutating func scan(_ bytes: [UInt8]) {
        for byte in bytes {
            guard isInArray else {
                text.append(byte)
                if byte == UInt8(ascii: "["), endsWithName { isInArray = true }
                continue
            }
            switch byte {
            case UInt8(ascii: "0")...UInt8(ascii: "9"):
                number = (number ?? 0) * 10 + Int(byte - UInt8(ascii: "0"))
                if number ?? 0 > 255 { isInvalid = true }
            case UInt8(ascii: ","), UInt8(ascii: "]"):
                if let number { numbers.append(UInt8(truncatingIfNeeded: number)) }
                number = nil
                guard byte == UInt8(ascii: "]") else { continue }
                text.append(byte)
                isInArray = false
            case UInt8(ascii: " "), UInt8(ascii: "\n"): break
            default: isInvalid = true
            }
            if isInvalid { return }
        }
        isInvalid = text.count > Self.maxTextBytes
    }

    private var endsWithName: Bool {
        text.dropLast().suffix(32).filter { $0 > 0x20 }.suffix(Self.name.count).elementsEqual(
            Self.name)
    }
}
