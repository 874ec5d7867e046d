/// The calls between one node and other clusters.
///
/// ## Overview
/// The node must make each call when it is due and no other, give up on it at its timeout, and log
/// what follows from the result: heartbeats and lists here, outboxes and votes in
/// CallViews+Leader.swift, and clients' messages in CallViews+Forwards.swift.
/// CallViews+Incoming.swift predicts the answers to the calls of other clusters.
struct CallViews: Sendable {
    struct OpenCall: Sendable {
        let id: CallID
        /// The position in `peers`.
        let peer: Int
        let call: FederationCall
        let deadline: Instant
        /// For an item of the outbox: its number, and the mirror's last message.
        var number: UInt64?
        var since: UInt64?
    }

    /// What the node has learned about another cluster.
    struct Peer: Sendable {
        let name: ClusterName
        var supportsContext = false
        /// The node knows whether the peer supports contexts.
        var hasResponded = false
        var heartbeatAt: Instant
        /// The number of consecutive missed heartbeats, and from when on another miss counts.
        var misses = 0
        var missAt: Instant
        var delivery: Delivery
        /// The last different lists of its rooms, and when each was last received.
        var listings: [(rooms: [HostedRoom], at: Instant)] = []
        var listFailedAt: Instant?
    }

    var peers: [Peer]
    var open: [OpenCall] = []
    /// The rooms that peers have ever listed.
    private var hosts: [(room: UniqueID, host: ClusterName)] = []
    var isLeading = false
    var tallies: [Tally] = []
    var forwards: [Forward] = []
    /// The replies to forwarded messages that are due in this step.
    var replies: [(connection: ConnectionID, reply: ChatReply)] = []
    var incoming: [Incoming] = []
    /// The commands that the node may log, without their times and random IDs.
    var justified: [ChatCommand] = []
    /// Those that it must propose, and since when.
    private var owed: [(command: ChatCommand, since: Instant)] = []
    /// The lines for the operator's log that are due in this step.
    private var notes: [Note] = []
    private(set) var uptime = Interval.zero

    init(_ step: ChatStep) {
        peers = step.federation.peers.map {
            Peer(name: $0, heartbeatAt: step.now, missAt: step.now, delivery: Delivery(step.now))
        }
    }

    mutating func check(
        _ step: ChatStep, _ event: NodeEvent, _ effects: [NodeEffect], uptime: Interval
    ) throws(Violation) {
        self.uptime = uptime
        (replies, notes) = ([], [])
        if step.hasLostSession { owed = [] }
        guard step.node.pointee.halted == nil else { return }
        if case .called(let id, let result) = event,
            let position = open.firstIndex(where: { $0.id == id })
        {
            finish(open.remove(at: position), result, at: step.before, step)
        }
        let hadResponded = peers.map(\.hasResponded)
        var abandoned: [CallID] = []
        while let position = open.firstIndex(where: { $0.deadline <= step.now }) {
            abandoned.append(open[position].id)
            finish(open.remove(at: position), .failed(wasSent: true), at: step.after, step)
        }
        let leads = step.node.pointee.raft.role == .leader && step.sessions.after != nil
        if leads != isLeading { abandoned += changeRole(step) }
        expireForwards(step)
        if isLeading { countVotes(step) }
        for effect in effects {
            switch effect {
            case .call(let id, let name, let call, let context):
                try onCall(id, name, call, context, hadResponded, step)
            case .abandonCall(let id):
                try step.require(abandoned.contains(id), "abandons call \(id) before its timeout")
                abandoned.removeAll { $0 == id }
            case .note(let note) where note.isAboutPeer:
                try step.require(notes.contains(note), "logs \(note) without cause")
                notes.removeAll { $0 == note }
            default: break
            }
        }
        try step.require(abandoned.isEmpty, "still waits for the calls \(abandoned)")
        try step.require(notes.isEmpty, "does not log \(notes)")
        try checkDueCalls(step)
        if case .tick = event { try checkProgress(step) }
    }

    // MARK: Calls

