/// Fits sanitized text into terminal columns.
public enum TextLayout {
    /// The longest prefix that fits, with an ellipsis if the text is truncated.
    public static func clipped(_ text: String, to columns: Int) -> String {
        guard TextWidth.columns(of: text) > columns else { return text }
        guard columns > 0 else { return "" }
        return prefix(text[...], columns: columns - 1) + "…"
    }

    /// The text, clipped or padded with spaces to exactly `columns`.
    public static func padded(_ text: String, to columns: Int) -> String {
        let text = clipped(text, to: columns)
        let missing = max(0, columns - TextWidth.columns(of: text))
        return text + String(repeating: " ", count: missing)
    }

    /// Fits the column widths of a table into `columns`, with two spaces between them. The widest
    /// ones shrink first, to no less than eight.
    public static func widths(_ wanted: [Int], in columns: Int) -> [Int] {
        let available = columns - 2 * (wanted.count - 1)
        var maxWidth = wanted.max() ?? 0
        while maxWidth > 8, wanted.reduce(0, { $0 + min($1, maxWidth) }) > available {
            maxWidth -= 1
        }
        return wanted.map { min($0, maxWidth) }
    }

    /// Wraps text to `columns`, at spaces where possible. All lines but the first start with
    /// `indent` spaces.
    public static func wrapped(_ text: String, columns: Int, indent: Int) -> [String] {
        let indent = indent < columns / 2 ? indent : 0
        let margin = String(repeating: " ", count: indent)
        var rest = text[...]
        var lines: [String] = []
        repeat {
            let available = max(1, lines.isEmpty ? columns : columns - indent)
            var part = prefix(rest, columns: available)
            // A character wider than the whole line still has to go somewhere.
            if part.isEmpty, let first = rest.first { part = String(first) }
            var next = rest.index(rest.startIndex, offsetBy: part.count)
            if next < rest.endIndex, rest[next] != " ", let space = part.lastIndex(of: " "),
                part[..<space].contains(where: { $0 != " " })
            {
                let count = part.distance(from: part.startIndex, to: space)
                next = rest.index(rest.startIndex, offsetBy: count)
                part = String(part[..<space])
            }
            lines.append(lines.isEmpty ? part : margin + part)
            rest = rest[next...]
            if !rest.isEmpty { rest = rest.drop { $0 == " " } }
        } while !rest.isEmpty
        return lines
    }

    /// Wraps a part of a help text, and indents all its lines.
    public static func paragraph(_ text: String, indent: Int) -> String {
        let margin = String(repeating: " ", count: indent)
        return wrapped(margin + text, columns: 96, indent: indent).joined(separator: "\n")
    }

    /// The longest prefix of whole characters that fits in `columns`.
    static func prefix(_ text: Substring, columns: Int) -> String {
        var width = 0
        var end = text.startIndex
        for index in text.indices {
            width += TextWidth.columns(of: String(text[index]))
            if width > columns { break }
            end = text.index(after: index)
        }
        return String(text[..<end])
    }
}
