// The operator starts an outdated copy of a node. It must never serve, however often it is restarted.
// Once it has said what it is, it must stay silent, and it must not have displaced the original.
extension MistakeTrial {
    mutating func startOutdatedCopy() throws(End) {
        let host = members[0]
        let id = world.simNodes[host].id
        let copy = world.simNodes[host].diskImage ?? world.environment.hosts[host].disk
        for _ in 0..<prng.int(in: 1..<3) { try restartAndReplicate(host) }

        world.crash(host, .nothing)
        let original = exchange(&world.environment.hosts[host].disk, with: copy)
        world.note { _ in "the operator starts an outdated copy of \(id)" }
        world.start(host)
        // It dies at any time, and at the latest before it can have recorded what it has found.
        for _ in 0..<prng.int(in: 0..<4) {
            try runCopy(host, for: prng.interval(from: .zero, to: .milliseconds(600)))
            restart(host)
        }
        try runCopy(host, for: Self.timeout)
        try wait { $0.saysOutdated(host) && $0.simNodes[host].storage.backgroundJobs.isEmpty }
        // What it sent before it knew may still be on its way.
        _ = run(for: .seconds(1)) { _, _ in false }

        restart(host)
        let hasSent = run(for: .seconds(1)) { world, event in
            (event.kind == .peerMessage || event.kind == .peerBytes) && Int(event.other) == host
                && world.environment.canReceive(event)
        }
        try require(!hasSent, "\(id) has said that it is an outdated copy, and takes part again")

        world.crash(host, .nothing)
        world.environment.hosts[host].disk = original
        world.note { _ in "the operator starts the original of \(id)" }
        world.start(host)
        try wait { $0.isServing(host) || $0.saysOutdated(host) }
        try require(world.isServing(host), "an outdated copy has displaced \(id)")
    }

    /// Restarts a node, and waits until all members have applied what it has.
    private mutating func restartAndReplicate(_ host: Int) throws(End) {
        restart(host)
        try wait { $0.isServing(host) }
        let index = world.nodes[host].state.applied.index
        let members = members
        try wait { world in
            members.allSatisfy {
                world.nodes[$0].state.applied.index >= index
                    && world.nodes[$0].raft.durableIndex >= index
            }
        }
    }

    /// Runs until the copy says that it is one, or the time is over.
    private mutating func runCopy(_ host: Int, for time: Interval) throws(End) {
        _ = run(for: time) { world, _ in world.isServing(host) || world.saysOutdated(host) }
        try require(!world.isServing(host), "an outdated copy of \(world.simNodes[host].id) serves")
    }
}

extension World {
    fileprivate func saysOutdated(_ host: Int) -> Bool {
        environment.hosts[host].status == .up && nodes[host].notReady == .outdatedCopy
    }

    /// Copies the disk of a node once, while it serves.
    mutating func takeDiskImage(_ host: Int) {
        guard case .none = simNodes[host].diskImage, phase == .chaos, !simNodes[host].isDamaged,
            isServing(host)
        else { return }
        simNodes[host].takeImage(of: environment.hosts[host].disk)
    }
}
