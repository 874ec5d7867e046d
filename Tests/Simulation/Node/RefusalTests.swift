import LiveCodecs
import LiveRoutes
import Protocols
import TestTiers
import Testing

@testable import ParleyNode
@testable import SimulationSupport

/// One closed node, and a caller who may do everything.
private struct Fixture {
    var net: NodeNet
    var client: ConnectionID

    init(access: AccessMode = .closed, _ configure: @escaping (inout NodeLimits) -> Void = { _ in })
    {
        net = NodeNet.ready(1) {
            $0.access = access
            configure(&$0.limits)
        }
        client = net.connectUser("ann", write: ["*"])
    }

    mutating func createRoom(_ name: String) -> UniqueID {
        guard
            case .chat(.roomCreated(let room, _, _))? = net.send(1, client, create(name), for: 5)
                .first
        else { preconditionFailure("no room") }
        return room.id
    }

    /// Sends requests until one is refused. With `atOnce`, no time passes and no write completes.
    func repeating(atOnce: Bool = false, _ request: (inout Fixture, Int) -> ClientRequest)
        -> Fixture
    {
        var fixture = self
        if atOnce { fixture.net.slowDisk = 1 }
        for number in 0..<2_000 where fixture.net.reachedLimits.isEmpty {
            let request = request(&fixture, number)
            _ = fixture.net.send(1, fixture.client, request, for: atOnce ? 0 : 5)
        }
        return fixture
    }

    func sendingJobs(of bytes: Int = 10, atOnce: Bool = false) -> Fixture {
        let job = NewMessage(Array("{\"a\":\"\(String(repeating: "a", count: bytes))\"}".utf8))
        return repeating(atOnce: atOnce) { _, _ in .service(.queue("q", .send(job)), request: nil) }
    }

    /// One result may exceed the headroom in memory, so there are two.
    func storingResult() -> Fixture {
        var (fixture, job) = (self, NewMessage(Array("{}".utf8)))
        job.options.keep = .seconds(60)
        let (send, receive) = (QueueCommand.send(job), QueueCommand.receive(ReceiveOptions()))
        for command in [send, receive, send, receive] {
            _ = fixture.net.result(of: .queue("q", command), client)
        }
        let result = [UInt8](repeating: 0x31, count: 60_000)
        return fixture.repeating { _, number in
            let id: UInt64 = number == 0 ? 1 : 3
            let receipt = QueueReceipt(message: id, delivery: id + 1)
            return .service(.queue("q", .complete(receipt, result: result)), request: nil)
        }
    }

    func subscribing() -> Fixture {
        var fixture = self
        let room = fixture.createRoom("public")
        let creation = RoomCommand(.create(description: "", users: ["ann"]), by: "ann")
        for number in 0..<Rooms.maxListedRooms {
            fixture.net.step(
                1, .request(client, .service(.room("\(number)", creation), request: nil)))
            if number % 100 == 99 { fixture.net.run(20) }
        }
        let command = RoomCommand(.subscribe("ann"), by: nil)
        return fixture.repeating { _, _ in .service(.room("\(room)", command), request: nil) }
    }

    func onDisk(free: Int, files: Int = 0) -> Fixture {
        var (fixture, usage) = (self, DiskUsage(capacity: 1 << 20, free: free))
        usage.files = files
        fixture.net.step(1, .diskUsage(usage))
        return fixture
    }
}

private func create(_ name: String) -> ClientRequest {
    .chat(.createRoom(name: name, creator: "ann", description: ""))
}

private func makeImage(_ id: String) -> ClientRequest {
    .service(
        .image(id, .make(NewImage(length: 9, name: "a", metadata: "", at: wall(0)))), request: nil)
}

@Suite("Refusals name their limit")
struct RefusalTests {
    /// These need packs, several nodes or the driver, so Tests/Integration/Python reaches them on
    /// real nodes.
    private static let live: [Limit] = [.bulkSize, .rewrites, .damagedData, .backups, .lastCopy]

    /// The limits that a service reports in its answer, with their requests and statuses.
    private static let answered: [(Limit, ServiceMessage, [UInt8], UInt16)] = [
        (.queueLength, .queue("q", .send(NewMessage([]))), QueueAnswer.full(1).encoded(), 429),
        (.jobWaits, .queue("q", .awaitJob(1, wait: .zero)), QueueAnswer.tooMany.encoded(), 429),
        (.jobLoading, .queue("q", .receive(ReceiveOptions())), QueueAnswer.unread.encoded(), 503),
        (.schedules, schedule, QueueAnswer.tooMany.encoded(), 429),
        (.scheduleRate, schedule, QueueAnswer.tooFrequent(callerLimit: nil).encoded(), 429),
        (.callerScheduleRate, schedule, QueueAnswer.tooFrequent(callerLimit: 1).encoded(), 429),
        (.sources, source, QueueAnswer.tooMany.encoded(), 429),
        (.idempotencyKeys, ServiceMessage(Batch([source])), BatchAnswer.tooManyKeys.encoded(), 429),
        (.revocations, revocation, Revocations.Answer.full.encoded(), 507),
    ]
    private static let schedule = ServiceMessage.queue(
        "q", .schedule("s", ScheduleDefinition([], .every(.seconds(60)))))
    private static let source = ServiceMessage.queue(
        "q", .putSource("s", SourceDefinition(rooms: "")))
    private static let revocation = ServiceMessage(Revocations.self, "web", command: .revoke)

