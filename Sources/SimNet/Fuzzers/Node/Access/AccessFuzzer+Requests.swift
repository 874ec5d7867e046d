// The requests of the fuzzer's clients and of its operator.
extension AccessFuzzer {
    /// Names that are prefixes of each other, or equal except for their Unicode normal form.
    private static let names = ["a", "a", "ab", "b", "\u{E9}", "e\u{301}"]
    private static let imageIDs = ["a", "ab", "b"]
    private static let image = NewImage(
        length: 9, name: "", metadata: "", at: WallTime(milliseconds: 0))

    // MARK: Clients

    private mutating func drawCommand() -> ServiceMessage {
        let name = prng.pick(Self.names)
        let id = prng.pick(Self.imageIDs)
        switch prng.int(in: 0..<12) {
        case 10, 11:
            let action: RoomCommand.Action = prng.pick([
                .publish(content: "hi", data: nil, clientMessageID: nil), .markRead(sequence: 1),
                .deleteMessage(sequence: 1), .addUser("ann"), .removeUser("ann"),
                .setRole("ann", .poster), .setClosed(true), .setClosed(false),
                .update(RoomEdit(description: "d")), .subscribe("ann"), .unsubscribe("ann"),
                .restrict("ann", .banned), .restrict("ann", prng.pick([nil, .muted])),
                .edit(sequence: 1, MessageEdit(content: "ho")), .deleteRoom,
            ])
            let room = drawRoom()
            // For a missing room, a node may ask for the right to act as either user.
            let isAmbiguous =
                host.node.state.room(room) == nil
                && (action == .subscribe("ann") || action == .unsubscribe("ann"))
            let user: String? = isAmbiguous ? "ann" : prng.pick(Self.users)
            return .room(room.description, RoomCommand(action, by: user))
        case 0: return .lock(name, .release(fence: nil))
        case 1: return .queue(name, .send(NewMessage(Array("{\"data\":1}".utf8))))
        case 2:
            var source = SourceDefinition(rooms: prng.pick(Self.names + ["", ""]))
            if source.rooms.isEmpty {
                source.events = prng.pick([source.events, [.image], [.attachment, .image]])
            }
            let commands: [QueueCommand] = [
                .purge, .receive(ReceiveOptions()), .cancelNamed("a"), .putSource("a", source),
                .putSource("a", source), .deleteSource("a"),
            ]
            return .queue(name, prng.pick(commands))
        case 3:
            let put = CacheCommand.put([0x31], ifVersion: nil, life: nil)
            return .cache(name, prng.pick([put, .touch(life: nil), .removePrefix]))
        case 4:
            let command: RegisterOperation = prng.pick([.set(value: []), .remove(ifVersion: nil)])
            return ServiceMessage(Registers.self, name, command: command)
        case 5, 6: return .image(id, .make(Self.image))
        case 7: return .image(id, .remove)
        case 8: return ServiceMessage(Revocations.self, name, command: .allow)
        default:
            return ServiceMessage(service: prng.pick([6, 99]), key: name, body: Nothing())
        }
    }

    private mutating func drawQuery() -> ServiceMessage {
        let name = prng.pick(Self.names)
        let id = prng.pick(Self.imageIDs)
        switch prng.int(in: 0..<9) {
        case 0: return .locks(prng.pick([.state, .list]), name)
        case 1: return .queues(prng.pick([.state, .list, .dead(from: 0), .settings]), name)
        case 2:
            let queries: [QueueQuery] = [
                .job(1), .jobs(.ready, after: 0, limit: 9), .schedule("a"), .schedules(after: ""),
                .named("a"), .source("a"), .sources(after: ""),
            ]
            return .queues(prng.pick(queries), name)
        case 3:
            let keys = [name, prng.pick(Self.names), prng.pick(Self.names)]
            return prng.pick([.cached(name), .cachedKeys(name), .cachedKeys(), .cached(keys: keys)])
        case 4:
            return ServiceMessage(
                Registers.self, name, query: prng.pick([.value, .list(KeyListing())]))
        case 5, 6, 7: return .images(prng.pick([.state, .state, .state, .list, .uploads]), id)
        default:
            let service = prng.pick([Members.number, Revocations.number])
            return ServiceMessage(service: service, key: name, isQuery: true, body: Nothing())
        }
    }

    private mutating func drawRoom() -> UniqueID { prng.pick(rooms + [UniqueID(high: 1, low: 1)]) }

