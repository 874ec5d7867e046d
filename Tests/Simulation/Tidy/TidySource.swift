import Glibc

/// A source file as `TidyRules` sees it: its lines, its code without comments and literals, and its
/// string literals.
struct TidySource {
    /// A segment of a string literal between interpolations.
    struct Literal: Equatable {
        /// The 1-based line on which it starts.
        var line: Int
        var text: String
    }

    /// Relative to the package root.
    let path: String
    let lines: [Substring]
    /// The same lines with comments and string literals replaced by spaces.
    let code: [Substring]
    /// The string literals, in order.
    let literals: [Literal]

    init(path: String, _ content: String) {
        self.path = path
        var scanner = TidyScanner(Array(content.utf8))
        scanner.scanCode(inParentheses: false)
        lines = content.split(separator: "\n", omittingEmptySubsequences: false)
        code = String(decoding: scanner.code, as: UTF8.self)
            .split(separator: "\n", omittingEmptySubsequences: false)
        literals = scanner.literals
    }

    func words(_ line: Int) -> [TidyWord] { TidyWord.all(in: code[line]) }
}

extension StringProtocol {
    /// Like `contains`, but compares bytes, which is fast enough for all lines of the package.
    func containsBytes(of other: String) -> Bool { withCString { strstr($0, other) != nil } }
}

/// An identifier or keyword in a line of code, with its neighbors.
struct TidyWord: Equatable {
    let text: String
    /// The nearest characters other than spaces.
    let before: Character?
    let after: Character?
    /// What precedes the dot: a word, or `an expression`. Nil if there is no dot.
    let owner: String?

    static func all(in line: Substring) -> [TidyWord] {
        let bytes = Array(line.utf8)
        var result: [TidyWord] = []
        var offset = 0
        while offset < bytes.count {
            guard isNamePart(bytes[offset]) else {
                offset += 1
                continue
            }
            let start = offset
            while offset < bytes.count, isNamePart(bytes[offset]) { offset += 1 }
            var left = start
            while left > 0, bytes[left - 1] == 0x20 { left -= 1 }
            var right = offset
            while right < bytes.count, bytes[right] == 0x20 { right += 1 }
            var owner: String?
            if left > 1, bytes[left - 1] == UInt8(ascii: ".") {
                var first = left - 1
                while first > 0, isNamePart(bytes[first - 1]) { first -= 1 }
                if first < left - 1 {
                    owner = String(decoding: bytes[first..<left - 1], as: UTF8.self)
                } else if ")]}?!".utf8.contains(bytes[left - 2]) {
                    owner = "an expression"
                }
            }
            result.append(
                TidyWord(
                    text: String(decoding: bytes[start..<offset], as: UTF8.self),
                    before: left > 0 ? Character(Unicode.Scalar(bytes[left - 1])) : nil,
                    after: right < bytes.count ? Character(Unicode.Scalar(bytes[right])) : nil,
                    owner: owner))
        }
        return result
    }

    static func isNamePart(_ byte: UInt8) -> Bool {
        byte >= 0x80 || byte == UInt8(ascii: "_") || isalnum(Int32(byte)) != 0
    }
}

/// Separates code from comments and string literals, also inside interpolations.
struct TidyScanner {
    private let bytes: [UInt8]
    private var offset = 0
    private var line = 1
    private(set) var code: [UInt8]
    private(set) var literals: [TidySource.Literal] = []

    init(_ bytes: [UInt8]) {
        self.bytes = bytes
        code = bytes
    }

    /// Reads code up to the end, or up to the parenthesis that ends an interpolation.
    mutating func scanCode(inParentheses: Bool) {
        var depth = 0
        while offset < bytes.count {
            let isSlash = bytes[offset] == 0x2F
            if isSlash, starts("//") {
                while offset < bytes.count, bytes[offset] != 0x0A { blank() }
            } else if isSlash, starts("/*") {
                scanComment()
            } else if bytes[offset] == 0x22 || bytes[offset] == 0x23, scanLiteral() {
                continue
            } else {
                if bytes[offset] == UInt8(ascii: "(") { depth += 1 }
                if bytes[offset] == UInt8(ascii: ")") {
                    if inParentheses, depth == 0 { return }
                    depth -= 1
                }
                advance()
            }
        }
    }

