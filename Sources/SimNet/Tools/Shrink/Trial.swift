/// The outcome of one run of a scenario, as far as the shrinker needs it.
public struct Trial: Equatable, Sendable {
    /// How a trial ended.
    public enum Ending: Equatable, Sendable {
        /// No checker fired, and the healthy majority served.
        case held
        /// This checker fired.
        case violated(String)
        /// The healthy majority did not serve in time.
        case stuck
        /// The program crashed. Only a trial in another process can show that.
        case trapped
    }

    public var ending: Ending
    /// True if all expectations of the scenario came true.
    public var isAsExpected: Bool
    /// When the outcome was certain, so that later events are not needed. That is the end of the
    /// run, unless the last expectation was a mark.
    public var at: Interval
    /// Steps of nodes.
    public var events: UInt64

    public init(ending: Ending, isAsExpected: Bool, at: Interval, events: UInt64) {
        self.ending = ending
        self.isAsExpected = isAsExpected
        self.at = at
        self.events = events
    }

    /// The trial of a process that crashed.
    public static let trap = Trial(ending: .trapped, isAsExpected: false, at: .zero, events: 0)

    /// Runs a scenario in this process, which a trap would terminate.
    public init(of scenario: Scenario, codecs: ByteCodecs? = nil) {
        var marks: [Mark] = []
        var needsStory = false
        for expectation in scenario.expectations {
            switch expectation {
            case .held, .violation, .stuck: break
            case .mark(let mark): marks.append(mark)
            default: needsStory = true
            }
        }
        if needsStory {
            var run = ScenarioRun(scenario, codecs: codecs)
            let result = run.run()
            self.init(result, isAsExpected: run.unmetExpectations.isEmpty, at: result.simulated)
            return
        }
        var world = scenario.world(codecs: codecs)
        var decided: Interval?
        func allMarksHit(_ world: World) -> Bool {
            marks.allSatisfy { world.environment.statistics.marks[Int($0.rawValue)] > 0 }
        }
        if !marks.isEmpty {
            while !allMarksHit(world), world.advance() {}
            if allMarksHit(world) { decided = Interval(nanoseconds: world.environment.now) }
        }
        let result = world.run()
        let isAsExpected =
            (marks.isEmpty || decided != nil) && scenario.expectedVerdict.isMet(by: result.verdict)
        let at = result.verdict == .held ? decided ?? result.simulated : result.simulated
        self.init(result, isAsExpected: isAsExpected, at: at)
    }

    private init(_ result: RunResult, isAsExpected: Bool, at: Interval) {
        let ending: Ending =
            switch result.verdict {
            case .held: .held
            case .violated(let violation): .violated(violation.checker)
            case .stuck: .stuck
            }
        self.init(
            ending: ending, isAsExpected: isAsExpected, at: at, events: result.statistics.events)
    }
}
