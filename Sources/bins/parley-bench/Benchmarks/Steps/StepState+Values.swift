import Protocols

/// Other benchmarks. Each state is built at its usual size, given here, and at ten times that. Each row
/// runs on a copy of its state. In an `.ask` row, `$0` is the request's position in a batch or bulk.
extension StepState {
    /// The cache, registers and images.
    static var values: [StepState] { keyedValues + images }

    private static var keyedValues: [StepState] {
        [
            StepState("cache-keys", 50_000) { node, size in
                node.fill(size) { put("k\($0)") }
                let large = denseJSON(bytes: min(2 * size, Cache.maxValueBytes))
                node.ask(put("large", large))
                return [
                    .ask("put") { put("k\($0 * 997 % size)") },
                    .ask("put a large value") { put("k\($0)", large) },
                    .ask("remove") { .cache("k\($0 * 997 % size)", .remove(ifVersion: nil)) },
                    .ask("increment") {
                        .cache("k\($0 * 997 % size)", .increment(by: 1, life: nil))
                    },
                    .ask("fill") { .cache("new\($0)", .fill([49], missVersion: 0, life: nil)) },
                    .ask("get") { _ in .cached("large") },
                    .ask("load") { _ in ServiceMessage(Cache.self, "large", query: .load) },
                    .ask("invalidate") { _ in ServiceMessage(Cache.self, "k0", query: .invalidation)
                    },
                    .ask("list") { _ in ServiceMessage(Cache.self, "", query: .list(KeyListing()))
                    },
                    .expiry,
                ]
            },
            StepState("cache-watchers", 1_000) { node, size in
                let known = node.node.base.state.fingerprint(of: .cached("k"))
                for number in 0..<size {
                    let client = node.connect(as: "u\(number)")
                    node.send(
                        .watch(.cached("k"), known: known, wait: TimedNode.life), from: client)
                }
                let large = denseJSON(bytes: min(5 * size, Cache.maxValueBytes))
                return [.ask("put") { _ in put("k", large) }, .expiry]
            },
            StepState("registers", 10_000) { node, size in
                node.fill(size) { register("k\($0)", .set(value: [49])) }
                let value = denseJSON(bytes: min(size, 16_000))
                return [
                    .ask("set") { register("k\($0 * 997 % size)", .set(value: [49, 49])) },
                    .ask("compare and set") {
                        register(
                            "k\($0 * 997 % size)", .compareAndSet(expectedVersion: 1, value: value))
                    },
                    .ask("remove") { register("k\($0 * 997 % size)", .remove(ifVersion: nil)) },
                    .ask("get") { ServiceMessage(Registers.self, "k\($0)", query: .value) },
                    .ask("list") { _ in registers("k") },
                ]
            },
            // Half of the clients watch one prefix, and each of the others has its own.
            StepState("prefix-watchers", 1_000) { node, size in
                node.fill(100) { register("shared/\($0)", .set(value: [49])) }
                for number in 0..<size {
                    let query = registers(
                        number % 2 == 0 ? "shared/" : "own/\(number)/", isWatched: true)
                    let known = node.node.base.state.fingerprint(of: query)
                    let client = node.connect(as: "u\(number)")
                    node.send(.watch(query, known: known, wait: TimedNode.life), from: client)
                }
                return [
                    .ask("wake many") { register("shared/\($0)", .set(value: [50])) },
                    .ask("wake one") { register("own/\(2 * $0 + 1)/k", .set(value: [50])) },
                    .ask("wake none") { register("own/\(2 * $0)/k", .set(value: [50])) },
                ]
            },
        ]
    }

    private static var images: [StepState] {
        [
            StepState("image-uploads", 10_000) { node, size in
                node.fill(size) { .image("i\($0)", .make(image(length: 1))) }
                return [
                    .ask("make") { .image("new\($0)", .make(image(length: 1))) },
                    .ask("make within") {
                        .image("new\($0)", .makeWithin(image(length: 1), quota: 1 << 40))
                    },
                    .ask("begin") { .image("new\($0)", .begin(image(length: 1))) },
                    .ask("remove") { .image("i\($0)", .remove) },
                    .ask("list") { _ in .images(.list, "") },
                    .ask("uploads") { _ in .images(.uploads, "") },
                    .submit(
                        "make for", .image("u", .makeFor(image(length: 1), quota: nil, owner: "u"))),
                    .submit("appoint", .image("i0", .appoint(NodeID(1)))),
                    .expiry,
                ]
            },
            StepState("image-pieces", 100_000, pieces),
            StepState("image-attachments", 10_000, attachments),
        ]
    }

