/// Splits a line typed at a prompt into words, as a shell does.
public enum PromptWords {
    /// Splits a line at white space; nil if a quote is not closed.
    ///
    /// Terminals paste a file name as `'my cat.gif'` or `my\ cat.gif`. A quote inside a word is
    /// literal unless the word starts with one, so `it's.png` needs no escaping.
    public static func split(_ line: String) -> [String]? {
        var words: [String] = []
        var word: String?
        var quote: Character?
        var isQuoted = false
        var rest = line[...]
        while let next = rest.popFirst() {
            if next == "\\", quote != "'", let escaped = rest.first,
                quote == nil ? !escaped.isLetter && !escaped.isNumber : "\"\\".contains(escaped)
            {
                word = (word ?? "") + String(rest.removeFirst())
            } else if next == quote {
                quote = nil
            } else if quote == nil, next == "'" || next == "\"", word == nil || isQuoted {
                quote = next
                isQuoted = true
                word = word ?? ""
            } else if quote == nil, next.isWhitespace {
                if let word { words.append(word) }
                word = nil
                isQuoted = false
            } else {
                word = (word ?? "") + String(next)
            }
        }
        guard quote == nil else { return nil }
        return words + [word].compactMap { $0 }
    }
}
