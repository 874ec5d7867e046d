/// Tells the process which log entry is being applied. An effect cannot do that, because a step
/// that crashes or hangs never returns its effects. Nothing flows back into a machine.
package enum ApplyProbe {
    /// Receives an entry's index before it is applied, and zero afterwards. Only a program with a
    /// single replica may set it, before it starts threads.
    package nonisolated(unsafe) static var observer: (@Sendable (LogIndex) -> Void)?
}
