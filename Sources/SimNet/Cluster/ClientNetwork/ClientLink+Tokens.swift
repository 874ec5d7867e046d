// The tokens that a client presents, if the cluster requires them.
extension ClientLink {
    /// Draws the token of a new connection that carries values, and whether it lasts for all requests.
    mutating func drawFirstToken(
        of client: SimClient, _ connection: ConnectionID, rooms: String,
        _ conditions: ClientConditions
    ) -> (access: Access, lasts: Bool) {
        // Half of the service connections behave like HTTP connections, which outlive their tokens.
        var lasts = true
        if case .service = client { lasts = prng.chance(1, in: 2) }
        let access = drawAccess(for: client, rooms: rooms, conditions)
        // A node that was paused may learn of a connection that its client replaced long ago.
        if epoch == connection.generation {
            hasTokenPerRequest = !lasts
            if isChat { token = access }
        }
        return (access, lasts)
    }

    /// Draws a token that allows everything that the client does, in rooms with this prefix.
    mutating func drawAccess(
        for client: SimClient, rooms prefix: String, _ conditions: ClientConditions
    ) -> Access {
        let length = prng.int(in: 0..<3)
        let rooms = String(prefix.prefix(length))
        let scopes: [String] =
            switch client {
            case .service, .raw: ["*"]
            case _ where prng.chance(1, in: 3): ["*"]
            case .images: ["image*:", "moderate*:"]
            case .chat where prng.chance(1, in: 6):
                ["room*:\(rooms)", "room*:last words", "moderate*:backend"]
            case .chat: ["room*:\(rooms)", "room*:last words"]
            }
        return Access(
            issuer: "web", user: client.user,
            expires: drawExpiry(within: 40_000, conditions),
            write: scopes.compactMap { Scope($0) })
    }

    /// Draws a token that allows little more than a request with these needs, or sometimes a little less.
    mutating func drawAccess(
        for request: ClientRequest, needing needs: PermissionModel.Needs, of client: SimClient,
        _ conditions: ClientConditions
    ) -> Access {
        // Over HTTP, a client cannot tell `forbidden` from `unauthorized`.
        let hasGap =
            conditions.isChaos && client.toleratesForbidden && !client.speaksHTTP
            && request != .openSession && prng.chance(1, in: 12)
        return TokenScopes(for: needs, hasGap: hasGap, &prng)
            .token(user: client.user, expires: drawExpiry(within: 3_000, conditions))
    }

    /// Draws a token that may act as any user, and covers some rooms by prefixes that may overlap.
    mutating func drawInboxAccess(for user: String?, _ conditions: ClientConditions) -> Access {
        let own = user ?? ""
        let scopes = ["room*:", "room*:r", "room*:\(own)", "moderate:\(own) 0", "moderate*:\(own)"]
            .filter { _ in prng.chance(1, in: 3) }
        return Access(
            issuer: "web", user: user,
            expires: drawExpiry(within: 3_000, conditions),
            write: (scopes + ["user*:"]).compactMap { Scope($0) })
    }

    /// Sometimes draws a token to replace that of an open connection. It is a renewal, or has more
    /// rights, fewer rights or another user.
    mutating func drawNextToken(oneIn count: UInt64, _ conditions: ClientConditions) -> Access? {
        guard let old = token, conditions.mayDeviate,
            prng.chance(1, in: count)
        else { return nil }
        var user = old.user
        var write = old.write
        switch prng.below(8) {
        case 0: user = "somebody else"
        case 1: _ = write.popLast()
        case 2: write += [Scope("moderate*:backend")].compactMap { $0 }
        case 3: write += [Scope("*")].compactMap { $0 }
        default: break
        }
        let expires = drawExpiry(within: 40_000, conditions)
        let access = Access(issuer: old.issuer, user: user, expires: expires, write: write)
        token = access
        return access
    }

    /// Often a time so near that the token expires while it is in use.
    private mutating func drawExpiry(within milliseconds: Int, _ conditions: ClientConditions)
        -> WallTime
    {
        var lifetime: Int64 = 3_600_000
        if conditions.isChaos, prng.chance(1, in: 3) {
            let remaining = prng.int(in: milliseconds / 40..<milliseconds)
            lifetime = Int64(remaining) / conditions.pace - Access.leeway.milliseconds
        }
        return WallTime(milliseconds: conditions.wall.milliseconds + lifetime)
    }
}
