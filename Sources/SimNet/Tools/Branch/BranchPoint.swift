/// A rare moment at which it is worth trying several futures of a run.
public enum BranchPoint: Equatable, Sendable {
    /// A leader after the first is elected, and has entries that it does not know to be committed.
    case leaderChange
    /// A leader is elected while an old one has not noticed it yet.
    case twoLeaders
    /// A leader steps down with entries that it does not know to be committed.
    case suffixLeft
    /// A leader begins to send a snapshot.
    case snapshotInFlight
    /// A node saves a leader's snapshot that contradicts its log.
    case snapshotOverSuffix
    /// A process dies while a write is not synced.
    case crashBeforeSync
    /// A process dies while it saves a snapshot.
    case crashOverSnapshot
    /// A step with this mark.
    case mark(Mark)
    /// A fixed time, to measure what branching gains without a rare moment.
    case time(Interval)

    /// The moments that have a name on the command line.
    public static let named: [(name: String, point: BranchPoint)] = [
        ("leader-change", .leaderChange), ("two-leaders", .twoLeaders),
        ("suffix-left", .suffixLeft), ("snapshot-in-flight", .snapshotInFlight),
        ("snapshot-over-suffix", .snapshotOverSuffix),
        ("crash-before-sync", .crashBeforeSync), ("crash-over-snapshot", .crashOverSnapshot),
    ]

    /// Parses the name of a moment, the name of a mark, or a time.
    public init?(_ name: String) {
        if let named = BranchPoint.named.first(where: { $0.name == name }) {
            self = named.point
        } else if let mark = Mark.allCases.first(where: { "\($0)" == name }) {
            self = .mark(mark)
        } else if let time = Interval(name) {
            self = .time(time)
        } else {
            return nil
        }
    }

    /// How often the run has reached this moment. Callers detect it by an increase.
    func count(in world: World) -> UInt64 {
        switch self {
        case .leaderChange: world.moments.leaderChanges
        case .twoLeaders: world.moments.concurrentLeaders
        case .suffixLeft: world.moments.suffixesLeft
        case .snapshotInFlight: world.environment.statistics.marks[Int(Mark.snapshotSent.rawValue)]
        case .snapshotOverSuffix: world.moments.snapshotsOverSuffix
        case .crashBeforeSync: world.moments.crashesBeforeSync
        case .crashOverSnapshot: world.moments.crashesOverSnapshot
        case .mark(let mark): world.environment.statistics.marks[Int(mark.rawValue)]
        case .time(let time): world.environment.now >= time.nanoseconds ? 1 : 0
        }
    }
}
