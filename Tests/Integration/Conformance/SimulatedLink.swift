import Protocols
import SimNet

@testable import SimWorld

/// Runs link scripts on the simulated network between two hosts.
struct SimulatedLink: TraceFollower {
    /// How the network behaves, apart from what the script does.
    enum Behavior: CaseIterable, Sendable {
        /// Only delays messages.
        case calm
        /// Like `calm`, but messages pass through the codecs and arrive in segments.
        case bytes
        /// Drops, duplicates and reorders messages.
        case hostile

        var isStream: Bool { self != .hostile }
    }

    private(set) var trace: [LinkTraceEvent] = []
    private var world: World
    private var prng: Prng
    private var sentCount: UInt64 = 0
    private var isUp = [false, false]
    /// Events that were delivered together and have not been matched with the trace yet.
    private var queue: [LinkTraceEvent] = []

    /// The seed determines the link's latency.
    init(seed: UInt64, _ behavior: Behavior) {
        prng = Prng(seed: seed ^ 0x117C)
        var options = Options()
        options.nodes = 2
        options.latency = .microseconds(Int64(prng.int(in: 20..<500)))
        options.jitter = .microseconds(Int64(1 << prng.int(in: 4..<12)))
        options.bytes = behavior == .bytes
        if behavior == .hostile {
            options.lossChance = 1 << 13
            options.duplicateChance = 1 << 13
            options.reorderChance = 1 << 13
            options.lateChance = 1 << 12
            options.lateness = .milliseconds(20)
        }
        world = World.probed(seed: seed, options: options)
        for host in 0..<2 { world.start(host) }
        _ = world.takeInputs()
    }

    /// Runs a script and returns the trace.
    mutating func run(_ script: LinkScript) throws(Violation) -> [LinkTraceEvent] {
        for action in script.actions {
            advance(pause())
            perform(action)
            if action == .settle { try settle() }
            if case .violated(let violation) = world.verdict { throw violation }
        }
        return trace
    }

    // MARK: Steps

    private mutating func pause() -> Interval {
        switch prng.int(in: 0..<4) {
        case 0: .microseconds(Int64(prng.below(200)))
        case 1: .microseconds(Int64(prng.below(3_000)))
        default: .zero
        }
    }

    private mutating func perform(_ action: LinkAction) {
        trace.append(.did(action))
        switch action {
        case .say(let end, let lengths):
            for length in lengths { send(end, length) }
        case .cut:
            world.closeLink(0, 1, detectedWithin: .microseconds(Int64(1 << prng.int(in: 6..<18))))
        case .kill(let end):
            isUp[end] = false
            world.crash(end, prng.chance(1, in: 2) ? .nothing : .power)
        case .start(let end):
            world.start(end)
            _ = world.takeInputs()
        case .clog(let end, let time):
            let until = world.now + Interval.milliseconds(Int64(time)).nanoseconds
            world.environment.network.update(end, 1 - end) { $0.cloggedUntil = until }
        case .settle: break
        }
    }

    private mutating func send(_ end: Int, _ length: Int) {
        guard world.environment.hosts[end].status == .up else { return }
        sentCount += 1
        trace.append(.sent(end, sentCount))
        let message = LinkTraceEvent.message(sentCount, bytes: length)
        _ = world.perform(.send(NodeID(UInt32(2 - end)), message), end)
    }

    private mutating func advance(_ time: Interval) {
        let end = world.now + time.nanoseconds
        repeat { world.wait(until: end) } while deliverInputs()
    }

    private mutating func deliverInputs() -> Bool {
        let inputs = world.takeInputs()
        for case .event(let host, let event) in inputs {
            guard let traceEvent = LinkTraceEvent(host, event) else { continue }
            record(traceEvent)
        }
        return !inputs.isEmpty
    }

    private mutating func record(_ traceEvent: LinkTraceEvent) {
        trace.append(traceEvent)
        switch traceEvent {
        case .up(let end): isUp[end] = true
        case .down(let end): isUp[end] = false
        case .did, .sent, .received: break
        }
    }

    private mutating func settle() throws(Violation) {
        let end = world.now + 20_000_000_000
        while world.simNodes.indices.allSatisfy({ world.environment.hosts[$0].status == .up }),
            isUp != [true, true] || !world.environment.network.between(0, 1).isUp
        {
            guard world.now < end else {
                throw Violation(LinkContract.name, "the link is never opened")
            }
            advance(.milliseconds(1))
        }
        // Longer than any message stays in flight.
        advance(.milliseconds(100))
    }

    // MARK: Reproducing a trace

    /// The index of the first event that no simulated link reproduces; nil if there is none.
    static func firstDivergence(in trace: [LinkTraceEvent], seed: UInt64, _ behavior: Behavior)
        -> Int?
    {
        firstDivergence(in: trace, seed: seed) { SimulatedLink(seed: $0, behavior) }
    }

    static func isNodeOutput(_ traceEvent: LinkTraceEvent) -> Bool {
        if case .sent = traceEvent { true } else { false }
    }

    mutating func follow(_ traceEvent: LinkTraceEvent) -> Bool {
        switch traceEvent {
        case .sent: return true
        case .did(let action):
            world.wait(until: world.now + pause().nanoseconds)
            guard queue.isEmpty, world.takeInputs().isEmpty else { return false }
            perform(action)
            return true
        case .up, .down, .received:
            if queue.isEmpty {
                world.wait(until: world.now + 60_000_000_000)
                for case .event(let host, let event) in world.takeInputs() {
                    if let traceEvent = LinkTraceEvent(host, event) { queue.append(traceEvent) }
                }
            }
            guard queue.first == traceEvent else { return false }
            record(queue.removeFirst())
            return true
        }
    }

    mutating func reseed(_ number: UInt64) {
        world.reseed(number)
        prng = Prng(seed: number)
    }
}
