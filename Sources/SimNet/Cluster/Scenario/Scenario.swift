/// A run that can be written as text: its cluster, its seed, its timed faults and the expected
/// result.
///
/// ## Overview
/// `Scenario.parse` reads a scenario from text, and `text` prints it again.
/// Tests/Simulation/Scenarios/README.md describes the syntax. The defaults are calm: there are no
/// faults besides those that the scenario lists.
public struct Scenario: Equatable, Sendable {
    /// What should be true when the run is over.
    public enum Expectation: Equatable, Sendable {
        /// No checker fires, and the healthy majority serves.
        case held
        /// This checker fires.
        case violation(String)
        /// The healthy majority does not serve in time.
        case stuck
        /// This host becomes leader by this time, and after the leaders of earlier lines.
        case leader(Int, by: Interval)
        /// No host leads at this time.
        case noLeader(at: Interval)
        /// Some node took this rare path.
        case mark(Mark)
        /// No node took this rare path.
        case noMark(Mark)
        /// All facts in `with`, and none in `without`, are true of one event. A fact is a kind and
        /// a name, such as `fault messageForged`.
        case event(with: [String], without: [String])
        /// The answers that a scripted client got about a key or a room until the faults stop,
        /// complete and in order.
        case answers(client: Int, Answers.Question, about: String, [String])
    }

    /// Comments at the top of the text, such as the name and the source.
    public var comments: [String] = []
    /// Seeds everything that the scenario leaves open.
    public var seed: UInt64 = 1
    public var options = Options()
    public var plan = Plan()
    /// If none of them is a verdict, `held` is expected.
    public var expectations: [Expectation] = []

    /// Creates a calm run that is expected to hold.
    package init() {
        options.load.only = []
        options.duration = .seconds(30)
        // Nodes renew their sessions after a third of this time. Shorter sessions would only
        // clutter a short log.
        options.state.nodeSessionLife = .seconds(300)
    }

    /// The run of a seed, with all drawn faults written out.
    public init(seed: UInt64, mix: Mix = .swarm, duration: Interval = .seconds(60)) {
        self.seed = seed
        let drawn = Options.draw(mix: mix, seed: seed, duration: duration)
        plan = Plan.draw(drawn, seed: seed)
        options = drawn.asWritten
    }

    public func world(codecs: ByteCodecs? = nil) -> World {
        World(seed: seed, options: options, plan: plan, codecs: codecs)
    }

    package var expectedVerdict: Expectation {
        for expectation in expectations {
            switch expectation {
            case .held, .violation, .stuck: return expectation
            case .leader, .noLeader, .mark, .noMark, .event, .answers: continue
            }
        }
        return .held
    }
}

extension Scenario: PlannedRun {
    package var duration: Interval {
        get { options.duration }
        set { options.duration = newValue }
    }

    package var settling: Interval {
        get { options.settling }
        set { options.settling = newValue }
    }
}

extension Options {
    /// The options as a scenario states them: those that only serve to draw a plan are reset.
    package var asWritten: Options {
        let defaults = Options()
        var options = self
        options.mix = .calm
        options.subjects = []
        options.meanIntervals = defaults.meanIntervals
        options.pause = defaults.pause
        options.downtime = defaults.downtime
        options.cut = defaults.cut
        options.diskStall = defaults.diskStall
        return options
    }
}