    private mutating func drawRoomQuery(as user: String?) -> ServiceMessage {
        let acting = prng.pick([nil, nil, user, "ann"])
        guard prng.chance(1, in: 2) else {
            let list: ChatQuery.Subject = prng.pick([
                .rooms(name: nil, Paging()), .inbox(prefix: "", Paging()),
            ])
            return .room("", query: ChatQuery(list, by: acting))
        }
        let subject: ChatQuery.Subject = prng.pick([
            .room, .history(HistoryRange()), .members(Paging()), .users(Paging()), .message(1),
            .changes(after: 0, limit: 9), .roster(.subscribers, Paging()),
        ])
        return .room(drawRoom().description, query: ChatQuery(subject, by: acting))
    }

    private mutating func drawChatRequest(as user: String) -> ChatRequest {
        let room = drawRoom()
        let acting = prng.pick([nil, user])
        let cluster = ClusterName(prng.pick(Self.names))
        switch prng.int(in: 0..<15) {
        case 9, 10, 11:
            return prng.pick([
                .watchRoom(room: room, user: acting, DeliveryStart()),
                .getHistory(room: room, user: acting, HistoryRange()),
            ])
        case 12, 13, 14:
            let target: Signal.Target = prng.pick([.room(room), .user("ann")])
            return prng.pick([
                .editMessage(room: room, user: acting, sequence: 1, MessageEdit(content: "ho")),
                .markRead(room: room, user: acting, sequence: 1), .listen(user: user),
                .signal(Signal(to: target, from: acting, name: "typing"), overHTTP: true),
                .listen(user: user, withPositions: true),
                .listen(user: user, withInbox: true),
                .sendMessage(
                    room: room, user: user, content: "hi", clientMessageID: nil, data: nil,
                    marksRead: true),
                .createRoom(
                    name: cluster.text, creator: user, description: "", users: [user]),
                .createRoom(
                    name: cluster.text, creator: user, description: "", users: [],
                    roles: [InitialRole(user: user, role: .poster)]),
            ])
        case 0: return prng.pick([.discoverRooms, .listRooms, .findRooms(RoomQuery())])
        case 1: return .createRoom(name: prng.pick(Self.names), creator: user, description: "")
        case 2, 3: return .joinRoom(room: room, user: user, since: nil)
        case 4: return .leaveRoom(room: room, user: user)
        case 5: return .deleteRoom(room: room, user: user)
        case 6: return .sendMessage(room: room, user: user, content: "hi", clientMessageID: nil)
        default:
            let call: FederationCall = prng.pick([
                .heartbeat, .leaveRoom(room: room, user: user, from: cluster),
                .prepareDeletion(room: room, transaction: room, coordinator: cluster),
            ])
            return .call(call, CallContext(caller: prng.pick([nil, ClusterName("a")])))
        }
    }

    private mutating func drawWait() -> ClientRequest {
        switch prng.int(in: 0..<4) {
        case 0:
            let query = ServiceMessage.cached(prng.pick(Self.names))
            return .watch(query, known: host.node.state.fingerprint(of: query), wait: .seconds(50))
        case 1:
            var options = ReceiveOptions()
            options.wait = .seconds(50)
            return .service(.queue(prng.pick(Self.names), .receive(options)), request: nil)
        default:
            let options = AcquireOptions(
                owner: "o\(prng.next())", isShared: false, lease: .seconds(50), wait: .seconds(50))
            return .service(.lock("a", .acquire(options)), request: nil)
        }
    }

    mutating func drawRequest(as user: String?) -> ClientRequest {
        switch prng.int(in: 0..<22) {
        case 0..<3: return .service(drawCommand(), request: nil)
        case 3..<6: return .service(drawQuery(), request: nil)
        case 6: return .watch(drawQuery(), known: 0, wait: .seconds(50))
        case 7, 8:
            let commands = (0..<prng.int(in: 1..<4)).map { _ in drawCommand() }
            return .service(
                ServiceMessage(Batch(commands, key: prng.pick([nil, "k"]))), request: nil)
        case 9:
            // The session has long expired.
            let numbering = RequestNumbering(
                session: SessionID(0), sequence: 1, acknowledgedBelow: 1)
            let register = ServiceMessage(Registers.self, "a", command: .set(value: []))
            let command = prng.pick([register, .queue("a", .purge)])
            return prng.pick([.openSession, .service(command, request: numbering)])
        case 10: return .images(.append(id: prng.pick(Self.imageIDs), at: 0, hasChecksum: false))
        case 11: return .images(.discard)
        case 12..<16:
            let other = prng.pick(Self.users) ?? "ben"
            return .chat(drawChatRequest(as: prng.chance(1, in: 4) ? other : user ?? other))
        case 16, 17: return .service(drawRoomQuery(as: user), request: nil)
        default: return drawWait()
        }
    }

