/// A federated peer that does whatever the protocol's types allow. It is sometimes a legacy system,
/// loses its data, reorders its calls, vetoes deletions, and answers wrongly or not at all.
///
/// Its users join the rooms of the real clusters, and erratic clients join its rooms. It never
/// passes itself off as a real cluster. `ModelChecker` predicts how each node must react.
package struct ErraticPeer: Sendable {
    package static let name = ClusterName("dune")

    /// A call to one node.
    package struct Call {
        package let cluster: Int
        package let host: Int
        package let connection: ConnectionID
        package let call: FederationCall
        package let context: CallContext
    }

    private var prng: Prng
    private let clusters: Int
    /// From this time on, it makes no calls and answers properly.
    private let faultsStopAt: Int64
    package private(set) var nextTime: Int64?
    private var isLegacy: Bool
    /// Calls fail like this until `failsUntil`.
    private var failure: CallResult?
    private var failsUntil: Int64 = 0
    private var stream: UInt64 = 1
    private var visit: UInt64 = 1
    private var calls: UInt32 = 0
    /// Its two rooms have the same messages. `restores` changes their IDs.
    private var lastSequence: UInt64 = 0
    private var restores: UInt64 = 0
    private var lastCall: (cluster: Int, call: FederationCall, context: CallContext)?

    private static let rooms = [UniqueID(high: 1, low: 1), UniqueID(high: .max, low: 2)]
    private static let users = ["dan", "dee", "twin", "amber2"]
    private static let time = WallTime(milliseconds: 1)

    package init(clusters: Int, faultsStopAt: Int64, prng: Prng) {
        self.clusters = clusters
        self.faultsStopAt = faultsStopAt
        self.prng = prng
        isLegacy = self.prng.chance(1, in: 2)
        nextTime = Interval.seconds(1).nanoseconds
    }

    private func message(_ sequence: UInt64) -> ChatMessage {
        ChatMessage(
            id: UniqueID(high: restores, low: sequence), sequence: sequence, user: "dan",
            content: "number \(sequence)", at: Self.time)
    }

    private func hosted(_ room: UniqueID) -> HostedRoom {
        HostedRoom(
            id: room, name: "dune \(room.low)", description: "sand", creator: "dan", memberCount: 1,
            host: ClusterName("another name"), address: "dune:9090")
    }

    // MARK: Answers

    /// The result of a call from a node, and its delay; nil if there is none.
    package mutating func answer(
        _ call: FederationCall, _ context: CallContext, at now: Int64
    ) -> (CallResult, Interval)? {
        let isFaulty = now < faultsStopAt
        let isSlow = isFaulty && prng.chance(1, in: 12)
        let delay = prng.interval(from: .milliseconds(1), to: .milliseconds(isSlow ? 1_500 : 20))
        if isFaulty, now < failsUntil {
            // Errors of a running system spare its heartbeats.
            if case .failed? = failure { return failure.map { ($0, delay) } }
            if failure == nil || call != .heartbeat { return failure.map { ($0, delay) } }
        }
        if isFaulty, prng.chance(1, in: 8) {
            let refusal = prng.pick(FederationRefusal.allCases)
            let misnamed = HeartbeatAnswer(
                name: ClusterName("erg"), at: Self.time, understandsContext: !isLegacy)
            let results: [CallResult] = [
                .answered(.refused(refusal, "no")), .answered(.refused(refusal, "no")),
                .answered(.heartbeat(misnamed)), .fault(code: 1, "no"), .failed(wasSent: true),
                .failed(wasSent: false),
            ]
            return (prng.pick(results), delay)
        }
        return (.answered(properAnswer(call, context, isFaulty: isFaulty)), delay)
    }

    /// Changes that may be repeated, out of order, or of messages that the mirror lacks.
    private mutating func changes(after known: UInt64?, isFaulty: Bool) -> RoomChanges? {
        guard isFaulty, prng.chance(1, in: 2) else { return nil }
        let after = (known ?? 0) + prng.pick([0, 0, 0, 1])
        let messages = (0..<prng.below(4)).map { _ in
            var changed = message(lastSequence + 1 - min(lastSequence, prng.below(12)))
            changed.content = "[edited]"
            changed.revision = after + prng.below(5)
            changed.editedAt = prng.pick([nil, Self.time])
            changed.changedBy = prng.pick([nil, "dee"])
            return changed
        }
        let through = after + prng.pick([3, 4, 4, 1 << 40])
        return RoomChanges(
            after: after, through: through, revision: through + prng.below(2),
            firstSequence: lastSequence + 2 - min(lastSequence, prng.below(25)), messages: messages)
    }

    private mutating func properAnswer(
        _ call: FederationCall, _ context: CallContext, isFaulty: Bool
    ) -> FederationAnswer {
        switch call {
        case .heartbeat:
            return .heartbeat(
                HeartbeatAnswer(
                    name: Self.name, at: Self.time, understandsContext: !isLegacy,
                    visit: isLegacy ? nil : visit))
        case .hostedRooms: return .hostedRooms(Self.rooms.reversed().map(hosted))
        case .joinRoom(let room, let user, _):
            guard Self.rooms.contains(room) else { return .refused(.roomNotFound, "") }
            guard !isFaulty || prng.chance(7, in: 8) else { return .refused(.invalidRequest, "") }
            var answer = hosted(room)
            if !isLegacy { answer.lastSequence = lastSequence }
            // It keeps 20 messages, and sends at most 12 at once.
            let first = max(context.since ?? 0, lastSequence - min(lastSequence, 20)) + 1
            let page = (first..<first + (isLegacy ? 20 : 12)).filter { $0 <= lastSequence }
            let members = (Self.users + [user]).filter { _ in prng.chance(3, in: 4) }
            if !isLegacy { answer.changes = changes(after: context.revision, isFaulty: isFaulty) }
            return .joined(answer, members: members, messages: page.map(message))
        case .leaveRoom, .memberDisconnected: return .left
        case .forwardMessage:
            guard !isFaulty || prng.chance(5, in: 6) else { return .refused(.notMember, "") }
            lastSequence += 1
            return .forwarded(id: message(lastSequence).id, sequence: lastSequence, at: Self.time)
        case .messageBroadcast, .memberEventBroadcast: return .received(true)
        case .prepareDeletion: return .vote(abort: isFaulty && prng.chance(1, in: 3) ? "no" : nil)
        case .commitDeletion, .rollbackDeletion: return .finished
        }
    }

    // MARK: Calls

    /// The call that is due at `nextTime`; nil if the chosen node is not running.
    package mutating func nextCall(to worlds: [World], at now: Int64) -> Call? {
        let next = now + prng.interval(from: .milliseconds(1), to: .milliseconds(300)).nanoseconds
        nextTime = next < faultsStopAt ? next : nil
        change(at: now)
        calls += 1
        if lastCall == nil || !prng.chance(1, in: 8) {
            let cluster = prng.int(in: 0..<clusters)
            let (call, context) = drawCall(
                worlds[cluster].nodes[0].base.state.rooms.table.map(\.key))
            lastCall = (cluster, call, context)
        }
        guard let (cluster, call, context) = lastCall else { return nil }
        // A message without an ID must not be repeated.
        if case .forwardMessage = call, context.clientMessageID == nil { lastCall = nil }
        let host = prng.int(in: 0..<worlds[cluster].simNodes.count)
        guard worlds[cluster].environment.hosts[host].status == .up else { return nil }
        let connection = ConnectionID(slot: ClusterCalls.slot, generation: 1 << 30 + calls)
        return Call(
            cluster: cluster, host: host, connection: connection, call: call, context: context)
    }

    /// Now and then it is replaced, restored from a backup, evicts its guests, or fails for a while.
    private mutating func change(at now: Int64) {
        switch prng.below(300) {
        case 0: isLegacy.toggle()
        case 1, 2: stream += 1
        case 3..<9: visit += 1
        case 9, 10:
            restores += 1
            lastSequence -= min(lastSequence, prng.below(8))
        case 11..<14: lastSequence += prng.below(30)
        case 14..<17:
            failure = prng.pick([
                nil, .failed(wasSent: false), .failed(wasSent: true), .fault(code: 1, "no"),
                .answered(.refused(.unknown, "no")),
            ])
            failsUntil = now + prng.interval(from: .zero, to: .seconds(6)).nanoseconds
        default: break
        }
    }

    private mutating func drawCall(_ known: [UniqueID]) -> (FederationCall, CallContext) {
        let isOwn = prng.chance(7, in: 8)
        let room = known.isEmpty || prng.chance(1, in: 12) ? Self.rooms[0] : prng.pick(known)
        let own = isOwn ? prng.pick(Self.rooms) : room
        let from = prng.chance(1, in: 12) ? ClusterName("erg") : Self.name
        let long = String(repeating: "n", count: prng.int(in: 255..<257))
        let user = prng.pick(prng.chance(1, in: 12) ? ["", " a", long] : ["dan", "dan", "twin"])
        let transaction = UniqueID(high: 7, low: prng.below(2))
        let reason = prng.pick(LeaveReason.federated)
        var context = CallContext(
            caller: Self.name, stream: stream,
            number: UInt64(calls) - min(UInt64(calls), prng.pick([0, 0, 0, 1, 9])))
        if isLegacy || prng.chance(1, in: 12) { context = CallContext() }
        // A mirror that has had no numbered call from its host would believe an anonymous one.
        var broadcast = context
        if !Self.rooms.contains(own) { broadcast.caller = from }
        switch prng.below(24) {
        case 0:
            if !isLegacy {
                context.rooms = [
                    RoomProgress(room: own, revision: prng.below(20), firstSequence: prng.below(9))
                ]
            }
            return (prng.pick([.heartbeat, .hostedRooms]), context)
        case 1..<5:
            if !isLegacy { context.since = prng.pick([nil, 0, 3, 10, .max]) }
            if !isLegacy { context.revision = prng.pick([nil, 0, 2, .max]) }
            return (.joinRoom(room: room, user: user, from: from), context)
        case 5: return (.leaveRoom(room: room, user: user, from: from), context)
        case 6:
            return (
                .memberDisconnected(room: room, user: user, from: from, reason: reason), context
            )
        case 7..<11:
            if !isLegacy { context.clientMessageID = prng.pick(["a", "\(calls)"]) }
            let content = prng.chance(1, in: 12) ? " " : "dune-\(calls) hi"
            return (.forwardMessage(room: room, user: user, content: content, from: from), context)
        case 11..<17:
            if prng.chance(3, in: 4) { lastSequence += 1 }
            var message = message(prng.chance(1, in: 16) ? 0 : lastSequence)
            message.user = user
            if prng.chance(1, in: 16) { message.content = String(repeating: "x", count: 5_001) }
            return (.messageBroadcast(room: own, message), broadcast)
        case 17..<21:
            let event = MemberEvent(
                kind: prng.pick([.joined, .left]), user: prng.pick(Self.users + [user]),
                memberCount: 1, reason: prng.pick([reason, reason, .removed]), at: Self.time)
            return (.memberEventBroadcast(room: own, event), broadcast)
        case 21:
            return (
                .prepareDeletion(room: own, transaction: transaction, coordinator: from), context
            )
        case 22 where prng.chance(1, in: 2):
            return (.commitDeletion(room: own, transaction: transaction, name: nil), context)
        default: return (.rollbackDeletion(room: own, transaction: transaction), context)
        }
    }
}
