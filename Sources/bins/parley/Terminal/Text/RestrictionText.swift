import Protocols

// Words the end and the reason of a restriction, such as a mute, for the terminal.

extension RestrictionDetails {
    /// Continues a sentence such as "you are muted" with the end and the reason; empty without both.
    public var text: String { text(ifEndless: "") }

    /// The same, with other words in place of a missing end.
    public func text(ifEndless: String) -> String {
        (until.map { " until \($0.shortText)" } ?? ifEndless)
            + (reason.isEmpty ? "" : " (reason: \(SafeText.line(reason)))")
    }
}

extension WallTime {
    /// In UTC and to the second, such as `2027-01-31T09:00:00Z`.
    public var shortText: String { CivilTime(self).text.prefix { $0 != "." } + "Z" }
}
