import LiveCodecs
import Protocols

/// The value of a field as the client sent it.
struct RawValue {
    enum Content {
        /// From the path, the query, a form or a header field.
        case text(String)
        /// Accepted by `JSONScanner`, which checks neither Unicode nor the reader's depth limit.
        case json(ArraySlice<UInt8>, JSONReader)
    }

    let field: AnyField
    let content: Content
    /// The field is documented outside the body, where 7 and "7" cannot be told apart.
    var isParameter = false

    var kind: JSONKind {
        guard case .json(let bytes, _) = content else { return .string }
        return JSONKind(firstByte: bytes[bytes.startIndex])
    }

    /// The value as in a query: a string without its quotes, or the JSON of any other value.
    func text() throws(HTTPProblem) -> String {
        switch content {
        case .text(let text): return text
        case .json(let bytes, let reader):
            if let text = bytes.withUnsafeBufferPointer({ String(plainJSON: $0) }) { return text }
            let isString = bytes.first == UInt8(ascii: "\"")
            if isString, bytes.contains(UInt8(ascii: "\\")) {
                try parse(Array(bytes), with: reader)
                return reader.rootString ?? ""
            }
            let plain = isString ? Array(bytes.dropFirst().dropLast()) : Self.compact(bytes)
            guard UTF8Validator.isValid(plain) else { throw invalid("is not UTF-8") }
            return String(decoding: plain, as: UTF8.self)
        }
    }

    /// The value as valid JSON without white space. Numbers and strings keep their spelling.
    func json() throws(HTTPProblem) -> [UInt8] {
        guard case .json(let bytes, let reader) = content else { throw invalid("is not JSON") }
        // The depth limit includes the enclosing object.
        var list: [UInt8] = []
        list.append(atMost: bytes.count + 2) { list in
            list.put("[")
            bytes.withUnsafeBytes { list.put($0) }
            list.put("]")
        }
        try parse(list, with: reader)
        return Self.compact(bytes)
    }

    /// The elements of an array.
    func elements(limit: Int) throws(HTTPProblem) -> [RawValue] {
        guard kind == .array, case .json(let bytes, let reader) = content else {
            throw invalid("is not a list")
        }
        var scanner = JSONScanner(Array(bytes))
        var elements: [RawValue] = []
        while (try? scanner.nextElement(isFirst: elements.isEmpty)) == true,
            let range = try? scanner.nextValue()
        {
            guard elements.count < limit else { throw invalid("has too many elements") }
            elements.append(RawValue(field: field, content: .json(scanner.text[range], reader)))
        }
        return elements
    }

    /// The names and values of an object.
    func members(limit: Int) throws(HTTPProblem) -> [(name: RawValue, value: RawValue)] {
        let json = try json()
        // PHP writes an empty object as a list.
        guard case .json(_, let reader) = content,
            let members = json.elementsEqual("[]".utf8) ? [] : RequestParameter.all(in: json)
        else { throw invalid("is not an object") }
        guard members.count <= limit else { throw invalid("has too many members") }
        return members.map {
            (
                RawValue(field: field, content: .text($0.name)),
                RawValue(field: field, content: .json($0.value[...], reader))
            )
        }
    }

    /// The refusal of this value. `reason` follows the field's name, as in "is too large".
    func invalid(_ reason: String) -> HTTPProblem { invalid(fault: "\(field.name) \(reason)") }

    /// The same for a reason that begins with the field's name.
    func invalid(fault: String) -> HTTPProblem {
        .invalid(field.name, "\(fault): \(excerpt). It must be \(field.expectation).")
    }

    /// The refusal of a size, with status 413.
    var tooLarge: HTTPProblem {
        HTTPProblem(.contentTooLarge, "Too large", invalid("is too large").detail)
    }

    /// The beginning of the value, for an error message.
    var excerpt: String {
        var bytes: [UInt8] = []
        switch content {
        case .text(let text): text.appendJSON(to: &bytes)
        case .json(let json, _): bytes = Self.compact(json)
        }
        let start = String(truncating: bytes, to: ChatJSON.maximumEcho)
        return bytes.count > ChatJSON.maximumEcho ? start + "[...]" : start
    }

    private func parse(_ bytes: [UInt8], with reader: JSONReader) throws(HTTPProblem) {
        do throws(JSONError) {
            try reader.parse(bytes)
        } catch {
            let reason =
                JSONSyntax.unicodeProblem(in: bytes)
                ?? (error == .tooDeep
                    ? "it is nested too deeply; 30 levels are allowed" : "\(error)")
            throw .invalid("JSON", "\(field.name) is refused: \(reason).")
        }
    }

    private static func compact(_ bytes: ArraySlice<UInt8>) -> [UInt8] {
        let copy = Array(bytes)
        let kind = JSONKind(firstByte: copy[0])
        return (kind == .array || kind == .object) && copy.contains { $0 <= 0x20 }
            ? JSONScanner(copy).compact(copy.indices) : copy
    }
}

extension JSONKind {
    /// Every number counts as an integer.
    init(firstByte: UInt8) {
        self =
            switch Unicode.Scalar(firstByte) {
            case "\"": .string
            case "[": .array
            case "{": .object
            case "t", "f": .bool
            case "n": .null
            default: .integer
            }
    }
}

extension JSONSyntax {
    /// Explains a Unicode error in a document to the client; nil if there is none, or another error
    /// comes first.
    static func unicodeProblem(in bytes: [UInt8]) -> String? {
        switch fault(in: bytes) {
        case .notUTF8?: "it is not UTF-8; save or send the text as UTF-8"
        case .unpairedSurrogate?:
            "a string has half of a surrogate pair (\\ud800 to \\udfff); it may have been cut in the "
                + "middle of a character"
        case .malformed?, .tooDeep?, nil: nil
        }
    }
}

extension String {
    /// Cuts UTF-8 to a size, without splitting a scalar.
    init(truncating bytes: [UInt8], to limit: Int) {
        var end = Swift.min(bytes.count, limit)
        while end > 0, end < bytes.count, UTF8.isContinuation(bytes[end]) { end -= 1 }
        self.init(decoding: bytes[..<end], as: UTF8.self)
    }

    /// The text without the spaces and line ends that a file or a pipe leaves around it.
    public var withoutSurroundingSpace: String {
        func isText(_ byte: UInt8) -> Bool { byte != 0x20 && !(0x09...0x0D).contains(byte) }
        return withBytes { bytes in
            guard let first = bytes.firstIndex(where: isText),
                let last = bytes.lastIndex(where: isText)
            else { return "" }
            return last - first + 1 == bytes.count
                ? self : String(decoding: bytes[first...last], as: UTF8.self)
        }
    }
}
