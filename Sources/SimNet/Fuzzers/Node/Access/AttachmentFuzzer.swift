/// Lets users with narrow tokens use the images of rooms on a closed `SingleNode`, while a moderator
/// changes and deletes these rooms.
///
/// A request is served if and only if `PermissionModel` allows it. That also holds for a node that
/// is behind, which is simulated by restarting a copy from an earlier snapshot. The lists of the
/// owners have exactly the images that were created and whose room was not deleted.
struct AttachmentFuzzer {
    private var prng: Prng
    private var host: SingleNode
    private let moderator: ConnectionID
    /// The state before the moderator's last change.
    private var earlier: ReplicatedState
    /// The last one exists; the others may be deleted.
    private var rooms: [UniqueID] = []
    /// Ascending by ID.
    private var images: [(id: String, room: UniqueID?, owner: String)] = []
    private var requestCount = 1_000

    private static let users = ["ann", "ben"]
    private static let scopes = ["image*:", "image-by-id*:", "room*:", "moderate*:", "user*:"]

    static func run(steps: Int, _ prng: Prng) throws(Violation) {
        var fuzzer = try AttachmentFuzzer(prng)
        for _ in 0..<steps {
            let isChanged = fuzzer.prng.chance(1, in: 4)
            if isChanged { try fuzzer.changeRoom() }
            try fuzzer.sendRequest(isBehind: isChanged && fuzzer.prng.chance(1, in: 2))
        }
        try fuzzer.checkLists()
    }

    private init(_ seeded: Prng) throws(Violation) {
        prng = seeded
        var configuration = NodeConfiguration(
            id: NodeID(1), members: [NodeID(1)], incarnation: Incarnation(1), boot: Boot(1),
            seed: prng.next())
        configuration.access = .closed
        configuration.state.imagesPerPage = 2
        configuration.state.expiriesPerEntry = 2
        host = try SingleNode(configuration, DurableState())
        moderator = try host.connect(user: "op")
        earlier = host.node.state
        try createRoom()
    }

    // MARK: The moderator

    private mutating func ask(_ message: ServiceMessage) throws(Violation) -> ServiceMessage {
        let reply = try host.ask(.service(message, request: nil), on: moderator)
        guard case .answered(let answer)? = reply else {
            throw Violation("images", "a moderator's \(message) gets \(reply as Any)")
        }
        return answer
    }

    private mutating func createRoom() throws(Violation) {
        let users = prng.chance(1, in: 2) ? Self.users : nil
        let command = RoomCommand(.create(description: "", users: users), by: "op")
        guard case .room(let room)? = try ask(.room("r", command)).roomAnswer else {
            throw Violation("images", "a moderator cannot create a room")
        }
        rooms.append(room.creation.id)
    }

    private mutating func changeRoom() throws(Violation) {
        let room = rooms[rooms.count - 1]
        let user = prng.pick(Self.users)
        let action: RoomCommand.Action = prng.pick([
            .addUser(user), .removeUser(user), .removeUser(user), .setClosed(false),
            .setRole(user, prng.pick(UserRole.allCases)), .setClosed(true), .deleteRoom,
            .restrict(user, .banned), .restrict(user, prng.pick([nil, .muted])),
        ])
        earlier = host.node.state
        _ = try ask(.room(room.description, RoomCommand(action, by: nil)))
        guard action == .deleteRoom else { return }
        images.removeAll { $0.room == room }
        try checkLists()
        try createRoom()
    }

    private mutating func checkLists() throws(Violation) {
        var listed: [String] = []
        for user in Self.users {
            var start: String? = ""
            while let id = start {
                let answer = try ask(.images(of: "web/" + user, from: id))
                guard case .list(let page, let next)? = answer.answer(of: Images.self) else {
                    break
                }
                listed += page.map { "\($0.id) \($0.room as Any) web/\(user)" }
                start = next
            }
        }
        let expected = images.map { "\($0.id) \($0.room as Any) \($0.owner)" }
        guard listed.sorted() != expected || host.node.state.images.count != images.count else {
            return
        }
        throw Violation(
            "images",
            "a node has \(host.node.state.images.count) images and lists \(listed), not \(expected)"
        )
    }

    // MARK: Users

    private mutating func drawToken() -> Access {
        var write = prng.chance(3, in: 4) ? ["own-image*:"] : []
        var read = [String]()
        for scope in Self.scopes
        where prng.chance(["room*:", "user*:"].contains(scope) ? 4 : 1, in: 6) {
            if prng.chance(2, in: 3) { write.append(scope) } else { read.append(scope) }
        }
        return Access(
            issuer: "web", user: prng.pick(Self.users), expires: WallTime(milliseconds: .max),
            write: write.compactMap { Scope($0) }, read: read.compactMap { Scope($0) },
            maxUploadSize: prng.chance(1, in: 4) ? prng.below(2) : nil)
    }

