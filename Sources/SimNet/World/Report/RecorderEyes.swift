/// The state of a world when the recorder last inspected it, used to detect changes.
struct RecorderEyes: Sendable {
    struct Glance: Equatable, Sendable {
        /// Its `time` is always 0, so that spans can be compared.
        var span: Recorder.Span
        var commit: UInt64 = 0
        var applied: UInt64 = 0

        init(_ host: Int) {
            span = Recorder.Span(
                time: 0, host: host, status: -1, role: .follower, term: 0, leader: 0, boot: 0)
        }
    }

    var glances: [Glance]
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
        glances = (0..<nodes).map { Glance($0) }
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
    mutating func look(at world: borrowing World, _ host: Int) {
        for host in world.hosts.indices { look(at: world, node: host) }
        lookAtPaths(world)
        lookAtCounts(world, host)
        if settled < 0, world.phase != .chaos { settled = world.now }
    }

    // MARK: Nodes

    private mutating func look(at world: borrowing World, node host: Int) {
        let now = world.now
        var glance = RecorderEyes.Glance(host)
        switch world.hosts[host].status {
        case .up: glance.span.status = 0
        case .down: glance.span.status = 1
        case .lost: glance.span.status = 2
        }
        let isUp = glance.span.status == 0
        if isUp {
            glance.span.role = world.nodes[host].raft.role
            glance.span.term = world.nodes[host].raft.term.rawValue
            glance.span.leader = world.nodes[host].raft.leader?.rawValue ?? 0
            glance.commit = world.nodes[host].raft.commitIndex.rawValue
            glance.applied = world.nodes[host].state.applied.index.rawValue
        }
        glance.span.boot = world.hosts[host].boot.rawValue
        lookAtBars(world, host, isUp: isUp)
        let before = eyes.glances[host]
        guard glance != before else { return }
        eyes.glances[host] = glance
        let goesOn =
            glance.span.status == before.span.status && glance.span.boot == before.span.boot
        if !goesOn { crashed(host) }
        if glance.commit != (goesOn ? before.commit : 0) {
            add(now, host, isApply: false, glance.commit)
        }
        if glance.applied != (goesOn ? before.applied : 0) {
            add(now, host, isApply: true, glance.applied)
        }
        guard glance.span != before.span else { return }
        spans.append(glance.span)
        spans[spans.count - 1].time = now
    }

    private mutating func add(_ now: Int64, _ host: Int, isApply: Bool, _ index: UInt64) {
        progress.append(Progress(time: now, host: host, isApply: isApply, index: index))
    }

    /// A node that is busy for at least this many nanoseconds counts as paused rather than slow.
    private static let shortestPause: Int64 = 8_000_000

    private mutating func lookAtBars(_ world: borrowing World, _ host: Int, isUp: Bool) {
        let now = world.now
        let body = world.hosts[host]
        let busy = body.busyUntil
        let isOpen = eyes.open[host * Bar.Kind.allCases.count + Int(Bar.Kind.pause.rawValue)] >= 0
        let pauses = isUp && busy > now && (isOpen || busy - now >= Recorder.shortestPause)
        hold(.pause, host, pauses, until: busy, now) { "paused" }
        hold(.slowNode, host, isUp && body.stepCost > 0, until: .max, now) {
            "slow: \(body.stepCost / 1_000) µs a step"
        }
        hold(.slowDisk, host, body.diskFactor > 1, until: .max, now) {
            "disk \(body.diskFactor) times slower"
        }
        hold(.stalledDisk, host, body.diskStalled > now, until: body.diskStalled, now) {
            "disk stalls"
        }
        let isApart = world.phase != .chaos && !body.isCore
        let until = body.unreachableUntil
        hold(.unreachable, host, until > now && !isApart, until: until, now) {
            "clients cannot reach it"
        }
        hold(.apart, host, isApart, until: .max, now) { "not in the core: faults stay" }
    }

