/// Rewrites the descriptions that Swift gives to values, wherever they occur in a string.
///
///     ParleyCache.CacheCommand.put(ParleyCache.Put(value: [104, 105], ifVersion: nil,
///         lifetime: Optional(ParleyKernel.Interval(nanoseconds: 1500000000))))
///     put(value: "hi", lifetime: 1.5s)
///
/// It works on text instead of a `Mirror`, because checkers interpolate values into their messages.
/// So a value reads the same in a violation and in a trace, and a new type needs no code.
package struct ReadableText {
    /// One of the parts between the commas of a list or of arguments.
    private struct Item {
        var source: ArraySlice<UInt8>
        var text: String

        /// The text without its label.
        var value: String { String(text.drop { $0 != ":" }.dropFirst(2)) }

        func ends(with suffix: String) -> Bool {
            source.suffix(suffix.utf8.count).elementsEqual(suffix.utf8)
        }
    }

    private let bytes: [UInt8]
    private let maxItems: Int
    private var position = 0
    /// How many cases and structs enclose the position.
    private var depth = 0

    private static let maxStringLength = 48
    private static let emptyValues = [
        ": nil", ": false", ": []", ": \"\"", ".Interval(nanoseconds: 0)",
    ]

    /// Lists are cut after `maxItems`.
    package static func of(_ text: String, maxItems: Int = .max) -> String {
        var reader = ReadableText(bytes: Array(text.utf8), maxItems: maxItems)
        return reader.items(until: nil).map(\.text).joined(separator: ", ")
    }

    /// Cuts the middle out of a string that is longer than `limit` characters.
    package static func shortened(_ text: String, to limit: Int) -> String {
        guard text.utf8.count > limit, text.count > limit else { return text }
        return text.prefix(limit - limit / 4 - 1) + "…" + text.suffix(limit / 4)
    }

    // MARK: Parsing

    private var next: Unicode.Scalar? {
        position < bytes.count ? Unicode.Scalar(bytes[position]) : nil
    }

    private mutating func skip(_ prefix: String) -> Bool {
        guard bytes[position...].starts(with: prefix.utf8) else { return false }
        position += prefix.utf8.count
        return true
    }

    private mutating func take(while belongs: (Unicode.Scalar) -> Bool) -> String {
        let start = position
        while let next, belongs(next) { position += 1 }
        return String(decoding: bytes[start..<position], as: UTF8.self)
    }

    /// Reads up to and including `end`.
    private mutating func items(until end: Unicode.Scalar?) -> [Item] {
        var items: [Item] = []
        var hasMore = next != end
        while hasMore {
            let start = position
            var text = ""
            while next != nil, next != end, !bytes[position...].starts(with: ", ".utf8) {
                text += token()
            }
            items.append(Item(source: bytes[start..<position], text: text))
            hasMore = skip(", ")
        }
        if next != nil { position += 1 }
        return items
    }

    private mutating func token() -> String {
        if skip("[") { return longByteList().map(Self.text(ofBytes:)) ?? list(items(until: "]")) }
        if skip("(") { return "(\(items(until: ")").map(\.text).joined(separator: ", ")))" }
        if skip("\"") { return string() }
        // A service's message with an empty key.
        if skip(" : ") { return ": " }
        let word = take(while: Self.isInWord)
        guard word.isEmpty else { return value(beginningWith: word) }
        position += 1
        let byte = bytes[position - 1]
        return byte < 0x20 || byte == 0x7F ? "\\x" + Self.hex([byte]) : String(Unicode.Scalar(byte))
    }

    /// Reads the rest of a list if it has many bytes, without the cost of an item for each.
    private mutating func longByteList() -> [UInt8]? {
        var values = [UInt8]()
        var value = 0
        for index in position..<bytes.count where bytes[index] != UInt8(ascii: " ") {
            switch Unicode.Scalar(bytes[index]) {
            case "0"..."9" where value < 256: value = value * 10 + Int(bytes[index] - 0x30)
            case "," where value < 256: values.append(UInt8(exchange(&value, with: 0)))
            case "]" where value < 256 && values.count > 16 && depth > 0:
                position = index + 1
                return values + [UInt8(value)]
            default: return nil
            }
        }
        return nil
    }

    private static func isInWord(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar {
        case "a"..."z", "A"..."Z", "0"..."9", "_", ".", "-": true
        default: !scalar.isASCII
        }
    }

    private mutating func string() -> String {
        var isEscaped = false
        let start = position
        let content = take { scalar in
            defer { isEscaped = !isEscaped && scalar == "\\" }
            return isEscaped || scalar != "\""
        }
        guard skip("\"") else {
            position = start
            return "\""
        }
        return Self.quoted(content)
    }

    private mutating func value(beginningWith word: String) -> String {
        if word == "client", next == " ", position + 1 < bytes.count,
            (0x30...0x39).contains(bytes[position + 1])
        {
            position += 1
            return word
        }
        var name = word
        if word.first?.isUppercase == true {
            // A private or generic type interrupts the path: `Module.(unknown context).Pair<A, B>`.
            while skipQualifier(after: name) { name += take(while: Self.isInWord) }
            let path = name.split(separator: ".")
            if path.count > 1, ["Parley", "Sim", "Swift"].contains(where: name.hasPrefix) {
                name = String(path[path.count - 1])
            }
        }
        guard name.first?.isLetter == true, skip("(") else { return Self.plain(name) }
        depth += 1
        let arguments = items(until: ")")
        depth -= 1
        return name.first?.isUppercase == true
            ? structure(name, arguments) : Self.enumCase(name, arguments)
    }

    private mutating func skipQualifier(after name: String) -> Bool {
        if name.hasSuffix("."), skip("(unknown context") {
            _ = items(until: ")")
            return true
        }
        guard skip("<") else { return false }
        var open = 1
        _ = take {
            guard open > 0 else { return false }
            open += $0 == "<" ? 1 : $0 == ">" ? -1 : 0
            return true
        }
        return true
    }

    // MARK: Values

    private func structure(_ type: String, _ fields: [Item]) -> String {
        guard let first = fields.first else { return "" }
        switch type {
        case "Interval", "Instant", "ClusterTime":
            return Int64(first.value).map(Self.seconds) ?? first.value
        case "WallTime": return first.value + "ms"
        case "TextKey": return first.value
        case "SnapshotPoint": return fields.map(\.value).joined(separator: "@")
        // Checkers name a connection by its client. Within a command, its number is the node's own.
        case "ConnectionID":
            return depth == 0 ? "client\(first.value)" : fields.map(\.value).joined(separator: ".")
        case "Optional", "ArraySlice": return fields.map(\.text).joined(separator: ", ")
        case _ where first.text.hasPrefix("rawValue: "): return first.value
        default:
            let set = fields.filter { field in !Self.emptyValues.contains(where: field.ends) }
            let texts = set.map(\.text).filter { !$0.hasSuffix(": ()") }
            return "(\(texts.joined(separator: ", ")))"
        }
    }

    private static func enumCase(_ name: String, _ arguments: [Item]) -> String {
        let set = arguments.filter { !$0.ends(with: ": nil") && !$0.text.isEmpty }.map(\.text)
        if set.isEmpty || set == ["()"] { return name }
        if set.count == 1, set[0].hasPrefix("("), set[0].hasSuffix(")") { return name + set[0] }
        return "\(name)(\(set.joined(separator: ", ")))"
    }

    private func list(_ items: [Item]) -> String {
        let numbers = items.compactMap { UInt8($0.text) }
        let isPlain = items.allSatisfy { $0.source.count <= 3 }
        // No message has a list of plain integers, but checkers print some, in ascending order.
        if !numbers.isEmpty, numbers.count == items.count, isPlain,
            depth > 0 || numbers.count > 3 && numbers != numbers.sorted()
        {
            return Self.text(ofBytes: numbers)
        }
        let rest = items.count > maxItems ? ["\(items.count - maxItems) more"] : []
        return "[\((items.prefix(maxItems).map(\.text) + rest).joined(separator: ", "))]"
    }

    private static func text(ofBytes bytes: [UInt8]) -> String {
        if let text = String(validating: bytes, as: UTF8.self), !bytes.contains(where: { $0 < 32 })
        {
            return quoted(String(text.debugDescription.dropFirst().dropLast()), size: bytes.count)
        }
        return "0x" + hex(bytes.prefix(8)) + (bytes.count > 8 ? "… (\(bytes.count) bytes)" : "")
    }

    private static func quoted(_ content: String, size: Int? = nil) -> String {
        guard content.count > maxStringLength else { return "\"\(plain(content))\"" }
        return "\"\(shortened(content, to: 28))\" (\(size ?? content.utf8.count) bytes)"
    }

    /// Reduces a `UniqueID` to its last eight digits.
    private static func plain(_ word: String) -> String {
        UniqueID(word) == nil ? shortened(word, to: 2 * maxStringLength) : String(word.suffix(8))
    }

    private static func hex(_ bytes: some Sequence<UInt8>) -> String {
        bytes.map { String(hex: UInt64($0), width: 2) }.joined()
    }

    /// Exact, because two times in a violation may differ by a nanosecond.
    static func seconds(_ nanoseconds: Int64) -> String {
        let (whole, rest) = nanoseconds.magnitude.quotientAndRemainder(dividingBy: 1_000_000_000)
        var fraction = String(1_000_000_000 + rest).dropFirst()
        while fraction.last == "0" { fraction.removeLast() }
        return "\(nanoseconds < 0 ? "-" : "")\(whole)\(fraction.isEmpty ? "" : ".")\(fraction)s"
    }
}