    @Test("a service's refusal is named and counted, and has no code", arguments: answered)
    func answer(limit: Limit, request: ServiceMessage, answer: [UInt8], status: UInt16) throws {
        var counted: [Limit] = []
        var context = ResponseContext(
            request: request, isLocalRead: false, leader: nil, live: [], index: 0)
        context.onRefusal = { counted.append($0) }
        let edge = try #require(serviceEdges.first { $0.service == request.service })
        let response = edge.response(request.answered(answer), in: context)
        let reader = JSONReader()
        try reader.parse(response.body)
        #expect(counted == [limit] && response.status.code == status)
        #expect(reader.string("limit") == limit.rawValue && reader.string("error_code") == nil)
    }

    @Test(
        "each limit is reached, with its error and a message of its own", .long,
        arguments: Limit.allCases.filter { !(live + answered.map(\.0)).contains($0) })
    func reached(limit: Limit) throws {
        let fixture = try #require(exceedCapacity(limit) ?? exceedService(limit))
        #expect(fixture.net.reachedLimits.first == limit)
        let errors = fixture.net.received(1, fixture.client).compactMap { item -> RequestError? in
            switch item {
            case .chat(let reply): ServerMessage.chat(reply).reportedError
            case .reply(let message): message.reportedError
            case .closed: nil
            }
        }
        #expect(errors.first == limit.info.error)
        let problem = HTTPProblem(limit: limit)
        #expect(Limit.allCases.filter { problem.detail.hasPrefix($0.info.cause + ";") } == [limit])
    }

    @Test("pending messages do not count against a caller's share of the rooms")
    func messagesAreNoRooms() {
        var fixture = Fixture { $0.roomLimit = 20 }
        let room = fixture.createRoom("first")
        let send = ChatRequest(sending: MessageDraft(content: "hi"), to: room, as: "ann")
        fixture.net.slowDisk = 1
        for request in Array(repeating: .chat(send), count: 30) + [create("second")] {
            _ = fixture.net.send(1, fixture.client, request, for: 0)
        }
        #expect(fixture.net.reachedLimits == [] && fixture.net[1].pendingCount == 31)
    }

    @Test("pending evictable values do not count against a caller's share of the state")
    func copiesTakeNoShare() {
        func put(_ key: String, bytes: Int, _ options: CacheOptions = []) -> ClientRequest {
            let value = [UInt8](repeating: 0x31, count: bytes)
            let command = CacheCommand.put(value, ifVersion: nil, life: nil, options: options)
            return .service(.cache(key, command), request: nil)
        }
        var fixture = Fixture { $0.stateBytes = 100_000 }
        for number in 0..<17 {
            _ = fixture.net.send(1, fixture.client, put("cart\(number)", bytes: 4_900), for: 5)
        }
        fixture.net.slowDisk = 1
        let pages = (0..<3).map { put("page\($0)", bytes: 2_000, .evictable) }
        for request in pages + [put("session", bytes: 10)] {
            _ = fixture.net.send(1, fixture.client, request, for: 0)
        }
        #expect(fixture.net.reachedLimits == [] && fixture.net[1].pendingCount == 4)
    }

    @Test("a service's own validation names the field and the rule")
    func faults() {
        var late = NewMessage(Array("{}".utf8))
        late.at = WallTime(milliseconds: 4_000_000_000_000)
        let rules: [(ServiceMessage, String)] = [
            (.queue("q", .send(late)), "at must be between 1970 and ten years"),
            (
                ServiceMessage(Batch([Self.source, .queue("q", .send(late))])),
                "Operation 1: at must"
            ),
            (.queue("q", .putSource("s", SourceDefinition(rooms: "\n"))), "rooms must have no"),
            (.queues(.list, String(repeating: "x", count: 256)), "after must have at most 255"),
            (.lock("l", .renew(fence: 1, lease: .milliseconds(1))), "ttl must be from"),
            (.cache("c", .put([], ifVersion: nil, life: nil)), "data must be JSON"),
            (ServiceMessage(Registers.self, "\n", command: .set(value: [])), "key must have no"),
            (
                .image("/", .make(NewImage(length: 1, name: "", metadata: "", at: wall(0)))),
                "id must"
            ),
        ]
        for (request, rule) in rules {
            #expect(request.fault(at: wall(0))?.hasPrefix(rule) == true)
        }
        #expect(Self.source.fault(at: wall(0)) == nil)
    }

