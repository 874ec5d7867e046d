/// What a data directory remembers of its own boots, so that its node can tell them from those of a
/// copy; see `CopyGuard`.
public struct BootRecord: Equatable, Sendable {
    /// No later boot of this directory has requested a session.
    public var claimed: Boot
    /// The directory has turned out to be an outdated copy.
    public var isOutdated: Bool

    public init(claimed: Boot, isOutdated: Bool = false) {
        self.claimed = claimed
        self.isOutdated = isOutdated
    }
}
