/// The state of a world when the recorder last inspected it, used to detect changes.
struct LastObservedState: Sendable {
    struct NodeState: Equatable, Sendable {
        /// Its `time` is always 0, so that spans can be compared.
        var span: Recorder.Span
        var commit: UInt64 = 0
        var applied: UInt64 = 0

        init(_ host: Int) {
            span = Recorder.Span(
                time: 0, host: host, status: -1, role: .follower, term: 0, leader: 0, boot: 0)
        }
    }

    var nodeStates: [NodeState]
    /// For each node and kind, the index of the open bar in `Recorder.bars`; -1 for none.
    var open: [Int]
    /// When each open bar ends, unless something ends it earlier.
    var until: [Int64]
    /// The directions that are cut.
    var cut: [Bool]
    var cutBar = -1
    var clogged: [Int64]
    var cloggedBars: [Int]
    var faults = [UInt64](repeating: 0, count: Fault.allCases.count)
    var marks = [UInt64](repeating: 0, count: Mark.allCases.count)

    init(nodes: Int) {
        nodeStates = (0..<nodes).map { NodeState($0) }
        open = Array(repeating: -1, count: nodes * Recorder.Bar.Kind.allCases.count)
        until = Array(repeating: 0, count: open.count)
        cut = Array(repeating: false, count: nodes * nodes)
        clogged = Array(repeating: 0, count: nodes * nodes)
        cloggedBars = Array(repeating: -1, count: nodes * nodes)
    }
}

extension Recorder {
    /// Inspects a world after one event and records what changed. `host` is the event's host, or
    /// -1.
    mutating func inspect(at world: borrowing World, _ host: Int) {
        for host in world.hosts.indices { inspect(at: world, node: host) }
        inspectPaths(world)
        inspectCounts(world, host)
        if settled < 0, world.phase != .chaos { settled = world.now }
    }

    // MARK: Nodes

    private mutating func inspect(at world: borrowing World, node host: Int) {
        let now = world.now
        var current = LastObservedState.NodeState(host)
        switch world.environment.hosts[host].status {
        case .up: current.span.status = 0
        case .down: current.span.status = 1
        case .lost: current.span.status = 2
        }
        let isUp = current.span.status == 0
        if isUp {
            current.span.role = world.nodes[host].raft.role
            current.span.term = world.nodes[host].raft.term.rawValue
            current.span.leader = world.nodes[host].raft.leader?.rawValue ?? 0
            current.commit = world.nodes[host].raft.commitIndex.rawValue
            current.applied = world.nodes[host].state.applied.index.rawValue
        }
        current.span.boot = world.hosts[host].boot.rawValue
        inspectBars(world, host, isUp: isUp)
        let before = lastObserved.nodeStates[host]
        guard current != before else { return }
        lastObserved.nodeStates[host] = current
        let isSameProcess =
            current.span.status == before.span.status && current.span.boot == before.span.boot
        if !isSameProcess { crashed(host) }
        if current.commit != (isSameProcess ? before.commit : 0) {
            add(now, host, isApply: false, current.commit)
        }
        if current.applied != (isSameProcess ? before.applied : 0) {
            add(now, host, isApply: true, current.applied)
        }
        guard current.span != before.span else { return }
        spans.append(current.span)
        spans[spans.count - 1].time = now
    }

    private mutating func add(_ now: Int64, _ host: Int, isApply: Bool, _ index: UInt64) {
        progress.append(Progress(time: now, host: host, isApply: isApply, index: index))
    }

    /// A node that is busy for at least this many nanoseconds counts as paused rather than slow.
    private static let minPause: Int64 = 8_000_000

    private mutating func inspectBars(_ world: borrowing World, _ host: Int, isUp: Bool) {
        let now = world.now
        let machine = world.environment.hosts[host]
        let busy = machine.busyUntil
        let isOpen =
            lastObserved.open[host * Bar.Kind.allCases.count + Int(Bar.Kind.pause.rawValue)] >= 0
        let pauses = isUp && busy > now && (isOpen || busy - now >= Recorder.minPause)
        updateBar(.pause, host, pauses, until: busy, now) { "paused" }
        updateBar(.slowNode, host, isUp && machine.stepCost > 0, until: .max, now) {
            "slow: \(machine.stepCost / 1_000) µs a step"
        }
        updateBar(.slowDisk, host, machine.diskFactor > 1, until: .max, now) {
            "disk \(machine.diskFactor) times slower"
        }
        updateBar(
            .stalledDisk, host, machine.diskStalledUntil > now, until: machine.diskStalledUntil, now
        ) {
            "disk stalls"
        }
        let isOutsideCore = world.phase != .chaos && !machine.isCore
        let until = world.hosts[host].unreachableUntil
        updateBar(.unreachable, host, until > now && !isOutsideCore, until: until, now) {
            "clients cannot reach it"
        }
        updateBar(.apart, host, isOutsideCore, until: .max, now) { "not in the core: faults stay" }
    }

