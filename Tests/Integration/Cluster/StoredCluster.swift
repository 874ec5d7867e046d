import Protocols

/// Nodes that start from stored directories, with a perfect network, disks that take no time, and
/// a virtual clock. No files of images exist, and no other cluster answers.
struct StoredCluster {
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    private var nodes: [Node] = []
    private var directories: [StoredDirectory]
    private var events: [(host: Int, event: NodeEvent)] = []
    private var now = Instant.zero
    private var replies: [ServerMessage] = []
    private var connections: UInt32 = 0
    private let pinnedIndex: LogIndex?
    /// Each node's state at `pinnedIndex`.
    private var found: [StatePin?]

    private static let members = [NodeID(1), NodeID(2), NodeID(3)]
    private static let maxSteps = 200_000

    /// - Parameter empty: Has the limits with which the directories were written.
    init(_ directories: [StoredDirectory], empty: ReplicatedState, pinning index: LogIndex?) throws
    {
        self.directories = directories
        pinnedIndex = index
        found = directories.map { _ in nil }
        for (host, directory) in directories.enumerated() {
            let recovered = directory.recovered
            var configuration = NodeConfiguration(
                id: recovered.identity.node, members: Self.members,
                incarnation: recovered.identity.incarnation, boot: recovered.boot,
                seed: UInt64(recovered.identity.node.rawValue))
            configuration.raft = .production
            configuration.state = empty.limits
            configuration.limits = .production
            configuration.limits.checkpointEntries = empty.checkpointEntries
            // So that the state after each entry can be seen.
            configuration.limits.applyBatch = 1
            nodes.append(try Node(configuration, durable: recovered.durable, now: now))
            events += [
                .wallClock(WallTime(milliseconds: 1_800_000_000_000)),
                .storage(.compacted(through: recovered.compactedThrough)),
                .diskUsage(DiskUsage(capacity: 1 << 40, free: 1 << 40)),
            ].map { (host, $0) }
            try recordPin(of: host)
        }
        for host in nodes.indices {
            for peer in nodes.indices where peer != host {
                events.append((host, .peerUp(nodes[peer].configuration.id)))
            }
        }
    }

    /// Runs until every node has applied the pinned index, and returns their states at it.
    mutating func pins() throws -> [StatePin] {
        try run(until: "the pinned index is applied") { !$0.found.contains(nil) }
        return found.compactMap(\.self)
    }

    /// Waits for the version, writes through each node, and waits until all have the same digest.
    mutating func serve(atLeast version: UInt32) throws {
        try run(until: "all nodes are ready at version \(version)") {
            $0.nodes.allSatisfy { $0.isReady && $0.state.clusterVersion >= version }
        }
        for host in nodes.indices {
            connections += 1
            let connection = ConnectionID(slot: connections, generation: 1)
            let write = ServiceMessage.cache("opened", .put([0x31], ifVersion: nil, life: nil))
            events.append((host, .connected(connection)))
            events.append((host, .request(connection, .service(write, request: nil))))
            try run(until: "a write is answered") { !$0.replies.isEmpty }
            let reply = replies.removeFirst()
            guard case .answered(let answer) = reply, case .written? = answer.answer(of: Cache.self)
            else { throw Failure(description: "the answer to a write is \(reply)") }
        }
        try run(until: "all nodes have the same digest") {
            Set($0.nodes.map(\.state.rollingDigest)).count == 1
        }
    }

    private mutating func run(until goal: String, _ isReached: (Self) -> Bool) throws {
        for _ in 0..<Self.maxSteps {
            if isReached(self) { return }
            if events.isEmpty {
                let deadlines = nodes.indices.map { nodes[$0].deadline ?? .distantFuture }
                now = max(now, deadlines.min()!)
                guard now < .zero + .seconds(60) else { break }
                events = nodes.indices.filter { deadlines[$0] <= now }.map { ($0, .tick) }
            }
            let (host, event) = events.removeFirst()
            var out = Outbox<NodeEffect>()
            nodes[host].step(event, at: now, into: &out)
            for effect in out.effects { try perform(effect, host) }
            try recordPin(of: host)
        }
        let status = nodes.map {
            "\($0.configuration.id) at \($0.state.applied.index), version "
                + "\($0.state.clusterVersion): \($0.notReady.map { "\($0)" } ?? "ready")"
        }
        throw Failure(description: "waited in vain until \(goal): \(status)")
    }

    private mutating func recordPin(of host: Int) throws {
        guard found[host] == nil, nodes[host].state.applied.index == pinnedIndex else { return }
        // A node that has installed a snapshot may still be fetching its blocks.
        found[host] = try StatePin(nodes[host].state) { [directories] name in
            directories.lazy.compactMap { $0.block(name) }.first
        }
    }

    // MARK: Effects

    private mutating func perform(_ effect: NodeEffect, _ host: Int) throws {
        switch effect {
        case .send(let peer, let message): try send(message, from: host, to: peer)
        case .persist(let write, let token):
            let operations = directories[host].writer.append([write])
            directories[host].perform(operations + directories[host].writer.syncOperations)
            let end = directories[host].writer.end
            directories[host].writer.synced(through: end)
            events.append((host, .persisted(token)))
        case .saveSnapshot(let snapshot, let token):
            try perform(directories[host].writer.plan(saving: snapshot, token), host)
        case .storage(let request): try perform(directories[host].writer.plan(request), host)
        case .imageFile(let number, .inspect):
            events.append((host, .imageFile(number, .inspected(ImageDirectoryContents()))))
        case .imageFile(let number, .claim): events.append((host, .imageFile(number, .done)))
        case .imageFile(let number, let step):
            let result: ImageFileResult = step == .list ? .names([], unnamed: []) : .failed
            events.append((host, .imageFile(number, result)))
        case .reply(_, let message): replies.append(message)
        case .halt(let reason):
            throw Failure(description: "\(nodes[host].configuration.id) halts: \(reason)")
        default: break
        }
    }

    private mutating func send(_ message: PeerMessage, from host: Int, to peer: NodeID) throws {
        guard let receiver = nodes.indices.first(where: { nodes[$0].configuration.id == peer })
        else { return }
        var message = message
        if case .raft(let raft) = message, raft.isEvicted {
            // A compaction may have deleted the entries.
            guard let read = directories[host].writer.files.read(for: raft) else { return }
            message = .raft(try read.perform(on: directories[host].files).filling(raft))
        }
        events.append((receiver, .peer(nodes[host].configuration.id, message)))
    }

    private mutating func perform(_ work: [StorageWork], _ host: Int) throws {
        for item in work {
            switch item {
            case .job(let job):
                directories[host].perform(job)
                try perform(directories[host].writer.finished(job.completion), host)
            case .readEntries(let read):
                guard let content = try read?.perform(on: directories[host].files) else {
                    throw Failure(description: "a node needs entries that it has deleted")
                }
                events.append((host, .storage(.entries(content.entries))))
            case .readBlocks(let read):
                let content = read.perform(on: directories[host].files)
                try perform(directories[host].writer.finished(content), host)
            case .deliver(let result): events.append((host, .storage(result)))
            case .snapshotSaved(let token): events.append((host, .snapshotSaved(token)))
            }
        }
    }
}
