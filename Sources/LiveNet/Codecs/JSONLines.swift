/// JSON values without white space, one on each line. The last has no line break.
package struct JSONLines {
    package internal(set) var text: [UInt8] = []
    /// The offsets of the line breaks.
    private var breaks: [Int] = []

    package var count: Int { text.isEmpty ? 0 : breaks.count + 1 }
    package var last: JSONObject? {
        text.isEmpty ? nil : JSONObject(text, at: (breaks.last ?? -1) + 1)
    }

    package var objects: [JSONObject] {
        guard !text.isEmpty else { return [] }
        return ([0] + breaks.map { $0 + 1 }).map { JSONObject(text, at: $0) }
    }

    mutating func beginLine() {
        breaks.append(text.count)
        text.append(UInt8(ascii: "\n"))
    }
}
