/// A violation of a rule.
struct TidyFinding: Equatable, CustomStringConvertible {
    var path: String
    /// 1-based; 0 means the whole file.
    var line: Int
    var text: String

    var description: String { line > 0 ? "\(path):\(line): \(text)" : "\(path): \(text)" }
}

/// Style rules for source files. Each rule returns its violations in one file.
enum TidyRules {
    // MARK: The pure modules

    /// A pure module imports only the modules that are listed for it.
    static func imports(_ source: TidySource, allowed: [String]) -> [TidyFinding] {
        source.code.indices.compactMap { line in
            guard source.code[line].containsBytes(of: "import") else { return nil }
            let words = source.words(line).map(\.text)
            guard let location = words.firstIndex(of: "import"), location + 1 < words.count,
                words[..<location].allSatisfy({ importModifiers.contains($0) })
            else { return nil }
            let name = words[location + 1]
            guard !allowed.contains(name) else { return nil }
            return TidyFinding(path: source.path, line: line + 1, text: "imports \(name)")
        }
    }

    private static let importModifiers: Set = [
        "public", "package", "internal", "fileprivate", "private", "preconcurrency", "testable",
        "_exported", "_implementationOnly",
    ]

    private static let banned: Set = [
        "async", "await", "Task", "actor", "class", "Thread", "DispatchQueue",
        "Date", "ContinuousClock", "SuspendingClock", "clock_gettime", "gettimeofday",
        "shuffled", "shuffle", "randomElement", "SystemRandomNumberGenerator",
        "Hasher", "hashValue", "ObjectIdentifier",
        "Double", "Float", "Float16", "Float80", "CGFloat",
        "print", "debugPrint", "getenv",
    ]

    /// A pure module has no clocks, random numbers, threads, floating point numbers, output, or
    /// hashes that differ between processes.
    static func purity(_ source: TidySource) -> [TidyFinding] {
        source.code.indices.flatMap { line in
            source.words(line).compactMap { word -> TidyFinding? in
                let isBanned =
                    banned.contains(word.text)
                    || word.text == "random" && word.after == "("
                    || word.text == "now" && isClock(word)
                // `Box` hides its class behind value semantics.
                let isBox = word.text == "class" && source.path.hasSuffix("Kernel/Box.swift")
                guard isBanned, !isBox else { return nil }
                return TidyFinding(path: source.path, line: line + 1, text: "uses \(word.text)")
            }
        }
    }

    /// Functions that lend a pointer, although their names do not say so.
    private static let pointerLenders: Set = [
        "withBytes", "withUTF8", "withUTF8Buffer", "withContiguousStorageIfAvailable",
        "withCString",
    ]

    /// Finds pointers, and other operations that the compiler does not check.
    static func unsafeCode(_ source: TidySource) -> [TidyFinding] {
        source.code.indices.flatMap { line in
            source.words(line).filter { word in
                pointerLenders.contains(word.text)
                    || ["Unsafe", "unsafe", "Unmanaged"].contains(
                        where: word.text[...].containsBytes)
            }.map { TidyFinding(path: source.path, line: line + 1, text: "uses \($0.text)") }
        }
    }

    /// `.now` on a type reads a clock. On a value, as in `context.now`, it does not.
    private static func isClock(_ word: TidyWord) -> Bool {
        guard word.before == "." else { return false }
        guard let owner = word.owner else { return true }
        return owner.first?.isUppercase == true
    }

    private static let iterators: Set = [
        "keys", "values", "map", "flatMap", "compactMap", "filter", "forEach", "reduce", "sorted",
        "first", "enumerated", "min", "max", "allSatisfy", "popFirst", "makeIterator", "lazy",
        "prefix", "dropFirst", "mapValues", "compactMapValues",
    ]

    /// Forbids iterating over a Dictionary or Set, because their order differs between processes.
    ///
    /// The rule only sees variables whose type is declared in the same file.
    static func iteration(_ source: TidySource) -> [TidyFinding] {
        var names: Set<String> = []
        for line in source.code { names.formUnion(hashedNames(in: line)) }
        guard !names.isEmpty else { return [] }
        var result: [TidyFinding] = []
        for line in source.code.indices {
            let words = source.words(line)
            for (location, word) in words.enumerated() where names.contains(word.text) {
                let next = location + 1 < words.count ? words[location + 1] : nil
                let isMember =
                    word.after == "." && next.map { iterators.contains($0.text) } ?? false
                let isLoop = isLoopSource(words, location)
                guard isMember || isLoop else { continue }
                result.append(
                    TidyFinding(
                        path: source.path, line: line + 1, text: "iterates over \(word.text)"))
            }
        }
        return result
    }

