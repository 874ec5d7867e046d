/// Lenient JSON for handwritten files: it allows comments, trailing commas and typographic quotes.
/// For settings only; client input goes through the strict `JSONReader`.
///
/// Objects keep their fields in order, including duplicates, and errors include the line number.
///
/// This is not a mode of `JSONScanner`: white space, strings, escapes, numbers, literals and error
/// messages all differ, and the scanner is on the path of client requests.
enum HandwrittenJSON {
    case null
    case bool(Bool)
    /// The number's source text.
    case number(String)
    case text(String)
    case list([HandwrittenJSON])
    case object([(key: String, value: HandwrittenJSON)])

    /// A syntax error and its line.
    struct Fault: Error, CustomStringConvertible {
        let line: Int
        let what: String
        var description: String { "line \(line): \(what)" }
    }

    init(_ text: String) throws(Fault) {
        var reader = Reader(text)
        self = try reader.value(depth: 0)
        if let rest = try reader.next() {
            throw reader.fault("nothing may follow, and \(rest) does")
        }
    }

    private struct Reader {
        private let scalars: [Unicode.Scalar]
        private var place = 0

        /// The valid closing quotes for each opening quote.
        private static let marks: [Unicode.Scalar: Set<Unicode.Scalar>] = [
            "\"": ["\""], "'": ["'"], "\u{201C}": ["\u{201D}", "\u{201C}"],
            "\u{201D}": ["\u{201D}"], "\u{201E}": ["\u{201C}", "\u{201D}"],
        ]
        private static let mostNested = 32

        init(_ text: String) { scalars = Array(text.unicodeScalars) }

        func fault(_ what: String) -> Fault {
            Fault(
                line: 1 + scalars[..<min(place, scalars.count)].count(where: { $0 == "\n" }),
                what: what)
        }

        /// Skips white space and comments and returns the next character; nil at the end.
        mutating func next() throws(Fault) -> Unicode.Scalar? {
            while place < scalars.count {
                let two = scalars[place...].prefix(2)
                if scalars[place].properties.isWhitespace || scalars[place] == "\u{FEFF}" {
                    place += 1
                } else if two == ["/", "/"] || scalars[place] == "#" {
                    while place < scalars.count, scalars[place] != "\n" { place += 1 }
                } else if two == ["/", "*"] {
                    let begin = place
                    repeat {
                        place += 1
                    } while place < scalars.count
                        && !(place > begin + 2 && scalars[place - 1] == "*"
                            && scalars[place] == "/")
                    guard place < scalars.count else { throw fault("a comment has no end") }
                    place += 1
                } else {
                    return scalars[place]
                }
            }
            return nil
        }

        mutating func value(depth: Int) throws(Fault) -> HandwrittenJSON {
            guard depth < Self.mostNested else { throw fault("nested too deeply") }
            switch try next() {
            case nil: throw fault("a value is missing")
            case "{":
                var fields: [(key: String, value: HandwrittenJSON)] = []
                try elements(until: "}") { (reader: inout Reader) throws(Fault) in
                    let key = try reader.text()
                    guard try reader.next() == ":" else {
                        throw reader.fault("a colon is missing behind \"\(key)\"")
                    }
                    reader.place += 1
                    fields.append((key, try reader.value(depth: depth + 1)))
                }
                return .object(fields)
            case "[":
                var values: [HandwrittenJSON] = []
                try elements(until: "]") { (reader: inout Reader) throws(Fault) in
                    values.append(try reader.value(depth: depth + 1))
                }
                return .list(values)
            case let mark? where Self.marks[mark] != nil: return .text(try text())
            default: return try word()
            }
        }

        private mutating func elements(
            until end: Unicode.Scalar, _ element: (inout Reader) throws(Fault) -> Void
        ) throws(Fault) {
            place += 1
            while try next() != end {
                try element(&self)
                switch try next() {
                case ",": place += 1
                case end: break
                case let other?: throw fault("a comma is missing before \(other)")
                case nil: throw fault("\(end) is missing at the end")
                }
            }
            place += 1
        }

        private mutating func word() throws(Fault) -> HandwrittenJSON {
            let begin = place
            while place < scalars.count, !",:]}#".unicodeScalars.contains(scalars[place]),
                !scalars[place].properties.isWhitespace
            { place += 1 }
            var word = ""
            word.unicodeScalars.append(contentsOf: scalars[begin..<place])
            switch word.lowercased() {
            case "null", "none": return .null
            case "true": return .bool(true)
            case "false": return .bool(false)
            default:
                guard let first = word.utf8.first, first == 45 || (48...57).contains(first),
                    Double(word) != nil
                else {
                    throw fault(
                        word.isEmpty
                            ? "a value is missing before \(scalars[place])"
                            : "\(word) needs quotation marks around it")
                }
                // Some programs write the integer 5 as 5.0.
                return .number(word.hasSuffix(".0") ? String(word.dropLast(2)) : word)
            }
        }

        private mutating func text() throws(Fault) -> String {
            guard let mark = try next() else { throw fault("the end is missing") }
            guard let ends = Self.marks[mark] else {
                throw fault("a text in quotation marks is missing before \(mark)")
            }
            place += 1
            var units: [UInt16] = []
            while place < scalars.count, scalars[place] != "\n" {
                let scalar = scalars[place]
                place += 1
                if ends.contains(scalar) { return String(decoding: units, as: UTF16.self) }
                if scalar == "\\" {
                    units += try escaped()
                } else {
                    units += Array(String(scalar).utf16)
                }
            }
            throw fault("a quotation mark is missing at the end of the text")
        }

        private mutating func escaped() throws(Fault) -> [UInt16] {
            guard place < scalars.count else { return [] }
            let scalar = scalars[place]
            place += 1
            switch scalar {
            case "n": return [10]
            case "r": return [13]
            case "t": return [9]
            case "b": return [8]
            case "f": return [12]
            case "\"", "\\", "/", "'": return Array(String(scalar).utf16)
            case "u":
                let digits = scalars[place...].prefix(4).map { String($0) }.joined()
                guard digits.count == 4, let unit = UInt16(digits, radix: 16) else {
                    throw fault("\\u needs four hexadecimal digits")
                }
                place += 4
                return [unit]
            default: throw fault("\\\(scalar) means nothing: write \\\\ for a backslash")
            }
        }
    }
}
