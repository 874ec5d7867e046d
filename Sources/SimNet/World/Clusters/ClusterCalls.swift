/// Carries calls between clusters. Any node of the called cluster may receive a call, late, twice
/// or not at all, and its answer may be lost.
package struct ClusterCalls: Sendable {
    /// The calling node. It is valid only until that node crashes.
    package struct Caller: Equatable, Sendable {
        package var cluster: Int
        package var host: Int
        package var life: UInt32
        package var id: CallID

        package init(cluster: Int, host: Int, life: UInt32, id: CallID) {
            self.cluster = cluster
            self.host = host
            self.life = life
            self.id = id
        }
    }

    /// A call in flight.
    package struct Letter: Sendable {
        package var caller: Caller
        /// The called cluster.
        package var to: Int
        package var call: FederationCall
        package var context: CallContext
        /// The call is sent twice.
        var isDoubled = false
        /// This is the second copy, whose answer is discarded.
        var isEcho = false

        package init(
            caller: Caller, to: Int, call: FederationCall, context: CallContext,
            isDoubled: Bool = false, isEcho: Bool = false
        ) {
            self.caller = caller
            self.to = to
            self.call = call
            self.context = context
            self.isDoubled = isDoubled
            self.isEcho = isEcho
        }
    }

    /// What `Clusters` must do for an event.
    package enum Due {
        case ask(Letter, ConnectionID, host: Int)
        case tell(Caller, CallResult)
        case note(String)
        case nothing
    }

    /// How one cluster is cut off from another one.
    enum Cut: UInt64, CaseIterable, Sendable {
        /// Calls are refused at once.
        case refused
        /// Calls are dropped silently.
        case silent
        /// Answers are dropped silently.
        case deaf
    }

    private enum Event: Sendable {
        case arrive(Letter)
        case result(Caller, CallResult)
        case cut(from: Int, to: Int, Cut?)
        case strike
    }

    private struct Open: Sendable {
        var letter: Letter
        var host: Int
    }

    private let clusters: Int
    /// From this time on, no call is lost, duplicated or cut off.
    private let calmAt: Int64
    private var events: [(time: Int64, event: Event)] = []
    /// The open calls, by the connection of the called node.
    private var open = OrderedMap<ConnectionID, Open>()
    private var lastConnection: UInt32 = 0
    /// For each pair, how the first cluster is cut off from the second.
    private var cuts: [Cut?]
    /// The random stream of each pair.
    private var streams: [Prng]
    private var strikes: Prng
    /// The fingerprint of the times of all calls.
    package private(set) var digest = Digest()

    package init(seed: UInt64, clusters: Int, calmAt: Int64) {
        self.clusters = clusters
        self.calmAt = calmAt
        cuts = Array(repeating: nil, count: clusters * clusters)
        streams = (0..<clusters * clusters).map { Stream.calls($0).prng(seed) }
        strikes = Stream.cuts.prng(seed)
        push(.strike, at: strikes.interval(from: .seconds(2), to: .seconds(15)).nanoseconds)
    }

    package var nextTime: Int64? { events.first?.time }

    private mutating func push(_ event: Event, at time: Int64) {
        let place = events.lastIndex { $0.time <= time }.map { $0 + 1 } ?? 0
        events.insert((time, event), at: place)
    }

    private func isCut(_ from: Int, _ to: Int, _ cut: Cut) -> Bool {
        cuts[from * clusters + to] == cut
    }

    /// A random delay between two clusters; one in 40 is up to 3 seconds long.
    private mutating func delay(_ pair: Int, at now: Int64) -> Int64 {
        let isLate = streams[pair].chance(1, in: 40)
        let longest: Interval = isLate && now < calmAt ? .seconds(3) : .milliseconds(15)
        return streams[pair].interval(from: .microseconds(200), to: longest).nanoseconds
    }

    /// A node calls another cluster.
    package mutating func send(_ letter: Letter, at now: Int64) {
        let pair = letter.caller.cluster * clusters + letter.to
        digest.combine(UInt64(bitPattern: now))
        let time = now + delay(pair, at: now)
        let isLost = streams[pair].chance(1, in: 60)
        let isDoubled = streams[pair].chance(1, in: 40)
        let echoAt = time + streams[pair].interval(from: .zero, to: .seconds(4)).nanoseconds
        guard now < calmAt else { return push(.arrive(letter), at: time) }
        var letter = letter
        letter.isDoubled = isDoubled
        if isDoubled {
            var echo = letter
            echo.isEcho = true
            push(.arrive(echo), at: echoAt)
        }
        if !isLost { push(.arrive(letter), at: time) }
    }

    /// The connection slot of all calls between clusters. No client uses it.
    private static let slot: UInt32 = 1 << 20

    /// True for a connection from another cluster.
    static func isCaller(_ connection: ConnectionID) -> Bool { connection.slot == slot }

    /// A node closes the connection of a call.
    package mutating func closed(_ connection: ConnectionID, at now: Int64) {
        guard let asked = open.removeValue(forKey: connection), !asked.letter.isEcho else { return }
        push(.result(asked.letter.caller, .failed(wasSent: true)), at: now)
    }

    /// A node answers a call.
    package mutating func answer(
        _ connection: ConnectionID, _ answer: FederationAnswer, at now: Int64
    ) {
        guard let asked = open.removeValue(forKey: connection), !asked.letter.isEcho else { return }
        let caller = asked.letter.caller
        let pair = caller.cluster * clusters + asked.letter.to
        let time = now + delay(pair, at: now)
        let isLost = streams[pair].chance(1, in: 60) && now < calmAt
        guard !isLost, !isCut(caller.cluster, asked.letter.to, .deaf) else { return }
        let result = CallResult.answered(answer)
        push(.result(caller, asked.letter.isDoubled ? result.ofTwoCopies : result), at: time)
    }

    /// A host crashed. Half of its callers notice; the others wait until their timeout.
    package mutating func crashed(_ cluster: Int, _ host: Int, at now: Int64) {
        for (id, asked) in open where asked.letter.to == cluster && asked.host == host {
            _ = open.removeValue(forKey: id)
            let caller = asked.letter.caller
            let pair = caller.cluster * clusters + cluster
            guard !asked.letter.isEcho, streams[pair].chance(1, in: 2) else { continue }
            push(.result(caller, .failed(wasSent: true)), at: now + delay(pair, at: now))
        }
    }

    /// Removes and handles the next event.
    package mutating func next(at now: Int64, _ worlds: [World]) -> Due {
        let (_, event) = events.removeFirst()
        switch event {
        case .arrive(let letter): return arrive(letter, at: now, worlds)
        case .result(let caller, let result): return .tell(caller, result)
        case .cut(let from, let to, let cut):
            guard now < calmAt || cut == nil else { return .nothing }
            cuts[from * clusters + to] = cut
            let text = cut.map { "is cut off from" + " \(to): \($0)" } ?? "reaches \(to) again"
            return .note("cluster \(from) \(text)")
        case .strike:
            strike(at: now)
            return .nothing
        }
    }

    private mutating func arrive(_ letter: Letter, at now: Int64, _ worlds: [World]) -> Due {
        let from = letter.caller.cluster
        let pair = from * clusters + letter.to
        if isCut(from, letter.to, .silent) { return .nothing }
        // A host that refuses the connection is skipped.
        let count = worlds[letter.to].hosts.count
        let first = streams[pair].int(in: 0..<count)
        let reached = (0..<count).map { (first + $0) % count }.first {
            let asked = worlds[letter.to].hosts[$0]
            return asked.status == .up && asked.unreachableUntil <= now
        }
        guard let host = reached, !isCut(from, letter.to, .refused) else {
            // The other copy may still arrive.
            return letter.isEcho
                ? .nothing : .tell(letter.caller, .failed(wasSent: letter.isDoubled))
        }
        lastConnection += 1
        let connection = ConnectionID(slot: ClusterCalls.slot, generation: lastConnection)
        open[connection] = Open(letter: letter, host: host)
        return .ask(letter, connection, host: host)
    }

    /// Cuts one cluster off from another for a while, sometimes in both directions.
    private mutating func strike(at now: Int64) {
        let from = strikes.int(in: 0..<clusters)
        let to = (from + strikes.int(in: 1..<clusters)) % clusters
        let cut = Cut(rawValue: strikes.below(UInt64(Cut.allCases.count)))
        let span = strikes.interval(from: .milliseconds(200), to: .seconds(10)).nanoseconds
        let isMutual = strikes.chance(1, in: 2)
        let pause = strikes.interval(from: .seconds(1), to: .seconds(20)).nanoseconds
        guard now < calmAt else { return }
        push(.cut(from: from, to: to, cut), at: now)
        push(.cut(from: from, to: to, nil), at: min(now + span, calmAt))
        if isMutual {
            push(.cut(from: to, to: from, cut), at: now)
            push(.cut(from: to, to: from, nil), at: min(now + span, calmAt))
        }
        push(.strike, at: now + pause)
    }
}
