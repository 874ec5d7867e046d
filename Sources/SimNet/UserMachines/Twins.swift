/// Checks determinism with a second copy of each machine, which gets the same events.
struct Twins<M: HostMachine> {
    private var machines: [M] = []
    private var outbox = Outbox<M.Effect>()
    /// The order of a `Dictionary` or `Set` depends on its address. A temporary one would get the
    /// same address in both copies, so blocks of all small sizes are held while the twin runs.
    private var ballast: [[UInt8]] = []

    mutating func create(_ host: Int, _ start: HostStart, _ make: (HostStart) throws -> M) rethrows
    {
        holdBallast()
        defer { ballast.removeAll(keepingCapacity: true) }
        let machine = try make(start)
        if host == machines.count { machines.append(machine) } else { machines[host] = machine }
    }

    /// Steps the twin. Returns how it differs from the original after the same step, if it does.
    mutating func step(
        _ host: Int, _ event: M.Event, at now: Instant, _ effects: [M.Effect], _ original: M
    ) -> String? {
        outbox.removeAll()
        holdBallast()
        machines[host].step(event, at: now, into: &outbox)
        ballast.removeAll(keepingCapacity: true)
        let hint =
            " Look for a loop over a Dictionary or Set, a clock, an unseeded random number, or"
            + " shared state."
        if outbox.effects != effects {
            let common = zip(effects, outbox.effects).prefix { $0 == $1 }.count
            let one = effects.dropFirst(common)
            let other = outbox.effects.dropFirst(common)
            return "effect \(common + 1) is \(one.first.map(RunLog.text) ?? "missing") in one and "
                + "\(other.first.map(RunLog.text) ?? "missing") in the other." + hint
        }
        if machines[host] != original { return "their states are not equal." + hint }
        return machines[host].deadline == original.deadline ? nil : "their deadlines differ." + hint
    }

    private mutating func holdBallast() {
        for size in stride(from: 16, through: 1_024, by: 16) {
            ballast.append([UInt8](repeating: 0, count: size))
        }
    }
}
