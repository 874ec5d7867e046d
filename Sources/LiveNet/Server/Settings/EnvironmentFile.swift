import LiveCodecs
import Protocols
import Glibc

/// The variables that systemd would pass to a node from an `EnvironmentFile=`, with warnings about
/// misleading lines.
public struct EnvironmentFile {
    public private(set) var variables: [String: String] = [:]
    /// One warning for each line that does not do what it appears to do. Warnings never include
    /// values, which may be secrets.
    public private(set) var warnings: [String] = []

    private let bytes: [UInt8]
    /// The line that last set each variable.
    private var lines: [String: Int] = [:]

    /// Parses a file as the installed systemd does. Throws if systemd would refuse to start the
    /// unit.
    public init(path: String) throws(SettingError) {
        try self.init(try readBytes(path), systemdVersion: Self.installedVersion)
    }

    init(_ bytes: [UInt8], systemdVersion: Int) throws(SettingError) {
        self.bytes = bytes
        guard !bytes.contains(0) else {
            throw SettingError(
                "systemd refuses a file with NUL bytes, such as UTF-16: save it as UTF-8")
        }
        var parser = EnvironmentParser(bytes, systemdVersion: systemdVersion)
        var line = 1
        var counted = 0
        while let statement = parser.next() {
            line +=
                TextFile.lines(of: Array(bytes[counted..<statement.range.lowerBound])).count - 1
            counted = statement.range.lowerBound
            switch statement.kind {
            case .comment: check(comment: statement, line)
            case .assignment: try assign(statement, line)
            case .other: check(ignored: statement, line)
            }
        }
    }

    /// The version in the file name of systemd's shared library. Defaults to 252, as in Debian 12.
    private static var installedVersion: Int {
        var found = glob_t()
        defer { globfree(&found) }
        let pattern = "/usr/{lib,lib64,lib/*-linux-*}/systemd/libsystemd-shared-*.so"
        guard glob(pattern, GLOB_BRACE, nil, &found) == 0, let path = found.gl_pathv[0] else {
            return 252
        }
        let suffix = String(cString: path).split(separator: "shared-").last ?? ""
        return Int(suffix.prefix(while: \.isNumber)) ?? 252
    }

    // MARK: Statements

    private mutating func assign(
        _ statement: EnvironmentParser.Statement, _ line: Int
    ) throws(SettingError) {
        guard let name = Self.utf8(statement.name), let value = Self.utf8(statement.value) else {
            throw SettingError(
                "systemd refuses the file, because line \(line) is not UTF-8: save it as UTF-8")
        }
        checkFollowingLines(of: statement, line)
        guard Self.isName(name[...]) else {
            // A comment after a byte order mark is not parsed as a comment, but is still ignored.
            if !Self.isComment(name) {
                warn("systemd ignores line \(line): \(Self.problem(in: name))")
            }
            return
        }
        if let warning = Setting.typoWarning(about: name, among: Setting.all.map(\.variable)) {
            warn("line \(line): \(warning)")
        }
        if let earlier = lines.updateValue(line, forKey: name), variables[name] != value {
            warn("line \(earlier) has no effect: line \(line) sets \(name) again")
        }
        variables[name] = value
        for problem in Self.problems(inValueOf: statement, value) {
            warn("line \(line): the value of \(name) \(problem)")
        }
    }

    private mutating func check(ignored statement: EnvironmentParser.Statement, _ line: Int) {
        let text = SettingValue.trimmed(String(decoding: statement.name, as: UTF8.self))
        guard !text.isEmpty, !Self.isComment(text) else { return }
        warn("systemd ignores line \(line): it is not of the form NAME=value")
    }

    private mutating func check(comment: EnvironmentParser.Statement, _ line: Int) {
        let text = String(decoding: bytes[comment.range], as: UTF8.self)
        if let separator = text.unicodeScalars.first(where: Self.lookalikeLineBreaks.contains) {
            warn(
                "line \(line): \(PastedText.name(of: separator)) is not a line break for systemd, "
                    + "so what follows it is part of the comment")
        }
        // The file may be copied to a machine with an older systemd, so warn regardless of the
        // installed version.
        let rest = bytes[comment.range.lowerBound...]
        var older = EnvironmentParser(Array(rest.prefix(64 << 10)), systemdVersion: 253)
        let length = older.next()?.range.count ?? 0
        for (index, lost) in TextFile.lines(of: Array(rest.prefix(length))).enumerated() {
            let text = SettingValue.trimmed(String(decoding: lost, as: UTF8.self))
            guard !text.isEmpty, !Self.isComment(text) else { continue }
            warn(
                "systemd before version 254 ignores line \(line + index)"
                    + (Self.assignedName(text[...]).map { " (\($0))" } ?? "")
                    + ": remove the backslash at the end of the comment above it")
        }
    }

