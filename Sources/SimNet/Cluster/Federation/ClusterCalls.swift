/// Carries calls between clusters. Any node of the called cluster may receive a call, late, twice
/// or not at all, and its answer may be lost.
package struct ClusterCalls: Sendable {
    /// The calling node. It is valid only until that node crashes.
    package struct Caller: Equatable, Sendable {
        package var cluster: Int
        package var host: Int
        package var processEpoch: UInt32
        package var id: CallID

        package init(cluster: Int, host: Int, processEpoch: UInt32, id: CallID) {
            self.cluster = cluster
            self.host = host
            self.processEpoch = processEpoch
            self.id = id
        }
    }

    /// A call in flight.
    package struct Envelope: Sendable {
        package var caller: Caller
        /// The called cluster.
        package var to: Int
        package var call: FederationCall
        package var context: CallContext
        /// The call is sent twice.
        var isDuplicated = false
        /// This is the second copy, whose answer is discarded.
        var isCopy = false

        package init(
            caller: Caller, to: Int, call: FederationCall, context: CallContext,
            isDuplicated: Bool = false, isCopy: Bool = false
        ) {
            self.caller = caller
            self.to = to
            self.call = call
            self.context = context
            self.isDuplicated = isDuplicated
            self.isCopy = isCopy
        }
    }

    /// What `Clusters` must do for an event.
    package enum Action {
        case deliverCall(Envelope, ConnectionID, host: Int)
        case deliverResult(Caller, CallResult)
        case trace(String)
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
        case arrive(Envelope)
        case result(Caller, CallResult)
        case cut(from: Int, to: Int, Cut?)
        case startCut
    }

    private struct OpenCall: Sendable {
        var envelope: Envelope
        var host: Int
    }

    private let clusters: Int
    /// From this time on, no call is lost, duplicated or cut off.
    private let faultsStopAt: Int64
    private var events: [(time: Int64, event: Event)] = []
    /// The open calls, by the connection of the called node.
    private var open = OrderedMap<ConnectionID, OpenCall>()
    private var lastConnection: UInt32 = 0
    /// For each pair, how the first cluster is cut off from the second.
    private var cuts: [Cut?]
    /// The random stream of each pair.
    private var streams: [Prng]
    private var cutStream: Prng
    /// The fingerprint of the times of all calls.
    package private(set) var digest = Digest()

    package init(seed: UInt64, clusters: Int, faultsStopAt: Int64) {
        self.clusters = clusters
        self.faultsStopAt = faultsStopAt
        cuts = Array(repeating: nil, count: clusters * clusters)
        streams = (0..<clusters * clusters).map { Stream.calls($0).prng(seed) }
        cutStream = Stream.cuts.prng(seed)
        push(.startCut, at: cutStream.interval(from: .seconds(2), to: .seconds(15)).nanoseconds)
    }

    package var nextTime: Int64? { events.first?.time }

    private mutating func push(_ event: Event, at time: Int64) {
        let index = events.lastIndex { $0.time <= time }.map { $0 + 1 } ?? 0
        events.insert((time, event), at: index)
    }

    private func isCut(_ from: Int, _ to: Int, _ cut: Cut) -> Bool {
        cuts[from * clusters + to] == cut
    }

    /// A random delay between two clusters; one in 40 is up to 3 seconds long.
    private mutating func delay(_ pair: Int, at now: Int64) -> Int64 {
        let isLate = streams[pair].chance(1, in: 40)
        let longest: Interval = isLate && now < faultsStopAt ? .seconds(3) : .milliseconds(15)
        return streams[pair].interval(from: .microseconds(200), to: longest).nanoseconds
    }

    /// A node calls another cluster.
    package mutating func send(_ envelope: Envelope, at now: Int64) {
        let pair = envelope.caller.cluster * clusters + envelope.to
        digest.combine(UInt64(bitPattern: now))
        let time = now + delay(pair, at: now)
        let isLost = streams[pair].chance(1, in: 60)
        let isDuplicated = streams[pair].chance(1, in: 40)
        let copyAt = time + streams[pair].interval(from: .zero, to: .seconds(4)).nanoseconds
        guard now < faultsStopAt else { return push(.arrive(envelope), at: time) }
        var envelope = envelope
        envelope.isDuplicated = isDuplicated
        if isDuplicated {
            var copy = envelope
            copy.isCopy = true
            push(.arrive(copy), at: copyAt)
        }
        if !isLost { push(.arrive(envelope), at: time) }
    }

    /// The connection slot of all calls between clusters. No client uses it.
    static let slot: UInt32 = 1 << 20

    /// True for a connection from another cluster.
    static func isCaller(_ connection: ConnectionID) -> Bool { connection.slot == slot }

    /// A node closes the connection of a call.
    package mutating func closed(_ connection: ConnectionID, at now: Int64) {
        guard let call = open.removeValue(forKey: connection), !call.envelope.isCopy else { return }
        push(.result(call.envelope.caller, .failed(wasSent: true)), at: now)
    }

    /// A node answers a call.
    package mutating func answer(
        _ connection: ConnectionID, _ answer: FederationAnswer, at now: Int64
    ) {
        guard let call = open.removeValue(forKey: connection), !call.envelope.isCopy else { return }
        let caller = call.envelope.caller
        let pair = caller.cluster * clusters + call.envelope.to
        let time = now + delay(pair, at: now)
        let isLost = streams[pair].chance(1, in: 60) && now < faultsStopAt
        guard !isLost, !isCut(caller.cluster, call.envelope.to, .deaf) else { return }
        let result = CallResult.answered(answer)
        push(.result(caller, call.envelope.isDuplicated ? result.ifSentTwice : result), at: time)
    }

    /// A host crashed. Half of its callers notice; the others wait until their timeout.
    package mutating func crashed(_ cluster: Int, _ host: Int, at now: Int64) {
        for (id, call) in open where call.envelope.to == cluster && call.host == host {
            _ = open.removeValue(forKey: id)
            let caller = call.envelope.caller
            let pair = caller.cluster * clusters + cluster
            guard !call.envelope.isCopy, streams[pair].chance(1, in: 2) else { continue }
            push(.result(caller, .failed(wasSent: true)), at: now + delay(pair, at: now))
        }
    }

    /// Removes and handles the next event.
    package mutating func next(at now: Int64, _ worlds: [World]) -> Action {
        let (_, event) = events.removeFirst()
        switch event {
        case .arrive(let envelope): return arrive(envelope, at: now, worlds)
        case .result(let caller, let result): return .deliverResult(caller, result)
        case .cut(let from, let to, let cut):
            guard now < faultsStopAt || cut == nil else { return .nothing }
            cuts[from * clusters + to] = cut
            let text = cut.map { "is cut off from" + " \(to): \($0)" } ?? "reaches \(to) again"
            return .trace("cluster \(from) \(text)")
        case .startCut:
            startCut(at: now)
            return .nothing
        }
    }

    private mutating func arrive(_ envelope: Envelope, at now: Int64, _ worlds: [World]) -> Action {
        let from = envelope.caller.cluster
        let pair = from * clusters + envelope.to
        if isCut(from, envelope.to, .silent) { return .nothing }
        // A host that refuses the connection is skipped.
        let count = worlds[envelope.to].simNodes.count
        let first = streams[pair].int(in: 0..<count)
        let reached = (0..<count).map { (first + $0) % count }.first {
            worlds[envelope.to].environment.hosts[$0].status == .up
                && worlds[envelope.to].clientNetwork.ports[$0].unreachableUntil <= now
        }
        guard let host = reached, !isCut(from, envelope.to, .refused) else {
            // The other copy may still arrive.
            return envelope.isCopy
                ? .nothing
                : .deliverResult(envelope.caller, .failed(wasSent: envelope.isDuplicated))
        }
        lastConnection += 1
        let connection = ConnectionID(slot: ClusterCalls.slot, generation: lastConnection)
        open[connection] = OpenCall(envelope: envelope, host: host)
        return .deliverCall(envelope, connection, host: host)
    }

    /// Cuts one cluster off from another for a while, sometimes in both directions.
    private mutating func startCut(at now: Int64) {
        let from = cutStream.int(in: 0..<clusters)
        let to = (from + cutStream.int(in: 1..<clusters)) % clusters
        let cut = Cut(rawValue: cutStream.below(UInt64(Cut.allCases.count)))
        let span = cutStream.interval(from: .milliseconds(200), to: .seconds(10)).nanoseconds
        let isMutual = cutStream.chance(1, in: 2)
        let pause = cutStream.interval(from: .seconds(1), to: .seconds(20)).nanoseconds
        guard now < faultsStopAt else { return }
        push(.cut(from: from, to: to, cut), at: now)
        push(.cut(from: from, to: to, nil), at: min(now + span, faultsStopAt))
        if isMutual {
            push(.cut(from: to, to: from, cut), at: now)
            push(.cut(from: to, to: from, nil), at: min(now + span, faultsStopAt))
        }
        push(.startCut, at: now + pause)
    }
}
