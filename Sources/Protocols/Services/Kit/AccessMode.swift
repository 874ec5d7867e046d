/// Whether a node requires tokens.
public enum AccessMode: UInt8, WireCase, CaseIterable {
    /// All callers may do everything.
    case open = 0
    /// Like `open`, but logs what `closed` would refuse. Used to migrate a running cluster.
    case watch = 1
    /// Every request needs a token that allows it.
    case closed = 2
}
