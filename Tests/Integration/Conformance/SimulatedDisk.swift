import Protocols
import SimNet

@testable import SimWorld
@testable import Benchmarks

/// Runs disk scripts on the simulated disk of one host.
struct SimulatedDisk: TraceFollower {
    /// Plays the node's part and records the trace.
    private(set) var player = DiskPlayer()
    private var world: World
    private var prng: Prng

    /// The seed determines the disk's latency. Log segments end at `segmentBytes`.
    init(seed: UInt64, segmentBytes: Int) {
        prng = Prng(seed: seed ^ 0xD15C)
        var options = Options()
        options.nodes = 1
        options.segmentBytes = segmentBytes
        options.diskLatency = .microseconds(Int64(prng.int(in: 20..<1_000)))
        options.diskJitter = .microseconds(Int64(1 << prng.int(in: 4..<12)))
        world = World.probed(seed: seed, options: options)
    }

    /// Runs a script on an empty directory and returns the trace. Throws if recovery rejects the
    /// directory.
    mutating func run(_ script: DiskScript) throws(Violation) -> [DiskTraceEvent] {
        try begin()
        for action in script.actions {
            if player.mustWait, !action.isEnding { try wait { !$0.mustWait } }
            advance(pause())
            perform(action)
            switch action {
            case .settle: try wait { $0.isSettled }
            case .end(let ending):
                end(ending)
                try begin()
            case .turn: advance(.microseconds(Int64(prng.below(400))))
            case .append, .vote, .rewrite, .snapshot, .install: break
            }
        }
        return player.trace
    }

    // MARK: Steps

    /// Often zero, because a node does several things in one loop iteration.
    private mutating func pause() -> Interval {
        switch prng.int(in: 0..<4) {
        case 0: .microseconds(Int64(prng.below(150)))
        case 1: .microseconds(Int64(prng.below(3_000)))
        default: .zero
        }
    }

    private mutating func begin() throws(Violation) {
        world.start(0)
        for case .started(_, let boot, let durable) in world.takeInputs() {
            player.began(boot, durable)
        }
        try checkVerdict()
    }

    private func checkVerdict() throws(Violation) {
        if case .violated(let violation) = world.verdict { throw violation }
    }

    private mutating func end(_ ending: DiskShutdown) {
        switch ending {
        case .kill:
            // A process may also die while closing its directory.
            if prng.chance(1, in: 4) { world.beginClosing(0) }
            world.crash(0, prng.chance(1, in: 4) ? .torn : .nothing)
        case .power: world.crash(0, prng.chance(1, in: 3) ? .unsynced : .power)
        case .stop:
            world.closeStorage(0)
            world.crash(0, .nothing)
        }
        player.ended(ending)
    }

    private mutating func perform(_ action: DiskAction) { execute(player.perform(action)) }

    private mutating func execute(_ effects: [NodeEffect]) {
        for effect in effects { _ = world.perform(effect, 0) }
    }

    /// Advances time, delivering completions to the player.
    private mutating func advance(_ time: Interval) {
        let end = world.now + time.nanoseconds
        repeat { world.wait(until: end) } while deliverInputs()
    }

    private mutating func deliverInputs() -> Bool {
        let inputs = world.takeInputs()
        for case .event(_, let event) in inputs { execute(player.handle(event)) }
        return !inputs.isEmpty
    }

    private mutating func wait(until condition: (DiskPlayer) -> Bool) throws(Violation) {
        let end = world.now + 3_600_000_000_000
        while !condition(player) {
            world.wait(until: end)
            guard deliverInputs() else {
                throw Violation(DiskContract.name, "a requested operation never completes")
            }
        }
    }

    // MARK: Reproducing a trace

    /// The index of the first event that no simulated disk reproduces; nil if there is none.
    static func firstDivergence(in trace: [DiskTraceEvent], seed: UInt64, segmentBytes: Int) -> Int?
    {
        firstDivergence(in: trace, seed: seed) {
            SimulatedDisk(seed: $0, segmentBytes: segmentBytes)
        }
    }

    static func isNodeOutput(_ traceEvent: DiskTraceEvent) -> Bool {
        if case .requested = traceEvent { true } else { false }
    }

    mutating func follow(_ traceEvent: DiskTraceEvent) -> Bool {
        switch traceEvent {
        case .requested: return true
        case .did(let action):
            guard isSilent(for: pause()) else { return false }
            // The log and the snapshots have separate threads, and either may fall far behind.
            world.environment.hosts[0].diskFactor = prng.chance(1, in: 4) ? 64 : 1
            perform(action)
            return true
        case .completed(let event):
            world.wait(until: world.now + 60_000_000_000)
            guard world.takeInputs() == [.event(0, event)] else { return false }
            execute(player.handle(event))
            return true
        case .ended(let ending):
            if ending == .kill, prng.chance(1, in: 2) {
                // The threads may finish more than the event loop has learned of when it dies.
                let end = world.now + Int64(prng.below(1 << UInt64(prng.int(in: 18..<24))))
                repeat { world.wait(until: end) } while !world.takeInputs().isEmpty
            } else if !isSilent(for: pause()) {
                return false
            }
            end(ending)
            return true
        case .began(let boot, let durable):
            world.start(0)
            guard world.verdict == nil, world.takeInputs() == [.started(0, boot, durable)] else {
                return false
            }
            player.began(boot, durable)
            return true
        }
    }

    private mutating func isSilent(for time: Interval) -> Bool {
        world.wait(until: world.now + time.nanoseconds)
        return world.takeInputs().isEmpty
    }

    mutating func reseed(_ number: UInt64) {
        world.reseed(number)
        prng = Prng(seed: number)
    }
}

extension DiskAction {
    fileprivate var isEnding: Bool { if case .end = self { true } else { false } }
}
