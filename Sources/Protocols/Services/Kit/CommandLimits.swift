/// Limits of commands that services depend on.
public enum CommandLimits {
    /// The maximum number of commands in a batch.
    public static let batchCount = 64
}
