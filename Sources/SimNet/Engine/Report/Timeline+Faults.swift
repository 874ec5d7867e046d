/// The faults of an environment when a timeline last inspected it, used to detect changes.
struct ObservedFaults: Sendable {
    /// For each node and kind, the index of the open bar in `Timeline.bars`; -1 for none.
    var open: [Int]
    /// When each open bar ends, unless something ends it earlier.
    var until: [Int64]
    /// The directions that are cut.
    var cut: [Bool]
    var cutBar = -1
    var clogged: [Int64]
    var cloggedBars: [Int]
    var faults = [UInt64](repeating: 0, count: Fault.allCases.count)

    init(nodes: Int) {
        open = Array(repeating: -1, count: nodes * Timeline.Bar.Kind.allCases.count)
        until = Array(repeating: 0, count: open.count)
        cut = Array(repeating: false, count: nodes * nodes)
        clogged = Array(repeating: 0, count: nodes * nodes)
        cloggedBars = Array(repeating: -1, count: nodes * nodes)
    }
}

extension Timeline {
    /// A node that is busy for at least this many nanoseconds counts as paused rather than slow.
    private static let minPause: Int64 = 8_000_000

    /// Opens and closes the bars for the faults of one node.
    package mutating func inspectBars(_ environment: borrowing Environment, _ host: Int) {
        let now = environment.now
        let machine = environment.hosts[host]
        let isUp = machine.status == .up
        let busy = machine.busyUntil
        let isOpen =
            observed.open[host * Bar.Kind.allCases.count + Int(Bar.Kind.pause.rawValue)] >= 0
        let pauses = isUp && busy > now && (isOpen || busy - now >= Timeline.minPause)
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
    }

    /// Opens a bar when `lasts` becomes true, and closes it when it becomes false.
    package mutating func updateBar(
        _ kind: Bar.Kind, _ host: Int, _ lasts: Bool, until: Int64, _ now: Int64,
        _ text: () -> String
    ) {
        let index = host * Bar.Kind.allCases.count + Int(kind.rawValue)
        let bar = observed.open[index]
        if bar >= 0, !lasts {
            bars[bar].end = min(now, observed.until[index])
            observed.open[index] = -1
        } else if lasts {
            observed.until[index] = until
            guard bar < 0 else { return }
            observed.open[index] = bars.count
            bars.append(Bar(kind: kind, host: host, start: now, text: intern(text())))
        }
    }

    // MARK: Network

    /// Opens and closes the bars for cut and clogged paths.
    package mutating func inspectPaths(_ environment: borrowing Environment) {
        let now = environment.now
        var changed = false
        for a in 0..<nodes {
            for b in 0..<nodes where a != b {
                let path = environment.network.path(a, b)
                let isCut = environment.network.paths[path].isCut
                if isCut != observed.cut[path] {
                    observed.cut[path] = isCut
                    changed = true
                }
                let clogged = environment.network.paths[path].cloggedUntil
                if clogged != observed.clogged[path] { clog(a, b, path, clogged, now) }
            }
        }
        guard changed else { return }
        if observed.cutBar >= 0 { bars[observed.cutBar].end = now }
        observed.cutBar = -1
        guard observed.cut.contains(true) else { return }
        observed.cutBar = bars.count
        bars.append(Bar(kind: .cut, host: -1, start: now, text: intern(cutText())))
    }

    private mutating func clog(_ a: Int, _ b: Int, _ path: Int, _ until: Int64, _ now: Int64) {
        observed.clogged[path] = until
        if observed.cloggedBars[path] >= 0, bars[observed.cloggedBars[path]].end > now {
            bars[observed.cloggedBars[path]].end = now
        }
        observed.cloggedBars[path] = -1
        guard until > now else { return }
        observed.cloggedBars[path] = bars.count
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
                let low = min(side[a], side[b])
                let high = max(side[a], side[b])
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

    private func isCut(_ a: Int, _ b: Int) -> Bool { observed.cut[a * nodes + b] }

    // MARK: Counts

    /// Records the faults that took effect since the last call, and when they stopped.
    package mutating func inspectCounts(_ environment: borrowing Environment) {
        for fault in Fault.allCases {
            let number = Int(fault.rawValue)
            let increase = environment.statistics.faults[number] - observed.faults[number]
            guard increase > 0 else { continue }
            observed.faults[number] += increase
            switch fault {
            // The report shows these faults on the messages themselves.
            case .messageLost, .messageDuplicated, .messageReordered, .messageLate, .messageEchoed,
                .segmented:
                break
            default: record(-1, .fault, "\(fault)", times: increase, at: environment.now)
            }
        }
        if settled < 0, environment.phase != .chaos { settled = environment.now }
    }
}
