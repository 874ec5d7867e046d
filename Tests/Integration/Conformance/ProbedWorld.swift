import Protocols
import SimNet

@testable import SimWorld

extension World {
    /// A world of `options.nodes` hosts, all down, without nodes, clients or faults.
    ///
    /// The caller drives the disks and links through `perform`.
    static func probed(seed: UInt64, options: Options) -> World {
        var options = options
        options.load.only = []
        options.duration = .seconds(10_000_000)
        var world = World(seed: seed, options: options, plan: Plan())
        world.probe = Probe()
        world.environment.schedule = Schedule()
        return world
    }

    /// Advances to `time`, but stops right after an event that gives the probe an input.
    mutating func wait(until time: Int64) {
        while verdict == nil, probe?.inputs.isEmpty != false,
            let next = environment.schedule.nextTime,
            next <= time
        {
            _ = advance()
        }
        if verdict == nil, probe?.inputs.isEmpty != false { now = max(now, time) }
    }

    /// Removes and returns the inputs that the probe has recorded.
    mutating func takeInputs() -> [Probe.Input] {
        let inputs = probe?.inputs ?? []
        probe?.inputs.removeAll(keepingCapacity: true)
        return inputs
    }
}
