/// The state of a world's nodes when the recorder last inspected it, used to detect changes.
struct LastObservedState: Sendable {
    struct NodeState: Equatable, Sendable {
        var status = -1
        var boot: UInt64 = 0
        var commit: UInt64 = 0
        var applied: UInt64 = 0
    }

    var nodeStates: [NodeState]
    var marks = [UInt64](repeating: 0, count: Mark.allCases.count)

    init(nodes: Int) { nodeStates = Array(repeating: NodeState(), count: nodes) }
}

extension Recorder {
    /// Inspects a world after one event and records what changed. `host` is the event's host, or
    /// -1.
    mutating func inspect(at world: borrowing World, _ host: Int) {
        for host in world.simNodes.indices {
            inspectBars(world, host)
            inspect(at: world, node: host)
        }
        timeline.inspectPaths(world.environment)
        timeline.inspectCounts(world.environment)
        inspectMarks(world, host)
    }

    private mutating func inspect(at world: borrowing World, node host: Int) {
        let now = world.now
        var current = LastObservedState.NodeState(boot: world.simNodes[host].boot.rawValue)
        switch world.environment.hosts[host].status {
        case .up: current.status = 0
        case .down: current.status = 1
        case .lost: current.status = 2
        }
        var span = Timeline.Span(host: host, status: current.status)
        span.boot = current.boot
        if current.status == 0 {
            span.band = world.nodes[host].base.raft.role.rawValue
            span.color = world.nodes[host].base.raft.term.rawValue
            span.leader = world.nodes[host].base.raft.leader?.rawValue ?? 0
            current.commit = world.nodes[host].base.raft.commitIndex.rawValue
            current.applied = world.nodes[host].base.state.applied.index.rawValue
        }
        timeline.observe(span, at: now)
        let before = lastObserved.nodeStates[host]
        lastObserved.nodeStates[host] = current
        let isSameProcess = current.status == before.status && current.boot == before.boot
        if current.commit != (isSameProcess ? before.commit : 0) {
            timeline.advance(host, isApply: false, to: current.commit, at: now)
        }
        if current.applied != (isSameProcess ? before.applied : 0) {
            timeline.advance(host, isApply: true, to: current.applied, at: now)
        }
    }

    private mutating func inspectBars(_ world: World, _ host: Int) {
        let now = world.now
        timeline.inspectBars(world.environment, host)
        let isOutsideCore = world.phase != .chaos && !world.environment.hosts[host].isCore
        let until = world.clientNetwork.ports[host].unreachableUntil
        timeline.updateBar(.unreachable, host, until > now && !isOutsideCore, until: until, now) {
            "clients cannot reach it"
        }
        timeline.updateBar(.apart, host, isOutsideCore, until: .max, now) {
            "not in the core: faults stay"
        }
    }

    private mutating func inspectMarks(_ world: borrowing World, _ host: Int) {
        for mark in Mark.allCases {
            let number = Int(mark.rawValue)
            let increase = world.statistics.marks[number] - lastObserved.marks[number]
            guard increase > 0 else { continue }
            lastObserved.marks[number] += increase
            timeline.record(host, .mark, "\(mark)", times: increase, at: world.now)
        }
    }
}
