import Protocols

/// The scrollable log of a room's messages and notices, wrapped to a given width.
struct ChatLog: Equatable, Sendable {
    enum Entry: Equatable, Sendable {
        case message(time: String, user: String, text: String)
        case notice(String)
    }

    /// Older entries are dropped.
    static let limit = 2_000
    /// The width of a timestamp and the space after it.
    private static let margin = 6

    private(set) var entries: [Entry] = []
    /// For each entry, the ID of its message.
    private var ids: [UniqueID?] = []
    /// How many lines the view is scrolled up from the end. At 0 it follows new entries.
    private(set) var scroll = 0

    var isAtEnd: Bool { scroll == 0 }

    /// Adds an entry. A view that is scrolled up keeps showing the same lines.
    mutating func add(_ entry: Entry, id: UniqueID? = nil, columns: Int) {
        entries.append(entry)
        ids.append(id)
        if entries.count > Self.limit {
            entries.removeFirst()
            ids.removeFirst()
        }
        if scroll > 0 { scroll += Self.lines(of: entry, columns).count }
    }

    /// Changes the text of a message, if the log still has it.
    mutating func replaceText(of id: UniqueID, with text: String, columns: Int) {
        guard let index = ids.lastIndex(of: id),
            case .message(let time, let user, _) = entries[index]
        else { return }
        entries[index] = .message(time: time, user: user, text: text)
        // The log may have become shorter.
        if scroll > 0 { scroll = min(scroll, lastLines(scroll + 1, columns: columns).count - 1) }
    }

    mutating func scrollUp(_ count: Int, height: Int, columns: Int) {
        let all = lastLines(scroll + count + height, columns: columns)
        scroll = max(0, min(scroll + count, all.count - height))
    }

    mutating func scrollDown(_ count: Int) { scroll = max(0, scroll - count) }

    mutating func scrollToEnd() { scroll = 0 }

    /// The visible lines, at most `height`. `pending` holds the user's unacknowledged messages,
    /// which are shown last.
    func view(height: Int, columns: Int, pending: [String] = []) -> [[Span]] {
        guard height > 0 else { return [] }
        let waiting = pending.flatMap {
            Self.lines("  ... ", "", $0, columns).map { $0.map { Span($0.text, .dim) } }
        }
        let visiblePending = isAtEnd ? waiting.suffix(max(1, height / 2)) : []
        let lines = lastLines(scroll + height - visiblePending.count, columns: columns)
        // After the window grows, the scroll offset may reach past the first line.
        let end = max(lines.count - scroll, min(lines.count, height))
        return lines[..<end].suffix(height - visiblePending.count) + visiblePending
    }

    /// At least the last `count` lines, or all of them if there are fewer.
    private func lastLines(_ count: Int, columns: Int) -> [[Span]] {
        var parts: [[[Span]]] = []
        var found = 0
        for entry in entries.reversed() where found < count {
            let lines = Self.lines(of: entry, columns)
            parts.append(lines)
            found += lines.count
        }
        return parts.reversed().flatMap { $0 }
    }

    private static func lines(of entry: Entry, _ columns: Int) -> [[Span]] {
        switch entry {
        case .message(let time, let user, let text): lines(time + " ", user + ": ", text, columns)
        case .notice(let text):
            TextLayout.wrapped("    * " + SafeText.line(text), columns: columns, indent: margin)
                .map { [Span($0, .dim)] }
        }
    }

    private static func lines(
        _ time: String, _ user: String, _ text: String, _ columns: Int
    ) -> [[Span]] {
        let user = SafeText.line(user)
        let blank = String(repeating: " ", count: margin)
        var result: [[Span]] = []
        for (number, line) in SafeText.lines(text).enumerated() {
            let head = number == 0 ? time + user : blank
            for part in TextLayout.wrapped(head + line, columns: columns, indent: margin) {
                let isHead = result.isEmpty && part.hasPrefix(time + user)
                result.append(
                    isHead
                        ? [
                            Span(time, .dim), Span(user, .bold),
                            Span(String(part.dropFirst(time.count + user.count))),
                        ] : [Span(part)])
            }
        }
        return result
    }
}