    /// Idempotency keys, sessions, revocations and members.
    static var cluster: [StepState] {
        [
            // At ten times the size, only the reserve is left.
            StepState("idempotency-keys", 9_000) { node, size in
                func keyed(_ key: String) -> ServiceMessage {
                    ServiceMessage(Batch([put("k")], key: key))
                }
                for number in 0..<size { node.ask(keyed("parley-slot/\(number)/1")) }
                return [
                    .ask("new key") { keyed("new\($0)") },
                    .ask("next in a slot") { keyed("parley-slot/\($0)/2") },
                    .expiry,
                ]
            },
            StepState("sessions", 1_000) { node, size in
                for _ in 0..<size { node.send(.openSession) }
                return [StepRow(name: "open") { $0.send(.openSession) }, .expiry]
            },
            StepState("revocations", 9_900) { node, size in
                func change(_ caller: String, _ command: RevocationCommand) -> ServiceMessage {
                    ServiceMessage(Revocations.self, caller, command: command)
                }
                node.fill(size) { change("web/r\($0)", .revoke) }
                for _ in 0..<size / 10 { _ = node.connect(as: "u0") }
                return [
                    .ask("revoke") { change("web/u\($0)", .revoke) },
                    .ask("revoke issued") {
                        change("web/u\($0)", .revokeIssued(before: TimedNode.start))
                    },
                    .ask("allow") { change("web/r\($0)", .allow) },
                    .ask("list") { _ in ServiceMessage(Revocations.self, "", query: Nothing()) },
                ]
            },
            StepState("members", 99) { node, size in
                func change(_ number: Int, _ command: MemberCommand) -> ServiceMessage {
                    ServiceMessage(Members.self, "\(NodeID(UInt32(number + 2)))", command: command)
                }
                let announcement = MemberCommand.announce(Incarnation(2), address: "")
                node.fill(min(size, 990)) { change($0, announcement) }
                return [
                    .submit("announce", change(size, announcement)),
                    // This node lists no other member, so it would refuse the request.
                    .submit("add", change(0, .add(replacing: nil))),
                    .ask("remove") { change($0, .remove) },
                    .ask("remove accepting loss") { change($0, .removeAcceptingLoss) },
                    .submit("record disk", change(0, .recordDisk(nil))),
                    .submit("record access", change(0, .recordAccess(nil))),
                    .event("record a clock") { node in
                        node.withBase {
                            _ = $0.submit(.recordClock(origin: TimedNode.start, term: $0.raft.term))
                        }
                    },
                    .ask("lead") { change($0, .lead) },
                    .ask("list") { _ in ServiceMessage(Members.self, "", query: Nothing()) },
                ]
            },
        ]
    }

    /// One user has attached all images to one room.
    private static func attachments(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        let creation = RoomCommand(.create(description: "", users: ["ann", "ben"]), by: "ann")
        guard case .room(let info)? = node.ask(.room("r", creation))?.roomAnswer else {
            preconditionFailure("the room must be created")
        }
        let room = info.creation.id.description
        var new = image(length: 0)
        new.metadata = NewImage.roomKey + " " + Base64.encode(Array(room.utf8))
        for start in stride(from: 0, to: size, by: 10) {
            let commands = (start..<start + 10).map { ServiceMessage.image("i\($0)", .make(new)) }
            node.ask(ServiceMessage(Batch(commands)))
        }
        let user = node.connect(as: "ben", scope: "own-image*:")
        var long = new
        long.metadata += String(repeating: ",a", count: min(size, 2_000))
        return [
            StepRow(name: "attach") { $0.ask(.image("new", .make(long)), from: user) },
            StepRow(name: "state") { $0.ask(.images(.state, "i0"), from: user) },
            .ask("list of an owner") { _ in .images(of: "web/ann", from: "") },
            .ask("uploads of an owner") { _ in
                .images(of: "web/ann", onlyUnfinished: true, from: "")
            },
            .ask("list of a room") { _ in .images(in: UniqueID(room) ?? .minimum, from: "") },
            .ask("uploads of a room") { _ in
                .images(in: UniqueID(room) ?? .minimum, onlyUnfinished: true, from: "")
            },
            StepRow(name: "delete the room", freesState: true) {
                $0.ask(.room(room, RoomCommand(.deleteRoom, by: "ann")))
            },
        ]
    }

    /// One upload that has arrived byte by byte.
    private static func pieces(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        node.ask(.image("i", .make(image(length: 1 << 30))))
        node.submit(.image("i", .appoint(NodeID(1))))
        guard case .taken(let lease)? = node.submit(.image("i", .take))?.answer(of: Images.self)
        else {
            preconditionFailure("the upload must be leased")
        }
        let count = min(size, Images.maxPiecesPerEntry)
        func add(_ number: Int) -> ServiceMessage {
            let piece = ImagePiece(length: 1, hash: Array(repeating: 0, count: 32))
            let added = AddedPieces(
                start: UInt64(number * count), pieces: Array(repeating: piece, count: count),
                holders: [NodeID(1)], lease: lease.number, epoch: lease.epoch)
            return .image("i", .add(added))
        }
        for number in 0..<size / count { node.submit(add(number)) }
        return [
            .submit("take", .image("i", .take)),
            .submit("reserve", .image("i", .reserve(through: 1 << 30, quota: 1 << 40))),
            .submit("add", add(size / count)),
            .submit("hold", .image("i", .hold(NodeID(1), through: 1))),
            .submit("lose", .image("i", .lose(NodeID(1), from: 1))),
            .ask("state") { _ in .images(.state, "i") },
            .ask("remove", frees: true) { _ in .image("i", .remove) },
        ]
    }

    private static func put(_ key: String, _ value: [UInt8] = [49]) -> ServiceMessage {
        .cache(key, .put(value, ifVersion: nil, life: TimedNode.life))
    }

    private static func register(_ key: String, _ command: RegisterOperation) -> ServiceMessage {
        ServiceMessage(Registers.self, key, command: command)
    }

    private static func registers(_ prefix: String, isWatched: Bool = false) -> ServiceMessage {
        ServiceMessage(Registers.self, prefix, query: .list(KeyListing(isWatched: isWatched)))
    }

    private static func image(length: UInt64) -> NewImage {
        NewImage(length: length, name: "cat.png", metadata: "", at: TimedNode.start)
    }
}
