// Names services: this is what the base asks of the state of chat. It changes no replicated content itself.

extension ReplicatedState {
    public internal(set) var rooms: Rooms {
        _read { yield services.chat.rooms }
        _modify { yield &services.chat.rooms }
    }

    /// The clusters that this one is federated with.
    public package(set) var clusters: ForeignClusters {
        _read { yield services.chat.clusters }
        _modify { yield &services.chat.clusters }
    }

    public var historyLimits: HistoryLimits { services.chat.historyLimits ?? limits.history }

    /// How often content was erased since cluster version 13: a message was edited or deleted,
    /// or a room was deleted.
    public var erasureCount: UInt64 { services.chat.rooms.erasureCount }

    /// True if a block of some history is in a pack, so that a command may have to read it.
    var hasStoredHistory: Bool { rooms.blockSizes.stored > 0 }

    func hasMemberships(of session: SessionID) -> Bool { rooms.hasMemberships(of: session) }

    /// The room whose expired message keys the entry at this time would remove.
    func dueKeySweep(at time: ClusterTime) -> (room: UniqueID, keys: Int)? {
        services.chat.rooms.dueKeySweep(at: time)
    }

    /// The cluster time of the next expiry in the services that count downtime.
    package var nextCalendarExpiry: ClusterTime? {
        earliest(services.nextCalendarExpiry, services.chat.nextExpiry)
            .map { $0 + (.zero - services.downtime) }
    }

    /// Answers a query of chat, which also needs the sessions and revocations; nil for all others.
    func answerFromWholeState(_ query: ServiceMessage, work: inout Int) -> ServiceMessage? {
        guard let chatQuery = query.chatQuery else { return nil }
        let answer = ChatAnswer.room(self.answer(chatQuery, of: query.key, work: &work)).encoded()
        work += Work.escaping(answer.count)
        return query.answered(answer)
    }

    /// Answers a client's query, whose requester has been resolved.
    public func answer(_ query: ChatQuery, of key: String) -> RoomAnswer {
        var work = 0
        return answer(query, of: key, work: &work)
    }

    func answer(_ query: ChatQuery, of key: String, work: inout Int) -> RoomAnswer {
        var examined = 0
        let answer = services.chat.answer(query, of: key, examined: &examined) { admin(of: $0) }
        work += Work.operation + Work.examining(rooms: examined) + answer.itemWork
        guard let issuer = query.issuer, case let revocations = revocations, revocations.count > 0
        else { return answer }
        return answer.marking(user: query.requester.user) {
            work += Work.item
            return revocations.isWhollyRevoked($0, of: issuer, prefix: query.userPrefix)
        }
    }

    /// The node that now administers the rooms which a node has created.
    package func admin(of creator: NodeID) -> NodeID {
        sessions.session(of: creator) == nil ? fallbackAdmin ?? creator : creator
    }

    /// The node that administers the rooms of absent nodes: the lowest ID with a session.
    package var fallbackAdmin: NodeID? {
        for (node, record) in sessions.nodes where record.session != nil { return node }
        return nil
    }
}

extension ServiceTable {
    /// The service whose blocks are not payloads.
    static var historyService: UInt8 { Chat.number }

    /// Nil unless the query's service estimates its work. Only chat does.
    func estimatedMaxWork(of query: ServiceMessage) -> Int? { query.chatQuery.map(chat.maxWork) }

    /// Nil unless the query is for chat.
    func work(toFindBlocksOf query: ServiceMessage) -> Int? { query.chatQuery.map(chat.work) }

    mutating func shrinkBlocks(to length: Int) { chat.rooms.shrinkBlocks(to: length) }
}

extension ServiceMessage {
    var isBadgeQuery: Bool { if case .badge? = chatQuery?.subject { true } else { false } }

    /// A command for a room without its requester, which can depend on what the node knows of the
    /// room. Nil for other messages.
    var bodyWithoutRequester: [UInt8]? { roomCommand?.action.encoded() }
}

extension Operation {
    /// Wraps a chat command for the log. Its service key is empty.
    public static func chat(_ command: ChatCommand) -> Operation {
        .service(ServiceMessage(Chat.self, "", command: command))
    }
}
