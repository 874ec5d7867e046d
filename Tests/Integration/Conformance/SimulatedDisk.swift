import Protocols
import SimNet

@testable import SimWorld
@testable import parley_bench

/// Runs disk scripts on the simulated disk of one host.
struct SimulatedDisk: Follower {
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
    mutating func run(_ script: DiskScript) throws(Violation) -> [DiskSight] {
        try begin()
        for act in script.acts {
            if player.mustWait, !act.isEnding { try wait { !$0.mustWait } }
            pass(pause())
            perform(act)
            switch act {
            case .settle: try wait { $0.isSettled }
            case .end(let ending):
                end(ending)
                try begin()
            case .turn: pass(.microseconds(Int64(prng.below(400))))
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
        for case .started(_, let boot, let durable) in world.takeSights() {
            player.began(boot, durable)
        }
        try look()
    }

    private func look() throws(Violation) {
        if case .violated(let violation) = world.verdict { throw violation }
    }

    private mutating func end(_ ending: DiskEnding) {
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

    private mutating func perform(_ act: DiskAct) { ask(player.perform(act)) }

    private mutating func ask(_ effects: [NodeEffect]) {
        for effect in effects { _ = world.perform(effect, 0) }
    }

    /// Advances time, delivering completions to the player.
    private mutating func pass(_ time: Interval) {
        let end = world.now + time.nanoseconds
        repeat { world.wait(until: end) } while hear()
    }

    private mutating func hear() -> Bool {
        let sights = world.takeSights()
        for case .told(_, let event) in sights { ask(player.hear(event)) }
        return !sights.isEmpty
    }

    private mutating func wait(until condition: (DiskPlayer) -> Bool) throws(Violation) {
        let end = world.now + 3_600_000_000_000
        while !condition(player) {
            world.wait(until: end)
            guard hear() else {
                throw Violation(DiskContract.name, "what was asked for is never done")
            }
        }
    }

    // MARK: Reproducing a trace

    /// The index of the first event that no simulated disk reproduces; nil if there is none.
    static func firstUnshown(in trace: [DiskSight], seed: UInt64, segmentBytes: Int) -> Int? {
        firstUnshown(in: trace, seed: seed) {
            SimulatedDisk(seed: $0, segmentBytes: segmentBytes)
        }
    }

    static func isOwn(_ sight: DiskSight) -> Bool {
        if case .asked = sight { true } else { false }
    }

    mutating func follow(_ sight: DiskSight) -> Bool {
        switch sight {
        case .asked: return true
        case .did(let act):
            guard isSilent(for: pause()) else { return false }
            perform(act)
            return true
        case .told(let event):
            world.wait(until: world.now + 60_000_000_000)
            guard world.takeSights() == [.told(0, event)] else { return false }
            ask(player.hear(event))
            return true
        case .ended(let ending):
            guard isSilent(for: pause()) else { return false }
            end(ending)
            return true
        case .began(let boot, let durable):
            world.start(0)
            guard world.verdict == nil, world.takeSights() == [.started(0, boot, durable)] else {
                return false
            }
            player.began(boot, durable)
            return true
        }
    }

    private mutating func isSilent(for time: Interval) -> Bool {
        world.wait(until: world.now + time.nanoseconds)
        return world.takeSights().isEmpty
    }

    mutating func reseed(_ number: UInt64) {
        world.reseed(number)
        prng = Prng(seed: number)
    }
}

extension DiskAct {
    fileprivate var isEnding: Bool { if case .end = self { true } else { false } }
}
