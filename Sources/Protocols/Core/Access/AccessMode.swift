/// Whether a node wants tokens.
public enum AccessMode: UInt8, WireCase, CaseIterable {
    /// All callers may do everything.
    case open = 0
    /// So it is, and the log says what `closed` would refuse. Running clusters change over in this way.
    case watch = 1
    /// Only callers with a token that allows it.
    case closed = 2
}
