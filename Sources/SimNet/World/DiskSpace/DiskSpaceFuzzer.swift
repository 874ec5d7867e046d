/// Fills three disks of different sizes through all nodes at once, and checks what the disks and the
/// clients observe:
///
/// - No write lacks space, unless another program has filled that disk and the others go on.
/// - Growth is refused, but not before the data takes a fair part of the smallest disk.
/// - A full cluster restarts, has all acknowledged values, deletes them, and accepts writes again.
///
/// The values are in the cache, and thus in snapshots, or they are jobs in packs.
package struct DiskSpaceFuzzer {
    static let name = "disk-space"

    private var prng: Prng
    private var hosts: [SmallDiskHost] = []
    private var now = Instant.zero
    /// The host that may run out of space.
    private var sacrificed: Int?
    /// Background jobs advance in one of this many rounds.
    private let slowness: Int
    private let value: [UInt8]
    private let usesPacks: Bool
    /// The requests that read and delete each acknowledged value.
    private var stored: [(read: ServiceMessage, delete: ServiceMessage)] = []
    private var connections: UInt32 = 0
    private var replies: [(connection: ConnectionID, message: ServerMessage)] = []

    package static func run(_ seeded: Prng, usesPacks: Bool = false) throws(Violation) {
        var fuzzer = try DiskSpaceFuzzer(seeded, usesPacks: usesPacks)
        try fuzzer.run()
    }

    private init(_ seeded: Prng, usesPacks: Bool) throws(Violation) {
        var prng = seeded
        self.usesPacks = usesPacks
        slowness = prng.pick([1, 2, 6])
        let text = String(repeating: "a", count: prng.int(in: 2_000..<6_000) - 5)
        value = Array("{\"\":\"\(text)\"}".utf8)
        self.prng = prng.split()
        let ids = [NodeID(1), NodeID(2), NodeID(3)]
        for id in ids {
            let incarnation = Incarnation(UInt64(id.rawValue))
            var configuration = NodeConfiguration(
                id: id, members: ids, incarnation: incarnation, boot: Boot(1), seed: prng.next())
            // Buffers are as small as the disks, relative to real ones.
            configuration.limits.logTailBytes = 64 << 10
            configuration.limits.snapshotPartBytes = 8 << 10
            configuration.limits.snapshotLogBytes = prng.pick([32 << 10, 32 << 20])
            configuration.raft.inflightBytes = 32 << 10
            configuration.raft.appendBytes = 8 << 10
            configuration.raft.trailingBytes = 32 << 10
            if usesPacks {
                configuration.limits.blockCacheBytes = 16 << 10
                configuration.state.jobBlockBytes = 4 << 10
            }
            var disk = Disk()
            disk.capacity =
                prng.int(in: 400_000..<600_000) * (id == ids[0] ? prng.pick([1, 8]) : 1)
            for operation in DataDirectory.format(incarnation: incarnation, node: id) {
                disk.perform(operation)
            }
            hosts.append(try SmallDiskHost(configuration, disk, now: now))
        }
    }

    private mutating func run() throws(Violation) {
        try link()
        let smallest = hosts.map(\.disk.capacity).min() ?? 0
        try fill(upTo: smallest / 6)
        try require(stored.count * value.count >= smallest / 6, "only \(stored.count) values fit")
        if prng.chance(1, in: 2) { try overwrite(bytes: smallest) }
        if prng.chance(1, in: 3) { try continueWithoutOneDisk() }
        try fill(upTo: .max)
        if usesPacks, prng.chance(1, in: 2) { try healRottenPack() }
        if prng.chance(1, in: 2) { try fillAllDisks() }
        if prng.chance(1, in: 2) { try restart() }
        for (number, requests) in stored.enumerated() {
            let found = try retry(requests.read).flatMap(content)
            try require(found == value, "the acknowledged value \(number) cannot be read")
            let answer = try retry(requests.delete)
            try require(answer != nil, "value \(number) cannot be deleted")
        }
        // The margin of a much larger disk exceeds what the deletions have freed.
        if hosts[0].disk.capacity > 2 * smallest { hosts[0].setFilled(false) }
        let answer = try retry(put("again"))
        try require(answer != nil, "writes are refused after everything was deleted")
    }

    // MARK: Clients

    /// Adds values in bursts, until they have this size or a whole burst is refused for good.
    private mutating func fill(upTo bytes: Int) throws(Violation) {
        let deadline = now + .seconds(60)
        while stored.count * value.count < bytes {
            try require(now < deadline, "writes neither succeed nor find the cluster full")
            let count = min(prng.pick([3, 12, 90]), bytes / value.count - stored.count + 1)
            let burst = (0..<count).map { "k\(connections)-\($0)" }
            let results = try ask(burst.map(put))
            for case (let key, .answered(let answer)) in zip(burst, results) {
                if usesPacks, case .sent(let id, _)? = answer.answer(of: Queues.self) {
                    stored.append((.queues(.job(id), "q"), .queue("q", .cancelJob(id))))
                } else {
                    stored.append((.cached(key), .cache(key, .remove(ifVersion: nil))))
                }
            }
            let refused = results.count {
                if case .serviceFailed(_, _, .stateFull) = $0 { true } else { false }
            }
            if refused == count { return }
        }
    }

    /// Grows the log, but not the state.
    private mutating func overwrite(bytes: Int) throws(Violation) {
        var (written, deadline) = (0, now + .seconds(60))
        while written < bytes {
            try require(now < deadline, "overwriting stops after \(written) bytes")
            for case .answered in try ask(stored.map { overwrite($0.read.key) }) {
                (written, deadline) = (written + value.count, now + .seconds(60))
            }
        }
    }

    private func overwrite(_ key: String) -> ServiceMessage {
        .cache(key, .put(value, ifVersion: nil, life: nil))
    }

    private func put(_ key: String) -> ServiceMessage {
        usesPacks ? .queue("q", .send(NewMessage(value))) : overwrite(key)
    }

    private func content(of answer: ServiceMessage) -> [UInt8]? {
        if usesPacks, case .job(let job, _)? = answer.answer(of: Queues.self) { return job.body }
        if case .value(let found)? = answer.answer(of: Cache.self) { return found.bytes }
        return nil
    }

    /// Nil if the request fails for 30 seconds.
    private mutating func retry(_ request: ServiceMessage, at host: Int? = nil) throws(Violation)
        -> ServiceMessage?
    {
        let deadline = now + .seconds(30)
        while now < deadline {
            if case .answered(let answer) = try ask([request], at: host)[0] { return answer }
        }
        return nil
    }

    /// Sends the requests at once, each to a random node by default, and waits for the replies.
    private mutating func ask(_ requests: [ServiceMessage], at chosen: Int? = nil)
        throws(Violation) -> [ServerMessage]
    {
        for request in requests {
            connections += 1
            let connection = ConnectionID(slot: connections, generation: 1)
            let host = chosen ?? prng.pick(hosts.indices.filter { $0 != sacrificed })
            hosts[host].inbox += [
                .connected(connection), .request(connection, .service(request, request: nil)),
            ]
        }
        try wait(for: "replies") { $0.replies.count == requests.count }
        return exchange(&replies, with: []).sorted { $0.connection.slot < $1.connection.slot }
            .map(\.message)
    }

    // MARK: Faults

    /// Another program fills one disk, and keeps taking what the node frees.
    private mutating func continueWithoutOneDisk() throws(Violation) {
        let host = prng.int(in: 0..<hosts.count)
        sacrificed = host
        try wait(for: "a node to report its full disk") { !$0.hosts[host].node.isReady }
        try overwrite(bytes: prng.pick([10_000, 300_000]))
        sacrificed = nil
        hosts[host].setFilled(false)
        try waitUntilCaughtUp()
    }

    /// Damages the oldest block of one node for good, and reads all jobs through that node.
    private mutating func healRottenPack() throws(Violation) {
        try waitUntilCaughtUp()
        let host = prng.int(in: 0..<hosts.count)
        hosts[host].rotFirstPack(at: prng.int(in: 0..<value.count))
        for requests in stored {
            let found = try retry(requests.read, at: host).flatMap(content)
            try require(found == value, "a damaged block is not repaired")
        }
    }

    /// A node's ballast covers only the state that it has applied, and only one snapshot. So the node
    /// must see the full disk while it can still abandon a snapshot that would not free its log.
    private mutating func fillAllDisks() throws(Violation) {
        try waitUntilCaughtUp()
        try wait(for: "snapshots to be saved") { $0.hosts.allSatisfy { !$0.isSaving } }
        for host in hosts.indices {
            hosts[host].setFilled(true)
            hosts[host].measureBeforeNextEvent()
        }
    }

    private mutating func waitUntilCaughtUp() throws(Violation) {
        let last = hosts.map(\.node.state.applied.index).max() ?? .zero
        try wait(for: "all nodes to catch up") {
            $0.hosts.allSatisfy { $0.node.isReady && $0.node.state.applied.index >= last }
        }
    }

    private mutating func restart() throws(Violation) {
        for host in hosts.indices {
            var disk = hosts[host].disk
            _ = disk.crash(.nothing, from: &prng)
            hosts[host] = try SmallDiskHost(hosts[host].node.configuration, disk, now: now)
        }
        try link()
    }

    // MARK: The cluster

    private mutating func link() throws(Violation) {
        let ids = hosts.map(\.node.configuration.id)
        for host in hosts.indices {
            hosts[host].inbox += ids.filter { $0 != ids[host] }.map { .peerUp($0) }
        }
        try wait(for: "the nodes to start") {
            $0.hosts.allSatisfy {
                $0.node.core.session != nil
                    && $0.node.state.effectiveVersion == NodeConfiguration.newestVersion
            }
        }
    }

    private mutating func wait(for what: String, _ isDone: (Self) -> Bool) throws(Violation) {
        let deadline = now + .seconds(30)
        while !isDone(self) {
            try require(now < deadline, "waiting for \(what) takes too long")
            now = now + .milliseconds(20)
            for host in hosts.indices { try run(host) }
        }
    }

    private mutating func run(_ host: Int) throws(Violation) {
        let id = NodeID(UInt32(host + 1))
        if host == sacrificed { hosts[host].setFilled(true) }
        let (now, jobs) = (now, prng.int(in: 0..<slowness) == 0 ? 2 : 0)
        try hosts[host].run(at: now, backgroundJobs: jobs)
        try require(!hosts[host].isBlocked || host == sacrificed, "\(id) runs out of space")
        for effect in exchange(&hosts[host].effects, with: []) {
            switch effect {
            case .send(let peer, let message):
                hosts[Int(peer.number) - 1].inbox.append(.peer(id, message))
            case .reply(let connection, let message):
                replies.append((connection, message))
                hosts[host].inbox.append(.disconnected(connection))
            case .halt(let reason): try require(false, "\(id) stops: \(reason)")
            default: break
            }
        }
    }

    private func require(_ condition: Bool, _ what: @autoclosure () -> String) throws(Violation) {
        guard !condition else { return }
        let disks = hosts.map { host in
            let files = host.disk.listing.map { "\($0) \(host.disk.read($0)?.count ?? 0)" }
            return "\(host.disk.freeBytes) of \(host.disk.capacity) bytes are free beside "
                + "\(host.disk.foreignBytes) foreign ones and \(files.joined(separator: ", "))"
        }
        throw Violation(Self.name, "on small disks, \(what()): \(disks.joined(separator: "; "))")
    }
}
