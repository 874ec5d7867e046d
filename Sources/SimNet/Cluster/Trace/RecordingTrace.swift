/// Formats events and effects as in the trace of a world, for programs that run a `Node` without
/// one.
public enum RecordingTrace {
    /// Seconds since the recording began, with microsecond precision.
    public static func time(_ sinceBegin: Interval) -> String { Trace.time(sinceBegin.nanoseconds) }
    public static func text(_ event: NodeEvent) -> String { Trace.readable(Trace.text(event)) }
    public static func text(_ effect: NodeEffect) -> String { Trace.readable(Trace.text(effect)) }
}
