/// Compares federated clusters with each other.
///
/// For each cluster it uses the most advanced state that any of its nodes has applied, because that
/// state is committed and never rolled back.
public struct ClusterCheckers: Sendable {
    /// The names in reports: for mirrors, for deletions, for the final state of all clusters, and for
    /// what closed hosts share.
    public static let names = ["mirror", "deletion", "federation", "sharing"]
    /// How many messages of mirrors, messages about deletions, rooms at the end, and rooms and
    /// answers of closed hosts were compared.
    public private(set) var exercised = [0, 0, 0, 0]

    let clusters: [ClusterName]
    /// Whether each cluster requires tokens.
    package var isClosed: [Bool]
    /// The most advanced state of each cluster.
    private(set) var states: [ReplicatedState]
    private var chat = FanOutChecker()
    private var conversation = ConversationChecker()
    /// The messages of each room by number, as its host has them.
    private var originals: [UniqueID: [UInt64: ChatMessage]] = [:]
    /// The host of each room, also of deleted ones.
    private var hosts: [UniqueID: Int] = [:]
    /// The last message of each room and mirror that was compared, by cluster.
    private var lastCompared: [[UniqueID: UInt64]]

    /// The shortest of the `limits` say when a room may forget a client message ID.
    package init(_ clusters: [ClusterName], limits: [StateLimits] = []) {
        for limits in limits {
            chat.limits.messageKeyCount = min(chat.limits.messageKeyCount, limits.messageKeyCount)
            chat.limits.messageKeyLife = min(chat.limits.messageKeyLife, limits.messageKeyLife)
        }
        self.clusters = clusters
        isClosed = clusters.map { _ in false }
        states = clusters.map { _ in ReplicatedState() }
        lastCompared = clusters.map { _ in [:] }
    }

    /// The number of client observations that were compared with others.
    package var observationCounts: [(name: String, count: Int)] {
        [(FanOutChecker.name, chat.exercised), (ConversationChecker.name, conversation.exercised)]
    }

    // MARK: Mirrors

    /// True if a node of the cluster has applied this entry before. Call it before `applied`, to
    /// avoid copying a state needlessly.
    package func hasApplied(_ index: LogIndex, of cluster: Int) -> Bool {
        index <= states[cluster].applied.index
    }

    /// A node of a cluster has applied more entries.
    package mutating func applied(_ cluster: Int, _ state: ReplicatedState) throws(Violation) {
        guard !hasApplied(state.applied.index, of: cluster) else { return }
        states[cluster] = state
        for (id, room) in state.rooms.table where room.host != ErraticPeer.name {
            if room.host == nil { hosts[id] = cluster }
            if room.host == nil, isClosed[cluster] {
                exercised[3] += 1
                try PeerTokens.checkGuests(of: room, in: state)
            }
            if room.host != nil, hosts[id].flatMap({ states[$0].room(id) })?.isPrivate == true {
                throw Violation("mirror", "\(clusters[cluster]) mirrors the private room \(id)")
            }
            let next = (lastCompared[cluster][id] ?? 0) + 1
            guard room.history.lastSequence >= next else { continue }
            lastCompared[cluster][id] = room.history.lastSequence
            for message in room.history.messages(
                from: max(next, room.history.firstSequence), limit: room.history.count)
            {
                if room.host == nil {
                    if isClosed[cluster] { try PeerTokens.check(message, in: room) }
                    originals[id, default: [:]][message.sequence] = message
                } else {
                    try checkMirrored(message, of: id, by: cluster)
                }
            }
        }
    }

    private mutating func checkMirrored(
        _ message: ChatMessage, of room: UniqueID, by cluster: Int
    ) throws(Violation) {
        exercised[0] += 1
        if let original = originals[room]?[message.sequence] {
            guard message.data == nil, original.shared.isVersion(of: message.shared) else {
                throw Violation(
                    "mirror",
                    "number \(message.sequence) of room \(room) is \(message.id) in"
                        + " \(clusters[cluster]) and \(original.id) on its host, or has different content"
                )
            }
            return
        }
        // A node can apply a message and the deletion of its room in one step. No state shows the
        // message then, and only the mirrors can be compared.
        if let host = hosts[room], states[host].room(room) == nil {
            originals[room, default: [:]][message.sequence] = message
            return
        }
        guard let host = hosts[room], lastCompared[host][room] ?? 0 >= message.sequence else {
            throw Violation(
                "mirror",
                "\(clusters[cluster]) has number \(message.sequence) of room \(room), and the host"
                    + " does not")
        }
    }

    /// Checks an answer of a cluster to another one.
    package mutating func checkAnswer(_ cluster: Int, _ answer: FederationAnswer) throws(Violation)
    {
        guard isClosed[cluster] else { return }
        exercised[3] += 1
        // No peer may read more than a real cluster.
        try PeerTokens.check(answer, to: clusters[cluster])
    }

    // MARK: Deletions

    /// Checks a call in which a cluster announces the outcome of a deletion.
    package mutating func checkCall(_ cluster: Int, _ call: FederationCall) throws(Violation) {
        switch call {
        case .commitDeletion(let room, let transaction, _):
            exercised[1] += 1
            guard states[cluster].room(room) == nil else {
                throw Violation(
                    "deletion",
                    "\(clusters[cluster]) says that room \(room) is deleted by \(transaction), and"
                        + " has not decided that")
            }
        case .rollbackDeletion(let room, let transaction):
            exercised[1] += 1
            guard states[cluster].room(room)?.deletion?.transaction != transaction else {
                throw Violation(
                    "deletion",
                    "\(clusters[cluster]) says that \(transaction) is rolled back, and has not"
                        + " decided that")
            }
        case .heartbeat, .hostedRooms, .joinRoom, .leaveRoom, .forwardMessage, .messageBroadcast,
            .memberEventBroadcast, .memberDisconnected, .prepareDeletion:
            break
        }
    }