    func isOpen(to peer: Int, where matches: (OpenCall) -> Bool) -> Bool {
        open.contains { $0.peer == peer && matches($0) }
    }

    private mutating func onCall(
        _ id: CallID, _ name: ClusterName, _ call: FederationCall, _ context: CallContext,
        _ hadResponded: [Bool], _ step: ChatStep
    ) throws(Violation) {
        guard let peer = peers.firstIndex(where: { $0.name == name }) else {
            throw step.violation("calls \(name), which is not a peer")
        }
        var expected: CallContext? = CallContext()
        var (deadline, number, since) = (step.now, UInt64?.none, UInt64?.none)
        switch call {
        case .heartbeat:
            deadline = step.now + step.federation.heartbeatTimeout
            let isDue = peers[peer].heartbeatAt <= step.now && !isOpen(to: peer) { $0.call == call }
            expected = isDue ? CallContext(caller: step.federation.name) : nil
        case .hostedRooms:
            deadline = step.now + step.federation.listTimeout
            // Concurrent lists share one call.
            if isOpen(to: peer, where: { $0.call == call }) { expected = nil }
        case .prepareDeletion:
            deadline = step.now + step.federation.voteTimeout
            if !requestVote(call, from: peer, step) { expected = nil }
        case .forwardMessage:
            let isReady = hadResponded[peer] || peers[peer].hasResponded
            let sent = isReady ? sendForward(call, context, as: id, to: name, step) : nil
            (expected, deadline) = (sent?.context, sent?.deadline ?? step.now)
        default:
            deadline = step.now + step.federation.callTimeout
            let sent = sendItem(call, to: peer, step)
            (expected, number, since) = (sent?.context, sent?.context.number, sent?.since)
        }
        try step.require(
            expected.map { peers[peer].supportsContext ? $0 : CallContext() } == context,
            "calls \(name) with \(call) and \(context), which is not due")
        open.append(
            OpenCall(
                id: id, peer: peer, call: call, deadline: deadline, number: number, since: since)
        )
    }

    /// Notes what follows from the result of a call, given the state after the entry `index`.
    private mutating func finish(
        _ call: OpenCall, _ result: CallResult, at index: LogIndex, _ step: ChatStep
    ) {
        switch call.call {
        case .heartbeat: onHeartbeat(result, of: call.peer, at: index, step)
        case .hostedRooms: onListed(result, of: call.peer, at: index, step)
        case .prepareDeletion(let room, let transaction, _):
            onVote(result, of: call.peer, room, transaction, at: index, step)
        case .forwardMessage: onForwarded(result, call, at: index, step)
        default: onDelivered(result, call, at: index, step)
        }
    }

    /// A node that gains or loses the leadership starts over. Returns the calls that it abandons.
    private mutating func changeRole(_ step: ChatStep) -> [CallID] {
        isLeading.toggle()
        tallies = []
        for peer in peers.indices {
            (peers[peer].heartbeatAt, peers[peer].missAt) = (step.now, step.now)
            (peers[peer].misses, peers[peer].hasResponded) = (0, false)
            peers[peer].delivery.restart(step.now)
        }
        func isForClient(_ call: OpenCall) -> Bool {
            if case .forwardMessage = call.call { true } else { call.call == .hostedRooms }
        }
        defer { open.removeAll { !isForClient($0) } }
        return open.filter { !isForClient($0) }.map(\.id)
    }

    /// No call is overdue, and the node will wake up for the next one.
    private func checkDueCalls(_ step: ChatStep) throws(Violation) {
        for call in open { try step.requireTick(by: call.deadline, "the timeout of a call") }
        for peer in peers.indices {
            if !isOpen(to: peer, where: { $0.call == .heartbeat }) {
                try requireLater(peers[peer].heartbeatAt, "a heartbeat", step)
            }
            if isLeading { try checkDelivery(to: peer, step) }
        }
        try checkVotes(step)
        try checkForwards(step)
    }

    /// Something that the node has not done in this step must not be due before `time`.
    func requireLater(_ time: Instant, _ what: StaticString, _ step: ChatStep) throws(Violation) {
        try step.require(time > step.now, "\(what) is due, and it does not call")
        try step.requireTick(by: time, what)
    }

