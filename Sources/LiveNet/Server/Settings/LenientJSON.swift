/// Lenient JSON for handwritten files: it allows comments, trailing commas and typographic quotes.
/// For settings only; client input goes through the strict `JSONReader`.
///
/// Objects keep their fields in order, including duplicates, and errors include the line number.
///
/// This is not a mode of `JSONScanner`: white space, strings, escapes, numbers, literals and error
/// messages all differ, and the scanner is on the path of client requests.
enum LenientJSON {
    case null
    case bool(Bool)
    /// The number's source text.
    case number(String)
    case text(String)
    case list([LenientJSON])
    case object([(key: String, value: LenientJSON)])

    init(_ text: String) throws(SettingError) {
        var reader = Reader(text)
        self = try reader.value(depth: 0)
        if let rest = try reader.next() {
            throw reader.syntaxError("unexpected \(rest) after the value")
        }
    }

    private struct Reader {
        private let scalars: [Unicode.Scalar]
        private var position = 0

        /// The valid closing quotes for each opening quote.
        private static let closingQuotes: [Unicode.Scalar: Set<Unicode.Scalar>] = [
            "\"": ["\""], "'": ["'"], "\u{201C}": ["\u{201D}", "\u{201C}"],
            "\u{201D}": ["\u{201D}"], "\u{201E}": ["\u{201C}", "\u{201D}"],
        ]
        private static let maxDepth = 32

        init(_ text: String) { scalars = Array(text.unicodeScalars) }

        func syntaxError(_ message: String) -> SettingError {
            let line = 1 + scalars[..<min(position, scalars.count)].count(where: { $0 == "\n" })
            return SettingError("is not JSON: line \(line): \(message)")
        }

        /// Skips white space and comments and returns the next character; nil at the end.
        mutating func next() throws(SettingError) -> Unicode.Scalar? {
            while position < scalars.count {
                let two = scalars[position...].prefix(2)
                if scalars[position].properties.isWhitespace || scalars[position] == "\u{FEFF}" {
                    position += 1
                } else if two == ["/", "/"] || scalars[position] == "#" {
                    while position < scalars.count, scalars[position] != "\n" { position += 1 }
                } else if two == ["/", "*"] {
                    let start = position
                    repeat {
                        position += 1
                    } while position < scalars.count
                        && !(position > start + 2 && scalars[position - 1] == "*"
                            && scalars[position] == "/")
                    guard position < scalars.count else {
                        throw syntaxError("a comment is not closed")
                    }
                    position += 1
                } else {
                    return scalars[position]
                }
            }
            return nil
        }

        mutating func value(depth: Int) throws(SettingError) -> LenientJSON {
            guard depth < Self.maxDepth else { throw syntaxError("nested too deeply") }
            switch try next() {
            case nil: throw syntaxError("a value is missing")
            case "{":
                var fields: [(key: String, value: LenientJSON)] = []
                try elements(until: "}") { (reader: inout Reader) throws(SettingError) in
                    let key = try reader.text()
                    guard try reader.next() == ":" else {
                        throw reader.syntaxError("a colon is missing after \"\(key)\"")
                    }
                    reader.position += 1
                    fields.append((key, try reader.value(depth: depth + 1)))
                }
                return .object(fields)
            case "[":
                var values: [LenientJSON] = []
                try elements(until: "]") { (reader: inout Reader) throws(SettingError) in
                    values.append(try reader.value(depth: depth + 1))
                }
                return .list(values)
            case let quote? where Self.closingQuotes[quote] != nil: return .text(try text())
            default: return try word()
            }
        }

        private mutating func elements(
            until end: Unicode.Scalar, _ element: (inout Reader) throws(SettingError) -> Void
        ) throws(SettingError) {
            position += 1
            while try next() != end {
                try element(&self)
                switch try next() {
                case ",": position += 1
                case end: break
                case let other?: throw syntaxError("a comma is missing before \(other)")
                case nil: throw syntaxError("\(end) is missing at the end")
                }
            }
            position += 1
        }

        private mutating func word() throws(SettingError) -> LenientJSON {
            let start = position
            while position < scalars.count, !",:]}#".unicodeScalars.contains(scalars[position]),
                !scalars[position].properties.isWhitespace
            { position += 1 }
            var word = ""
            word.unicodeScalars.append(contentsOf: scalars[start..<position])
            switch word.lowercased() {
            case "null", "none": return .null
            case "true": return .bool(true)
            case "false": return .bool(false)
            default:
                guard let first = word.utf8.first, first == 45 || (48...57).contains(first),
                    Double(word) != nil
                else {
                    throw syntaxError(
                        word.isEmpty
                            ? "a value is missing before \(scalars[position])"
                            : "\(word) needs quotation marks around it")
                }
                // Some programs write the integer 5 as 5.0.
                return .number(word.hasSuffix(".0") ? String(word.dropLast(2)) : word)
            }
        }

        private mutating func text() throws(SettingError) -> String {
            guard let quote = try next() else { throw syntaxError("unexpected end of input") }
            guard let ends = Self.closingQuotes[quote] else {
                throw syntaxError("a quoted string is missing before \(quote)")
            }
            position += 1
            var units: [UInt16] = []
            while position < scalars.count, scalars[position] != "\n" {
                let scalar = scalars[position]
                position += 1
                if ends.contains(scalar) { return String(decoding: units, as: UTF16.self) }
                if scalar == "\\" {
                    units += try escaped()
                } else {
                    units += Array(String(scalar).utf16)
                }
            }
            throw syntaxError("a quotation mark is missing at the end of the string")
        }

        private mutating func escaped() throws(SettingError) -> [UInt16] {
            guard position < scalars.count else { return [] }
            let scalar = scalars[position]
            position += 1
            switch scalar {
            case "n": return [10]
            case "r": return [13]
            case "t": return [9]
            case "b": return [8]
            case "f": return [12]
            case "\"", "\\", "/", "'": return Array(String(scalar).utf16)
            case "u":
                let digits = scalars[position...].prefix(4).map { String($0) }.joined()
                guard digits.count == 4, let unit = UInt16(digits, radix: 16) else {
                    throw syntaxError("\\u needs four hexadecimal digits")
                }
                position += 4
                return [unit]
            default:
                throw syntaxError("\\\(scalar) is not a valid escape: write \\\\ for a backslash")
            }
        }
    }
}
