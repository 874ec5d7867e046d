/// Bounds of commands that services depend on.
public enum CommandLimits {
    /// The most commands in one batch.
    public static let batchCount = 64
    /// The first cluster version whose commands name their caller.
    public static let callerSince: UInt32 = 11
}
