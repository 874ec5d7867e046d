import Foundation
import Synchronization

/// Where a client gets its token.
enum TokenSource: Sendable {
    /// `origin` names the option or variable, for errors.
    case text(String, origin: String)
    case function(@Sendable () async throws -> String, isReused: Bool)

    /// The value of `PARLEY_ACCESS`: a token, or a file as `/PATH` or `@PATH`.
    init(variable value: String) {
        guard value.hasPrefix("/") || value.hasPrefix("@") else {
            self = .text(value, origin: "PARLEY_ACCESS")
            return
        }
        let file = TokenFile(path: value.hasPrefix("@") ? String(value.dropFirst()) : value)
        self = .function({ try file.read() }, isReused: false)
    }

    var isEmpty: Bool { if case .text("", _) = self { true } else { false } }

    /// True if fetching again may return a different token.
    var isRenewable: Bool { if case .function = self { true } else { false } }
}

/// A token file. It is reread for every attempt, because mounted secrets rotate.
private final class TokenFile: Sendable {
    private let path: String
    private let lastToken = Mutex<String?>(nil)

    init(path: String) { self.path = path }

    /// A file may be missing or empty while it is replaced. The last token is used meanwhile.
    func read() throws -> String {
        let origin = "The file \(path) of PARLEY_ACCESS"
        let content = Result { try CredentialParser.text(ofFile: path, origin: origin) }
        let token = try CredentialParser.token((try? content.get()) ?? "", origin: origin)
        guard !token.isEmpty else {
            if let last = lastToken.withLock({ $0 }) { return last }
            _ = try content.get()
            throw ParleyError("\(origin) is empty.")
        }
        guard !token.contains(" ") else {
            throw ParleyError("\(origin) has whitespace inside its token.")
        }
        lastToken.withLock { $0 = token }
        return token
    }
}

/// Reads tokens, which may be indented, quoted or include a header name.
enum CredentialParser {
    private static let maxFileBytes = 4 << 20

    /// Blocks. Errors begin with `origin`.
    static func text(ofFile path: String, origin: String) throws -> String {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else {
            throw ParleyError("\(origin) cannot be read: \(String(cString: strerror(errno)))")
        }
        let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
        let bytes: Data
        do {
            bytes = try file.read(upToCount: maxFileBytes) ?? Data()
        } catch {
            throw ParleyError("\(origin) cannot be read: \(error.localizedDescription)")
        }
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw ParleyError("\(origin) cannot be read: save it as UTF-8.")
        }
        return text
    }

    /// The bare token; empty if there is none. Errors never show it.
    static func token(_ text: String, origin: String) throws -> String {
        var token = unquoted(text)
        for label in ["authorization:", "bearer "]
        where token.prefix(label.count).lowercased() == label {
            token = String(token.dropFirst(label.count)).trimmingCharacters(in: padding)
        }
        token = unquoted(token)
        guard let byte = token.utf8.first(where: { $0 < 0x20 || $0 > 0x7E }) else { return token }
        let isSpace = (0x09...0x0D).contains(byte)
        throw ParleyError(
            "\(origin) has \(isSpace ? "whitespace" : "a character that is not printable ASCII") "
                + "inside its token.")
    }

    private static let padding = CharacterSet.whitespacesAndNewlines.union(["\u{FEFF}"])

    private static func unquoted(_ text: String) -> String {
        let text = text.trimmingCharacters(in: padding)
        guard text.count >= 2, let quote = text.first, "\"'".contains(quote), text.last == quote
        else { return text }
        return String(text.dropFirst().dropLast()).trimmingCharacters(in: padding)
    }
}
