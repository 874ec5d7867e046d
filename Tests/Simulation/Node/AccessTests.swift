import Protocols
import Testing

private let hour: Int64 = 3_600_000

private func token(
    _ user: String? = nil, write: [String] = [], read: [String] = [], life: Int64 = hour,
    issuer: String = "web"
) -> Access {
    Access(
        issuer: issuer, user: user, expires: WallTime(milliseconds: 1_000_000 + life),
        write: write.compactMap(Scope.init), read: read.compactMap(Scope.init))
}

private func lock(_ name: String) -> ClientRequest {
    let options = AcquireOptions(owner: "", isShared: false, lease: .seconds(9), wait: .zero)
    return .service(.lock(name, .acquire(options)), request: nil)
}

@Suite("What a token allows")
struct AccessTests {
    @Test(
        "a scope covers one name, a prefix, or everything",
        arguments: [
            ("lock:a", "a", true), ("lock:a", "ab", false), ("lock*:a", "ab", true),
            ("lock*:", "ab", true), ("lock*:b", "ab", false), ("*", "ab", true),
            ("queue*:", "ab", false), ("lock:", "ab", false), ("lock:ab:c", "ab:c", true),
        ])
    func scopes(_ entry: String, _ name: String, _ isAllowed: Bool) {
        let access = token(write: [entry])
        #expect(access.allows(Permission("lock", name, isWrite: true)) == isAllowed)
        #expect(access.allows(Permission("lock", name, isWrite: false)) == isAllowed)
        #expect(!token(read: [entry]).allows(Permission("lock", name, isWrite: true)))
        #expect(token(read: [entry]).allows(Permission("lock", name, isWrite: false)) == isAllowed)
    }

    @Test("listing needs access to all names of a kind, and a backup needs access to everything")
    func lists() {
        let list = Permission("lock", nil, isWrite: false)
        #expect(token(read: ["lock*:"]).allows(list))
        #expect(!token(read: ["lock*:a"]).allows(list))
        let everything = Permission(Permission.everything, nil, isWrite: false)
        #expect(token(read: ["*"]).allows(everything))
        #expect(!token(write: ["node*:", "lock*:"]).allows(everything))
    }

    @Test("a malformed scope grants nothing", arguments: ["lock", "", ":a", "**", "*:a"])
    func unreadable(_ entry: String) { #expect(Scope(entry) == nil) }

    @Test("a token acts as its own user, and as others only with a user scope")
    func users() {
        #expect(token("ann").allows(Permission(Permission.user, "ann", isWrite: true)))
        #expect(!token("ann").allows(Permission(Permission.user, "ben", isWrite: true)))
        #expect(
            token("ann", write: ["user:ben"]).allows(
                Permission(Permission.user, "ben", isWrite: true)))
        #expect(!token().allows(Permission(Permission.user, "ann", isWrite: true)))
    }

    @Test("a token round-trips through its encoding")
    func bytes() throws {
        let access = token("ann", write: ["room:tea", "image*:"], read: ["*"])
        #expect(try Access(decoding: access.encoded()) == access)
    }
}

/// A single-node cluster that requires tokens.
private struct ClosedNode {
    private var node: Node
    private var out = Outbox<NodeEffect>()
    private var now = Instant.zero
    private(set) var marks = MarkSet()
    let client = ConnectionID(slot: 1, generation: 1)

    init(_ mode: AccessMode = .closed, pendingBytes: Int = 1 << 20) throws {
        var configuration = NodeConfiguration(
            id: NodeID(1), members: [NodeID(1)], incarnation: Incarnation(1), boot: Boot(1),
            seed: 1)
        configuration.access = mode
        configuration.limits.pendingBytes = pendingBytes
        node = try Node(configuration, durable: DurableState(), now: now)
        _ = step(.wallClock(WallTime(milliseconds: 1_000_000)))
        for _ in 0..<40 { _ = advance(.milliseconds(100)) }
        #expect(node.isReady && node.state.clusterVersion == NodeConfiguration.newestVersion)
        _ = step(.wallClock(WallTime(milliseconds: 1_000_000)))
        _ = step(.connected(client))
    }

