/// The pages, lists, confirmations and messages that chat clients get are those of the model, and a
/// member misses no event of its room. It does not matter how long a node takes to answer.
struct ReplyObserver: Sendable {
    private struct Client: Sendable {
        /// Its reads and joins since it last had an answer to all of them. A reply does not name its
        /// request, so it must fit one of these.
        var requests: [ChatRequest] = []
        var answerCount = 0
        /// The rooms that it has joined and not been removed from, unless it has ever asked to leave
        /// them.
        var joined: [UniqueID] = []
        var left: [UniqueID] = []
        /// The users as whom it has asked to join.
        var users: Set<String> = []
    }

    private var clients = PerConnection(Client())
    /// Where the page of each cursor ended. Cursors are valid at every node.
    var cursors: [String: PageEnd] = [:]

    mutating func restarted(_ id: NodeID) { clients.removeAll(of: id) }

    mutating func check(
        _ step: ChatStep, _ event: NodeEvent, _ effects: [NodeEffect],
        token: (ConnectionID) -> Access?
    ) throws(Violation) {
        if case .disconnected(let id) = event { clients.remove(step.id, id) }
        if case .request(let id, .chat(let request)) = event { record(request, from: id, step) }
        if step.before != step.after, step.snapshot == nil { try requireEvents(in: effects, step) }
        for position in effects.indices {
            switch effects[position] {
            case .reply(let id, .chat(let reply)): try check(reply, to: [id], step, token)
            case .deliver(let ids, .chat(let reply)): try check(reply, to: ids, step, token)
            case .close(let id, _): clients.remove(step.id, id)
            default: break
            }
        }
    }

    private mutating func record(_ request: ChatRequest, from id: ConnectionID, _ step: ChatStep) {
        clients.update(step.id, id) {
            switch request {
            case .getHistory, .watchRoom: $0.requests.append(request)
            case .joinRoom(_, let user, _, _):
                $0.requests.append(request)
                $0.users.insert(user)
            case .leaveRoom(let room, _):
                $0.joined.removeAll { $0 == room }
                $0.left.append(room)
            default: if request.roomQuery != nil { $0.requests.append(request) }
            }
        }
    }

    private mutating func check(
        _ reply: ChatReply, to ids: [ConnectionID], _ step: ChatStep,
        _ token: (ConnectionID) -> Access?
    ) throws(Violation) {
        func isOutcome(_ answer: RoomAnswer) -> Bool {
            step.executions(after: step.before).contains {
                step.model.executions[$0].outcome == .success(.room(answer))
            }
        }
        var isTrue = true
        switch reply {
        case .newMessage(let room, let message), .messageChanged(let room, let message):
            let record = step.model.number(of: room).map { step.model.records[$0] }
            isTrue =
                record?.events(in: step.entries).contains { $0.notification == reply } == true
                || record?.changes(in: step.entries)
                    .contains { record?.message(message.sequence, at: $0) == message } == true
        case .messageSent(let room, let id, let sequence, let time, _) where !step.isFederated:
            // The history may have been trimmed since.
            let record = step.model.number(of: room).map { step.model.records[$0] }
            guard let stored = record?.message(sequence, at: step.after), !stored.isLost else {
                break
            }
            isTrue = stored.id == id && stored.at == time
        case .changeDone(_, let receipt): isTrue = isOutcome(.changed(receipt))
        case .readPosition(_, let position): isTrue = isOutcome(.readPosition(position))
        case .history, .joined, .watching, .roomsList, .roomsPage, .globalRoomsList:
            for id in ids { try checkAnswer(reply, to: id, token(id), step) }
        case .memberLeft(let room, let user, _, .inactive, _),
            .memberLeft(let room, let user, _, .removed, _),
            .memberLeft(let room, let user, _, .banned, _):
            // A join with an unknown outcome may give the client a seat again, but only a confirmed
            // one starts the delivery.
            for id in ids where clients[step.id, id].users.contains(user) {
                clients.update(step.id, id) { $0.joined.removeAll { $0 == room } }
            }
        default: break
        }
        try step.require(isTrue, "tells \(ids) \(reply), which contradicts the reference model")
    }

