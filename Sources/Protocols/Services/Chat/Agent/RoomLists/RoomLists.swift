/// The clients that wait for a list of rooms.
///
/// A list can be long, and after a node restarts, all its clients request one. Lists are therefore
/// built in rounds: clients with equal requests share one page, and the pause after a round grows
/// with its cost. A round builds at most one page per caller, so a caller with many requests delays
/// only itself.
struct RoomLists: Equatable, Sendable {
    /// A client's request for rooms.
    struct Request: Equatable, Sendable {
        let connection: ConnectionID
        let query: RoomQuery
        /// The node has no leader to confirm the read, so its rooms may be outdated.
        var isOutdated = false
    }

    /// In order of arrival.
    var waiting: [Request] = []
    /// The rooms that other clusters last reported.
    var foreign: [[HostedRoom]] = []
    /// Which other clusters answered.
    var reach = Reach()
    /// When the next round may begin.
    var nextAt = Instant.zero

    /// The pause after a round is one millisecond per this many rooms examined.
    static let roomsPerMillisecond = 50
    /// A round ends after examining this many rooms or building this many pages.
    static let roomsPerRound = 20_000
    static let pagesPerRound = 256

    var count: Int { waiting.count }

    func isWaiting(_ connection: ConnectionID) -> Bool {
        waiting.contains { $0.connection == connection }
    }
}

extension ChatAgent {
    /// Queues a request that is ready to be answered. A lookup by name is cheap and does not wait
    /// for a round.
    mutating func enqueue(_ request: RoomLists.Request, _ node: inout AgentContext) {
        guard request.query.name != nil, !lists.isWaiting(request.connection) else {
            return lists.waiting.append(request)
        }
        if node.clients.isOpen(request.connection) {
            let filter = RoomFilter(request.query, of: request.connection, node)
            let page = RoomPage(request.query, filter, foreign: lists.foreign, node)
            node.adjustPendingLists(-1, of: request.connection)
            node.reply(request.connection, reply(with: page, to: request))
        }
        forgetForeignRooms()
    }

    /// A page of one round, and the clients that get it.
    private struct SharedPage {
        let request: RoomLists.Request
        let filter: RoomFilter
        let reply: ChatReply
        var receivers: [ConnectionID]
    }

    /// Answers a round of waiting clients, if the pause is over.
    mutating func sendLists(_ node: inout AgentContext) {
        guard lists.count > 0, !node.isHalted else { return }
        guard lists.nextAt <= node.now else { return node.scheduleResume(lists.nextAt) }
        var pages: [SharedPage] = []
        var cost = 0
        var callers = OrderedMap<TextKey, Nothing>()
        // Keeps each connection's answers in order. Holds the index of its last page, or `.max` if
        // it has to wait.
        var lastPages = OrderedMap<ConnectionID, Int>()
        for request in exchange(&lists.waiting, with: []) {
            let connection = request.connection
            guard node.clients.isOpen(connection) else { continue }
            let filter = RoomFilter(request.query, of: connection, node)
            let caller = node.clients.access(of: connection)?.callerKey
            let earliest = lastPages[connection] ?? 0
            let shared = pages.indices.dropFirst(min(earliest, pages.count)).first {
                pages[$0].request.query == request.query && pages[$0].filter == filter
                    && pages[$0].request.isOutdated == request.isOutdated
            }
            if let shared {
                pages[shared].receivers.append(connection)
                lastPages[connection] = shared
            } else if earliest < .max, cost < RoomLists.roomsPerRound,
                pages.count < RoomLists.pagesPerRound, !(caller.map(callers.contains) ?? false)
            {
                let page = RoomPage(request.query, filter, foreign: lists.foreign, node)
                cost += page.cost
                if let caller { callers[caller] = Nothing() }
                lastPages[connection] = pages.count
                pages.append(
                    SharedPage(
                        request: request, filter: filter, reply: reply(with: page, to: request),
                        receivers: [connection]))
            } else {
                lastPages[connection] = .max
                lists.waiting.append(request)
            }
        }
        for page in pages {
            for receiver in page.receivers { node.adjustPendingLists(-1, of: receiver) }
            if page.receivers.count == 1 {
                node.reply(page.receivers[0], page.reply)
            } else {
                page.reply.deliver(to: page.receivers, &node)
            }
        }
        // Each round also iterates over the requests that are still waiting.
        cost += lists.count
        let pause = max(cost / RoomLists.roomsPerMillisecond, lists.count > 0 ? 1 : 0)
        lists.nextAt = node.now + .milliseconds(Int64(pause))
        if lists.count > 0 { node.scheduleResume(lists.nextAt) }
        forgetForeignRooms()
    }

    private func reply(with page: RoomPage, to request: RoomLists.Request) -> ChatReply {
        guard request.query.isGlobal else {
            return page.next.map { .roomsPage(page.rooms, next: $0) } ?? .roomsList(page.rooms)
        }
        var reach = lists.reach
        reach.isOld = request.isOutdated
        reach.next = page.next
        reach.isBanned = page.isBanned
        reach.ban = page.ban
        if page.total > page.rooms.count { reach.total = page.total }
        return .globalRoomsList(page.rooms, reach)
    }

    /// The answers of other clusters are valid only for the clients that waited for them.
    private mutating func forgetForeignRooms() {
        guard lists.waiting.isEmpty else { return }
        lists.foreign = []
        lists.reach = Reach()
    }
}
