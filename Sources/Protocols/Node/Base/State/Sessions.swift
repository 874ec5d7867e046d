/// A session: its owner, its last activity, and the outcomes of its requests.
public struct Session: Equatable, Sendable {
    /// The node that owns it; nil for the session of a client, which numbers its own requests.
    public let node: NodeID?
    /// When its last command was applied.
    public internal(set) var lastActive: ClusterTime
    /// Requests numbered below this are never executed again, and their outcomes are forgotten.
    public internal(set) var acknowledgedBelow: UInt64 = 1
    /// The outcomes of requests at or above `acknowledgedBelow`.
    public internal(set) var outcomes = OutcomeWindow()
    /// The caller who opened a client session with a token, from cluster version 14 on.
    var owner: TextKey?

    /// An estimate of the memory in use.
    var byteCount: Int {
        Sessions.sessionBytes + outcomes.byteCount + (owner?.text.utf8.count ?? 0)
    }
}

/// A node's latest boot. It outlives the node's sessions, so that older boots are still refused.
public struct NodeRecord: Equatable, Sendable {
    public internal(set) var incarnation: Incarnation
    /// The latest boot that opened a session.
    public internal(set) var boot: Boot
    /// The session of that boot, if it is still open.
    public internal(set) var session: SessionID?
}

/// What to do with a numbered request.
public enum SessionVerdict: Equatable, Sendable {
    /// It is new: execute it, then `record` the outcome.
    case execute
    /// It was executed before, with this outcome.
    case duplicate(Outcome)
    /// It is not executed, now or later.
    case refused(Refusal)
}

/// Makes each numbered request happen at most once (Ongaro's thesis, section 6.3).
///
/// ## Overview
/// A session keeps the outcomes of requests that its owner has not acknowledged. Requests may
/// arrive in any order, because proposals are forwarded and retried. A request below the watermark
/// is refused, since it may have been executed already. For the same reason, all requests of an
/// unknown or expired session are refused.
///
/// The only source of time is the entry's stamp.
public struct Sessions: Equatable, Sendable {
    /// The open sessions by id.
    public private(set) var table = OrderedMap<SessionID, Session>()
    /// The latest boot of each node.
    public private(set) var nodes = SortedMap<NodeID, NodeRecord>()
    /// Commands that wait.
    package var tickets = Tickets()
    /// The sessions of nodes that have ended, but still have waiting commands or memberships.
    var closing: [SessionID] = []
    /// The number of client sessions of each owner. Those without one count under the empty name.
    private var countByOwner = OwnerTotals()
    /// An estimate of the memory that sessions and outcomes take.
    private var tableBytes = 0

    /// Client sessions by last use; derived from `table`.
    private var idleClients = TimerHeap<ClusterTime, SessionID>()

    static let sessionBytes = 320
    static let nodeBytes = 48

    public init() {}

    // MARK: - Queries

    /// An estimate of the memory in use.
    public var byteCount: Int { tableBytes + tickets.byteCount }

    /// The outcome of a request, if it is still stored.
    package func outcome(of ticket: Ticket) -> Outcome? {
        tickets.outcome(of: ticket)
            ?? table.read(ticket.session) { $0.outcomes[ticket.sequence] } ?? nil
    }

    public var clientCount: Int { idleClients.count }

    public func session(of node: NodeID) -> SessionID? { nodes[node]?.session }

    /// True if the session belongs to another caller.
    package func isForeign(_ session: SessionID, to caller: TextKey?) -> Bool {
        table.read(session) { $0.owner != nil && $0.owner != caller } ?? false
    }

    /// When the next session expires.
    public func nextExpiry(_ limits: StateLimits) -> ClusterTime? {
        guard closing.isEmpty else { return .zero }
        return earliest(
            longestIdleNode.map { $0.since + limits.nodeSessionLife },
            idleClients.next.map { $0 + limits.clientSessionLife })
    }

    /// The least recently used node session. There are few nodes and each command touches a
    /// session, so a linear scan is cheaper than keeping them sorted.
    private var longestIdleNode: (since: ClusterTime, id: SessionID)? {
        var longestIdle: (since: ClusterTime, id: SessionID)?
        for node in nodes.values {
            guard let id = node.session, let since = table.read(id, { $0.lastActive }) else {
                continue
            }
            if let longestIdle, longestIdle < (since, id) { continue }
            longestIdle = (since, id)
        }
        return longestIdle
    }

    // MARK: - Requests