    /// Warns about lines that look like statements, but continue a value.
    private mutating func checkFollowingLines(
        of statement: EnvironmentParser.Statement, _ line: Int
    ) {
        if statement.hasOpenQuote {
            warn("line \(line): a quote is never closed, so the value is the rest of the file")
        }
        let physical = TextFile.lines(of: Array(bytes[statement.range]))
        for (index, bytes) in physical.enumerated().dropFirst() {
            let text = SettingValue.trimmed(String(decoding: bytes, as: UTF8.self))
            // `node2=host:7000` may well continue a list.
            let name = Self.assignedName(text[...]).flatMap { $0 == $0.uppercased() ? $0 : nil }
            guard name != nil || Self.isComment(text) else { continue }
            warn(
                "line \(line + index) \(name.map { "does not set \($0)" } ?? "is not a comment"): "
                    + "a backslash or an open quote makes it part of the value in line \(line)")
        }
    }

    /// Drops consecutive duplicates: with a newer systemd, each comment in a run of continued
    /// comments reports the same line.
    private mutating func warn(_ warning: String) {
        if warnings.last != warning { warnings.append(warning) }
    }

    // MARK: Names and values

    /// Editors may show these as line breaks.
    private static let lookalikeLineBreaks = Set(
        "\u{0B}\u{0C}\u{85}\u{2028}\u{2029}".unicodeScalars)

    /// systemd does not accept noncharacters as UTF-8.
    private static func utf8(_ bytes: [UInt8]) -> String? {
        let text = String(validating: bytes, as: UTF8.self)
        let isRefused = text?.unicodeScalars.contains { $0.properties.isNoncharacterCodePoint }
        return isRefused == true ? nil : text
    }

    private static func isNameCharacter(_ scalar: Unicode.Scalar) -> Bool {
        PastedText.isAlphanumeric(scalar) || scalar == "_"
    }

    private static func isName(_ text: Substring) -> Bool {
        text.first?.isNumber == false && text.unicodeScalars.allSatisfy(isNameCharacter)
    }

    private static func isComment(_ text: String) -> Bool {
        ["#", ";"].contains(SettingValue.trimmed(text).unicodeScalars.first)
    }

    /// The name, if the string looks like an assignment.
    private static func assignedName(_ text: Substring) -> String? {
        guard let sign = text.firstIndex(of: "=") else { return nil }
        let name = SettingValue.trimmed(String(text[..<sign]))
        return isName(name[...]) ? name : nil
    }

    private static func problem(in name: String) -> String {
        if name.unicodeScalars.first == "\u{FEFF}" {
            return "it begins with a byte order mark; save the file as UTF-8 without one"
        }
        let words = name.split(whereSeparator: \.isWhitespace)
        if words.count == 2, words[0] == "export" { return "remove export before \(words[1])" }
        guard let other = name.unicodeScalars.first(where: { !isNameCharacter($0) }) else {
            return "a name cannot begin with a digit"
        }
        return "a name cannot contain " + (other == " " ? "a space" : PastedText.name(of: other))
    }

    private static func problems(
        inValueOf statement: EnvironmentParser.Statement, _ value: String
    ) -> [String] {
        var problems: [String] = []
        let words = statement.unquoted.split(
            omittingEmptySubsequences: false, whereSeparator: EnvironmentParser.isBlank
        ).dropFirst().map { String(decoding: $0, as: UTF8.self) }
        if words.contains(where: { $0.hasPrefix("#") }) {
            problems.append("includes the # and what follows: a comment needs its own line")
        } else if let other = words.compactMap({ assignedName($0[...]) }).first(where: { name in
            Setting.all.contains { $0.variable == name }
        }) {
            problems.append("includes the assignment to \(other), which needs its own line")
        }
        if statement.hasExpansion {
            problems.append(
                "has a $ or ` that systemd does not expand; if that is intended, use '...'")
        }
        if statement.dropsBackslash {
            problems.append(
                "loses a backslash: write two to keep one; to continue the line, let LF follow it directly"
            )
        }
        let hidden = value.unicodeScalars.first {
            !" \t\r\n".unicodeScalars.contains($0)
                && (PastedText.isInvisible($0) || $0.properties.isWhitespace
                    || $0.properties.generalCategory == .control)
        }
        if let hidden {
            problems.append("has the invisible character \(PastedText.name(of: hidden))")
        }
        return problems
    }
}
