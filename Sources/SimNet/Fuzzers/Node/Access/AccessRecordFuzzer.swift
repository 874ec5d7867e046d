/// Restarts the members of a cluster with other values of `ACCESS`, and without any.
///
/// A node with the setting obeys it. One without it is closed from the time that any member is,
/// until all are set to `open` or `watch`. That includes a node that was down meanwhile, the
/// requests that it gets before it has caught up, and the connections that it already has.
struct AccessRecordFuzzer {
    private struct Host {
        var setting: AccessMode?
        var disk = DurableState()
        var boots: UInt64 = 0
        /// Nil while it is down.
        var node: Node?
        /// The open connections, none of which has a token.
        var connections: [ConnectionID] = []
    }

    private var prng: Prng
    private var hosts = [Host(), Host(), Host()]
    private var now = Instant.zero
    private var events: ArraySlice<(host: Int, event: NodeEvent)> = []
    private var connectionCount: UInt32 = 0
    /// What the settings so far must have left in the record.
    private var isClosed = false

    private static let members = [NodeID(1), NodeID(2), NodeID(3)]

    static func run(_ prng: Prng) throws(Violation) {
        var fuzzer = AccessRecordFuzzer(prng: prng)
        for host in fuzzer.hosts.indices { try fuzzer.start(host, with: nil) }
        try fuzzer.settle()
        for _ in 0..<3 { try fuzzer.changeSettings() }
    }

    private init(prng: Prng) { self.prng = prng }

    /// Restarts one member while another is down, and then that one.
    private mutating func changeSettings() throws(Violation) {
        let late = prng.int(in: 0..<3)
        let other = (late + prng.int(in: 1..<3)) % 3
        stop(late)
        stop(other)
        for host in [other, late] {
            let wasOpen = hosts.indices.filter { hosts[$0].node != nil && !mustBeClosed($0) }
            try start(host, with: prng.pick([nil, nil, .closed, .open, .watch]))
            let early = write(at: host)
            try settle()
            try check(early, at: host)
            for host in wasOpen where mustBeClosed(host) {
                try require(hosts[host].connections.isEmpty, host, "keeps a connection")
            }
        }
        let names = hosts.indices.map { write(at: $0) }
        run(for: 200)
        for host in hosts.indices { try check(names[host], at: host) }
    }

    // MARK: The promise

    private func mustBeClosed(_ host: Int) -> Bool {
        hosts[host].setting.map { $0 == .closed } ?? isClosed
    }

    /// Creates a room without a token, and returns its name.
    private mutating func write(at host: Int) -> String {
        connectionCount += 1
        let connection = ConnectionID(slot: connectionCount, generation: 1)
        let name = "room \(connectionCount)"
        hosts[host].connections.append(connection)
        step(host, .connected(connection))
        step(
            host,
            .request(connection, .chat(.createRoom(name: name, creator: "ann", description: ""))))
        return name
    }

    private func check(_ room: String, at host: Int) throws(Violation) {
        guard let node = hosts[host].node else { return }
        let exists = node.state.rooms.table.contains { $0.value.name == room }
        let isOpen = node.configuration.access != .closed
        try require(!exists || !mustBeClosed(host), host, "serves a client without a token")
        try require(isOpen != mustBeClosed(host), host, "is \(node.configuration.access)")
    }

    private func require(_ holds: Bool, _ host: Int, _ fault: String) throws(Violation) {
        guard !holds else { return }
        let settings = hosts.map { $0.setting.map { "\($0)" } ?? "missing" }
        throw Violation(
            AccessChecker.name,
            "\(Self.members[host]) \(fault): ACCESS is \(settings), and the cluster is "
                + (isClosed ? "closed" : "not closed"))
    }

    // MARK: The cluster

    private mutating func start(_ host: Int, with setting: AccessMode?) throws(Violation) {
        hosts[host].setting = setting
        hosts[host].boots += 1
        var configuration = NodeConfiguration(
            id: Self.members[host], members: Self.members,
            incarnation: Incarnation(UInt64(host + 1)), boot: Boot(hosts[host].boots),
            seed: prng.next())
        configuration.access = setting ?? .open
        configuration.followsAccessRecord = setting == nil
        guard let node = try? Node(configuration, durable: hosts[host].disk, now: now) else {
            throw Violation("directory", "\(configuration.id) refuses its own directory")
        }
        hosts[host].node = node
        for peer in hosts.indices where peer != host && hosts[peer].node != nil {
            events += [(host, .peerUp(Self.members[peer])), (peer, .peerUp(Self.members[host]))]
        }
        isClosed =
            hosts.contains { $0.setting == .closed }
            || isClosed && hosts.contains { $0.setting == nil }
    }

    /// Sometimes the node has just taken a snapshot.
    private mutating func stop(_ host: Int) {
        guard let state = hosts[host].node.take()?.state else { return }
        hosts[host].connections = []
        if prng.chance(1, in: 2) {
            save(Snapshot(point: state.applied, chunks: state.snapshotChunks()), at: host)
        }
        for peer in hosts.indices { events.append((peer, .peerDown(Self.members[host]))) }
        deliver()
    }

    private mutating func save(_ snapshot: Snapshot, at host: Int) {
        hosts[host].disk.snapshot = snapshot
        hosts[host].disk.entries.removeAll { $0.index <= snapshot.point.index }
    }

    private mutating func save(_ write: LogWrite, at host: Int) {
        if let hardState = write.hardState { hosts[host].disk.hardState = hardState }
        if write.startAfter != nil { hosts[host].disk.entries = [] }
        guard let first = write.entries.first else { return }
        hosts[host].disk.entries.removeAll { $0.index >= first.index }
        hosts[host].disk.entries += write.entries
    }

    /// Runs until the nodes are ready, and have had the time to report their settings in turn.
    private mutating func settle() throws(Violation) {
        let end = now + .seconds(30)
        while hosts.contains(where: { $0.node?.isReady == false }) {
            guard now < end else { throw Violation("liveness", "the members do not become ready") }
            run(for: 100)
        }
        run(for: 1_000)
    }

    private mutating func run(for milliseconds: Int64) {
        let end = now + .milliseconds(milliseconds)
        while now < end {
            deliver()
            now = now + .milliseconds(20)
            for host in hosts.indices where hosts[host].node?.deadline ?? .distantFuture <= now {
                step(host, .tick)
            }
        }
        deliver()
    }

    private mutating func deliver() {
        while let (host, event) = events.popFirst() { step(host, event) }
    }

    private mutating func step(_ host: Int, _ event: NodeEvent) {
        var out = Outbox<NodeEffect>()
        hosts[host].node?.step(event, at: now, into: &out)
        for effect in out.effects {
            switch effect {
            case .send(let peer, let message):
                events.append((Int(peer.number) - 1, .peer(Self.members[host], message)))
            case .persist(let write, let token):
                save(write, at: host)
                events.append((host, .persisted(token)))
            case .saveSnapshot(let snapshot, let token):
                save(snapshot, at: host)
                events.append((host, .snapshotSaved(token)))
            case .close(let connection, _): hosts[host].connections.removeAll { $0 == connection }
            default: break
            }
        }
    }
}