    /// True for `name` in `for … in name {` and `for … in self.name where …`.
    private static func isLoopSource(_ words: [TidyWord], _ location: Int) -> Bool {
        let word = words[location]
        let next = location + 1 < words.count ? words[location + 1].text : nil
        guard word.after == "{" || word.after == nil || next == "where" else { return false }
        var start = location
        while start > 0, words[start].before == "." { start -= 1 }
        return start > 0 && words[start - 1].text == "in"
            && words[..<start].contains { $0.text == "for" }
    }

    /// The names of Dictionaries and Sets that a line declares.
    private static func hashedNames(in line: Substring) -> [String] {
        guard ["[", "Set", "Dictionary"].contains(where: line.containsBytes) else { return [] }
        let text = Array(line.utf8)
        var result: [String] = []
        for location in text.indices where text[location] == 0x3A || text[location] == 0x3D {
            var start = location
            while start > 0, text[start - 1] == 0x20 { start -= 1 }
            let end = start
            while start > 0, TidyWord.isNamePart(text[start - 1]) { start -= 1 }
            guard start < end else { continue }
            let type = line.utf8.dropFirst(location + 1).drop { $0 == 0x20 }
            if isHashedType(Array(type)) {
                result.append(String(decoding: text[start..<end], as: UTF8.self))
            }
        }
        return result
    }

    private static func isHashedType(_ text: [UInt8]) -> Bool {
        for name in ["Set<", "Dictionary<", "Set("] where text.starts(with: name.utf8) {
            return true
        }
        // Match the type `[Key: Value]`, but not a dictionary literal, whose key is a value.
        guard text.count > 1, text[0] == UInt8(ascii: "["), beginsType(text[1]) else {
            return false
        }
        var depth = 0
        for (location, byte) in text.enumerated().dropFirst() {
            switch byte {
            case UInt8(ascii: "["), UInt8(ascii: "("), UInt8(ascii: "<"): depth += 1
            case UInt8(ascii: "]") where depth == 0: return false
            case UInt8(ascii: "]"), UInt8(ascii: ")"), UInt8(ascii: ">"): depth -= 1
            case UInt8(ascii: ":") where depth == 0:
                guard let value = text[(location + 1)...].first(where: { $0 != 0x20 }) else {
                    return false
                }
                return beginsType(value)
            default: break
            }
        }
        return false
    }