    /// Decides whether a request is executed, renews its session and forgets what the owner
    /// acknowledged.
    ///
    /// Sequence number 0 is reserved for `isRepeatable` operations, which are not recorded.
    mutating func admit(
        _ header: RequestNumbering, isRepeatable: Bool, at stamp: ClusterTime
    ) -> SessionVerdict {
        var freed = 0
        var isNode = false
        let verdict = table.update(header.session) { session -> SessionVerdict in
            session.lastActive = stamp
            isNode = session.node != nil
            if header.acknowledgedBelow > session.acknowledgedBelow {
                session.acknowledgedBelow = header.acknowledgedBelow
                freed = session.outcomes.remove(below: header.acknowledgedBelow)
            }
            if header.sequence == 0 { return isRepeatable ? .execute : .refused(.malformed) }
            if header.sequence < session.acknowledgedBelow {
                return .refused(.alreadyAcknowledged)
            }
            guard let outcome = session.outcomes[header.sequence] else { return .execute }
            return .duplicate(outcome)
        }
        guard let verdict else { return .refused(.sessionExpired) }
        tableBytes -= freed
        if !isNode { idleClients.schedule(header.session, at: stamp) }
        return verdict
    }

    /// Remembers the outcome of an executed request.
    ///
    /// Above the limit, the oldest outcome is evicted and the watermark moves past it. The session
    /// then refuses that number and all lower ones instead of executing them.
    mutating func record(
        _ outcome: PackedOutcome, from buffer: [UInt8] = [], of header: RequestNumbering, limit: Int
    ) {
        guard header.sequence > 0 else { return }
        var change = 0
        table.update(header.session) { session in
            change += session.outcomes.insert(outcome, from: buffer, at: header.sequence)
            while session.outcomes.count > max(1, limit), let lowest = session.outcomes.lowest {
                session.acknowledgedBelow = lowest + 1
                change -= session.outcomes.remove(below: lowest + 1)
            }
        }
        tableBytes += change
    }

    /// Prevents a command from executing later, unless it has executed already.
    mutating func refuse(_ ticket: Ticket) {
        var change = 0
        table.update(ticket.session) { session in
            guard ticket.sequence >= session.acknowledgedBelow,
                session.outcomes[ticket.sequence] == nil
            else { return }
            change = session.outcomes.insert(
                .plain(.refused(.alreadyAcknowledged)), at: ticket.sequence)
        }
        tableBytes += change
    }

    /// Records the answer to a waiting command. Returns false if the command is not waiting.
    mutating func settle(
        _ ticket: Ticket, _ answer: [UInt8], _ entry: borrowing AppliedEntry
    ) -> Bool {
        // The ticket of a closing session stays, so that canceling it revokes the grant.
        guard !closing.contains(ticket.session), tickets.settle(ticket, answer, entry) else {
            return false
        }
        replaceOutcome(of: ticket, by: .answered(answer))
        return true
    }

    mutating func replaceOutcome(of ticket: Ticket, by outcome: Outcome) {
        let change = table.update(ticket.session) {
            $0.outcomes.replace(at: ticket.sequence, by: outcome)
        }
        tableBytes += change ?? 0
    }

    /// Forgets what requests were answered, but not that they were executed.
    mutating func forgetAnswers() {
        for id in table.map(\.key) {
            let change = table.update(id) { $0.outcomes.forgetAnswers() }
            tableBytes += change ?? 0
        }
        for (ticket, held) in tickets.table where held.answer != nil { tickets.remove(ticket) }
    }

    // MARK: - Opening and ending

    /// The result of opening a node's session.
    enum OpenNodeResult: Equatable {
        /// `superseded` is the session of the previous boot, which the caller must end first.
        case open(SessionID, superseded: SessionID?)
        case refused(Refusal)
    }

    /// Opens a node's session under `id`, or returns the one that the same boot already has.
    mutating func openNode(
        _ node: NodeID, incarnation: Incarnation, boot: Boot, members: [Member], id: SessionID,
        at stamp: ClusterTime
    ) -> OpenNodeResult {
        if !members.isEmpty, !members.contains(Member(id: node, incarnation: incarnation)) {
            return .refused(.foreignIncarnation)
        }
        var superseded: SessionID?
        if let known = nodes[node] {
            guard known.incarnation == incarnation || known.incarnation == Incarnation(0) else {
                return .refused(.foreignIncarnation)
            }
            // A delayed proposal from an old boot must not end the session of a later one.
            guard boot >= known.boot else { return .refused(.sessionExpired) }
            if boot == known.boot, let session = known.session {
                touch(session, at: stamp)
                return .open(session, superseded: nil)
            }
            superseded = known.session
        } else {
            tableBytes += Sessions.nodeBytes
        }
        if let superseded { end(superseded) }
        nodes[node] = NodeRecord(incarnation: incarnation, boot: boot, session: id)
        insert(Session(node: node, lastActive: stamp), as: id)
        return .open(id, superseded: superseded)
    }

    /// Allows new data directories to use the IDs of all known nodes, after a restore from a
    /// backup.
    package mutating func resetIncarnations() {
        for node in nodes.map(\.key) {
            nodes.update(node) {
                $0.incarnation = Incarnation(0)
                $0.boot = Boot(0)
            }
        }
    }

