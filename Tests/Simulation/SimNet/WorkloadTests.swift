import Protocols
import SimNet
import TestTiers
import Testing

@testable import ParleyNodeBase
@testable import SimChat
@testable import SimRegisters
@testable import SimServices
@testable import SimulationSupport

/// A single correct server that stands in for every node. The network breaks connections and loses
/// requests and answers, and the server is sometimes unavailable.
private struct WorkloadHarness {
    enum Delivery {
        case opened(Int, epoch: Int, NodeID)
        case request(Int, epoch: Int, ClientRequest)
        case answer(Int, epoch: Int, ServerMessage)
        case broken(Int, epoch: Int)
        case drain(Int, epoch: Int)
    }

    struct Link {
        var epoch = 0
        var isUp = false
        var rooms: [UniqueID] = []
        var isPaused = false
        var buffered: [ServerMessage] = []
    }

    struct FakeRoom {
        var name: String
        var messages: [ChatMessage] = []
        var keys: [String: Int] = [:]
    }

    var prng: Prng
    var now = Instant.zero
    var clients: [SimClient]
    var deadlines: [Instant]
    var links: [Link]
    /// Every delivery takes the same time, so the queue stays sorted.
    var queue: [(at: Instant, Delivery)] = []
    var delivered = 0
    var chat = FanOutChecker()
    var registers = LinearizabilityChecker()
    var kinds: [String: Int] = [:]
    var isCalm = false
    /// A bug that a test can switch on: a retried message is appended again.
    var forgetsKeys = false

    var roomsByID: [UniqueID: FakeRoom] = [:]
    var roomOrder: [UniqueID] = []
    var services = Services.empty
    var commandCount: UInt64 = 0
    var outcomes: [String: ServerMessage] = [:]
    var nextSession: UInt64 = 1

    init(seed: UInt64) {
        prng = Prng(seed: seed)
        clients = Workload.draw(prng: &prng, nodes: [NodeID(1), NodeID(2), NodeID(3)])
        deadlines = clients.map { $0.deadline ?? .distantFuture }
        links = clients.map { _ in Link() }
    }

    /// Runs until `end`, or until all clients are satisfied after the faults.
    mutating func run(until end: Instant) throws {
        while now < end {
            if isCalm, clients.allSatisfy(\.isSatisfied) { return }
            let wake = deadlines.min()!
            if delivered < queue.count, queue[delivered].at <= wake {
                let next = queue[delivered]
                delivered += 1
                now = max(now, next.at)
                try perform(next.1)
            } else {
                guard wake < end else { return now = end }
                now = max(now, wake)
                try step(deadlines.firstIndex(of: wake)!, .wake)
            }
        }
    }

    mutating func quiesce() throws {
        isCalm = true
        for client in clients.indices { try step(client, .quiesce) }
    }

    private mutating func push(_ delivery: Delivery) {
        queue.append((now + .microseconds(500), delivery))
    }

    private mutating func step(_ client: Int, _ event: ClientEvent) throws {
        var out = Outbox<ClientEffect>()
        clients[client].step(event, at: now, into: &out)
        deadlines[client] = clients[client].deadline ?? .distantFuture
        for effect in out.effects {
            switch effect {
            case .connect(let node):
                #expect(!links[client].isUp, "one connection at a time")
                links[client] = Link(epoch: links[client].epoch + 1)
                push(
                    isCalm || !prng.chance(1, in: 6)
                        ? .opened(client, epoch: links[client].epoch, node)
                        : .broken(client, epoch: links[client].epoch))
            case .disconnect:
                links[client] = Link(epoch: links[client].epoch + 1)
            case .request(let request):
                #expect(links[client].isUp, "requests go on an open connection")
                push(.request(client, epoch: links[client].epoch, request))
            case .pauseReading(let pauses):
                links[client].isPaused = pauses
                if !pauses { push(.drain(client, epoch: links[client].epoch)) }
            case .record(let observation):
                // Describing the payload too would be slow.
                let kind = Mirror(reflecting: observation).children.first?.label
                kinds[kind ?? "\(observation)", default: 0] += 1
                try chat.observed(ClientID(client), observation, at: now)
                try registers.observed(ClientID(client), observation, at: now)
            }
        }
    }