    /// Checks the answers that depend on the caller.
    mutating func checkAnswer(
        _ answer: ServerMessage, to request: ClientRequest, of client: Client
    ) throws(Violation) {
        if case .chat(.roomCreated(let room, _, _)) = answer { rooms.append(room.id) }
        guard mode == .closed, let token = client.token else { return }
        if let listed = answer.listedRooms {
            try require(
                listed.map(\.id) == readableRooms(as: nil, token),
                "\(token) gets the list \(listed)")
        }
        switch (answer, request) {
        case (.answered(let message), _) where message.answer(of: Images.self) == .made:
            let image = host.node.state.images[message.key]
            try require(
                image?.isOwned(by: TextKey(PermissionModel.caller(of: token))) == true
                    && image?.isOwned(by: TextKey(token.issuer + "/other")) == false,
                "\(token.caller) has not become the only owner of \(message.key)")
        case (.chat(.joined), .chat(.joinRoom(let id, let user, _, _))):
            try requireAccess(to: id, as: user, token)
        case (.chat(.watching), .chat(.watchRoom(let id, let user, _))),
            (.chat(.history), .chat(.getHistory(let id, let user, _))):
            try requireAccess(to: id, as: user, token)
        case (.answered(let message), .service(let sent, _)) where sent.chatQuery != nil:
            try check(message.roomAnswer, to: sent, token)
        case (.images(.readyForPiece), _):
            try require(allows(token, request), "\(token) may continue \(request)")
            try host.step(.request(client.connection, .images(.discard)))
        case (_, .service(let message, _)) where message.service == Revocations.number:
            let isAudited = host.notes.contains {
                if case .administered(client.connection, token.caller, _) = $0 {
                    true
                } else {
                    false
                }
            }
            try require(isAudited != message.isQuery, "\(request) is logged as \(host.notes)")
        default: break
        }
    }

    /// A query shows exactly the rooms that the caller may read.
    private func check(
        _ answer: RoomAnswer?, to query: ServiceMessage, _ token: Access
    ) throws(Violation) {
        if case .roster? = query.chatQuery?.subject, case .failed? = answer { return }
        let readable = readableRooms(as: query.chatQuery?.requester.user, token)
        let isCorrect =
            switch answer {
            case .rooms(let listed, _)?: listed.map(\.creation.id) == readable
            case .inbox(let entries, _)?:
                entries.map(\.room.creation.id).sorted() == readable.sorted()
            case .failed(.unauthorized)?, .failed(.roomNotFound)?, .failed(.banned)?:
                !readable.contains { $0.description == query.key }
            default: readable.contains { $0.description == query.key }
            }
        try require(isCorrect, "\(token) gets \(answer as Any) for \(query.chatQuery as Any)")
    }

    private func readableRooms(as user: String?, _ token: Access) -> [UniqueID] {
        rooms.filter { id in
            host.node.state.room(id).map { PermissionModel.mayRead($0, as: user, token) } ?? false
        }
    }

    private func requireAccess(to id: UniqueID, as user: String?, _ token: Access) throws(Violation)
    {
        guard let room = host.node.state.room(id) else { return }
        try require(
            PermissionModel.mayRead(room, as: user, token),
            "\(token) reads the room \(room.name) as \(user ?? "itself")")
    }

    /// Drivers ask the node about requests that they answer themselves.
    mutating func checkLocalDecision() throws(Violation) {
        let query = drawQuery()
        let request = ClientRequest.service(query, request: nil)
        guard query.service != Images.number else { return }
        let token = prng.chance(1, in: 8) ? nil : drawToken(for: request)
        func expected(_ isAllowed: Bool) -> RequestError? {
            mode == .open ? nil : hasEnded(token) ? .unauthenticated : isAllowed ? nil : .forbidden
        }
        try host.adjustClock(by: 0)
        let mayInspect =
            token.map { PermissionModel.grants($0, .init("node", nil, isWrite: false)) } ?? false
        try require(
            host.node.refusal(of: query, by: token) == expected(allows(token, request))
                && host.node.refusal(of: Permission("node", nil, isWrite: false), by: token)
                    == expected(mayInspect),
            "\(query) or the status is misjudged for \(token as Any)")
    }

    // MARK: The operator