    /// Checks that a room is gone from its host when a cluster tells its clients that it is
    /// deleted.
    package mutating func checkDeleted(_ cluster: Int, _ room: UniqueID) throws(Violation) {
        exercised[1] += 1
        guard let host = hosts[room], states[host].room(room) != nil else { return }
        throw Violation(
            "deletion",
            "\(clusters[cluster]) says that room \(room) is deleted, and \(clusters[host]) has it")
    }

    // MARK: Clients

    /// A client recorded an observation. The clients of all clusters are numbered together.
    public mutating func observed(
        _ client: ClientID, _ what: Observation, at now: Instant
    ) throws(Violation) {
        var shared = what
        if case .received(let room, let message) = what {
            shared = .received(room: room, message.shared)
        }
        try chat.observed(client, shared, at: now)
        try conversation.observed(client, what)
    }

    /// The erratic peer forwards a message.
    package mutating func submitted(_ content: String, to room: UniqueID, at now: Instant) {
        let name = String(content.prefix { $0 != " " })
        try? chat.observed(ClientID(0), .submitted(room: room, clientMessageID: name), at: now)
    }

    // MARK: End of the run

    /// Why the clusters do not agree on their rooms yet; nil if they do.
    package func disagreement(except ignored: [UniqueID] = []) -> String? {
        for (index, state) in states.enumerated() {
            let name = clusters[index]
            if let (room, _) = state.rooms.deletions.first {
                return "\(name) has not decided the deletion of \(room)"
            }
            for (peer, known) in state.clusters.table {
                if known.isAway { return "\(name) considers \(peer) failed" }
                if let (number, item) = known.outbox.items.first {
                    return "\(name) has not sent \(peer) outbox item \(number): \(item)"
                }
            }
            for (id, room) in state.rooms.table where !ignored.contains(id) {
                let problem =
                    room.host == nil ? hostDisagreement(index, room) : disagreement(index, room)
                if let problem { return "room \(id) in \(name): \(problem)" }
            }
        }
        return nil
    }

    /// A room's guests from each cluster must be the users of that cluster's mirror.
    private func hostDisagreement(_ host: Int, _ room: Room) -> String? {
        for (index, name) in clusters.enumerated() where index != host {
            let guests = states[host].services.chat.guests(of: room.id, from: name)
            let suffix = qualifiesNames(host) ? "@\(name.text)" : ""
            let users = localUsers(of: room.id, in: index).map { TextKey($0 + suffix) }.sorted()
                .map(\.text)
            if guests != users { return "guests \(guests) of \(name), whose users are \(users)" }
        }
        return nil
    }

    private func qualifiesNames(_ host: Int) -> Bool {
        isClosed[host] && states[host].clusterVersion.supports(.peerGrants)
    }

    /// The name under which a cluster must know a user of the host's room.
    private func name(_ user: String, of host: Int, in cluster: Int) -> String {
        guard qualifiesNames(host) else { return user }
        let own = "@\(clusters[cluster].text)"
        if user.hasSuffix(own) { return String(user.dropLast(own.count)) }
        let suffix = "@\(clusters[host].text)"
        let kept = user.utf8.prefix(TextRules.maximumName - suffix.utf8.count)
        return user.contains("@") ? user : String(decoding: kept, as: UTF8.self) + suffix
    }

    private func localUsers(of room: UniqueID, in cluster: Int) -> [String] {
        guard let mirror = states[cluster].room(room) else { return [] }
        return mirror.members.filter { $0.value > 0 }.map { $0.key.text }
    }

    /// A mirror must have the members, the newest message and the changes of the room.
    private func disagreement(_ cluster: Int, _ mirror: Room) -> String? {
        guard let host = clusters.firstIndex(where: { $0 == mirror.host }),
            let room = states[host].room(mirror.id)
        else { return "a mirror of a room that its host does not have" }
        let members = states[host].members(of: mirror.id)
            .map { TextKey(name($0, of: host, in: cluster)) }.sorted().map(\.text)
        let mirrored = states[cluster].members(of: mirror.id)
        if members != mirrored { return "members \(mirrored), and with the host \(members)" }
        guard room.history.lastSequence == mirror.history.lastSequence else {
            return "ends with number \(mirror.history.lastSequence), and with the host with"
                + " \(room.history.lastSequence)"
        }
        guard states[cluster].clusterVersion.supports(.mirroredChanges) else { return nil }
        for copy in mirror.history.last(mirror.history.count) {
            guard let original = room.history[copy.sequence] else {
                return "has number \(copy.sequence), which the host has dropped"
            }
            if copy.shared != original.shared { return "has \(copy), and the host \(original)" }
        }
        return nil
    }

    /// The run is over: what clients saw must be in the remaining rooms.
    public mutating func finished() throws(Violation) {
        exercised[2] += states.reduce(0) { $0 + $1.rooms.table.count }
        for index in states.indices {
            // A deleted room counts as one whose whole history was trimmed.
            try chat.compare(of: NodeID(UInt32(index + 1))) { room in
                hosts[room].map {
                    let history = states[$0].history(of: room)
                    return RetainedHistory(
                        first: history?.first ?? .max,
                        messages: history?.messages.map(\.shared) ?? [])
                }
            }
        }
    }
}