    /// Steps the node until it is idle, and returns the effects addressed to clients.
    mutating func step(_ event: NodeEvent) -> [NodeEffect] {
        var clientEffects: [NodeEffect] = []
        var events = [event]
        while !events.isEmpty {
            node.step(events.removeFirst(), at: now, into: &out)
            for effect in out.effects {
                switch effect {
                case .persist(_, let token): events.append(.persisted(token))
                case .saveSnapshot(_, let token): events.append(.snapshotSaved(token))
                case .reply, .deliver, .close: clientEffects.append(effect)
                default: break
                }
            }
            marks.formUnion(out.marks)
            out.removeAll()
            if events.isEmpty, let due = node.deadline, due <= now { events.append(.tick) }
        }
        return clientEffects
    }

    mutating func advance(_ time: Interval) -> [NodeEffect] {
        now = now + time
        return step(.tick)
    }

    mutating func send(_ request: ClientRequest, with access: Access?) -> [NodeEffect] {
        _ = step(.access(client, access, lasts: false))
        return step(.request(client, request))
    }

    mutating func error(_ request: ClientRequest, with access: Access?) -> RequestError? {
        guard case .reply(_, .serviceFailed(_, _, let error))? = send(request, with: access).first
        else { return nil }
        return error
    }

    func refusal(of message: ServiceMessage, _ access: Access) -> RequestError? {
        node.refusal(of: message, by: access)
    }
}