    private func exceedCapacity(_ limit: Limit) -> Fixture? {
        switch limit {
        case .connectionRate: Fixture { $0.rateLimit = 1 }.sendingJobs()
        case .callerRate: Fixture { $0.callerRate = 1 }.sendingJobs()
        case .userRate:
            Fixture { $0.userRate = 1 }.repeating { _, number in
                .chat(.createRoom(name: "\(number)", creator: "ben", description: ""))
            }
        case .callerConnections:
            Fixture { $0.callerConnections = 2 }.repeating { fixture, _ in
                fixture.client = fixture.net.connectUser("ann", write: ["*"])
                return .openSession
            }
        case .callerWork:
            Fixture { $0.callerWork = 1 }.repeating { _, _ in
                .service(
                    ServiceMessage(Batch(Array(repeating: .queue("q", .purge), count: 64))),
                    request: nil)
            }
        case .pendingRequests:
            Fixture(access: .open) { $0.pendingRequests = 4 }.sendingJobs(atOnce: true)
        case .callerRequests: Fixture { $0.pendingRequests = 4 }.sendingJobs(atOnce: true)
        case .waitingRequests:
            Fixture(access: .open) { $0.pendingBytes = 1_000 }.repeating { _, _ in
                var options = ReceiveOptions()
                options.wait = .seconds(60)
                return .service(.queue("q", .receive(options)), request: nil)
            }
        case .state: Fixture(access: .open) { $0.stateBytes = 100_000 }.sendingJobs(of: 2_000)
        case .stateShare: Fixture { $0.stateBytes = 100_000 }.sendingJobs(of: 2_000)
        case .pendingGrowth:
            Fixture { $0.stateBytes = 100_000 }.sendingJobs(of: 2_000, atOnce: true)
        case .eviction:
            Fixture(access: .open) { $0.stateBytes = 100_000 }.repeating(atOnce: true) {
                _, number in
                let page = [UInt8](repeating: 0x31, count: 2_000)
                let put = CacheCommand.put(page, ifVersion: nil, life: nil, options: .evictable)
                return .service(.cache("\(number)", put), request: nil)
            }
        case .disk: Fixture().onDisk(free: 100_000).sendingJobs()
        case .diskHeadroom: Fixture(access: .open).onDisk(free: 1 << 20).sendingJobs(of: 500_000)
        case .jobMemory: Fixture { $0.stateBytes = 50_000 }.storingResult()
        case .jobDisk: Fixture().onDisk(free: 300_000).storingResult()
        case .compaction:
            Fixture().onDisk(free: 150_000, files: 800_000).sendingJobs(of: 9_000, atOnce: true)
        default: nil
        }
    }

    private func exceedService(_ limit: Limit) -> Fixture? {
        switch limit {
        case .connectionRequests:
            return Fixture().repeating(atOnce: true) { _, number in
                // A list waits for the leave before it.
                .chat(number == 0 ? .leaveRoom(room: roomID(1), user: "ann") : .listRooms)
            }
        case .rooms:
            return Fixture(access: .open) { $0.roomLimit = 20 }.repeating { create("r\($1)") }
        case .roomShare: return Fixture { $0.roomLimit = 20 }.repeating { create("r\($1)") }
        case .pendingRooms:
            return Fixture { $0.roomLimit = 20 }.repeating(atOnce: true) { create("r\($1)") }
        case .roomMembers:
            var fixture = Fixture(access: .open) { $0.memberLimit = 2 }
            let room = fixture.createRoom("r")
            return fixture.repeating { .chat(.joinRoom(room: room, user: "u\($1)", since: nil)) }
        case .watchedRooms:
            return Fixture().repeating {
                .chat(.watchRoom(room: $0.createRoom("r\($1)"), user: nil, DeliveryStart()))
            }
        case .listenedUsers:
            return Fixture(access: .open).repeating { .chat(.listen(user: "u\($1)")) }
        case .subscriptions: return Fixture(access: .open) { $0.roomLimit = 0 }.subscribing()
        case .signals:
            let data = Array("\"\(String(repeating: "a", count: 4_000))\"".utf8)
            return Fixture().repeating(atOnce: true) { _, _ in
                .chat(.signal(Signal(to: .user("ben"), from: nil, name: "n", data: data)))
            }
        case .uploads:
            return Fixture { $0.uploadsPerCaller = 2 }.repeating { fixture, number in
                fixture.client = fixture.net.connectUser("ann", write: ["*"])
                _ = fixture.net.send(1, fixture.client, makeImage("i\(number)"))
                return .images(.append(id: "i\(number)", at: 0, hasChecksum: false))
            }
        case .uploadSize:
            var fixture = Fixture()
            let access = Access(
                issuer: "web", user: "ann", expires: WallTime(milliseconds: .max),
                write: [Scope("*")].compactMap { $0 }, maxUploadSize: 8)
            fixture.net.step(1, .access(fixture.client, access, lasts: false))
            return fixture.repeating { makeImage("i\($1)") }
        case .imageQuota: return Fixture { $0.imageQuota = 8 }.repeating { makeImage("i\($1)") }
        default: return nil
        }
    }
}