    /// Opens a client session. Returns the sessions evicted to make room for it.
    mutating func openClient(_ entry: inout AppliedEntry) -> [SessionID] {
        var ended: [SessionID] = []
        while idleClients.count >= max(1, entry.limits.clientSessions),
            let longest = nextToEvict(&entry.work)
        {
            end(longest.id)
            ended.append(longest.id)
        }
        let owner = entry.replays(.ownerlessSessions) ? nil : entry.caller.map(TextKey.init)
        insert(Session(node: nil, lastActive: entry.stamp, owner: owner), as: entry.newSession)
        return ended
    }

    /// The least recently used session among those of the owners who have the most. So a caller who
    /// keeps opening sessions evicts only its own.
    private func nextToEvict(_ work: inout Int) -> (id: SessionID, time: ClusterTime)? {
        func held(_ session: Session) -> Int { countByOwner[session.owner?.text ?? ""] }
        guard var next = idleClients.first, var most = table[next.id].map(held) else { return nil }
        guard most * 2 < clientCount else { return next }
        work += clientCount / 8
        for (id, session) in table where session.node == nil {
            let count = held(session)
            if (-count, session.lastActive) < (-most, next.time) {
                next = (id, session.lastActive)
                most = count
            }
        }
        return next
    }

    /// Ends and returns the sessions that have expired by this entry: nodes before clients, and the
    /// longest idle first.
    ///
    /// A client session does not expire while it has a waiting command.
    mutating func expire(_ entry: borrowing AppliedEntry) -> [(id: SessionID, node: NodeID?)] {
        let stamp = entry.stamp
        let limits = entry.limits
        var ended: [(id: SessionID, node: NodeID?)] = []
        while let (since, id) = longestIdleNode, stamp - since >= limits.nodeSessionLife {
            if let session = end(id) { ended.append((id, session.node)) }
        }
        var budget = entry.replays(.unslicedWork) ? .max : limits.itemsPerSlice
        while budget > 0, let (id, time) = idleClients.first,
            stamp - time >= limits.clientSessionLife
        {
            if !entry.replays(.waitingSessionsExpire), tickets.isWaiting(id) {
                touch(id, at: stamp)
            } else if let session = end(id) {
                budget -= 1 + session.outcomes.count / 32
                ended.append((id, session.node))
            }
        }
        return ended
    }

    /// Adds an open session. The snapshot decoder uses this, too.
    mutating func insert(_ session: Session, as id: SessionID) {
        if session.node == nil {
            idleClients.schedule(id, at: session.lastActive)
            countByOwner.add(1, to: session.owner?.text ?? "")
        }
        tableBytes += session.byteCount
        table[id] = session
    }

    /// For the snapshot decoder.
    mutating func insert(_ record: NodeRecord, for node: NodeID) {
        nodes[node] = record
        tableBytes += Sessions.nodeBytes
    }

    @discardableResult
    private mutating func end(_ id: SessionID) -> Session? {
        guard let session = table.removeValue(forKey: id) else { return nil }
        tableBytes -= session.byteCount
        if let node = session.node {
            nodes.update(node) { $0.session = nil }
        } else {
            idleClients.cancel(id)
            countByOwner.add(-1, to: session.owner?.text ?? "")
        }
        return session
    }

    private mutating func touch(_ id: SessionID, at stamp: ClusterTime) {
        let isNode = table.update(id) { session in
            session.lastActive = stamp
            return session.node != nil
        }
        if isNode == false { idleClients.schedule(id, at: stamp) }
    }

    /// Derived fields are not compared.
    public static func == (a: Sessions, b: Sessions) -> Bool {
        a.nodes == b.nodes && a.table == b.table && a.tickets == b.tickets && a.closing == b.closing
    }
}

// MARK: - Simulation

extension Sessions {
    package func checkInvariants(_ check: inout Invariants, at stamp: ClusterTime) {
        var bytes = nodes.count * Sessions.nodeBytes
        var clients = 0
        var owners = OwnerTotals()
        for (id, session) in table {
            check("no session was active in the future", session.lastActive <= stamp)
            check("a closing session is not open", !closing.contains(id))
            session.outcomes.checkInvariants(&check, acknowledgedBelow: session.acknowledgedBelow)
            bytes += session.byteCount
            if let node = session.node {
                check("a node has only the session of its latest boot", nodes[node]?.session == id)
            } else {
                check(
                    "a client is idle since its last command",
                    idleClients.time(of: id) == session.lastActive)
                clients += 1
                owners.add(1, to: session.owner?.text ?? "")
            }
        }
        check(
            "nodes refer only to open sessions",
            nodes.values.count { $0.session != nil } == table.count - clients)
        check("only open sessions can expire", idleClients.count == clients)
        check("owners are charged for their open sessions", countByOwner == owners)
        check("the sizes of the sessions add up", tableBytes == bytes)
        for (ticket, held) in tickets.table where held.answer == nil {
            check(
                "no command waits after its session is closed",
                table.contains(ticket.session) || closing.contains(ticket.session))
        }
        tickets.checkInvariants(&check)
    }

    mutating func shrinkBlocks(to length: Int) {
        table.shrinkBlocks(to: length)
        idleClients.shrinkBlocks(to: length)
        tickets.shrinkBlocks(to: length)
    }
}