    /// Opens a bar when `lasts` becomes true, and closes it when it becomes false.
    private mutating func hold(
        _ kind: Bar.Kind, _ host: Int, _ lasts: Bool, until: Int64, _ now: Int64,
        _ text: () -> String
    ) {
        let place = host * Bar.Kind.allCases.count + Int(kind.rawValue)
        let bar = eyes.open[place]
        if bar >= 0, !lasts {
            bars[bar].end = min(now, eyes.until[place])
            eyes.open[place] = -1
        } else if lasts {
            eyes.until[place] = until
            guard bar < 0 else { return }
            eyes.open[place] = bars.count
            bars.append(Bar(kind: kind, host: host, start: now, text: intern(text())))
        }
    }

    // MARK: Network

    private mutating func lookAtPaths(_ world: borrowing World) {
        let now = world.now
        var changed = false
        for a in 0..<nodes {
            for b in 0..<nodes where a != b {
                let path = world.network.path(a, b)
                let isCut = world.network.paths[path].isCut
                if isCut != eyes.cut[path] {
                    eyes.cut[path] = isCut
                    changed = true
                }
                let clogged = world.network.paths[path].clogged
                if clogged != eyes.clogged[path] { clog(a, b, path, clogged, now) }
            }
        }
        guard changed else { return }
        if eyes.cutBar >= 0 { bars[eyes.cutBar].end = now }
        eyes.cutBar = -1
        guard eyes.cut.contains(true) else { return }
        eyes.cutBar = bars.count
        bars.append(Bar(kind: .cut, host: -1, start: now, text: intern(cutText())))
    }

    private mutating func clog(_ a: Int, _ b: Int, _ path: Int, _ until: Int64, _ now: Int64) {
        eyes.clogged[path] = until
        if eyes.cloggedBars[path] >= 0, bars[eyes.cloggedBars[path]].end > now {
            bars[eyes.cloggedBars[path]].end = now
        }
        eyes.cloggedBars[path] = -1
        guard until > now else { return }
        eyes.cloggedBars[path] = bars.count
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
        var ways: [String] = []
        for a in 0..<nodes {
            for b in 0..<nodes where a != b {
                if isCut(a, b) != (side[a] != side[b]) { isClean = false }
                guard isCut(a, b) else { continue }
                if !isCut(b, a) {
                    ways.append("\(a + 1) → \(b + 1)")
                } else if a < b {
                    ways.append("\(a + 1) ↔ \(b + 1)")
                }
            }
        }
        guard isClean else { return "cut " + ways.joined(separator: ", ") }
        var sides: [String] = []
        for name in 0..<nodes {
            let members = (0..<nodes).filter { side[$0] == name }.map { "\($0 + 1)" }
            if !members.isEmpty { sides.append(members.joined(separator: " ")) }
        }
        return "partition " + sides.joined(separator: " | ")
    }

    private func isCut(_ a: Int, _ b: Int) -> Bool { eyes.cut[a * nodes + b] }

    // MARK: Counts

    private mutating func lookAtCounts(_ world: borrowing World, _ host: Int) {
        for fault in Fault.allCases {
            let number = Int(fault.rawValue)
            let more = world.statistics.faults[number] - eyes.faults[number]
            guard more > 0 else { continue }
            eyes.faults[number] += more
            switch fault {
            // The report shows these faults on the messages themselves.
            case .messageLost, .messageDuplicated, .messageReordered, .messageLate, .messageEchoed,
                .segmented:
                break
            default: tell(-1, .fault, "\(fault)", times: more, at: world.now)
            }
        }
        for mark in Mark.allCases {
            let number = Int(mark.rawValue)
            let more = world.statistics.marks[number] - eyes.marks[number]
            guard more > 0 else { continue }
            eyes.marks[number] += more
            tell(host, .mark, "\(mark)", times: more, at: world.now)
        }
    }
}