    private static func beginsType(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "["), UInt8(ascii: "("): true
        default: false
        }
    }

    // MARK: All sources

    /// The hard limit on lines per file. The target is 500.
    static let maxLines = 650

    static func length(_ source: TidySource) -> [TidyFinding] {
        let count = source.lines.count - (source.lines.last?.isEmpty == true ? 1 : 0)
        guard count > maxLines else { return [] }
        return [TidyFinding(path: source.path, line: 0, text: "has \(count) lines")]
    }

    // Split so that the rule does not match this line.
    private static let reminders = ["TO" + "DO", "FIX" + "ME", "XX" + "X", "HA" + "CK"]

    /// A reminder needs a reason: a colon and at least three words.
    static func reasons(_ source: TidySource) -> [TidyFinding] {
        source.lines.indices.flatMap { line -> [TidyFinding] in
            guard reminders.contains(where: { source.lines[line].containsBytes(of: $0) }) else {
                return []
            }
            let words = TidyWord.all(in: source.lines[line])
            return words.indices.compactMap { location -> TidyFinding? in
                guard reminders.contains(words[location].text) else { return nil }
                let isExplained = words[location].after == ":" && words.count - location > 3
                guard !isExplained else { return nil }
                return TidyFinding(
                    path: source.path, line: line + 1,
                    text: "\(words[location].text) without a reason"
                )
            }
        }
    }

    private static let modifiers: Set = [
        "static", "final", "indirect", "nonisolated", "mutating", "consuming", "borrowing",
        "convenience", "required", "override", "lazy", "weak", "unowned", "class", "unsafe",
        "private", "internal", "fileprivate", "package", "set",
    ]
    private static let declarations: Set = ["struct", "enum", "class", "actor", "protocol"]

    /// A public type needs a documentation comment directly before it or its attributes.
    static func documentation(_ source: TidySource) -> [TidyFinding] {
        source.code.indices.compactMap { line in
            guard let name = publicDeclaration(source.code[line]) else { return nil }
            var above = line - 1
            while above >= 0, trimmed(source.lines[above]).hasPrefix("@") { above -= 1 }
            let comment = above >= 0 ? trimmed(source.lines[above]) : ""
            guard !comment.hasPrefix("///"), !comment.hasSuffix("*/") else { return nil }
            return TidyFinding(path: source.path, line: line + 1, text: "\(name) is not documented")
        }
    }

    /// The public type that a line declares; nil for any other line.
    private static func publicDeclaration(_ line: Substring) -> String? {
        guard line.containsBytes(of: "public") || line.containsBytes(of: "open") else { return nil }
        var words = TidyWord.all(in: trimmed(withoutAttributes(line)))[...]
        var isPublic = false
        while let word = words.popFirst() {
            if word.text == "public" || word.text == "open" {
                isPublic = true
            } else if declarations.contains(word.text), words.first?.text != "func",
                words.first?.text != "var"
            {
                return isPublic ? words.first?.text : nil
            } else if !modifiers.contains(word.text) {
                return nil
            }
        }
        return nil
    }

    private static func trimmed(_ line: Substring) -> Substring { line.drop { $0 == " " } }

    private static func withoutAttributes(_ line: Substring) -> Substring {
        var rest = trimmed(line)
        while rest.first == "@" {
            rest = rest.dropFirst().drop { $0.isLetter || $0 == "_" || $0.isNumber }
            if rest.first == "(" { rest = rest.drop { $0 != ")" }.dropFirst() }
            rest = trimmed(rest)
        }
        return rest
    }

    // MARK: Log lines

    /// A log line that the documentation names.
    struct LogLine {
        var name: String
        /// Prefixes of the string literals that make up the line. The last one must appear in the
        /// logging call itself.
        var prefixes: [String]
    }

    /// The log lines that no source writes.
    static func missingLogLines(_ table: [LogLine], in sources: [TidySource]) -> [String] {
        table.filter { line in !sources.contains { writes(line, $0) } }.map(\.name)
    }

    private static func writes(_ line: LogLine, _ source: TidySource) -> Bool {
        line.prefixes.enumerated().allSatisfy { location, prefix in
            source.literals.contains {
                $0.text.hasPrefix(prefix)
                    && (location < line.prefixes.count - 1 || isLogged(at: $0.line, source))
            }
        }
    }

    /// True if a logging call starts on this line or up to eight lines above it.
    private static func isLogged(at line: Int, _ source: TidySource) -> Bool {
        (max(0, line - 8)..<line).contains { number in
            source.words(number).contains { $0.owner == "log" }
        }
    }

    // MARK: Test data

    /// The edits of a planted bug that no longer apply, because the file or the text is missing.
    static func staleEdits(
        _ bug: String, path: String, sources: (String) -> String?
    ) -> [TidyFinding] {
        var result: [TidyFinding] = []
        var file: String?
        var location: [Substring]?
        func add(_ line: Int, _ text: String) {
            result.append(TidyFinding(path: path, line: line + 1, text: text))
        }
        let lines = bug.split(separator: "\n", omittingEmptySubsequences: false)
        for (number, line) in lines.enumerated() {
            if line.hasPrefix("file: ") {
                let name = String(line.dropFirst(6))
                file = sources(name)
                if file == nil { add(number, "there is no \(name)") }
            } else if line == "<<<<" {
                location = []
            } else if line == "====", let text = location?.joined(separator: "\n") {
                location = nil
                if let file, !file.containsBytes(of: text) {
                    add(number, "the text is not in the file")
                }
            } else {
                location?.append(line)
            }
        }
        if file == nil, result.isEmpty { add(-1, "changes no file") }
        return result
    }

    /// The files that no source, script or list mentions.
    static func unused(_ files: [String], mentionedIn texts: [String]) -> [String] {
        files.filter { path in
            let name = path.split(separator: "/").last.map(String.init) ?? path
            let stem = name.split(separator: ".").first.map(String.init) ?? name
            return !texts.contains { $0.containsBytes(of: stem) }
        }
    }
}
