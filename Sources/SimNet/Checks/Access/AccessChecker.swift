/// A node serves exactly the requests that their tokens allow, for exactly as long as those are
/// valid.
///
/// - A request is refused with 401 or 403, and logged, if and only if `PermissionModel` says so.
/// - A WebSocket is closed with 4401 when its token ends or shrinks, and for no other reason.
/// - A waiting request gets no result once its token has ended.
/// - A client learns nothing about a room that it may not read.
/// - A revocation also holds while a restarted node replays its log.
/// - On a WebSocket, the token is the one that the client has presented last (`SessionModel`).
package struct AccessChecker: Checker {
    package static let name = "access"
    package private(set) var exercised = 0

    private struct Connection: Sendable {
        var token: Access?
        /// When it presented that token, if it is closed when the token ends.
        var lastsSince: Instant?
        /// Its only unanswered request may wait.
        var isWaiting = false
        /// Its command arrived before the node had replayed its log.
        var isEarly = false
        /// The replayed log has revoked the token of that command.
        var mustFail = false
        /// Its latest request, if that went to a service.
        var request: ServiceMessage?
    }

    private struct NodeView: Sendable {
        var connections = SortedMap<ConnectionID, Connection>()
        var reading = (wall: Int64(0), at: Instant.zero)
        /// The lowest lead of the wall clock over the monotonic one since it last jumped. A node
        /// does not move its timers for small corrections.
        var lowestOffset = Int64.max
        var applied = LogIndex.zero
        var revocations = Revocations()
        var hasSession = false
    }

    /// What the rules need to know about one step.
    private struct Step {
        let id: NodeID
        let node: NodeRef
        let now: Instant
        let wall: Int64
        let isClosed: Bool
        let appliedCount: Int
        let before: Revocations
        let after: Revocations

        func needs(of request: ClientRequest, by caller: String) -> PermissionModel.Needs? {
            node.withNode { PermissionModel.needs(of: request, by: caller, $0) }
        }

        func hasEnded(_ token: Access?) -> Bool {
            guard let token else { return true }
            return wall > PermissionModel.lastValid(token)
                || PermissionModel.revocation(of: token, in: after) != nil
        }

        /// Several entries may have revoked the token and lifted that again.
        func mayHaveEnded(_ token: Access?) -> Bool {
            hasEnded(token) || appliedCount > 1
                || token.flatMap { PermissionModel.revocation(of: $0, in: before) } != nil
        }

        func wasRevokedThroughout(_ token: Access) -> Bool {
            guard let first = PermissionModel.revocation(of: token, in: before) else {
                return false
            }
            return first == PermissionModel.revocation(of: token, in: after)
        }
    }

    private var nodes = PerNode(NodeView())
    /// The view of the node that is being checked.
    private var view = NodeView()

    /// The current step has put off its request.
    package var isRequestDelayed = false

    package init() {}

    package mutating func crashed(_ id: NodeID) { nodes[id] = NodeView() }

    /// `now` is the time on the node's clock.
    package mutating func stepped(
        _ id: NodeID, _ node: Node, _ event: NodeEvent, _ effects: [NodeEffect],
        at now: Instant
    ) throws(Violation) {
        guard node.configuration.access != .open, node.halted == nil else { return }
        swapView(of: id)
        defer { swapView(of: id) }
        try node.withReference { (reference) throws(Violation) in
            try check(makeStep(id, node, reference, event, now), event, effects)
        }
    }

    private mutating func swapView(of id: NodeID) {
        var other = exchange(&view, with: NodeView())
        nodes.update(id) { swap(&$0, &other) }
        view = other
    }

    private mutating func makeStep(
        _ id: NodeID, _ node: Node, _ reference: NodeRef, _ event: NodeEvent, _ now: Instant
    ) -> Step {
        var wall = view.reading.wall + (now - view.reading.at).milliseconds
        if case .wallClock(let time) = event {
            let offset = time.milliseconds - (now - Instant.zero).milliseconds
            let hasJumped = abs(time.milliseconds - wall) > 1_000
            view.lowestOffset = hasJumped ? offset : min(view.lowestOffset, offset)
            wall = time.milliseconds
            view.reading = (time.milliseconds, now)
        }
        let applied = node.state.applied.index
        let before = view.revocations
        let count = applied - view.applied
        if count != 0 {
            view.applied = applied
            view.revocations = node.state.revocations
        }
        return Step(
            id: id, node: reference, now: now, wall: wall,
            isClosed: node.configuration.access == .closed, appliedCount: count,
            before: before, after: view.revocations)
    }

    private mutating func check(
        _ step: Step, _ event: NodeEvent, _ effects: [NodeEffect]
    ) throws(Violation) {
        var mayClose: ConnectionID?
        switch event {
        case .connected(let connection): view.connections[connection] = Connection()
        case .disconnected(let connection): view.connections[connection] = nil
        case .access(let connection, let token, let lasts):
            if try onToken(token, connection, lasts: lasts, step, effects) { mayClose = connection }
        case .request(let connection, let request):
            try onRequest(request, from: connection, step, effects)
        default: break
        }
        for effect in effects {
            switch effect {
            case .reply(let connection, let message): try check(message, to: connection, step)
            case .deliver(let connections, let message) where message.listedRooms != nil:
                for connection in connections { try check(message, to: connection, step) }
            case .close(let connection, let reason):
                guard let known = view.connections[connection] else { continue }
                view.connections[connection] = nil
                guard reason.code == 4401, connection != mayClose else { continue }
                try checkClose(of: known, event, step)
            default: break
            }
        }
        guard step.isClosed else { return }
        if step.appliedCount != 0 { try checkRevoked(step) }
        if case .tick = event { try checkExpired(step) }
    }

    // MARK: Tokens

    /// Returns true if the new token is a reason to close the connection.
    private mutating func onToken(
        _ token: Access?, _ connection: ConnectionID, lasts: Bool, _ step: Step,
        _ effects: [NodeEffect]
    ) throws(Violation) -> Bool {
        guard let known = view.connections[connection] else { return false }
        // A request outlasts the token that a WebSocket replaces.
        var next = lasts && known.lastsSince != nil ? known : Connection()
        next.token = token
        next.lastsSince = lasts ? step.now : nil
        view.connections[connection] = next
        guard lasts, step.isClosed else { return false }
        var mustClose = token.map(step.wasRevokedThroughout) ?? false
        let reason: CloseReason = mustClose ? .revoked : .noAccess
        var mayClose = false
        if let old = known.token, known.lastsSince != nil {
            func covers(_ scopes: [Scope], _ other: Scope) -> Bool {
                scopes.contains {
                    PermissionModel.includes(
                        $0, kind: other.kind, name: other.name, isPrefix: other.isPrefix)
                }
            }
            let write = token?.write ?? []
            let read = (token?.write ?? []) + (token?.read ?? [])
            mustClose =
                mustClose || token == nil || !PermissionModel.isSame(token?.user, old.user)
                || !old.write.allSatisfy { covers(write, $0) }
                || !old.read.allSatisfy { covers(read, $0) }
                || token?.forbidsSending == true && !old.forbidsSending
                || token?.forbidsCreating == true && !old.forbidsCreating
            // A node need not recognize that a different entry is a wider one.
            func lacks(_ scopes: [Scope], _ other: Scope) -> Bool {
                !scopes.contains { PermissionModel.isSame($0.description, other.description) }
            }
            mayClose =
                old.write.contains { lacks(write, $0) } || old.read.contains { lacks(read, $0) }
        }
        exercised += 1
        try Self.require(
            !mustClose || effects.contains(.close(connection, reason))
                || step.appliedCount != 0 && effects.contains(.close(connection, .revoked)),
            "\(step.id) keeps a connection that replaces \(known.token as Any) by \(token as Any)")
        return mustClose || mayClose
    }

    private func checkClose(of known: Connection, _ event: NodeEvent, _ step: Step)
        throws(Violation)
    {
        var isDue = known.lastsSince != nil && step.mayHaveEnded(known.token)
        if known.token == nil {
            isDue = known.lastsSince.map { step.now >= $0 + .seconds(10) } ?? false
        }
        if case .request(_, .images) = event { isDue = isDue || step.mayHaveEnded(known.token) }
        try Self.require(
            isDue && step.isClosed,
            "\(step.id) closes a connection with 4401 at \(step.wall): \(known)")
    }

    private mutating func checkRevoked(_ step: Step) throws(Violation) {
        let hadSession = exchange(
            &view.hasSession, with: step.node.withNode { $0.base.session != nil })
        guard step.after.count > 0 else { return }
        for (connection, known) in view.connections {
            guard let token = known.token,
                PermissionModel.revocation(of: token, in: step.after) != nil
            else { continue }
            exercised += 1
            try Self.require(
                known.lastsSince == nil,
                "\(step.id) keeps a connection of the revoked \(token.caller)")
            if known.isEarly, !hadSession, view.hasSession, step.wasRevokedThroughout(token) {
                view.connections.update(connection) { $0.mustFail = true }
            }
        }
    }

    /// A connection ends at most a second after its token, and the node must ask to be woken then.
    private func checkExpired(_ step: Step) throws(Violation) {
        for (_, known) in view.connections {
            guard let since = known.lastsSince else { continue }
            var due = since + .seconds(10)
            if let token = known.token {
                let offset = step.wall - (step.now - Instant.zero).milliseconds
                let slack = 1_005 + max(0, offset - min(offset, view.lowestOffset))
                due = step.now + .milliseconds(PermissionModel.lastValid(token) + slack - step.wall)
            }
            try Self.require(
                step.now < due && step.node.withNode({ $0.deadline }) ?? due <= due,
                "\(step.id) keeps a connection beyond its token, at \(step.wall): \(known)")
        }
    }

    // MARK: Requests

    private mutating func onRequest(
        _ request: ClientRequest, from connection: ConnectionID, _ step: Step,
        _ effects: [NodeEffect]
    ) throws(Violation) {
        guard let known = view.connections[connection] else { return }
        let isCommand =
            if case .service(let message, _) = request { !message.isQuery } else { false }
        // A delayed request is judged when its turn comes, and a revocation may be lifted by then.
        let isEarly =
            isCommand && !isRequestDelayed && step.node.withNode { $0.base.session == nil }
        let isWaiting = request.maxWait > .zero
        view.connections.update(connection) {
            $0.isWaiting = isWaiting
            $0.isEarly = isEarly
            $0.mustFail = false
            $0.request = if case .service(let message, _) = request { message } else { nil }
        }
        // The node judges the request later, or has used a state that no longer exists. That leaves
        // the check of its answer.
        guard step.appliedCount == 0, !isRequestDelayed else { return }
        let hasEnded = step.hasEnded(known.token)
        if case .images(let transfer) = request, !transfer.isAppend {
            let isRevoked = known.token.map(step.wasRevokedThroughout) == true
            return try Self.require(
                !hasEnded || !step.isClosed || known.token == nil
                    || effects.contains(.close(connection, isRevoked ? .revoked : .expired)),
                "\(step.id) continues a transfer after its token has ended: \(known)")
        }
        if case .service(let message, nil) = request, let bulk = message.bulk {
            return try check(bulk, from: connection, hasEnded ? nil : known.token, step, effects)
        }
        var expected: RequestError? = .unauthenticated
        if let token = known.token, !hasEnded {
            let caller = PermissionModel.caller(of: token)
            guard let needs = step.needs(of: request, by: caller) else {
                return
            }
            expected = needs.refusal(of: token, step.after)
            if expected != nil, needs.isUncertain { return }
        }
        var refusal: RequestError?
        var note: (caller: String?, isRefused: Bool)?
        for effect in effects {
            if case .reply(connection, let message) = effect, let error = message.accessError {
                refusal = error
            } else if case .note(.accessRefused(_, let caller, _, let isRefused)) = effect {
                note = (caller, isRefused)
            }
        }
        exercised += 1
        let isLogged =
            note?.isRefused == step.isClosed
            && note?.caller == known.token.map(PermissionModel.caller)
        try Self.require(
            refusal == (step.isClosed ? expected : nil)
                && (expected == nil ? note == nil : isLogged),
            "\(step.id) answers \(request) with \(refusal as Any) and logs \(note as Any), but the "
                + "token calls for \(expected as Any) at \(step.wall): \(known.token as Any)")
    }

    /// Each operation is authorized like a separate request. `token` is nil unless it is valid.
    private mutating func check(
        _ bulk: Bulk, from connection: ConnectionID, _ token: Access?, _ step: Step,
        _ effects: [NodeEffect]
    ) throws(Violation) {
        // The node may defer a bulk that names an unknown room. Its answer is still checked.
        let isUncertain = bulk.items.contains { item in
            item.message.flatMap {
                step.needs(
                    of: .service($0, request: nil), by: token.map(PermissionModel.caller) ?? "")
            }?.isUncertain == true
        }
        guard step.isClosed, !isUncertain,
            let errors = step.node.withNode({
                $0.refusals(
                    ofBulkFrom: connection, count: bulk.items.count,
                    isQuery: ServiceMessage(bulk).isQuery, effects)
            })
        else { return }
        for case (.message(let operation), let error) in zip(bulk.items, errors) {
            var expected: RequestError? = .unauthenticated
            if let token {
                guard operation.service != Bulk.service,
                    let needs = step.needs(
                        of: .service(operation, request: nil),
                        by: PermissionModel.caller(of: token))
                else { continue }
                expected = needs.refusal(of: token, step.after)
            }
            exercised += 1
            try Self.require(
                error.flatMap { ServerMessage.failed($0).accessError } == expected,
                "\(step.id) answers \(operation) in a bulk with \(error as Any), but the token "
                    + "calls for \(expected as Any) at \(step.wall): \(token as Any)")
        }
    }

    /// However long a request was put off, only what its token allows may succeed.
    private mutating func checkServed(
        _ request: ServiceMessage, _ answer: ServiceMessage, _ token: Access, _ step: Step
    ) throws(Violation) {
        var results = [Bulk.Item.message(answer)]
        if case .results(let bulk)? = answer.bulkAnswer { results = bulk.items }
        let pairs = zip(request.bulk?.items ?? [.message(request)], results)
        for case (.message(let operation), .message(let result)) in pairs
        where (result.service, result.key, result.isQuery) == (
            operation.service, operation.key, operation.isQuery
        ) {
            if case .failed? = result.roomAnswer { continue }
            if case .stopped? = result.batchAnswer { continue }
            // The rights to an image depend on its owner, who may have changed.
            guard operation.service != Images.number, operation.service != Bulk.service,
                let needs = step.needs(
                    of: .service(operation, request: nil), by: PermissionModel.caller(of: token)),
                !needs.isUncertain
            else { continue }
            exercised += 1
            try Self.require(needs.areMet(by: token), "\(step.id) serves \(operation) for \(token)")
        }
    }

    private mutating func check(
        _ message: ServerMessage, to connection: ConnectionID, _ step: Step
    ) throws(Violation) {
        guard step.isClosed, let known = view.connections[connection] else { return }
        if known.isWaiting || known.isEarly {
            view.connections.update(connection) {
                $0.isWaiting = false
                $0.isEarly = false
                $0.mustFail = false
            }
        }
        try Self.require(
            message.accessError != .unauthenticated || step.mayHaveEnded(known.token),
            "\(step.id) refuses the valid token \(known.token as Any) at \(step.wall)")
        guard let token = known.token else { return }
        if case .answered(let answer) = message, let request = known.request {
            view.connections.update(connection) { $0.request = nil }
            try checkServed(request, answer, token, step)
        }
        // `ModelChecker` and `AccessFuzzer` compare the users of private rooms.
        func require(room name: String?, isPrivate: Bool?, isWrite: Bool = false) throws(Violation)
        {
            guard let name, isPrivate != true else { return }
            try Self.require(
                ["room", "moderate"].contains {
                    PermissionModel.grants(token, .init($0, name, isWrite: isWrite))
                },
                "\(step.id) sends \(message) to \(token), which does not cover the room \(name)")
        }
        switch message {
        case .answered where known.isWaiting || known.mustFail:
            exercised += 1
            let hasEnded =
                step.wall > PermissionModel.lastValid(token) || step.wasRevokedThroughout(token)
            try Self.require(
                !hasEnded && !known.mustFail,
                "\(step.id) sends \(message) to \(token.caller), whose token has ended")
        case .chat(.joined(let reply)), .chat(.watching(let reply)):
            try require(room: reply.room.name, isPrivate: reply.room.details?.isPrivate)
        case .chat(.history(let id, _)):
            let room = step.node.withNode { $0.state.room(id) }
            try require(room: room?.name, isPrivate: room?.isPrivate)
        case .chat(.messageSent(let id, _, _, _, _)), .chat(.changeDone(let id, _)):
            let room = step.node.withNode { $0.state.room(id) }
            try require(room: room?.name, isPrivate: room?.isPrivate, isWrite: true)
        default:
            for room in message.listedRooms ?? [] {
                try require(room: room.name, isPrivate: room.details?.isPrivate)
            }
        }
    }
}

extension ImageRequest {
    fileprivate var isAppend: Bool { if case .append = self { true } else { false } }
}

extension ServerMessage {
    fileprivate var accessError: RequestError? {
        reportedError.flatMap {
            [.unauthenticated, .forbidden, .userRevoked].contains($0) ? $0 : nil
        }
    }

    package var listedRooms: [RoomSummary]? {
        switch self {
        case .chat(.roomsList(let rooms)), .chat(.roomsPage(let rooms, _)),
            .chat(.globalRoomsList(let rooms, _)):
            rooms
        default: nil
        }
    }
}
