/// Lets a few clients with narrow, short-lived and revoked tokens use a `SingleNode`.
///
/// The node's `AccessChecker` judges each decision. This adds what needs a predictable node: a
/// refused request changes nothing, an allowed one is served within the caller's limits, and a wait
/// ends in the millisecond after its token and leaves nothing behind.
package struct AccessFuzzer {
    struct Client {
        let connection: ConnectionID
        let lasts: Bool
        var token: Access?
        /// Its waiting request.
        var request: ClientRequest?
    }

    var prng: Prng
    var host: SingleNode
    let mode: AccessMode
    let operatorConnection: ConnectionID
    var clients: [Client] = []
    var rooms: [UniqueID] = []
    /// For each revoked name, the issue time up to which it is revoked.
    var revoked = SortedMap<TextKey, Int64>()
    /// The owners in lock requests whose clients were never told of a grant.
    private var abandonedOwners: [String] = []
    /// For each caller, the milliseconds of rate limit that it has left, and since when.
    private var credits = SortedMap<TextKey, (milliseconds: Int64, at: Instant)>()
    /// The small corrections of the wall clock, for which timers are not moved.
    private var skew: Int64 = 0
    private var limits = NodeLimits()

    static let issuers = ["web", "web", "https://id.example/"]
    static let users = [nil, "ann", "ann", "\u{E9}", "e\u{301}"]

    /// Runs this fuzzer, and then the others that concern tokens.
    package static func run(steps: Int, _ prng: inout Prng) throws(Violation) {
        var fuzzer = try AccessFuzzer(prng.split())
        for _ in 0..<3 { try fuzzer.createRoom() }
        for _ in 0..<steps {
            try fuzzer.act()
            try fuzzer.host.settle()
            try fuzzer.checkWaits()
        }
        try PoolFuzzer.run(prng.split())
        try AttachmentFuzzer.run(steps: steps / 4, prng.split())
        try WorkFuzzer.run(prng.split())
        try CreatorFuzzer.run(rooms: 6, prng.split())
        try AccessRecordFuzzer.run(prng.split())
    }

    init(_ seeded: Prng) throws(Violation) {
        var prng = seeded
        var limits = NodeLimits()
        limits.callerRate = prng.pick([0, 0, 1, 2])
        limits.callerConnections = prng.pick([0, 0, 1, 2])
        mode = prng.chance(1, in: 8) ? prng.pick([.watch, .watch, .open]) : .closed
        var host = try SingleNode(mode, limits, seed: prng.next())
        operatorConnection = try host.connect()
        self.prng = prng
        self.host = host
        self.limits = limits
    }

    private mutating func act() throws(Violation) {
        let idle = clients.indices.filter { clients[$0].request == nil }
        switch prng.int(in: 0..<20) {
        case 0, 1: try passTime()
        case 2, 3: try operate()
        case 4 where !clients.isEmpty:
            let index = prng.int(in: 0..<clients.count)
            try host.step(.disconnected(clients[index].connection))
            abandon(clients.remove(at: index))
        case 5 where !idle.isEmpty: try renewToken(prng.pick(idle))
        case 6: try checkLocalDecision()
        case _ where idle.isEmpty || clients.count < 5 && prng.chance(1, in: 5):
            clients.append(Client(connection: try host.connect(), lasts: prng.chance(1, in: 3)))
            if clients[clients.count - 1].lasts { try present(nil, clients.count - 1) }
        default: try sendRequest(prng.pick(idle))
        }
    }

    // MARK: Tokens

    func hasEnded(_ token: Access?, grace: Int64 = 0) -> Bool {
        guard let token else { return true }
        let names = [token.issuer, token.issuer + "/" + (token.user ?? "?")]
        // An operator writes a single slash after an issuer that ends in one.
        let shortened = token.issuer.hasSuffix("/") ? names.map(withoutLastSlash) : []
        return host.wall > token.expires.milliseconds + 60_000 + grace
            || (names + shortened).contains {
                revoked[TextKey($0)] ?? .min >= token.issued?.milliseconds ?? .min + 1
            }
    }

    private func withoutLastSlash(_ name: String) -> String {
        var bytes = Array(name.utf8)
        if let index = bytes.lastIndex(of: UInt8(ascii: "/")) { bytes.remove(at: index) }
        return String(decoding: bytes, as: UTF8.self)
    }

    private mutating func drawExpiry() -> WallTime {
        let remaining: Int64 = prng.pick([-1, 0, 1, 30, 300, 300, 900_000, 900_000, 900_000])
        return WallTime(milliseconds: host.wall + remaining - 60_000)
    }

    mutating func drawToken(for request: ClientRequest) -> Access {
        let issuer = prng.pick(Self.issuers)
        let user = prng.pick(Self.users)
        let caller = issuer + (user.map { "/" + $0 } ?? "")
        let needs = PermissionModel.needs(of: request, by: caller, host.node)
        let issued = prng.chance(1, in: 3) ? nil : WallTime(milliseconds: Int64(prng.below(4)))
        return TokenScopes(for: needs ?? .init(), hasGap: prng.chance(1, in: 3), &prng)
            .token(
                issuer: issuer, user: user, issued: issued, expires: drawExpiry(),
                forbidsSending: prng.chance(1, in: 5), forbidsCreating: prng.chance(1, in: 5))
    }

    private mutating func present(_ token: Access?, _ index: Int) throws(Violation) {
        clients[index].token = token
        try host.step(.access(clients[index].connection, token, lasts: clients[index].lasts))
        // Recordings store tokens.
        try require(
            token.flatMap { try? Access(decoding: $0.encoded()) } == token,
            "\(token as Any) changes when it is encoded")
    }

    /// Presents the same token with more rights, with fewer, or for another user.
    private mutating func renewToken(_ index: Int) throws(Violation) {
        guard let old = clients[index].token, !prng.chance(1, in: 8) else {
            return try present(nil, index)
        }
        let other = drawToken(for: drawRequest(as: old.user))
        let (write, read): ([Scope], [Scope]) = prng.pick([
            (old.write, old.read), (old.write + other.write, other.read + old.read),
            (old.write + old.read, []), ([], old.write + old.read), (old.write, []),
            (other.write, other.read),
        ])
        try present(
            Access(
                issuer: old.issuer, user: prng.chance(1, in: 5) ? other.user : old.user,
                issued: other.issued, expires: other.expires, write: write, read: read,
                forbidsSending: other.forbidsSending, forbidsCreating: other.forbidsCreating), index
        )
    }

    private mutating func passTime() throws(Violation) {
        guard prng.chance(3, in: 4) else {
            let shift: Int64 = prng.pick([-5_000, -200, 200, 1_001, 100_000, 1_000_000])
            if shift == 200 { skew += shift }
            return try host.adjustClock(by: shift)
        }
        let ends = clients.compactMap { $0.token.map { PermissionModel.lastValid($0) - host.wall } }
        let next = ends.filter { (0..<1_000).contains($0) }.min() ?? 0
        let isLong = prng.chance(1, in: 24)
        try host.run(for: isLong ? 10_000 : prng.pick([next, next + 1, next + 1, 500, 1_100]))
    }

    // MARK: Requests

    private mutating func sendRequest(_ index: Int) throws(Violation) {
        let request = drawRequest(as: clients[index].token?.user ?? prng.pick(Self.users))
        if clients[index].token == nil || !clients[index].lasts, !prng.chance(1, in: 6) {
            try present(drawToken(for: request), index)
        }
        let client = clients[index]
        guard !host.closed.contains(client.connection), isChargedPredictably(request, client.token)
        else { return }
        // A revocation, or another caller's image, is on its way into the log.
        let rival = limits.callerRate == 0 && prng.chance(1, in: 6) ? drawRival(of: client) : nil
        try send(request, from: index, after: rival)
    }

    mutating func send(_ request: ClientRequest, from index: Int, after rival: ClientRequest?)
        throws(Violation)
    {
        let client = clients[index]
        if let rival { try submit(rival) }
        let isValid = !hasEnded(client.token)
        let isAllowed = allows(client.token, request)
        let isRefused = mode == .closed && !(isValid && isAllowed)
        let isLimited = !isRefused && exceedsLimits(client.token, request)
        let last = host.node.raft.log.lastIndex
        _ = host.takeMessages(for: client.connection)
        try host.step(.request(client.connection, request))
        if let rival { try finish(rival) } else { try host.settle() }
        if rival != nil, !isRefused, host.closed.contains(client.connection) {
            // The revocation has suppressed the answer, but an admitted request may create a room.
            for (id, _) in host.node.state.rooms.table where !rooms.contains(id) {
                rooms.append(id)
            }
        }
        guard !host.closed.contains(client.connection), request != .images(.discard) else { return }
        let answer = host.takeMessages(for: client.connection).first
        let error = answer?.reportedError
        var subject: String { "\(request) of \(client.token as Any) gets \(answer as Any)" }
        if isRefused || isLimited {
            var errors: [RequestError?] =
                isLimited
                ? [.rateLimited]
                : isValid ? [.forbidden, .roomNotFound, .userRevoked] : [.unauthenticated]
            // A request that names an unknown image or room is validated before its permissions are
            // known. A batch may be invalid, and so may a command for which nobody acts.
            if isValid, case .service(let message, _) = request,
                message.batch != nil || message.lacksUser && client.token?.user == nil
            {
                errors.append(.invalidRequest)
            }
            try require(errors.contains(error) || rival != nil && error != nil, subject)
            return try require(
                rival != nil || host.node.raft.log.lastIndex == last,
                "\(subject), but is in the log")
        }
        let refusals: [RequestError?] = [
            .forbidden, .unauthenticated, .userRevoked, .rateLimited, .overloaded,
        ]
        try require(
            rival != nil || !refusals.contains(error) && (answer != nil || request.maxWait > .zero),
            subject)
        if answer == nil, request.maxWait > .zero { clients[index].request = request }
        if let answer { try checkAnswer(answer, to: request, of: client) }
    }

    func allows(_ token: Access?, _ request: ClientRequest) -> Bool {
        guard let token else { return false }
        return PermissionModel.needs(of: request, by: PermissionModel.caller(of: token), host.node)
            .map { $0.refusal(of: token, host.node.state.revocations) == nil } ?? false
    }

    /// A request about an unknown room may be found invalid while the node defers it, before it counts
    /// toward the caller's limits. That can happen to a batch, and if nobody is the acting user.
    private func isChargedPredictably(_ request: ClientRequest, _ token: Access?) -> Bool {
        guard limits.callerRate > 0 || limits.callerConnections > 0, let token else { return true }
        let needs = PermissionModel.needs(
            of: request, by: PermissionModel.caller(of: token), host.node)
        guard needs?.isUncertain == true, needs?.areMet(by: token) == true else { return true }
        if case .service(let message, _) = request, message.batch != nil { return false }
        return token.user != nil
    }

    /// A caller may have `callerConnections` connections, and send two seconds' worth of
    /// `callerRate` at once.
    private mutating func exceedsLimits(_ token: Access?, _ request: ClientRequest) -> Bool {
        guard mode == .closed, let token, request != .images(.discard) else { return false }
        let caller = TextKey(PermissionModel.caller(of: token))
        let connections = clients.count { $0.token.map { TextKey($0.caller) } == caller }
        if limits.callerConnections > 0, connections > limits.callerConnections { return true }
        guard limits.callerRate > 0 else { return false }
        let cost = Int64(1_000 / limits.callerRate)
        let saved = credits[caller].map { $0.milliseconds + (host.now - $0.at).milliseconds }
        let credit = min(saved ?? 2_000, 2_000)
        if credit >= cost { credits[caller] = (credit - cost, host.now) }
        return credit < cost
    }

    // MARK: Waits

    private mutating func abandon(_ client: Client) {
        guard case .service(let message, _)? = client.request,
            case .acquire(let options)? = message.command(to: Locks.self)
        else { return }
        abandonedOwners.append(options.owner)
    }

    private mutating func checkWaits() throws(Violation) {
        for index in clients.indices.reversed() {
            let client = clients[index]
            let answers = host.takeMessages(for: client.connection).filter {
                if case .answered = $0 { true } else { $0.reportedError != nil }
            }
            let isAnswered = answers.contains { $0.reportedError == nil }
            if host.closed.contains(client.connection) {
                if !isAnswered { abandon(client) }
                clients.remove(at: index)
            } else if !answers.isEmpty {
                if !isAnswered { abandon(client) }
                clients[index].request = nil
            } else if let request = client.request, mode == .closed, !client.lasts {
                try require(
                    !hasEnded(client.token, grace: skew),
                    "\(request) still waits at \(host.wall) with \(client.token as Any)")
            }
        }
        host.closed = []
        host.notes = []
        let count = clients.count { $0.request != nil }
        try require(
            host.node.base.waitCount == count,
            "a node has \(host.node.base.waitCount) waits for the clients \(clients)")
        guard !abandonedOwners.isEmpty else { return }
        let lock = host.node.answer(.locks(.state, "a"), at: host.now)?.answer(of: Locks.self)
        if case .held(let view)? = lock {
            try require(
                !(view.holders.map(\.owner) + view.waiters).contains(
                    where: abandonedOwners.contains),
                "the waits of \(abandonedOwners) have ended, but the lock is \(view)")
        }
        abandonedOwners = []
    }

    func require(_ condition: Bool, _ message: @autoclosure () -> String) throws(Violation) {
        try AccessChecker.require(condition, "on a single \(mode) node, \(message())")
    }
}

extension ServiceMessage {
    fileprivate var lacksUser: Bool {
        roomCommand.map { $0.needsUser && $0.requester.user == nil } ?? false
    }
}