    private mutating func drawRequest() -> ClientRequest {
        requestCount += 1
        let id = prng.pick(images.suffix(4).map(\.id) + ["unknown"])
        switch prng.int(in: 0..<10) {
        case 0..<3: return .service(.images(.state, id), request: nil)
        case 3: return .service(.image(id, .remove), request: nil)
        case 9: return .service(.images(in: prng.pick(rooms), from: ""), request: nil)
        case 4, 5: return .images(.append(id: id, at: 0, hasChecksum: false))
        default:
            let room = prng.chance(1, in: 5) ? prng.pick(rooms) : rooms[rooms.count - 1]
            var pairs = prng.chance(1, in: 6) ? [] : [(NewImage.roomKey, room.description)]
            if prng.chance(1, in: 2) { pairs.append((NewImage.userKey, prng.pick(Self.users))) }
            let metadata = pairs.map { $0.0 + " " + Base64.encode(Array($0.1.utf8)) }
            // An empty image is complete at once.
            let new = NewImage(
                length: prng.below(2), name: "", metadata: metadata.joined(separator: ","),
                at: WallTime(milliseconds: 0))
            return .service(.image("i\(requestCount)", .make(new)), request: nil)
        }
    }

    private func allows(_ request: ClientRequest, _ token: Access) -> Bool {
        let node = host.node
        var needs = PermissionModel.needs(of: request, by: token.caller, node)
        // This is checked later than the other rights, when the upload lease is granted.
        if case .images(.append(let id, _, _, _, _)) = request,
            let room = node.state.images[id]?.room
        {
            let user = node.state.images[id]?.namedUser.flatMap {
                $0 != token.user && PermissionModel.grants(token, .init("user", $0)) ? $0 : nil
            }
            needs?.alternatives.append(
                PermissionModel.rights(in: room, roles: [.editor, .poster], as: user, node))
        }
        return needs?.areMet(by: token) ?? false
    }

    private mutating func sendRequest(isBehind: Bool) throws(Violation) {
        let token = drawToken()
        let request = drawRequest()
        let isAllowed = allows(request, token)
        var target = isBehind ? try restarted() : host
        let connection = try target.connect()
        try target.step(.access(connection, token, lasts: false))
        var reply = try target.ask(request, on: connection)
        for _ in 0..<100 where reply == nil {
            try target.run(for: 100)
            reply = target.takeMessages(for: connection).first
        }
        let error = reply?.reportedError
        if isBehind, error == .unavailable { return }
        var expected: [RequestError?] = isAllowed ? [nil] : [.forbidden, .roomNotFound]
        if case .service(let sent, _) = request,
            sent.command(to: Images.self)?.newImage?.length ?? 0 > token.maxUploadSize ?? .max
        {
            expected = expected.filter { $0 != nil } + [Limit.uploadSize.info.error]
        }
        try AccessChecker.require(
            reply != nil && expected.contains(error),
            "\(request) of \(token) gets \(reply as Any)\(isBehind ? " at a node that is behind" : "")"
        )
        guard !isBehind else { return }
        host = target
        try host.step(.disconnected(connection))
        guard case .answered(let answer)? = reply else { return }
        if answer.answer(of: Images.self) == .removed { images.removeAll { $0.id == answer.key } }
        if case .list(let page, let next)? = answer.answer(of: Images.self),
            case .service(let sent, _) = request,
            let room = (try? ImageLookup(decoding: sent.body))?.room
        {
            let attached = images.filter { $0.room == room }.map(\.id)
            try AccessChecker.require(
                page.map(\.id) + (next.map { [$0] } ?? []) == Array(attached.prefix(3)),
                "\(request) lists \(page), not \(attached)")
        }
        guard answer.answer(of: Images.self) == .made, case .service(let sent, _) = request else {
            return
        }
        let new = sent.command(to: Images.self)?.newImage
        images.append((answer.key, new?.room, new?.user.map { "web/" + $0 } ?? token.caller))
        guard let room = new?.room, host.node.state.room(room)?.isClosed != false else { return }
        throw Violation("images", "\(request) succeeds, but its room is closed or deleted")
    }

    /// A copy of the node that has the moderator's last change only in its log.
    private func restarted() throws(Violation) -> SingleNode {
        var configuration = host.node.configuration
        configuration.boot = Boot(2)
        var durable = DurableState(
            hardState: HardState(term: host.node.raft.term),
            snapshot: Snapshot(point: earlier.applied, chunks: earlier.snapshotChunks()))
        var index = earlier.applied.index.next
        while let entry = host.node.raft.log.entry(at: index) {
            durable.entries.append(entry)
            index = index.next
        }
        guard let node = try? Node(configuration, durable: durable, now: host.now) else {
            throw Violation("directory", "a node refuses a snapshot with images of rooms")
        }
        return SingleNode(continuing: node, at: host.now)
    }
}
