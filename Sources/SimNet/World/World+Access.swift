// Access control: clients with tokens, and unauthorized callers that the nodes must reject.
extension World {
    /// The checker name under which the world reports access violations.
    static let accessCheck = "access"

    /// Notifies a node of a new connection and of the client's token.
    mutating func announceConnection(_ connection: ConnectionID, _ host: Int) {
        step(host, .connected(connection))
        let client = Int(connection.slot)
        guard options.load.tokens, client < clients.count else { return }
        let access = drawAccess(client, host)
        // A node that was paused may learn of a connection that its client replaced long ago.
        if clientLinks[client].epoch == connection.generation {
            clientLinks[client].access = access
        }
        // Half of the service connections behave like HTTP connections, which outlive their tokens.
        var lasts = true
        if case .service = clients[client] { lasts = clientLinks[client].prng.chance(1, in: 2) }
        deliver(host, .access(connection, access, lasts: lasts))
    }

    /// Draws a token that allows everything that the client does, with a random lifetime and
    /// scopes.
    mutating func drawAccess(_ client: Int, _ host: Int) -> Access {
        let now = environment.hosts[host].clock.wall(at: now).milliseconds
        var lifetime: Int64 = 3_600_000
        if phase == .chaos, clientLinks[client].prng.chance(1, in: 3) {
            let remaining = clientLinks[client].prng.int(in: 1_000..<40_000)
            lifetime = Int64(remaining) - Access.leeway.milliseconds
        }
        let user = clients[client].user
        let kinds = ["lock", "queue", "cache", "register", "image", "node"]
        let rooms = String(options.load.rooms.prefix(clientLinks[client].prng.int(in: 0..<3)))
        let scopes =
            clientLinks[client].prng.chance(1, in: 3) || clients[client].usesSession
            ? ["*"] : kinds.map { "\($0)*:" } + ["room*:\(rooms)", "room*:last words"]
        return Access(
            issuer: "web", user: user, expires: WallTime(milliseconds: now + lifetime),
            write: scopes.compactMap { Scope($0) })
    }

    /// Checks that deliveries stop when the token expires. A node knows only the last wall-clock
    /// time that it read, so after a pause it may be late, and may have missed a clock jump.
    mutating func checkDelivery(_ message: ServerMessage, to client: Int, _ host: Int) {
        guard case .chat(.newMessage) = message, let access = clientLinks[client].access else {
            return
        }
        let wall = environment.hosts[host].clock.wall(at: now).milliseconds
        let read = hosts[host].lastWall.milliseconds
        let late = min(wall, read) - access.expires.milliseconds
        let maxLateness = Access.leeway + .seconds(10) + options.pause
        if late > maxLateness.milliseconds {
            fail(
                Self.accessCheck,
                "client \(client) gets messages \(late) ms after its token expired")
        }
    }

    // MARK: Unauthorized callers

    /// Sometimes repeats a client's request as an unauthorized caller. It uses a copy of the node,
    /// so that the run is unaffected.
    mutating func tryUnauthorized(_ request: ClientRequest, of client: Int, _ host: Int) {
        if case .images(let step) = request {
            // The other steps continue a transfer that was already authorized.
            guard case .append = step else { return }
        }
        guard options.load.tokens, environment.hosts[host].status == .up,
            clientLinks[client].prng.chance(1, in: 16)
        else { return }
        let wall = environment.hosts[host].clock.wall(at: now)
        let kind = clientLinks[client].prng.int(in: 0..<UnauthorizedCaller.allCases.count)
        let caller = UnauthorizedCaller.allCases[kind]
        let images = nodes[host].state.images
        guard let access = caller.access(for: request, images, at: wall) else { return }
        let reading = max(
            environment.hosts[host].clock.monotonic(at: now), environment.hosts[host].lastNow)
        let id = ConnectionID(slot: 1 << 20, generation: 1)
        var copy = nodes[host]
        // Nodes that continue from a recording keep their own access setting.
        guard copy.configuration.access == .closed else { return }
        var out = Outbox<NodeEffect>()
        copy.step(.wallClock(wall), at: reading, into: &out)
        copy.step(.connected(id), at: reading, into: &out)
        copy.step(.access(id, access.first, lasts: false), at: reading, into: &out)
        out.removeAll()
        let before = copy.pendingCount
        copy.step(.request(id, request), at: reading, into: &out)
        // A node that does not know the room asks its leader first.
        if out.marks.contains(.accessJudgedAgain) { return }
        let isAnswered = out.effects.contains { effect in
            switch effect {
            case .reply(id, .images(.failed)): false
            case .reply(id, let message): message.failure == nil
            default: false
            }
        }
        guard isAnswered || copy.pendingCount > before else { return }
        fail(
            Self.accessCheck,
            "\(hosts[host].id) accepts \(request) from an unauthorized caller: \(caller)")
    }
}

/// A caller whose token does not allow a client's request.
private enum UnauthorizedCaller: CaseIterable {
    /// It has no token.
    case noToken
    /// Its token has expired.
    case expired
    /// Its token is for other names.
    case otherScope
    /// Its token is read-only.
    case readOnly
    /// Its token allows only the first command of a batch.
    case firstCommandOnly
    /// Its token allows only its own images.
    case ownImagesOnly

    /// The caller's token as an array, which is empty if it has none; nil if this caller may make
    /// the request.
    func access(for request: ClientRequest, _ images: Images, at time: WallTime) -> [Access]? {
        func token(
            _ lifetime: Int64, write: [String] = [], read: [String] = []
        ) -> [Access] {
            [
                Access(
                    issuer: "web", expires: WallTime(milliseconds: time.milliseconds + lifetime),
                    write: write.compactMap { Scope($0) }, read: read.compactMap { Scope($0) })
            ]
        }
        switch self {
        case .noToken: return []
        case .ownImagesOnly:
            let id: String? =
                switch request {
                case .images(.append(let id, _, _)): id
                case .service(let message, _) where message.service == Images.number:
                    message.command(to: Images.self)?.newImage == nil ? message.key : nil
                default: nil
                }
            guard let id, images[id] != nil else { return nil }
            return token(60_000, write: ["\(Images.ownScope)*:"])
        case .expired: return token(-61_000, write: ["*"])
        case .otherScope:
            guard request.namesResource else { return nil }
            let kinds = ["room", "lock", "queue", "cache", "register", "image", "node", "user"]
            return token(60_000, write: kinds.map { "\($0)*:zz" })
        case .readOnly: return request.isMutating ? token(60_000, read: ["*"]) : nil
        case .firstCommandOnly:
            guard case .service(let message, _) = request, let batch = message.batch,
                let first = batch.commands.first,
                batch.commands.contains(where: {
                    $0.key != first.key || $0.service != first.service
                })
            else { return nil }
            return token(60_000, write: ["\(Services.scope(of: first.service)):\(first.key)"])
        }
    }
}

extension ClientRequest {
    /// True if the request names a resource, so that a token can be scoped to other names.
    fileprivate var namesResource: Bool {
        switch self {
        case .service, .watch, .images(.append): true
        case .chat(.listRooms), .chat(.discoverRooms), .chat(.findRooms), .openSession, .images:
            false
        case .chat: true
        }
    }

    fileprivate var isMutating: Bool {
        switch self {
        case .service(let message, _): !message.isQuery
        case .images(.append), .chat(.sendMessage), .chat(.createRoom), .chat(.deleteRoom): true
        default: false
        }
    }
}