    private mutating func perform(_ delivery: Delivery) throws {
        switch delivery {
        case .opened(let client, let epoch, let node):
            guard links[client].epoch == epoch else { return }
            links[client].isUp = true
            try step(client, .connected(node))
        case .broken(let client, let epoch):
            guard links[client].epoch == epoch else { return }
            links[client] = Link(epoch: epoch + 1)
            try step(client, .disconnected(code: nil))
        case .request(let client, let epoch, let request):
            guard links[client].epoch == epoch else { return }
            let roll = isCalm ? 100 : prng.int(in: 0..<100)
            if roll < 2 { return }
            if roll < 4 { return push(.broken(client, epoch: epoch)) }
            if roll < 8 { return push(.answer(client, epoch: epoch, refusal(of: request))) }
            let answer = serve(request, client)
            if roll < 10 { return push(.broken(client, epoch: epoch)) }
            push(.answer(client, epoch: epoch, answer))
            if case .chat(.joined(let reply)) = answer {
                for message in roomsByID[reply.room.id]!.messages
                where message.sequence >= reply.historyFrom {
                    push(
                        .answer(
                            client, epoch: epoch, .chat(.newMessage(room: reply.room.id, message))))
                }
            }
        case .answer(let client, let epoch, let message):
            guard links[client].epoch == epoch else { return }
            if links[client].isPaused || !links[client].buffered.isEmpty {
                links[client].buffered.append(message)
            } else {
                try step(client, .message(message))
            }
        case .drain(let client, let epoch):
            while links[client].epoch == epoch, !links[client].isPaused,
                !links[client].buffered.isEmpty
            {
                try step(client, .message(links[client].buffered.removeFirst()))
            }
        }
    }

    private func refusal(of request: ClientRequest) -> ServerMessage {
        switch request {
        case .chat(.createRoom): .chat(.createFailed(.unavailable))
        case .chat(.joinRoom(let room, _, _, _)): .chat(.joinFailed(room: room, .unavailable))
        case .chat(.leaveRoom(let room, _)): .chat(.leaveFailed(room: room, .unavailable))
        case .chat(.send(let message)):
            .chat(
                .messageFailed(
                    room: message.room, clientMessageID: message.draft.clientMessageID, .overloaded)
            )
        case .service(let message, _), .watch(let message, _, _):
            .serviceFailed(service: message.service, key: message.key, .unavailable)
        case .chat(.deleteRoom(let room, _)):
            .chat(.deletionFailed(room: room, transaction: nil, .unavailable, reason: nil))
        case .chat, .openSession: .failed(.unavailable)
        case .images: .images(.failed(.unavailable))
        }
    }

    // MARK: The server

    private func summary(_ id: UniqueID) -> RoomSummary {
        RoomSummary(
            id: id, name: roomsByID[id]!.name, description: "", memberCount: 1,
            admin: .node(NodeID(1)))
    }