    /// Opens a bar when `lasts` becomes true, and closes it when it becomes false.
    private mutating func updateBar(
        _ kind: Bar.Kind, _ host: Int, _ lasts: Bool, until: Int64, _ now: Int64,
        _ text: () -> String
    ) {
        let index = host * Bar.Kind.allCases.count + Int(kind.rawValue)
        let bar = lastObserved.open[index]
        if bar >= 0, !lasts {
            bars[bar].end = min(now, lastObserved.until[index])
            lastObserved.open[index] = -1
        } else if lasts {
            lastObserved.until[index] = until
            guard bar < 0 else { return }
            lastObserved.open[index] = bars.count
            bars.append(Bar(kind: kind, host: host, start: now, text: intern(text())))
        }
    }

    // MARK: Network

    private mutating func inspectPaths(_ world: borrowing World) {
        let now = world.now
        var changed = false
        for a in 0..<nodes {
            for b in 0..<nodes where a != b {
                let path = world.environment.network.path(a, b)
                let isCut = world.environment.network.paths[path].isCut
                if isCut != lastObserved.cut[path] {
                    lastObserved.cut[path] = isCut
                    changed = true
                }
                let clogged = world.environment.network.paths[path].cloggedUntil
                if clogged != lastObserved.clogged[path] { clog(a, b, path, clogged, now) }
            }
        }
        guard changed else { return }
        if lastObserved.cutBar >= 0 { bars[lastObserved.cutBar].end = now }
        lastObserved.cutBar = -1
        guard lastObserved.cut.contains(true) else { return }
        lastObserved.cutBar = bars.count
        bars.append(Bar(kind: .cut, host: -1, start: now, text: intern(cutText())))
    }

    private mutating func clog(_ a: Int, _ b: Int, _ path: Int, _ until: Int64, _ now: Int64) {
        lastObserved.clogged[path] = until
        if lastObserved.cloggedBars[path] >= 0, bars[lastObserved.cloggedBars[path]].end > now {
            bars[lastObserved.cloggedBars[path]].end = now
        }
        lastObserved.cloggedBars[path] = -1
        guard until > now else { return }
        lastObserved.cloggedBars[path] = bars.count
        let text = "\(a + 1) → \(b + 1) clogged"
        bars.append(
            Bar(kind: .clogged, host: -1, start: now, end: until, text: intern(text)))
    }

    /// Describes the cuts: as the sides of a partition if possible, otherwise direction by
    /// direction.
    private func cutText() -> String {
        var side = Array(0..<nodes)
        for a in 0..<nodes {
            for b in 0..<nodes where a != b && !isCut(a, b) && !isCut(b, a) {
                let (low, high) = (min(side[a], side[b]), max(side[a], side[b]))
                for node in side.indices where side[node] == high { side[node] = low }
            }
        }
        var isClean = true
        var directions: [String] = []
        for a in 0..<nodes {
            for b in 0..<nodes where a != b {
                if isCut(a, b) != (side[a] != side[b]) { isClean = false }
                guard isCut(a, b) else { continue }
                if !isCut(b, a) {
                    directions.append("\(a + 1) → \(b + 1)")
                } else if a < b {
                    directions.append("\(a + 1) ↔ \(b + 1)")
                }
            }
        }
        guard isClean else { return "cut " + directions.joined(separator: ", ") }
        var sides: [String] = []
        for name in 0..<nodes {
            let members = (0..<nodes).filter { side[$0] == name }.map { "\($0 + 1)" }
            if !members.isEmpty { sides.append(members.joined(separator: " ")) }
        }
        return "partition " + sides.joined(separator: " | ")
    }

    private func isCut(_ a: Int, _ b: Int) -> Bool { lastObserved.cut[a * nodes + b] }

    // MARK: Counts

    private mutating func inspectCounts(_ world: borrowing World, _ host: Int) {
        for fault in Fault.allCases {
            let number = Int(fault.rawValue)
            let increase = world.statistics.faults[number] - lastObserved.faults[number]
            guard increase > 0 else { continue }
            lastObserved.faults[number] += increase
            switch fault {
            // The report shows these faults on the messages themselves.
            case .messageLost, .messageDuplicated, .messageReordered, .messageLate, .messageEchoed,
                .segmented:
                break
            default: record(-1, .fault, "\(fault)", times: increase, at: world.now)
            }
        }
        for mark in Mark.allCases {
            let number = Int(mark.rawValue)
            let increase = world.statistics.marks[number] - lastObserved.marks[number]
            guard increase > 0 else { continue }
            lastObserved.marks[number] += increase
            record(host, .mark, "\(mark)", times: increase, at: world.now)
        }
    }
}