    // MARK: Commands

    /// The node must propose this command now.
    mutating func owe(_ command: ChatCommand, _ step: ChatStep) {
        justified.append(command.withoutIncidentals)
        owed.append((command.withoutIncidentals, step.now))
    }

    mutating func owe(_ operation: FederationOperation, _ step: ChatStep) {
        owe(.federation(operation), step)
    }

    /// Checks a command of this node that was applied.
    mutating func onExecuted(_ execution: RoomModel.Execution, _ step: ChatStep) throws(Violation) {
        let command = execution.command.withoutIncidentals
        switch command {
        case .federation(.joinForeign(let room, let host, _, _, _)):
            try step.require(
                hosts.contains { $0.room == room && $0.host == host },
                "joins room \(room) at \(host), which has never listed it")
        case .federation(.delivered(let name, let through)):
            try checkConfirmation(to: name, through: through, at: execution.index, step)
        case .federation, .decideDeletion:
            try step.require(justified.contains(command), "logs \(command) without cause")
            owed.removeAll { $0.command == command }
            switch command {
            // Calls are accounted for when they are answered, and a decision may be proposed again.
            case .federation(let operation) where !operation.isIncoming: withdraw(command)
            default: break
            }
        default: break
        }
    }

    mutating func withdraw(_ command: ChatCommand) {
        if let position = justified.firstIndex(of: command) { justified.remove(at: position) }
    }

    /// A command is pending until it is applied or times out, and a call until it is answered.
    private mutating func checkProgress(_ step: ChatStep) throws(Violation) {
        let timeout = step.limits.requestTimeout
        owed.removeAll { step.now - $0.since >= timeout }
        if let first = owed.first, step.before == step.after {
            try step.require(!step.isIdle, "does not propose \(first.command)")
        }
        for call in incoming {
            try step.require(
                uptime - call.uptime <= timeout + step.federation.callTimeout + .seconds(1),
                "does not answer \(call.call)")
        }
    }

    // MARK: Heartbeats

    /// A cluster is away after two missed heartbeats, and back when it answers one.
    private mutating func onHeartbeat(
        _ result: CallResult, of peer: Int, at index: LogIndex, _ step: ChatStep
    ) {
        let name = peers[peer].name
        let known = step.model.federation.peer(name, at: index)
        let next = step.now + step.federation.heartbeatInterval
        let time = WallTime(milliseconds: 0)
        if case .answered(.heartbeat(let answer)) = result {
            if !answer.understandsContext || answer.name == name {
                // A peer that turns out to support contexts is asked again, with one.
                let hasChanged = answer.understandsContext != peers[peer].supportsContext
                peers[peer].heartbeatAt = hasChanged ? step.now : next
                peers[peer].hasResponded = !hasChanged || !answer.understandsContext
                peers[peer].supportsContext = answer.understandsContext
                (peers[peer].misses, peers[peer].missAt) = (0, step.now)
                guard isLeading else { return }
                if known?.isAway == true {
                    notes.append(.clusterBack(name))
                    owe(.setAway(name, false, at: time), step)
                }
                if let visit = answer.visit, visit > known?.outgoingVisit ?? 0 {
                    owe(.visit(name, visit), step)
                }
                return
            }
            notes.append(.clusterMisnamed(name, answer.name))
        }
        // Until the first response, the node asks more often, but counts one miss per interval.
        let soon = min(next, step.now + step.federation.retryPause)
        peers[peer].heartbeatAt = peers[peer].hasResponded ? next : soon
        if step.now >= peers[peer].missAt {
            peers[peer].misses += 1
            peers[peer].missAt = next
        }
        guard isLeading, peers[peer].misses >= 2 else { return }
        let hasGuests = step.model.rooms(at: index).contains { room in
            room.seats.contains { $0.connection.session == known?.visit }
        }
        guard known?.isAway != true || hasGuests else { return }
        notes.append(.clusterAway(name))
        owe(.setAway(name, true, at: time), step)
    }

