// Tries a run's requests with other tokens. It steps only a copy of the node.
extension AccessChecker {
    private static let connection = ConnectionID(slot: 1 << 20, generation: 1)

    /// Repeats a client's request with a token that barely allows it or barely does not, and checks
    /// that a refusal has no other effect. It uses a copy of the node, so the run is unaffected.
    package static func probe(
        _ request: ClientRequest, _ original: Node, at now: Instant, wall: WallTime,
        _ prng: inout Prng
    ) throws(Violation) {
        let user = prng.pick([nil, "uploader", "u"])
        let caller = "web" + (user.map { "/" + $0 } ?? "")
        let needs = PermissionModel.needs(of: request, by: caller, original)
        guard let needs else { return }
        let lifetime: Int64 = prng.pick([0, 0, 0, 0, 0, -60_000, -60_001])
        let token = TokenScopes(for: needs, hasGap: prng.chance(2, in: 3), &prng)
            .token(user: user, expires: WallTime(milliseconds: wall.milliseconds + lifetime))
        var copy = SingleNode(continuing: original, at: now)
        try copy.step(.wallClock(wall))
        try copy.step(.connected(connection))
        if !prng.chance(1, in: 10) { try copy.step(.access(connection, token, lasts: false)) }
        if case .service(let message, _) = request { try probeBulk(of: message, copy, &prng) }
        let pending = copy.node.pendingCount
        try copy.step(.request(connection, request))
        guard copy.node.state.applied == original.state.applied else { return }
        let answer = copy.takeMessages(for: connection).first
        let error = answer?.reportedError
        let needsPosition = if case .positionRequired? = answer { true } else { false }
        let isRefused = error == .forbidden || error == .unauthenticated || needsPosition
        try require(
            !isRefused || copy.node.pendingCount <= pending,
            "\(original.configuration.id) refuses \(request), but works on it")
        // The step has checked each operation of a bulk.
        if case .answered(let results)? = answer, results.service == Bulk.service { return }
        // One operation that the token allows is enough for that.
        if needsPosition, case .service(let sent, _) = request, sent.bulk != nil { return }
        try require(
            needs.areMet(by: token) || answer == nil || error != nil,
            "\(original.configuration.id) answers \(request) for \(token)")
    }

    /// If a node must catch up before it judges a request, it must do so in a bulk too. Some
    /// operations name a room that the node does not know, as if it had just been created.
    private static func probeBulk(
        of message: ServiceMessage, _ node: SingleNode, _ prng: inout Prng
    ) throws(Violation) {
        guard var operation = message.operations.first, Bulk.accepts(operation) else { return }
        if operation.service == Chat.number, UniqueID(operation.key) != nil, prng.chance(1, in: 2) {
            operation.key = "00000000-0000-4000-8000-000000000001"
        }
        func answer(to message: ServiceMessage) throws(Violation) -> ServerMessage? {
            var copy = node
            try copy.step(.request(connection, .service(message, request: nil)))
            return copy.takeMessages(for: connection).first
        }
        guard
            case .answered(let packed)? = try answer(
                to: ServiceMessage(Bulk([.message(operation)]))),
            case .results(let results)? = packed.bulkAnswer,
            let error = results.items.first?.error, [.forbidden, .roomNotFound].contains(error)
        else { return }
        let alone = try answer(to: operation)
        try require(
            alone != nil,
            "\(node.node.configuration.id) refuses \(operation) with \(error) only in a bulk")
    }
}
