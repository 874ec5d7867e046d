import Glibc
import LiveCodecs
import LiveLoop
import Protocols

/// Normalizes setting values, around which editors, shells and environment files may leave quotes,
/// spaces or line breaks.
public enum SettingValue {
    /// Trims white space and quotes. Docker keeps the quotes that a shell removes, and a file saved
    /// on Windows leaves a trailing CR.
    public static func trimmed(_ text: String) -> String {
        var rest = text.unicodeScalars[...]
        while true {
            while let last = rest.last, last.properties.isWhitespace { rest.removeLast() }
            while let first = rest.first, first.properties.isWhitespace { rest.removeFirst() }
            guard rest.count > 1, rest.first == rest.last, rest.first == "\"" || rest.first == "'"
            else { break }
            rest = rest.dropFirst().dropLast()
        }
        return String(rest)
    }

    /// Trims only trailing line breaks, because a secret may start or end with a space or a quote.
    static func secret(_ text: String) -> String {
        var rest = text.unicodeScalars[...]
        while let last = rest.last, last == "\r" || last == "\n" { rest.removeLast() }
        return String(rest)
    }

    /// Trims a path and expands a leading `~/` as a shell does.
    public static func path(_ text: String) -> String {
        let path = trimmed(text)
        guard path.hasPrefix("~/"), let home = getenv("HOME") else { return path }
        return String(cString: home) + path.dropFirst()
    }

    /// True if a name is probably a typo of a known one: `pers` for `PEERS`.
    static func isLikelyIntended(_ known: String, by name: String) -> Bool {
        let long = Spelling.folded(name)
        let short = Spelling.folded(known)
        return Spelling.editDistance(name, known) < 2 || short.count > 4 && long.hasPrefix(short)
    }
}

/// Reads a small text file in UTF-8.
func readText(_ path: String) throws(SettingError) -> String {
    let bytes = try readBytes(path)
    do { return try TextFile.read(bytes) } catch { throw SettingError("\(error)") }
}

/// Reads a file of at most 1 MB.
func readBytes(_ path: String) throws(SettingError) -> [UInt8] {
    guard let file = fopen(path, "re") else {
        throw SettingError("cannot be read: \(errnoMessage(errno))\(hiddenHomeHint(path))")
    }
    defer { fclose(file) }
    var bytes: [UInt8] = []
    var part = [UInt8](repeating: 0, count: 64 << 10)
    while bytes.count <= 1 << 20 {
        let count = fread(&part, 1, part.count, file)
        guard count > 0 else { break }
        bytes += part[..<count]
    }
    guard ferror(file) == 0 else { throw SettingError("cannot be read: \(errnoMessage(errno))") }
    guard bytes.count <= 1 << 20 else { throw SettingError("is longer than 1 MB") }
    return bytes
}

/// A hint for a file in a home directory. systemd hides these directories from the node, which
/// makes the system's error message misleading.
func hiddenHomeHint(_ path: String) -> String {
    let isHidden = ["/home/", "/root/", "/run/user/"].contains { path.hasPrefix($0) }
    return isHidden && getenv("NOTIFY_SOCKET") != nil
        ? " (parley@.service hides home directories from the node: put the file into /etc/parley, where"
            + " the user parley can read it)" : ""
}
