/// Rows and columns of a terminal.
public struct ScreenSize: Equatable, Sendable {
    public var rows: Int
    public var columns: Int

    /// Clamps both to at least 1, because some terminals report 0.
    public init(rows: Int, columns: Int) {
        self.rows = max(1, rows)
        self.columns = max(1, columns)
    }
}

/// Text styles that every terminal supports. The order matches `screen_style`.
public enum Style: UInt32, Equatable, Sendable {
    case plain
    case bold
    case dim
    case reverse
}

/// A run of text in one style.
public struct Span: Equatable, Sendable {
    /// Sanitized text; see `SafeText`.
    public var text: String
    public var style: Style

    public init(_ text: String, _ style: Style = .plain) {
        self.text = text
        self.style = style
    }
}

/// The content of the whole screen. No row is wider than the screen.
public struct Frame: Equatable, Sendable {
    /// The spans of each row, top to bottom and left to right.
    public private(set) var rows: [[Span]]
    /// The cursor is hidden if this is `nil`.
    public var cursor: Cursor?
    let size: ScreenSize

    /// A zero-based position, from the top left corner.
    public struct Cursor: Equatable, Sendable {
        public var row: Int
        public var column: Int
    }

    init(_ size: ScreenSize) {
        self.size = size
        rows = Array(repeating: [], count: size.rows)
    }

    /// The rows as plain text, without trailing spaces.
    public var text: [String] {
        rows.map { row in
            var text = row.map(\.text).joined()
            while text.last == " " { text.removeLast() }
            return text
        }
    }

    /// Sets a row, clipped to the screen.
    mutating func put(_ row: Int, _ spans: [Span]) {
        guard rows.indices.contains(row) else { return }
        var remaining = size.columns
        rows[row] = []
        for span in spans where remaining > 0 {
            let text = TextLayout.clipped(span.text, to: remaining)
            remaining -= TextWidth.columns(of: text)
            rows[row].append(Span(text, span.style))
        }
    }

    mutating func put(_ row: Int, _ text: String, _ style: Style = .plain) {
        put(row, [Span(text, style)])
    }

    /// Draws a full-width bar, with `right` at its right end if there is room.
    mutating func putBar(_ row: Int, _ left: String, right: String = "") {
        let available = size.columns - TextWidth.columns(of: right)
        guard available > 8, !right.isEmpty else {
            put(row, TextLayout.padded(left, to: size.columns), .reverse)
            return
        }
        put(row, TextLayout.padded(left, to: available) + right, .reverse)
    }

    /// Draws a label and an input line. If the line is active, it gets the cursor.
    mutating func putInput(_ row: Int, label: String, _ line: LineEditor, isActive: Bool) {
        let start = TextWidth.columns(of: label)
        let window = line.window(columns: size.columns - start)
        put(row, [Span(label, .bold), Span(window.text)])
        guard isActive, rows.indices.contains(row) else { return }
        cursor = Cursor(row: row, column: min(start + window.cursor, size.columns - 1))
    }
}