    private mutating func checkAnswer(
        _ reply: ChatReply, to id: ConnectionID, _ token: Access?, _ step: ChatStep
    ) throws(Violation) {
        let requests = clients[step.id, id].requests
        let isTrue = requests.reversed().contains {
            $0.isAnswered(by: .chat(reply)) && isAnswer(reply, to: $0, token, step)
        }
        try step.require(
            isTrue,
            "the answer to one of \(requests.suffix(4)) contradicts the reference model: \(reply)"
                + expectation(insteadOf: reply, requests, token, step))
        clients.update(step.id, id) {
            $0.answerCount += 1
            if $0.answerCount == requests.count {
                $0.requests = []
                $0.answerCount = 0
            }
            if case .joined(let join) = reply, !$0.left.contains(join.room.id) {
                $0.joined.append(join.room.id)
            }
        }
    }

    /// The end of a failure's message: the model's answer to the last request that fits the reply.
    private func expectation(
        insteadOf reply: ChatReply, _ requests: [ChatRequest], _ token: Access?, _ step: ChatStep
    ) -> String {
        guard let request = requests.last(where: { $0.isAnswered(by: .chat(reply)) }) else {
            return " answers none of them"
        }
        if case .getHistory(let room, let user, let range) = request {
            let failure = step.failure(in: room, as: user, token, at: step.after)
            return " should be "
                + (failure.map { "\($0)" } ?? "\(step.page(range, of: room) as Any)")
        }
        guard let query = request.roomQuery else {
            return " should be \(step.joinReply(to: request, token, at: step.after) as Any)"
        }
        let start = query.after.flatMap { cursors[$0] } ?? .init()
        return " should be \(step.list(query, after: start, token, at: step.after).rooms)"
    }

    private mutating func isAnswer(
        _ reply: ChatReply, to request: ChatRequest, _ token: Access?, _ step: ChatStep
    ) -> Bool {
        switch (reply, request) {
        case (.history(_, let page), .getHistory(let room, let user, let range)):
            step.failure(in: room, as: user, token, at: step.after) == nil
                && page == step.page(range, of: room)
        case (.joined(let join), _), (.watching(let join), _):
            (step.before.rawValue...step.after.rawValue).reversed().contains {
                join == step.joinReply(to: request, token, at: LogIndex($0))
            }
        case (.roomsList(let rooms), _): isList(rooms, next: nil, request, token, step)
        case (.roomsPage(let rooms, let next), _): isList(rooms, next: next, request, token, step)
        case (.globalRoomsList(let rooms, let reach), _):
            isList(rooms, next: reach.next, request, token, step)
        default: false
        }
    }

    /// Judges this cluster's rooms, which come first. The log does not say what other clusters list.
    private mutating func isList(
        _ rooms: [RoomSummary], next: String?, _ request: ChatRequest, _ token: Access?,
        _ step: ChatStep
    ) -> Bool {
        guard let query = request.roomQuery else { return false }
        let start = query.after.flatMap { cursors[$0] }
        if step.isFederated, query.after != nil, start == nil { return true }
        let local = rooms.prefix { if case .node = $0.admin { true } else { false } }
        // A lookup by name does not wait for the end of the step.
        for index in [step.after, step.learned(step.before)] {
            let page = step.list(query, after: start ?? .init(), token, at: index)
            guard page.rooms[...] == local,
                page.end == nil ? next == nil || step.isFederated : next != nil
            else { continue }
            if let next, let end = page.end { cursors[next] = end }
            return true
        }
        return false
    }

    /// A user who stays in a room learns of the joins and leaves of other users, and of its deletion, in
    /// the step that applies them. Messages may come later, and `FanOutChecker` misses none of them.
    private func requireEvents(in effects: [NodeEffect], _ step: ChatStep) throws(Violation) {
        for number in step.model.records.indices
        where step.model.records[number].events.last?.index ?? .zero > step.before {
            let record = step.model.records[number]
            for event in record.events(in: step.entries) {
                var user = String?.none
                var entries = step.entries
                switch event.notification {
                case .memberJoined(_, let name, _, _), .memberLeft(_, let name, _, _, _):
                    user = name
                case .roomDeleted: entries = step.before...event.index.previous
                default: continue
                }
                var missing = (record.state(at: step.before)?.seats ?? []).map(\.client)
                missing.removeAll {
                    $0 == event.cause || user.map(clients[step.id, $0].users.contains) == true
                        || !clients[step.id, $0].joined.contains(record.id)
                }
                for index in record.changes(in: entries) {
                    missing.removeAll { !record.hasSeat($0, at: index) }
                }
                for case .close(let id, _) in effects { missing.removeAll { $0 == id } }
                for case .deliver(let ids, .chat(event.notification)) in effects {
                    missing.removeAll(where: ids.contains)
                }
                try step.require(missing.isEmpty, "does not tell \(missing) \(event.notification)")
            }
        }
    }
}
