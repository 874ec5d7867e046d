/// Looks up header fields by name, ignoring case and the separators `-`, `_` and `.`.
extension HTTPFields {
    /// A field's name without its case and separators, so that `If_Match` and `ifMatch` are `If-Match`.
    package struct Spelling: Sendable {
        fileprivate let letters: [UInt8]

        package init(_ name: String) { letters = name.utf8.filter(isLetter).map(folded) }
    }

    /// The values of all fields with this name in any spelling, in order.
    package func values(spelled name: Spelling) -> [String] {
        guard mayContain(initial: name.letters[0]) else { return [] }
        var values: [String] = []
        forEachLocation { location in
            guard location.name.count >= name.letters.count,
                Self.folded(bytes[location.name.lowerBound]) == name.letters[0],
                bytes[location.name].lazy.filter(Self.isLetter).map(Self.folded).elementsEqual(
                    name.letters)
            else { return }
            values.append(text(in: location.value))
        }
        return values
    }

    private static func isLetter(_ byte: UInt8) -> Bool {
        byte != UInt8(ascii: "-") && byte != UInt8(ascii: "_") && byte != UInt8(ascii: ".")
    }
}
