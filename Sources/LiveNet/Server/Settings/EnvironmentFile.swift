import LiveCodecs
import Protocols

/// The variables in a file that systemd passes to a node with `EnvironmentFile=`.
///
/// Each line is empty, a comment or `NAME=value`, where the value may be in quotes. systemd also
/// has escapes and values of several lines, and it ignores what it cannot parse (systemd.exec(5)).
/// Such lines are refused, so a file that is accepted means the same here as there.
public struct EnvironmentFile {
    public private(set) var variables: [String: String] = [:]
    /// Lines that probably do not do what their author meant. Neither warnings nor errors include
    /// values, which may be secrets.
    public private(set) var warnings: [String] = []

    public init(path: String) throws(SettingError) { try self.init(try readBytes(path)) }

    init(_ bytes: [UInt8]) throws(SettingError) {
        let text: String
        do { text = try TextFile.read(bytes) } catch { throw SettingError("\(error)") }
        let lines = text.utf8.split(separator: 0x0A, omittingEmptySubsequences: false)
            .map { Self.trimmed(Array($0)[...]) }
        if bytes.starts(with: "\u{FEFF}".utf8), lines[0].contains(UInt8(ascii: "=")) {
            throw SettingError(
                "line 1: systemd ignores a setting after a byte order mark: save the file without one"
            )
        }
        for (index, line) in lines.enumerated() {
            guard let first = line.first, !"#;".utf8.contains(first) else { continue }
            do throws(SettingError) {
                guard index == 0 || lines[index - 1].last != UInt8(ascii: "\\") else {
                    throw SettingError(
                        "systemd before version 254 ignores it: remove the backslash at the end of the comment above"
                    )
                }
                try assign(line, number: index + 1)
            } catch { throw SettingError("line \(index + 1): \(error)") }
        }
    }

    private mutating func assign(_ line: ArraySlice<UInt8>, number: Int) throws(SettingError) {
        let sign = line.firstIndex(of: UInt8(ascii: "=")) ?? line.startIndex
        let name = String(decoding: Self.trimmed(line[..<sign]), as: UTF8.self)
        guard name.first?.isNumber == false else { throw SettingError("expected NAME=value") }
        if let other = name.unicodeScalars.first(where: { !$0.isASCIIAlphanumeric && $0 != "_" }) {
            throw SettingError(
                name.hasPrefix("export ")
                    ? "systemd ignores a line with export: remove that word"
                    : "expected NAME=value, but the name has the character \(other.displayName)")
        }
        var bytes = Self.trimmed(line[(sign + 1)...])
        let quote = bytes.first.flatMap { "\"'".utf8.contains($0) ? $0 : nil }
        if let quote {
            guard bytes.dropFirst().firstIndex(of: quote) == bytes.endIndex - 1 else {
                throw SettingError(
                    "the quotes must enclose the whole value of \(name), on one line")
            }
            bytes = bytes.dropFirst().dropLast()
        }
        guard quote == UInt8(ascii: "'") || !bytes.contains(UInt8(ascii: "\\")) else {
            throw SettingError(
                "the value of \(name) has a backslash: write it on one line, in single quotes")
        }
        let value = String(decoding: bytes, as: UTF8.self)
        let problems = [
            Setting.typoWarning(about: name, among: Setting.all.map(\.variable)),
            variables[name] ?? value == value ? nil : "it overrides an earlier \(name)",
            quote == nil && value.contains(where: \.isWhitespace) && value.contains("#")
                ? "the value of \(name) includes the #: a comment needs its own line" : nil,
            quote != UInt8(ascii: "'") && value.contains("$")
                ? "systemd does not expand the $ in \(name); if that is intended, use '...'" : nil,
        ]
        warnings += problems.compactMap { $0 }.map { "line \(number): \($0)" }
        variables[name] = value
    }

    /// For systemd, only spaces and tabs are white space.
    private static func trimmed(_ bytes: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        var rest = bytes.drop(while: " \t".utf8.contains)
        while let last = rest.last, " \t".utf8.contains(last) { rest.removeLast() }
        return rest
    }
}
