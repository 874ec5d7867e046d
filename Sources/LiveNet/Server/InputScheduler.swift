import Glibc

/// Shares the time that a loop spends parsing among its callers, and with the loop's other duties.
///
/// A request is parsed before the node can charge for it, and a large one takes milliseconds. So an
/// iteration parses only for a while, and the callers then take turns. A caller whose large input was
/// expensive also has to pause before its next one. TCP's flow control holds back the rest.
final class InputScheduler {
    /// Connections without a token count as one caller.
    private struct Lane: Hashable {
        let caller: String?
        let isLarge: Bool
    }

    private let loop: Loop
    private let timer: Timer
    /// See `NodeLimits.callerWork`.
    private let percent: Int
    /// Nil unless `NodeLimits.lendsSpareWork`.
    private var demand: Demand?
    private var spent = Interval.zero
    private var pausedUntil: [Lane: Instant] = [:]
    private var waiting: [Lane: ArraySlice<ClientConnection>] = [:]
    /// The keys of `waiting`, in the order of their turns.
    private var turns: ArraySlice<Lane> = []

    private static let timePerIteration = Interval.milliseconds(25)
    private static let largeBytes = 16 << 10
    private static let expensiveTime = Interval.milliseconds(3)
    private static let maxPause = Interval.milliseconds(500)

    init(loop: Loop, settings: NodeSettings) {
        self.loop = loop
        percent = settings.access == .closed ? settings.limits.callerWork : 0
        if percent > 0, settings.limits.lendsSpareWork { demand = Demand() }
        timer = Timer(loop: loop)
        loop.onIterationEnd { [unowned self] in spent = .zero }
    }

    /// Lets the connection parse its input, and returns true; or else does so in a later iteration.
    func submit(_ connection: ClientConnection) -> Bool {
        let lane = Lane(
            caller: connection.callerName, isLarge: connection.inputBytes >= Self.largeBytes)
        if spent < Self.timePerIteration, waiting[lane] == nil, !isPaused(lane) {
            parse(connection, in: lane)
            return true
        }
        if turns.isEmpty { resumeSoon() }
        if waiting[lane] == nil { turns.append(lane) }
        waiting[lane, default: []].append(connection)
        return false
    }

    private func isPaused(_ lane: Lane) -> Bool {
        lane.isLarge && pausedUntil[lane].map { $0 > loop.now } == true
    }

    private func resumeSoon() { timer.start(milliseconds: 1) { [unowned self] in resume() } }

    private func resume() {
        var skipped = 0
        while spent < Self.timePerIteration, skipped < turns.count, let lane = turns.popFirst() {
            skipped += 1
            if !isPaused(lane), let connection = waiting[lane]?.popFirst() {
                skipped = 0
                parse(connection, in: lane)
            }
            if waiting[lane]?.isEmpty == false { turns.append(lane) } else { waiting[lane] = nil }
        }
        if !turns.isEmpty { resumeSoon() }
    }

    private func parse(_ connection: ClientConnection, in lane: Lane) {
        let start = loop.now
        let caller = TextKey(lane.caller ?? "")
        if lane.caller != nil { demand?.record(caller, at: start) }
        let isCharged =
            lane.isLarge && percent > 0 && demand?.exists(besides: caller, at: start) != false
        let cpuStart = isCharged ? Self.cpuTime : nil
        let bytes = connection.parseInput()
        if let cost = cpuStart.map({ Self.cpuTime - $0 }), cost > Self.expensiveTime {
            pausedUntil = pausedUntil.filter { $0.value > start }
            pausedUntil[lane] = start + min(cost * 100 / Int64(percent), Self.maxPause)
        }
        connection.server.didRead(bytes)
        spent = spent + (loop.now - start)
    }

    /// Unlike the clock, this does not blame a caller for the time in which the thread did not run.
    private static var cpuTime: Interval {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return .seconds(Int64(time.tv_sec)) + .microseconds(Int64(time.tv_nsec) / 1_000)
    }
}