    /// Sends a request under a new name, so that the operator stays within the limits of a caller.
    mutating func submit(_ request: ClientRequest) throws(Violation) {
        let token = Access(
            issuer: "ops", user: "\(prng.next())", expires: WallTime(milliseconds: .max),
            write: ["*"].compactMap { Scope($0) })
        try host.step(.access(operatorConnection, token, lasts: false))
        try host.step(.request(operatorConnection, request))
    }

    /// Waits for the answer to the operator's request, and compares it with the revocations so far.
    mutating func finish(_ request: ClientRequest) throws(Violation) {
        try host.settle()
        let answer = host.takeMessages(for: operatorConnection).first
        if case .chat(.roomCreated(let room, _, _))? = answer { rooms.append(room.id) }
        guard case .service(let outer, _) = request, case .answered(let reply)? = answer else {
            return try require(request.isChat, "the operator's \(request) gets \(answer as Any)")
        }
        var message = outer
        var result = reply
        if let batch = outer.batch {
            guard case .done(let answers)? = reply.batchAnswer else { return }
            message = batch.commands[0]
            result = answers[0]
        }
        guard message.service == Revocations.number else { return }
        let name = TextKey(message.key)
        var expected = RevocationAnswer.done
        switch message.command(to: Revocations.self) {
        case .revoke?: revoked[name] = .max
        case .revokeIssued(let time)?: revoked[name] = max(revoked[name] ?? .min, time.milliseconds)
        case .allow?:
            if revoked[name] == nil { expected = .absent }
            revoked[name] = nil
        case nil:
            expected = .names(
                revoked.keys.map(\.text),
                issuedBefore: revoked.values.map { $0 == .max ? nil : WallTime(milliseconds: $0) })
        }
        try require(
            result.answer(of: Revocations.self) == expected,
            "\(message) gets \(result), not \(expected)")
    }

    mutating func createRoom() throws(Violation) {
        let name = prng.pick(Self.names)
        let request = ClientRequest.chat(
            prng.chance(1, in: 3)
                ? .createRoom(name: name, creator: "ann", description: "", users: ["ann"])
                : .createRoom(name: name, creator: "ann", description: ""))
        try submit(request)
        try finish(request)
    }

    private mutating func drawRevocation(of token: Access?) -> ServiceMessage {
        let issuer = token?.issuer ?? prng.pick(Self.issuers)
        let user = token?.user ?? prng.pick(Self.users) ?? "ann"
        let base =
            issuer.hasSuffix("/") && prng.chance(2, in: 3) ? String(issuer.dropLast()) : issuer
        let time = WallTime(milliseconds: Int64(prng.below(4)))
        return ServiceMessage(
            Revocations.self, prng.chance(1, in: 4) ? base : base + "/" + user,
            command: prng.pick([.revoke, .revokeIssued(before: time)]))
    }

    /// A command that changes what the client may do.
    mutating func drawRival(of client: Client) -> ClientRequest {
        let image = ServiceMessage.image(prng.pick(Self.imageIDs), .make(Self.image))
        return .service(
            prng.chance(1, in: 3) ? image : drawRevocation(of: client.token), request: nil)
    }

    mutating func operate() throws(Violation) {
        let waiting = clients.filter { $0.request != nil }
        var message = drawRevocation(of: prng.pick(waiting.map(\.token) + [nil]))
        switch prng.int(in: 0..<10) {
        case 0: message = ServiceMessage(Revocations.self, "", query: Nothing())
        case 1, 2:
            // The entry that revokes a waiter also grants it the lock.
            message = ServiceMessage(Batch([message, .lock("a", .release(fence: nil))]))
        case 3:
            // Snapshots keep revocations.
            let chunks = host.node.state.snapshotChunks()
            let restored = try? ReplicatedState(snapshotChunks: chunks)
            try require(
                restored?.services.state(of: Revocations.self)?.table.values
                    == host.node.state.services.state(of: Revocations.self)?.table.values,
                "a snapshot changes the revocations")
        case 4..<8:
            let name = prng.pick(revoked.keys.map(\.text) + [message.key])
            message = ServiceMessage(Revocations.self, name, command: .allow)
        default: break
        }
        try submit(.service(message, request: nil))
        try finish(.service(message, request: nil))
        while revoked.count > 2 {
            let allow = ServiceMessage(Revocations.self, revoked.keys[0].text, command: .allow)
            try submit(.service(allow, request: nil))
            try finish(.service(allow, request: nil))
        }
    }
}

extension ClientRequest {
    fileprivate var isChat: Bool { if case .chat = self { true } else { false } }
}
