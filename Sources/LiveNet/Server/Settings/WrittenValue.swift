import Glibc

/// Cleans up values: editors, shells and environment files may leave quotation marks, spaces or line ends
/// around them.
public enum WrittenValue {
    private static let quotes: [Unicode.Scalar: Unicode.Scalar] = [
        "\"": "\"", "'": "'", "\u{201C}": "\u{201D}", "\u{2018}": "\u{2019}",
    ]

    /// The value without surrounding white space and quotation marks. Docker keeps the quotation marks
    /// that a shell removes, and a file saved on Windows leaves a CR at the end.
    public static func plain(_ text: String) -> String {
        var rest = text.unicodeScalars[...]
        while true {
            while let last = rest.last, isSpace(last) { rest.removeLast() }
            while let first = rest.first, isSpace(first) { rest.removeFirst() }
            guard rest.count > 1, let first = rest.first, quotes[first] == rest.last else { break }
            rest = rest.dropFirst().dropLast()
        }
        return String(rest)
    }

    /// A secret. Only line ends after it are removed, because it may begin or end with a space or a quotation mark.
    static func secret(_ text: String) -> String {
        var rest = text.unicodeScalars[...]
        while let last = rest.last, last == "\r" || last == "\n" { rest.removeLast() }
        return String(rest)
    }

    /// No-break spaces come from web pages, the marks of zero width from editors.
    private static func isSpace(_ scalar: Unicode.Scalar) -> Bool {
        scalar.properties.isWhitespace || ["\u{FEFF}", "\u{200B}", "\u{2060}"].contains(scalar)
    }

    /// A path. `~/data` means the same as in a shell, also in a file.
    ///
    /// Earlier versions used every path as it was written. If only that one exists, it is used.
    public static func path(_ text: String) -> String {
        var path = plain(text)
        if path.hasPrefix("~/"), let home = getenv("HOME") {
            path = String(cString: home) + path.dropFirst()
        }
        return path != text && access(path, F_OK) != 0 && access(text, F_OK) == 0 ? text : path
    }

    /// A name in lower case without separators: `dataDir`, `data-dir` and `DATA_DIR` are the same.
    static func folded(_ name: String) -> String {
        String(name.lowercased().filter { $0.isLetter || $0.isNumber })
    }

    /// The name that needs the fewest changes to become this one.
    static func nearest(to name: String, among names: [String]) -> String? {
        names.min { differences(name, $0) < differences(name, $1) }
    }

    /// True if a name is probably a typo of a known one: `pers` for `PEERS`.
    static func isMeant(_ known: String, by name: String) -> Bool {
        let (long, short) = (folded(name), folded(known))
        return differences(name, known) < 2 || short.count > 4 && long.hasPrefix(short)
    }

    /// How many characters must be inserted, removed or replaced (Levenshtein distance).
    static func differences(_ one: String, _ other: String) -> Int {
        let (a, b) = (Array(folded(one)), Array(folded(other)))
        var row = Array(0...b.count)
        for (i, one) in a.enumerated() {
            var corner = i
            row[0] = i + 1
            for (j, other) in b.enumerated() {
                let changed = corner + (one == other ? 0 : 1)
                corner = row[j + 1]
                row[j + 1] = min(changed, row[j] + 1, corner + 1)
            }
        }
        return row[b.count]
    }
}

/// Reads the text of a small file, in any encoding that editors use.
func readText(_ path: String) throws(SettingError) -> String {
    let bytes = try readBytes(path)
    do { return try SavedText.read(bytes) } catch { throw SettingError("\(error)") }
}

/// Reads a file of 1 MB at most.
func readBytes(_ path: String) throws(SettingError) -> [UInt8] {
    guard let file = fopen(path, "re") else {
        throw SettingError("cannot be read: \(reason(errno))\(hiddenHint(path))")
    }
    defer { fclose(file) }
    var bytes: [UInt8] = []
    var part = [UInt8](repeating: 0, count: 64 << 10)
    while bytes.count <= 1 << 20 {
        let count = fread(&part, 1, part.count, file)
        guard count > 0 else { break }
        bytes += part[..<count]
    }
    guard ferror(file) == 0 else { throw SettingError("cannot be read: \(reason(errno))") }
    guard bytes.count <= 1 << 20 else { throw SettingError("is longer than 1 MB") }
    return bytes
}

/// An explanation for a file in a home directory: systemd hides these directories from the node, so the
/// system's own reason misleads.
func hiddenHint(_ path: String) -> String {
    let isHidden = ["/home/", "/root/", "/run/user/"].contains { path.hasPrefix($0) }
    return isHidden && getenv("NOTIFY_SOCKET") != nil
        ? " (parley@.service hides home directories from the node: put the file into /etc/parley, where"
            + " the user parley can read it)" : ""
}