@Suite("A node that requires tokens")
struct ClosedNodeTests {
    @Test("a request that the token does not allow is refused")
    func requests() throws {
        var node = try ClosedNode()
        #expect(node.error(lock("ab"), with: nil) == .unauthenticated)
        #expect(node.error(lock("ab"), with: token(write: ["lock:a"])) == .forbidden)
        #expect(node.error(lock("ab"), with: token(read: ["*"])) == .forbidden)
        #expect(node.error(lock("ab"), with: token(write: ["lock*:a"])) == nil)
        #expect(node.error(lock("ab"), with: token(write: ["*"], life: -59_000)) == nil)
        #expect(
            node.error(lock("ab"), with: token(write: ["*"], life: -65_000)) == .unauthenticated)
    }

    @Test("all commands of a batch must be allowed")
    func batches() throws {
        var node = try ClosedNode()
        let batch = Batch(
            ["a", "b"].map { .cache($0, .put([0x31], ifVersion: nil, life: nil)) })
        let request = ClientRequest.service(ServiceMessage(batch), request: nil)
        #expect(node.error(request, with: token(write: ["cache:a"])) == .forbidden)
        #expect(node.error(request, with: token(write: ["cache:a", "cache:b"])) == nil)
    }

    @Test("a list's start key is not authorized as a resource name")
    func lists() throws {
        let node = try ClosedNode()
        let list = ServiceMessage.locks(.list, "a")
        #expect(node.refusal(of: list, token(write: ["lock*:a"])) == .forbidden)
        #expect(node.refusal(of: list, token(read: ["lock*:"])) == nil)
    }

    @Test("a caller cannot act as another user")
    func users() throws {
        var node = try ClosedNode()
        let create = ClientRequest.chat(.createRoom(name: "tea", creator: "ben", description: ""))
        #expect(
            node.send(create, with: token("ann", write: ["room*:"]))
                == [.reply(node.client, .chat(.createFailed(.forbidden)))])
        #expect(node.marks.contains(.accessRefused))
    }

    @Test("access to an unknown room is checked again once the node is up to date")
    func unknownRooms() throws {
        var node = try ClosedNode()
        let join = ClientRequest.chat(
            .joinRoom(room: UniqueID(high: 1, low: 2), user: "ann", since: nil))
        #expect(
            node.send(join, with: token("ann", write: ["room:tea"]))
                == [
                    .reply(
                        node.client,
                        .chat(.joinFailed(room: UniqueID(high: 1, low: 2), .roomNotFound)))
                ])
        #expect(node.marks.contains(.accessJudgedAgain))
    }

    @Test("revoked tokens are refused, and their connections are closed")
    func revocations() throws {
        var node = try ClosedNode()
        let operatorAccess = token(write: ["node*:"])
        let ann = token("ann", write: ["*"])
        let other = ConnectionID(slot: 2, generation: 1)
        _ = node.step(.connected(other))
        _ = node.step(.access(other, ann, lasts: true))
        let revoke = ClientRequest.service(
            ServiceMessage(Revocations.self, "web/ann", command: RevocationCommand.revoke),
            request: nil)
        #expect(node.error(revoke, with: token(write: ["lock*:"])) == .forbidden)
        #expect(node.send(revoke, with: operatorAccess).contains(.close(other, .revoked)))
        // A driver may have accepted the token before it learned of the revocation.
        let late = ConnectionID(slot: 3, generation: 1)
        _ = node.step(.connected(late))
        #expect(node.step(.access(late, ann, lasts: true)) == [.close(late, .revoked)])
        #expect(node.error(lock("a"), with: ann) == .unauthenticated)
        #expect(node.error(lock("a"), with: token("ben", write: ["*"])) == nil)
    }

    @Test("a persistent connection closes when its token expires, or if none arrives in time")
    func tokenExpiry() throws {
        var node = try ClosedNode()
        _ = node.step(.access(node.client, token("ann", life: 5_000), lasts: true))
        #expect(node.advance(.seconds(64)) == [])
        #expect(node.advance(.seconds(2)) == [.close(node.client, .expired)])
        #expect(node.marks.contains(.accessEnded))
        _ = node.step(.connected(node.client))
        _ = node.step(.access(node.client, nil, lasts: true))
        #expect(node.advance(.seconds(9)) == [])
        #expect(node.advance(.seconds(2)) == [.close(node.client, .noAccess)])
    }

    @Test("a newer token replaces the old one only if it allows at least as much")
    func renewal() throws {
        var node = try ClosedNode()
        _ = node.step(.access(node.client, token("ann", write: ["room*:"]), lasts: true))
        let newer = token("ann", write: ["room*:", "lock*:"], life: 2 * hour)
        #expect(node.step(.access(node.client, newer, lasts: true)) == [])
        #expect(
            node.step(.access(node.client, token("ann", write: ["room:tea"]), lasts: true))
                == [.close(node.client, .noAccess)])
    }

    @Test("a caller with most of the waiting requests does not lock others out")
    func fairShare() throws {
        var node = try ClosedNode(pendingBytes: 4_000)
        let (ann, ben) = (token("ann", write: ["*"]), token("ben", write: ["*"]))
        #expect(node.error(lock("a"), with: ben) == nil)
        let options = AcquireOptions(
            owner: "x", isShared: false, lease: .seconds(9), wait: .seconds(9))
        let wait = ClientRequest.service(.lock("a", .acquire(options)), request: nil)
        var refused = 0
        for slot in 2..<100 {
            let connection = ConnectionID(slot: UInt32(slot), generation: 1)
            _ = node.step(.connected(connection))
            _ = node.step(.access(connection, ann, lasts: false))
            refused += node.step(.request(connection, wait)).count
        }
        #expect(refused > 0 && refused < 98)
        #expect(node.error(wait, with: ann) == .overloaded)
        #expect(node.send(wait, with: ben) == [])
        #expect(node.error(lock("b"), with: ben) == nil)
    }

    @Test("a caller cannot use another caller's session")
    func otherCallers() throws {
        var node = try ClosedNode()
        let numbering = RequestNumbering(
            session: SessionID(9), sequence: 1, acknowledgedBelow: 1)
        let options = AcquireOptions(owner: "", isShared: false, lease: .seconds(9), wait: .zero)
        let numbered = ClientRequest.service(.lock("a", .acquire(options)), request: numbering)
        #expect(node.error(numbered, with: token(write: ["lock*:"])) == .forbidden)
    }

    @Test("the token of an HTTP request does not carry over to a following WebSocket")
    func upgrade() throws {
        var node = try ClosedNode()
        _ = node.step(.access(node.client, token("ann", write: ["*"]), lasts: false))
        #expect(node.step(.access(node.client, nil, lasts: true)) == [])
        #expect(node.step(.access(node.client, token("ben"), lasts: true)) == [])
    }

    @Test("canonically equivalent Unicode names are different users")
    func spellings() {
        let access = token("jos\u{E9}")
        #expect(access.allows(Permission(Permission.user, "jos\u{E9}", isWrite: true)))
        #expect(!access.allows(Permission(Permission.user, "jose\u{301}", isWrite: true)))
    }

    @Test("a node in watch mode refuses nothing")
    func watch() throws {
        var node = try ClosedNode(.watch)
        #expect(node.error(lock("a"), with: nil) == nil)
    }
}