    private mutating func serve(_ request: ClientRequest, _ client: Int) -> ServerMessage {
        switch request {
        case .chat(.discoverRooms): return .chat(.globalRoomsList(roomOrder.map(summary), Reach()))
        case .chat(.findRooms): return .chat(.roomsList(roomOrder.map(summary)))
        case .chat(.deleteRoom(let room, _)):
            return .chat(.deletionFailed(room: room, transaction: nil, .unauthorized, reason: nil))
        case .chat(.createRoom(let new)):
            let name = new.name
            guard !roomOrder.contains(where: { roomsByID[$0]!.name == name }) else {
                return .chat(.createFailed(.nameTaken))
            }
            let id = UniqueID(drawing: &prng)
            roomOrder.append(id)
            roomsByID[id] = FakeRoom(name: name)
            return .chat(
                .roomCreated(summary(id), createdAt: WallTime(milliseconds: 0), members: []))
        case .chat(.joinRoom(let room, let user, let start, _)):
            guard let fakeRoom = roomsByID[room] else {
                return .chat(.joinFailed(room: room, .roomNotFound))
            }
            if !links[client].rooms.contains(room) { links[client].rooms.append(room) }
            let next = UInt64(fakeRoom.messages.count) + 1
            let first = start.since.map { $0 + 1 } ?? 1
            return .chat(
                .joined(
                    JoinReply(
                        room: summary(room), members: [user],
                        historyFrom: max(first, next - min(start.limit ?? next - 1, next - 1)),
                        historyComplete: true)))
        case .chat(.leaveRoom(let room, let user)):
            guard links[client].rooms.contains(room) else {
                return .chat(.leaveFailed(room: room, .notMember))
            }
            links[client].rooms.removeAll { $0 == room }
            return .chat(.left(room: room, user: user))
        case .chat(.send(let message)):
            let draft = message.draft
            return send(message.room, message.user, draft.content, draft.clientMessageID!, client)
        case .chat: preconditionFailure("these clients use only the legacy chat requests")
        case .openSession:
            nextSession += 1
            return .sessionOpened(SessionID(nextSession))
        case .service(let message, let request): return serveRequest(message, request)
        case .watch(let message, _, _): return serveRequest(message, nil)
        case .images: preconditionFailure("these clients send no images")
        }
    }

    private mutating func send(
        _ room: UniqueID, _ user: String, _ content: String, _ name: String, _ client: Int
    ) -> ServerMessage {
        func failed(_ error: RequestError) -> ServerMessage {
            .chat(.messageFailed(room: room, clientMessageID: name, error))
        }
        guard (1...5_000).contains(content.utf8.count) else { return failed(.invalidContent) }
        guard roomsByID[room] != nil else { return failed(.roomNotFound) }
        guard links[client].rooms.contains(room) else { return failed(.notMember) }
        if let known = roomsByID[room]!.keys[name], !forgetsKeys {
            return sent(room, roomsByID[room]!.messages[known], name)
        }
        let sequence = UInt64(roomsByID[room]!.messages.count) + 1
        let message = ChatMessage(
            id: UniqueID(drawing: &prng), sequence: sequence, user: user, content: content,
            at: WallTime(milliseconds: 0))
        roomsByID[room]!.keys[name] = roomsByID[room]!.messages.count
        roomsByID[room]!.messages.append(message)
        for other in links.indices where links[other].rooms.contains(room) {
            push(.answer(other, epoch: links[other].epoch, .chat(.newMessage(room: room, message))))
        }
        return sent(room, message, name)
    }

    private func sent(_ room: UniqueID, _ message: ChatMessage, _ name: String) -> ServerMessage {
        .chat(
            .messageSent(
                room: room, id: message.id, sequence: message.sequence, at: message.at,
                clientMessageID: name))
    }

    private mutating func serve(_ bulk: Bulk, _ request: ServiceMessage) -> ServerMessage {
        let validity = RequestRules.validity(ofOperationsIn: bulk, isQuery: request.isQuery)
        let results = zip(request.operations, validity).map { operation, isValid -> Bulk.Item in
            guard isValid != false, case .answered(let answer) = serveRequest(operation, nil) else {
                return .refused(.invalidRequest)
            }
            return .message(answer)
        }
        return .answered(request.answered(BulkAnswer.results(Bulk(results)).encoded()))
    }

