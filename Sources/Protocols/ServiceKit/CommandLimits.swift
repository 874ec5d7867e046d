/// Limits of commands that services depend on.
public enum CommandLimits {
    /// The maximum number of commands in a batch.
    public static let batchCount = 64
    /// The first cluster version whose commands include their caller.
    public static let callerSince: UInt32 = 11
}
