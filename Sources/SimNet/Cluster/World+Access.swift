// Access control: the tokens of clients.
extension World {
    /// Notifies a node of a new connection and of the client's token.
    mutating func announceConnection(_ connection: ConnectionID, _ host: Int) {
        step(host, .connected(connection))
        let client = Int(connection.slot)
        guard options.load.tokens, client < clients.count else { return }
        // Half of the service connections behave like HTTP connections, which outlive their tokens.
        var lasts = true
        if case .service = clients[client] { lasts = clientLinks[client].prng.chance(1, in: 2) }
        let access = drawAccess(client, host)
        // A node that was paused may learn of a connection that its client replaced long ago.
        if clientLinks[client].epoch == connection.generation {
            clientLinks[client].hasTokenPerRequest = !lasts
            if clients[client].isChat { clientLinks[client].token = access }
        }
        deliver(host, .access(connection, access, lasts: lasts))
    }

    /// On connections that behave like HTTP connections, sends the token for the next request. A
    /// chat client sometimes replaces its token.
    mutating func presentToken(for request: ClientRequest, on connection: ConnectionID, _ host: Int)
    {
        let client = Int(connection.slot)
        guard clientLinks[client].epoch == connection.generation else { return }
        if clientLinks[client].hasTokenPerRequest {
            deliver(host, .access(connection, drawAccess(for: request, client, host), lasts: false))
        } else if let access = drawNextToken(client, oneIn: 16) {
            deliver(host, .access(connection, access, lasts: true))
        }
    }

    /// True while the client may do more than its workload asks for, and lose its connection for it.
    func mayDeviate(_ client: Int) -> Bool { phase == .chaos && client >= options.load.scripted }

    /// Sometimes draws a token to replace that of an open connection. It is a renewal, or has more
    /// rights, fewer rights or another user.
    mutating func drawNextToken(_ client: Int, oneIn count: UInt64) -> Access? {
        guard let old = clientLinks[client].token, mayDeviate(client),
            clientLinks[client].prng.chance(1, in: count)
        else { return nil }
        var user = old.user
        var write = old.write
        switch clientLinks[client].prng.below(8) {
        case 0: user = "somebody else"
        case 1: _ = write.popLast()
        case 2: write += [Scope("moderate*:backend")].compactMap { $0 }
        case 3: write += [Scope("*")].compactMap { $0 }
        default: break
        }
        let expires = drawExpiry(within: 40_000, client, clientLinks[client].host)
        let access = Access(issuer: old.issuer, user: user, expires: expires, write: write)
        clientLinks[client].token = access
        return access
    }

    /// Often a time so near that the token expires while it is in use.
    private mutating func drawExpiry(within milliseconds: Int, _ client: Int, _ host: Int)
        -> WallTime
    {
        var lifetime: Int64 = 3_600_000
        if phase == .chaos, clientLinks[client].prng.chance(1, in: 3) {
            let remaining = clientLinks[client].prng.int(in: milliseconds / 40..<milliseconds)
            lifetime = Int64(remaining) / options.load.pace - Access.leeway.milliseconds
        }
        let now = environment.hosts[host].clock.wall(at: now)
        return WallTime(milliseconds: now.milliseconds + lifetime)
    }

    /// Draws a token that allows everything that the client does.
    mutating func drawAccess(_ client: Int, _ host: Int) -> Access {
        let length = clientLinks[client].prng.int(in: 0..<3)
        // A guest needs the permission for all rooms.
        let rooms = remoteClusters == nil ? String(options.load.rooms.prefix(length)) : ""
        let scopes: [String] =
            switch clients[client] {
            case .service, .raw: ["*"]
            case _ where clientLinks[client].prng.chance(1, in: 3): ["*"]
            case .images: ["image*:", "moderate*:"]
            case .chat where clientLinks[client].prng.chance(1, in: 6):
                ["room*:\(rooms)", "room*:last words", "moderate*:backend"]
            case .chat: ["room*:\(rooms)", "room*:last words"]
            }
        return Access(
            issuer: "web", user: clients[client].user,
            expires: drawExpiry(within: 40_000, client, host),
            write: scopes.compactMap { Scope($0) })
    }

    /// Draws a token that allows little more than this request, or sometimes a little less.
    mutating func drawAccess(for request: ClientRequest, _ client: Int, _ host: Int) -> Access {
        let user = clients[client].user
        if case .service(let message, _) = request, message.chatQuery?.subject.readsInbox == true {
            return drawInboxAccess(client, host)
        }
        // What a backend sees and may do in rooms depends on all of its token.
        guard case .service(let sender) = clients[client], !sender.usesChat else {
            return drawAccess(client, host)
        }
        let needs = lend(&nodes[host]) {
            PermissionModel.needs(of: request, by: "web/" + (user ?? ""), $0)
        }
        // What a caller may do with an image depends on who owns it by the time the node decides.
        guard let needs, !needs.hasAlternatives else { return drawAccess(client, host) }
        // Over HTTP, a client cannot tell `forbidden` from `unauthorized`.
        let hasGap =
            phase == .chaos && clients[client].toleratesForbidden && !clients[client].speaksHTTP
            && request != .openSession && clientLinks[client].prng.chance(1, in: 12)
        return TokenScopes(for: needs, hasGap: hasGap, &clientLinks[client].prng)
            .token(user: user, expires: drawExpiry(within: 3_000, client, host))
    }

    /// Draws a token that may act as any user, and covers some rooms by prefixes that may overlap.
    private mutating func drawInboxAccess(_ client: Int, _ host: Int) -> Access {
        let own = clients[client].user ?? ""
        let scopes = ["room*:", "room*:r", "room*:\(own)", "moderate:\(own) 0", "moderate*:\(own)"]
            .filter { _ in clientLinks[client].prng.chance(1, in: 3) }
        return Access(
            issuer: "web", user: clients[client].user,
            expires: drawExpiry(within: 3_000, client, host),
            write: (scopes + ["user*:"]).compactMap { Scope($0) })
    }

    /// Sometimes repeats a client's request with another token, on a copy of the node.
    mutating func probeAccess(_ request: ClientRequest, of client: Int, _ host: Int) {
        guard options.load.tokens, environment.hosts[host].status == .up,
            clientLinks[client].prng.chance(1, in: 12),
            nodes[host].base.configuration.access == .closed
        else { return }
        let clock = environment.hosts[host].clock
        let reading = max(clock.monotonic(at: now), environment.hosts[host].lastNow)
        var prng = clientLinks[client].prng.split()
        do throws(Violation) {
            try AccessChecker.probe(
                request, nodes[host], at: reading, wall: clock.wall(at: now), &prng)
        } catch {
            fail(error)
        }
    }
}

extension ChatQuery.Subject {
    fileprivate var readsInbox: Bool {
        switch self {
        case .inbox, .badge: true
        default: false
        }
    }
}
