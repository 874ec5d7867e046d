extension HTTPFields {
    /// A field's name without its case and separators, so that `If_Match` and `ifMatch` are `If-Match`.
    package struct Spelling: Sendable {
        fileprivate let letters: [UInt8]

        package init(_ name: String) { letters = name.utf8.filter(isLetter).map(folded) }
    }

    /// The values of all fields with this name in any spelling, in order.
    package func values(spelled name: Spelling) -> [String] {
        var values: [String] = []
        for span in spans where span.name.count >= name.letters.count {
            guard Self.folded(bytes[span.name.lowerBound]) == name.letters[0],
                bytes[span.name].lazy.filter(Self.isLetter).map(Self.folded).elementsEqual(
                    name.letters)
            else { continue }
            values.append(String(decoding: bytes[span.value], as: UTF8.self))
        }
        return values
    }

    private static func isLetter(_ byte: UInt8) -> Bool {
        byte != UInt8(ascii: "-") && byte != UInt8(ascii: "_") && byte != UInt8(ascii: ".")
    }
}