    // MARK: Lists

    private mutating func onListed(
        _ result: CallResult, of peer: Int, at index: LogIndex, _ step: ChatStep
    ) {
        guard case .answered(.hostedRooms(var rooms)) = result else {
            return peers[peer].listFailedAt = step.now
        }
        let name = peers[peer].name
        // A peer cannot claim a room that is known to be somebody else's.
        rooms.removeAll { step.model.room($0.id, at: index).map { $0.host != name } ?? false }
        for position in rooms.indices {
            rooms[position].host = name
            let id = rooms[position].id
            if !hosts.contains(where: { $0 == (id, name) }) { hosts.append((id, name)) }
        }
        peers[peer].listings.removeAll { $0.rooms == rooms }
        peers[peer].listings.insert((rooms, step.now), at: 0)
        if peers[peer].listings.count > 8 { peers[peer].listings.removeLast() }
    }

    /// What these peers together may have reported for a list, the most recent first. A list that
    /// waits for one peer keeps the earlier answers of the others.
    func possibleListings(of names: [ClusterName]) -> [[HostedRoom]] {
        peers.filter { names.contains($0.name) }.reduce([[]]) { lists, peer in
            lists.flatMap { list in peer.listings.map { list + $0.rooms } }
        }
    }

    func hasFailedToList(_ name: ClusterName, _ step: ChatStep) -> Bool {
        peers.contains { $0.name == name && $0.listFailedAt != nil }
            || step.model.federation.wasAway(name, in: .zero...step.after)
    }

    /// True if the search for a room in other clusters may end with this error.
    func isLookUp(
        of room: UniqueID, failingWith error: RequestError, since pending: ChatViews.Request,
        _ step: ChatStep
    ) -> Bool {
        if error == .roomNotFound {
            return peers.allSatisfy { peer in
                peer.listings.contains {
                    $0.at >= pending.since && $0.rooms.allSatisfy { $0.id != room }
                }
            }
        }
        return error == .unavailable
            && peers.contains { peer in
                peer.listFailedAt.map { $0 >= pending.since } == true
                    || step.model.federation.wasAway(peer.name, in: pending.index...step.after)
            }
    }
}

extension Note {
    fileprivate var isAboutPeer: Bool {
        switch self {
        case .clusterAway, .clusterBack, .clusterMisnamed: true
        default: false
        }
    }
}

extension FederationOperation {
    /// True if a call from another cluster causes the operation.
    fileprivate var isIncoming: Bool {
        switch self {
        case .join, .leave, .send, .message, .memberEvent, .prepareDeletion, .finishDeletion: true
        case .joinForeign, .rejoin, .delivered, .joinAnswered, .setAway, .visit: false
        }
    }
}

extension ChatCommand {
    /// The command without what the node chooses freely: times, message IDs and error texts.
    var withoutIncidentals: ChatCommand {
        let at = WallTime(milliseconds: 0)
        guard case .federation(let operation) = self else { return self }
        switch operation {
        case .join(let call, let room, let user, _):
            return .federation(.join(call, room: room, user: user, at: at))
        case .leave(let call, let room, let user, let reason, _):
            return .federation(.leave(call, room: room, user: user, reason: reason, at: at))
        case .send(let from, var submission):
            (submission.id, submission.at) = (.minimum, at)
            return .federation(.send(from: from, submission))
        case .joinAnswered(let name, let number, let answer, let since, _):
            return .federation(
                .joinAnswered(name, number: number, answer.withoutText, since: since, at: at))
        case .setAway(let name, let isAway, _): return .federation(.setAway(name, isAway, at: at))
        default: return self
        }
    }
}

extension FederationAnswer {
    /// The answer without what is only meant for people.
    var withoutText: FederationAnswer {
        switch self {
        case .refused(let refusal, _): return .refused(refusal, "")
        case .vote(let abort): return .vote(abort: abort.map { _ in "" })
        case .heartbeat(var answer):
            answer.at = WallTime(milliseconds: 0)
            return .heartbeat(answer)
        default: return self
        }
    }
}
