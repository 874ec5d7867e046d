/// Looks up the members of a JSON object by names that are only known at run time.
///
/// `JSONReader` must have accepted the document.
package struct JSONObject {
    private let text: [UInt8]
    private var members: [JSONScanner.Member]

    /// Anything but an object has no members.
    package init(_ text: [UInt8], at offset: Int = 0) {
        var scanner = JSONScanner(text, at: offset)
        self.text = text
        members = ((try? scanner.members()) ?? nil) ?? []
    }

    package var names: [String] { members.map(\.name) }

    package func has(_ name: String) -> Bool { range(of: name) != nil }

    /// Each member that has this name, as an object of its own. Case, spaces and the separators
    /// `_-.:` do not matter, but a leading underscore marks a name as the sender's own.
    package func spellings(of name: String) -> [(name: String, object: JSONObject)] {
        func letters(_ name: String) -> some Sequence<UInt8> {
            name.utf8.lazy.map { (0x41...0x5A).contains($0) ? $0 | 0x20 : $0 }
                .filter { $0 != 0x5F && $0 != 0x2D && $0 != 0x2E && $0 != 0x3A && $0 != 0x20 }
        }
        let found = members.filter {
            !$0.name.hasPrefix("_") && letters($0.name).elementsEqual(letters(name))
        }
        return found.map { member in
            var object = self
            object.members = [member]
            return (member.name, object)
        }
    }

    /// True if the member at a path, or one of its parents, occurs twice with different values.
    package func isAmbiguous(_ path: ArraySlice<String>) -> Bool {
        guard let name = path.first, let first = range(of: name) else { return false }
        return members.contains { $0.name == name && text[$0.value] != text[first] }
            || path.count > 1 && object(name)?.isAmbiguous(path.dropFirst()) == true
    }

    /// The member as an object.
    package func object(_ name: String) -> JSONObject? {
        range(of: name).map { JSONObject(text, at: $0.lowerBound) }
    }

    /// The member if it is a string.
    package func string(_ name: String) -> String? {
        guard let range = range(of: name), text[range.lowerBound] == UInt8(ascii: "\"") else {
            return nil
        }
        return JSONScanner.string(text[range])
    }

    /// The member as JSON on one line. Numbers and strings keep their spelling: `1.10` stays `1.10`.
    package func compactJSON(_ name: String) -> String? {
        range(of: name).map { String(decoding: JSONScanner(text).compact($0), as: UTF8.self) }
    }

    /// The elements of an array, as objects.
    package func objects(_ name: String) -> [JSONObject] {
        elements(of: name).map { JSONObject(text, at: $0.lowerBound) }
    }

    /// The elements of an array, as they are written. This is much faster than `objects`.
    package func lines(_ name: String) -> JSONLines {
        guard let range = range(of: name), text[range.lowerBound] == UInt8(ascii: "[") else {
            return JSONLines()
        }
        let elements = range.lowerBound + 1..<range.upperBound - 1
        return JSONScanner(text).compact(elements, breaksLines: true)
    }

    /// The member, or its elements if it is an array. Numbers and booleans are returned as written; null and
    /// nested values are left out.
    package func values(_ name: String) -> [String] {
        elements(of: name).compactMap { range in
            switch text[range.lowerBound] {
            case UInt8(ascii: "\""): JSONScanner.string(text[range])
            case UInt8(ascii: "{"), UInt8(ascii: "["), UInt8(ascii: "n"): nil
            default: String(decoding: text[range], as: UTF8.self)
            }
        }
    }

    /// If a name occurs twice, the first counts, as in `JSONReader`.
    private func range(of name: String) -> Range<Int>? {
        members.first { $0.name.utf8.elementsEqual(name.utf8) }?.value
    }

    private func elements(of name: String) -> [Range<Int>] {
        guard let range = range(of: name) else { return [] }
        guard text[range.lowerBound] == UInt8(ascii: "[") else { return [range] }
        var scanner = JSONScanner(text, at: range.lowerBound)
        var elements: [Range<Int>] = []
        while (try? scanner.nextElement(isFirst: elements.isEmpty)) == true,
            let element = try? scanner.nextValue()
        { elements.append(element) }
        return elements
    }
}