    private mutating func scanComment() {
        var depth = 0
        repeat {
            if starts("/*") {
                depth += 1
                blank()
            } else if starts("*/") {
                depth -= 1
                blank()
            }
            blank()
        } while offset < bytes.count && depth > 0
    }

    /// Scans a string literal. Returns false if none starts here.
    private mutating func scanLiteral() -> Bool {
        var hashes = 0
        while offset + hashes < bytes.count, bytes[offset + hashes] == 0x23 { hashes += 1 }
        guard offset + hashes < bytes.count, bytes[offset + hashes] == 0x22 else { return false }
        let pounds = String(repeating: "#", count: hashes)
        let quotes = starts(pounds + "\"\"\"") ? "\"\"\"" : "\""
        blank(hashes + quotes.utf8.count)
        var text: [UInt8] = []
        var start = line
        while offset < bytes.count, bytes[offset] != 0x22 || !starts(quotes + pounds) {
            guard bytes[offset] == 0x5C, starts("\\" + pounds) else {
                text.append(bytes[offset])
                blank()
                continue
            }
            blank(1 + hashes)
            guard starts("(") else {
                blank()
                continue
            }
            literals.append(.init(line: start, text: String(decoding: text, as: UTF8.self)))
            text = []
            blank()
            scanCode(inParentheses: true)
            blank()
            start = line
        }
        literals.append(.init(line: start, text: String(decoding: text, as: UTF8.self)))
        blank(quotes.utf8.count + hashes)
        return true
    }

    private func starts(_ text: String) -> Bool {
        let end = offset + text.utf8.count
        return end <= bytes.count && bytes[offset..<end].elementsEqual(text.utf8)
    }

    private mutating func blank(_ count: Int = 1) {
        let end = offset + count
        while offset < end, offset < bytes.count {
            if bytes[offset] != 0x0A { code[offset] = 0x20 }
            advance()
        }
    }

    private mutating func advance() {
        if bytes[offset] == 0x0A { line += 1 }
        offset += 1
    }
}

/// Access to the files of this package.
enum TidyPackage {
    /// The package directory, with a trailing slash.
    static let root: String = {
        let parts = #filePath.split(separator: "/", omittingEmptySubsequences: false)
        return parts.dropLast(4).joined(separator: "/") + "/"
    }()

    /// The paths of all files below a directory, sorted; none if the directory does not exist.
    static func files(below directory: String) -> [String] {
        guard let stream = opendir(root + directory) else { return [] }
        defer { closedir(stream) }
        var result: [String] = []
        while let entry = readdir(stream) {
            let name = withUnsafeBytes(of: entry.pointee.d_name) {
                String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
            }
            guard !name.hasPrefix(".") else { continue }
            let path = directory + "/" + name
            if entry.pointee.d_type == UInt8(DT_DIR) {
                result += files(below: path)
            } else {
                result.append(path)
            }
        }
        return result.sorted()
    }

    /// Returns an empty string if the file cannot be opened.
    static func content(of path: String) -> String {
        guard let file = fopen(root + path, "r") else { return "" }
        defer { fclose(file) }
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 65_536)
        while case let count = fread(&buffer, 1, buffer.count, file), count > 0 {
            bytes += buffer[..<count]
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static let all: [TidySource] = ["Sources", "Tests"].flatMap { files(below: $0) }
        .filter { $0.hasSuffix(".swift") }.map { TidySource(path: $0, content(of: $0)) }

    /// All Swift files below a directory.
    static func sources(below directory: String) -> [TidySource] {
        all.filter { $0.path.hasPrefix(directory + "/") }
    }
}
