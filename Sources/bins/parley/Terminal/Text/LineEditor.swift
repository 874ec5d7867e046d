/// An editable line of input with a cursor.
public struct LineEditor: Equatable, Sendable {
    /// The text before the cursor.
    public private(set) var before: String
    /// The text from the cursor on.
    public private(set) var after = ""
    /// The maximum number of Unicode scalars. Further input is ignored.
    public let limit: Int

    /// The cursor starts at the end.
    public init(_ text: String = "", limit: Int) {
        before = text
        self.limit = limit
    }

    public var text: String { before + after }

    /// Replaces the text and moves the cursor to its end.
    public mutating func set(_ text: String) {
        before = text
        after = ""
    }

    /// Applies an editing key. Returns false for any other key.
    public mutating func handle(_ key: Key) -> Bool {
        switch key {
        case .text(let scalar):
            guard text.unicodeScalars.count < limit else { return true }
            before.unicodeScalars.append(scalar)
        case .backspace: if !before.isEmpty { before.removeLast() }
        case .delete: if !after.isEmpty { after.removeFirst() }
        case .left: if let last = before.popLast() { after.insert(last, at: after.startIndex) }
        case .right: if !after.isEmpty { before.append(after.removeFirst()) }
        case .home, .control("a"):
            after = text
            before = ""
        case .end, .control("e"):
            before = text
            after = ""
        case .control("k"): after = ""
        case .control("u"): before = ""
        case .control("w"): removeWord()
        case .enter, .escape, .up, .down, .pageUp, .pageDown, .tab, .backTab, .control: return false
        }
        return true
    }

    private mutating func removeWord() {
        while before.last == " " { before.removeLast() }
        while let last = before.last, last != " " { before.removeLast() }
    }

    /// The part of the line that is visible in `columns`, and the cursor's column in it.
    public func window(columns: Int) -> (text: String, cursor: Int) {
        let shown = SafeText.line(text)
        let cursor = min(TextWidth.columns(of: SafeText.line(before)), TextWidth.columns(of: shown))
        guard columns > 1 else { return ("", 0) }
        // The cursor needs its own column, even past the end of the text.
        var skipped = 0
        var rest = shown[...]
        while cursor - skipped > columns - 1, let first = rest.popFirst() {
            skipped += TextWidth.columns(of: String(first))
        }
        return (TextLayout.prefix(rest, columns: columns), cursor - skipped)
    }
}
