import LiveCodecs
import Protocols
import Glibc

/// Looks up settings in flags, the environment and a file, in that order of precedence.
struct SettingSource {
    private var flags: [String: String] = [:]
    private let environment: [String: String]
    private var file: [String: String] = [:]
    /// The file's member list, in the format of `PEERS`.
    private(set) var filePeers: String?
    /// Keys in the file that are not settings.
    private(set) var ignored: [String] = []
    /// Only trailing line breaks are trimmed from these: a password may start or end with spaces or
    /// quotes.
    private static let secrets = ["REDIS_PASSWORD", "REDIS_USER"]

    /// Parses flags (`--name value`, `--name=value`, or `--name` for a switch), then reads
    /// `CONFIG_FILE` if a flag or the environment sets it.
    init(arguments: [String], environment: [String: String]) throws(SettingError) {
        // Kubernetes sets REDIS_PORT=tcp://... in every pod if a Service is named redis.
        self.environment = environment.filter {
            !($0.key.hasSuffix("_PORT") && $0.value.hasPrefix("tcp://"))
        }
        var rest = arguments[...]
        while let argument = rest.popFirst() {
            let parts = argument.split(
                separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard let setting = Setting.all.first(where: { $0.flag == parts[0] }) else {
                let name = String(parts[0])
                let near = Spelling.nearest(to: name, among: Setting.all.map(\.flag)) ?? name
                let hint =
                    Spelling.editDistance(name, near) < 3 ? "did you mean \(near)? " : ""
                throw SettingError("unknown argument \(argument); \(hint)--help lists them all")
            }
            if parts.count == 2 {
                flags[setting.variable] = String(parts[1])
            } else if setting.placeholder == "1", rest.first?.hasPrefix("--") ?? true {
                flags[setting.variable] = "1"
            } else if let value = rest.popFirst() {
                flags[setting.variable] = value
            } else {
                throw SettingError("\(argument) needs a value: \(setting.placeholder)")
            }
        }
        try checkCharacters()
        if let path = path("CONFIG_FILE") {
            let read = try SettingsFile(path: path)
            file = read.values
            filePeers = read.peers
            ignored = read.ignored
            try checkCharacters()
        }
        // Other programs use REDIS_PASSWORD_FILE too.
        let redis = self["REDIS_HOST"] == nil ? [] : ["REDIS_PASSWORD"]
        for variable in ["CLUSTER_KEY", "ENCRYPTION_KEY"] + redis
        where self[variable] == nil {
            let setting = variable + "_FILE"
            guard let path = path(setting) else { continue }
            guard (try? EncryptionKey(hex: path)) == nil else {
                throw SettingError("\(setting) holds a key, not a path: set \(variable) instead")
            }
            do { file[variable] = try readText(path) } catch {
                throw SettingError(setting, path, "\(error)")
            }
            guard let text = self[variable] else { throw SettingError(setting, path, "is empty") }
            guard !redis.contains(variable) else { continue }
            do { _ = try EncryptionKey(hex: text) } catch {
                throw SettingError(setting, path, "has \(error)")
            }
        }
    }

    /// A path with such a character would silently name another directory, which is empty.
    private func checkCharacters() throws(SettingError) {
        for variable in Setting.all.map(\.variable) {
            guard let value = self[variable]?.unicodeScalars else { continue }
            // The standard library replaces invalid bytes in arguments and variables with this.
            guard !value.contains("\u{FFFD}") else {
                throw SettingError("\(variable) is not UTF-8: write its value in UTF-8")
            }
            guard !Self.secrets.contains(variable),
                let stray = [value.first, value.last].compactMap({ $0 }).first(where: \.isStray)
            else { continue }
            throw SettingError(
                "\(variable) begins or ends with \(stray.displayName), a curly quote or an invisible character: remove it"
            )
        }
    }

    /// The normalized value of a variable (see `SettingValue`). An empty value counts as absent.
    subscript(variable: String) -> String? {
        let isSecret = Self.secrets.contains(variable)
        return value(of: variable) { isSecret ? SettingValue.secret($0) : SettingValue.trimmed($0) }
    }

    /// A variable that names a file or a directory.
    func path(_ variable: String) -> String? { value(of: variable, SettingValue.path) }

    /// A variable that names a directory of stored data. The data may be in one whose name was not
    /// normalized, and must not seem to be gone.
    func directory(_ variable: String) throws(SettingError) -> String? {
        guard let path = path(variable) else { return nil }
        if let given = value(of: variable, { $0 }), access(path, F_OK) != 0,
            access(given, F_OK) == 0
        {
            throw SettingError(
                "\(variable) means \(path), but only \(given.debugDescription) exists: rename that directory"
            )
        }
        return path
    }

    private func value(of variable: String, _ normalize: (String) -> String) -> String? {
        for source in [flags, environment, file] {
            if let value = source[variable].map(normalize), !value.isEmpty { return value }
        }
        return nil
    }

    /// Parses a variable's value with `parse`; nil if it is not set. If `parse` returns nil, the
    /// error says what was expected.
    func value<Value>(
        _ variable: String, _ expected: String, _ parse: (String) -> Value?
    ) throws(SettingError) -> Value? {
        guard let text = self[variable] else { return nil }
        if let value = parse(text) { return value }
        throw SettingError(variable, text, "expected \(expected)")
    }

    /// True for 1; false for 0 or if not set.
    func flag(_ variable: String) throws(SettingError) -> Bool {
        try value(variable, "1 or 0") { ["0": false, "1": true][$0] } ?? false
    }

    /// An integer in this range. The error names the unit.
    func number(
        _ variable: String, of unit: String, in range: ClosedRange<Int>
    ) throws(SettingError) -> Int? {
        try value(variable, "\(unit) from \(range.lowerBound) to \(range.upperBound)") {
            Int($0).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    /// A duration in whole seconds.
    func seconds(_ variable: String, in range: ClosedRange<Int>) throws(SettingError) -> Interval? {
        try number(variable, of: "seconds", in: range).map { .seconds(Int64($0)) }
    }

    func key(_ variable: String) throws(SettingError) -> EncryptionKey? {
        guard let text = self[variable] else { return nil }
        do { return try EncryptionKey(hex: text) } catch {
            throw SettingError("\(variable) has \(error)")
        }
    }

    func port(_ variable: String) throws(SettingError) -> UInt16? {
        try number(variable, of: "a port", in: 1...65_535).map { UInt16($0) }
    }

    func size(
        _ variable: String, from minimum: Int, orZero: Bool = false, _ expected: String
    ) throws(SettingError) -> Int? {
        try value(variable, expected) { text in
            guard let bytes = Int(size: text) else { return nil }
            return bytes >= minimum || orZero && bytes == 0 ? bytes : nil
        }
    }
}

extension Int {
    /// Parses a size: `512M`, `2 GB`, `1.5Gi`, `65536K` or a plain number of bytes.
    package init?(size text: String) {
        let units: [Character: Int] = ["K": 10, "M": 20, "G": 30, "T": 40]
        // 512MB, 512 MiB, 512Mi and 512M are the same.
        var text = text.uppercased().filter { !$0.isWhitespace }[...]
        if text.hasSuffix("B") { text.removeLast() }
        if text.hasSuffix("I") { text.removeLast() }
        let shift = text.last.flatMap { units[$0] }
        // Helm writes a large number as 5.36870912e+08.
        guard let count = Double(shift == nil ? text : text.dropLast()),
            shift == nil || (0..<0x1p20).contains(count),
            let bytes = Int(text)
                ?? Int(exactly: shift.map { (count * Double(1 << $0)).rounded(.up) } ?? count)
        else { return nil }
        self = bytes
    }
}
