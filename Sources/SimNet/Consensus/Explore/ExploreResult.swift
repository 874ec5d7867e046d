/// Why a search stopped.
public enum ExploreStopReason: String, Sendable {
    /// Every state within the bounds was visited.
    case complete
    /// The depth bound was reached with states left to expand.
    case deepest = "depth bound reached"
    /// A checker found a violation.
    case violated
    /// The tables reached the memory limit.
    case memory = "memory bound reached"
    /// The progress callback returned false.
    case stopped
}

/// The statistics of a search so far.
public struct ExploreCounts: Equatable, Sendable {
    /// Distinct states.
    public var states = 0
    /// Actions taken, most of them to states seen before.
    public var transitions = 0
    /// Actions that were pruned because they exceeded the maximum term or log length.
    public var prunedByTerm = 0
    /// Actions that were pruned because too many messages would have been in flight.
    public var prunedByInFlight = 0
    /// The deepest level entered.
    public var depth = 0
    /// States checked for liveness.
    public var livenessChecks = 0
    /// The number of new states at each level.
    public var levels: [Int] = []
    /// Distinct states of single members; set when the search ends.
    public var members = 0
    /// Distinct messages; set when the search ends.
    public var messages = 0
    /// Steps that the state machines ran; other transitions were cached. Set when the search ends.
    public var steps = 0
    /// The latest estimate of the tables' size, in bytes.
    public var memory = 0
}

/// The result of a search.
public struct ExploreResult: Sendable {
    public var counts: ExploreCounts
    public var stopReason: ExploreStopReason
    public var violation: Violation?
    /// The number of actions on the shortest path to the violation, not counting the start.
    public var length = 0
    /// The start and that path, one line per step with what it changes.
    public var story: [String] = []
    /// The same path as a replayable scenario; nil without a violation.
    public var steps: Steps?
}