    private mutating func serveRequest(
        _ request: ServiceMessage, _ numbering: RequestNumbering?
    ) -> ServerMessage {
        guard RequestRules.isValid(request) != false else {
            return .serviceFailed(service: request.service, key: request.key, .invalidRequest)
        }
        if let bulk = request.bulk { return serve(bulk, request) }
        let name = numbering.map { "\($0.session.rawValue)/\($0.sequence)" }
        if let name, let known = outcomes[name] { return known }
        var body = services.answer(request, at: .zero)
        if !request.isQuery {
            commandCount += 1
            var entry = applied(commandCount, seconds: (now - .zero).milliseconds / 1_000)
            services.expire(&entry)
            if let batch = request.batch {
                body = services.apply(batch, &entry).encoded()
            } else {
                switch try? services.apply(EncodedCommand(request), &entry) {
                case .done(let answer, _)?: body = entry.effects.answers.bytes.copy(answer)
                case .waiting?:
                    // On this server, no command waits.
                    services.cancel(entry.ticket, of: request.service, request.key, &entry)
                    let query = ServiceMessage.locks(.state, request.key)
                    let state = services.answer(query, at: entry.stamp).map(query.answered)
                    if case .state(let view)? = state?.answer(of: Locks.self) {
                        body = LockAnswer.held(view).encoded()
                    }
                    if case .awaitJob(let id, _)? = request.command(to: Queues.self) {
                        body = services.answer(.queues(.job(id), request.key), at: entry.stamp)
                    } else if request.service == Queues.number {
                        body = QueueAnswer.empty.encoded()
                    }
                case nil: break
                }
            }
        }
        let answer: ServerMessage =
            body.map { .answered(services.finalized(request.answered($0), at: .zero)) }
            ?? .serviceFailed(service: request.service, key: request.key, .invalidRequest)
        if let name { outcomes[name] = answer }
        return answer
    }
}

@Suite("Simulated clients")
struct WorkloadTests {
    @Test("clients of a correct server see no violation and finish their work", .long)
    func honestServer() throws {
        var kinds: [String: Int] = [:]
        for seed in 0..<30 as Range<UInt64> {
            var harness = WorkloadHarness(seed: seed)
            try harness.run(until: .zero + .seconds(60))
            try harness.quiesce()
            try harness.run(until: harness.now + .seconds(40))
            for client in harness.clients {
                #expect(client.isSatisfied, "seed \(seed): \(client.statusDescription)")
                #expect(client.unexpectedAnswer == nil, "seed \(seed)")
                #expect(client.answerCount > 0)
            }
            try harness.registers.search()
            kinds.merge(harness.kinds, uniquingKeysWith: +)
        }
        for kind in [
            "invoked", "returned", "abandoned", "submitted", "acknowledged", "joined", "received",
            "detached",
        ] {
            #expect(kinds[kind, default: 0] > 100, "few observations of kind \(kind)")
        }
    }

    @Test("a server that appends retried messages twice is detected from what clients observe")
    func forgetfulServer() {
        var found = 0
        for seed in 0..<20 as Range<UInt64> {
            var harness = WorkloadHarness(seed: seed)
            harness.forgetsKeys = true
            do {
                try harness.run(until: .zero + .seconds(60))
            } catch {
                #expect((error as? Violation)?.checker == "chat")
                found += 1
            }
        }
        #expect(found > 15)
    }

    @Test("equal seeds give equal clients and equal conversations")
    func determinism() throws {
        var one = WorkloadHarness(seed: 11)
        var two = WorkloadHarness(seed: 11)
        #expect(one.clients == two.clients)
        try one.run(until: .zero + .seconds(20))
        try two.run(until: .zero + .seconds(20))
        #expect(one.clients == two.clients)
        #expect(one.kinds == two.kinds)
    }

    @Test("an answer that the protocol does not allow is reported as unexpected")
    func unexpectedAnswer() {
        var prng = Prng(seed: 3)
        var clients = Workload.draw(prng: &prng, nodes: [NodeID(1)])
        var out = Outbox<ClientEffect>()
        for client in clients.indices {
            clients[client].step(.wake, at: clients[client].deadline!, into: &out)
            clients[client].step(.connected(NodeID(1)), at: .zero + .seconds(2), into: &out)
            clients[client].step(
                .message(.registerWritten(key: "none", version: 1)), at: .zero + .seconds(2),
                into: &out)
            #expect(clients[client].unexpectedAnswer != nil)
        }
    }
}
