import LiveCodecs

/// The JSON of a settings file, which may have comments and trailing commas.
///
/// Objects keep their fields in order, including duplicates, and errors include the line number.
enum SettingsJSON {
    case null
    case bool(Bool)
    /// The number's source text.
    case number(String)
    case text(String)
    case list([SettingsJSON])
    case object([(key: String, value: SettingsJSON)])

    init(_ text: String) throws(SettingError) {
        let json = Self.strict(Array(text.utf8))
        var scanner = JSONScanner(json, isSecret: true)
        do {
            let value = try scanner.document()
            try JSONReader().parse(json)
            try self.init(json, value)
        } catch let error as JSONScanner.SyntaxError {
            let lines = json.split(separator: 0x0A, omittingEmptySubsequences: false)
            let index = json.prefix(scanner.offset).count { $0 == 0x0A }
            let stray = String(decoding: lines[index], as: UTF8.self).unicodeScalars
                .first(where: \.isStray)
            throw SettingError(
                "is not JSON: line \(index + 1): \(error.text)"
                    + (stray.map { "; the line has the character \($0.displayName)" } ?? ""))
        } catch {
            // The scanner has checked everything else.
            throw SettingError(
                error as? JSONError == .tooDeep
                    ? "is nested too deeply" : "is not JSON: a string has an invalid \\u escape")
        }
    }

    /// The value if it is a string.
    var string: String? { if case .text(let text) = self { text } else { nil } }

    private init(_ json: [UInt8], _ value: Range<Int>) throws {
        var scanner = JSONScanner(json, at: value.lowerBound)
        switch Unicode.Scalar(json[value.lowerBound]) {
        case "{":
            let members = try scanner.members() ?? []
            self = .object(try members.map { ($0.name, try Self(json, $0.value)) })
        case "[":
            var values: [Self] = []
            while try scanner.nextElement(isFirst: values.isEmpty) {
                values.append(try Self(json, scanner.nextValue()))
            }
            self = .list(values)
        case "\"": self = .text(JSONScanner.string(json[value]))
        case "t": self = .bool(true)
        case "f": self = .bool(false)
        case "n": self = .null
        default: self = .number(String(decoding: json[value], as: UTF8.self))
        }
    }

    /// Overwrites comments and trailing commas with spaces, so that lines keep their numbers.
    private static func strict(_ text: [UInt8]) -> [UInt8] {
        var json = text
        var rest = text[...]
        /// The offset of the last byte that was neither white space nor in a comment.
        var previous = 0
        var isInString = false
        while let byte = rest.first.map({ Unicode.Scalar($0) }) {
            var end = rest.startIndex + 1
            if isInString {
                if byte == "\\" { end += 1 }
                isInString = byte != "\""
            } else if let commentEnd = endOfComment(at: rest) {
                end = commentEnd
                for index in rest.startIndex..<end where json[index] != 0x0A { json[index] = 0x20 }
            } else if !byte.properties.isWhitespace {
                if byte == "}" || byte == "]", json[previous] == UInt8(ascii: ",") {
                    json[previous] = 0x20
                }
                isInString = byte == "\""
                previous = rest.startIndex
            }
            rest = text.dropFirst(end)
        }
        return json
    }

    /// Nil unless the text begins with a complete comment.
    private static func endOfComment(at text: ArraySlice<UInt8>) -> Int? {
        if text.starts(with: "/*".utf8) {
            return text.dropFirst(2).firstRange(of: Array("*/".utf8))?.upperBound
        }
        guard text.starts(with: "//".utf8) || text.starts(with: "#".utf8) else { return nil }
        return text.firstIndex(of: 0x0A) ?? text.endIndex
    }
}
