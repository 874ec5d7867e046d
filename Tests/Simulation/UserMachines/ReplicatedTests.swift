import Testing

@testable import ParleyReplication

/// Appends its commands, and returns how many it has.
private struct List: StateMachine {
    var items: [String] = []

    init() {}
    mutating func apply(_ item: String) -> Int {
        items.append(item)
        return items.count
    }
    var snapshot: [String] { items }
    init(snapshot: [String]) { items = snapshot }

    static var options: ReplicationOptions {
        var options = ReplicationOptions()
        options.snapshotLogBytes = 1_000
        options.segmentBytes = 500
        options.raft.trailingBytes = 0
        options.maxPendingRequests = 8
        return options
    }
}

/// Hosts with instant disks and links. Every message is encoded and decoded. Hosts count from 1.
private struct Cluster {
    typealias Host = Replicated<List>

    var hosts: SortedMap<Int, Host> = [:]
    var files: [SortedMap<String, [UInt8]>]
    var responses: [Int] = []
    /// How many copies of a message arrive.
    var copies: (_ from: Int, _ to: Int, RaftMessage.Body?) -> Int = { _, _, _ in 1 }
    private var now = Instant.zero
    private var counter: UInt64 = 0
    private let size: Int

    init(size: Int = 3, starting: Int? = nil) throws {
        self.size = size
        files = Array(repeating: [:], count: size + 1)
        for host in 1...(starting ?? size) { try start(host) }
        try run(seconds: 2)
    }

    subscript(host: Int) -> Host { hosts[host]! }
    var leader: Int? { hosts.first { $0.value.role == .leader }?.key }
    var followers: [Int] { hosts.keys.filter { $0 != leader } }

    mutating func start(_ host: Int, peers: [Int]? = nil) throws {
        counter += 1
        let peers = (peers ?? (1...size).filter { $0 != host }).map { NodeID(UInt32($0)) }
        hosts[host] = try Host(
            HostStart(
                id: NodeID(UInt32(host)), peers: peers, files: files[host], seed: counter, now: now)
        )
        try step(host, .start)
    }

    mutating func request(_ item: String, at host: Int) throws {
        counter += 1
        try step(host, .request(RequestID(counter), item))
        try run(steps: 2)
    }

    mutating func run(seconds: Int) throws { try run(steps: seconds * 100) }

    private mutating func run(steps: Int) throws {
        for _ in 0..<steps {
            now = now + .milliseconds(10)
            for host in hosts.keys where self[host].deadline ?? .distantFuture <= now {
                try step(host, .tick)
            }
        }
    }

    private mutating func step(_ host: Int, _ event: Host.Event) throws {
        var queue = [(host, event)][...]
        while let (host, event) = queue.popFirst() {
            var out = Outbox<Host.Effect>()
            hosts.update(host) { [now] in $0.step(event, at: now, into: &out) }
            for effect in out.effects {
                switch effect {
                case .respond(_, let count): responses.append(count)
                case .disk(let operations, let token):
                    for operation in operations { Self.perform(operation, on: &files[host]) }
                    queue.append((host, .diskDone(token: token)))
                case .send(let peer, let sent):
                    let message = try ReplicationMessage(decoding: sent.encoded())
                    var body: RaftMessage.Body?
                    if case .raft(_, let inner) = message.body { body = inner.body }
                    for _ in 0..<copies(host, Int(peer.number), body) {
                        queue.append(
                            (Int(peer.number), .message(from: NodeID(UInt32(host)), message)))
                    }
                }
            }
        }
    }

    private static func perform(
        _ operation: FileOperation, on files: inout SortedMap<String, [UInt8]>
    ) {
        switch operation {
        case .create(let name): files[name] = []
        case .append(let name, let bytes): files[name]! += bytes
        case .write: preconditionFailure("a host's log is not filled ahead")
        case .overwrite(let name, let bytes):
            files[name]!.replaceSubrange(..<bytes.count, with: bytes)
        case .truncate(let name, let length): files[name]!.removeSubrange(length...)
        case .punchHole(let name, let range):
            for offset in range.clamped(to: files[name]!.indices) { files[name]![offset] = 0 }
        case .rename(let old, let new): (files[new], files[old]) = (files[old], nil)
        case .delete(let name): files[name] = nil
        case .sync, .syncDirectory: break
        }
    }
}

@Suite struct ReplicatedTests {
    @Test("any host answers, and the state survives a restart of all", arguments: [1, 3])
    func restart(size: Int) throws {
        var cluster = try Cluster(size: size)
        for number in 0..<100 { try cluster.request("a", at: number % size + 1) }
        for host in 1...size { try cluster.start(host) }
        try cluster.request("b", at: size)
        try cluster.run(seconds: 2)
        #expect(cluster.responses == Array(1...101))
        #expect(cluster[1].snapshotIndex > .zero)
        #expect(cluster.files[1].count < 15 && cluster.files[1][DataFile.logName(1)] == nil)
    }

    @Test("a command that is in the log three times is applied once")
    func duplicates() throws {
        var cluster = try Cluster()
        let before = cluster[1].appliedIndex
        cluster.copies = { _, _, body in if case .forward = body { 3 } else { 1 } }
        try cluster.request("a", at: cluster.followers[0])
        #expect(cluster[1].appliedIndex == before + 3)
        #expect(cluster.hosts.values.map(\.state.items) == [["a"], ["a"], ["a"]])
        #expect(cluster.responses == [1])
    }

    @Test("a host answers from a snapshot of several chunks that covers its request")
    func answerFromSnapshot() throws {
        var cluster = try Cluster()
        let (leader, origin) = (try #require(cluster.leader), cluster.followers[0])
        cluster.copies = { _, to, _ in to == origin ? 0 : 1 }
        try cluster.request("a", at: origin)
        for _ in 0..<12 { try cluster.request(String(repeating: "b", count: 60_000), at: leader) }
        #expect(cluster.responses == Array(2...13))
        #expect(try #require(cluster[leader].raft.snapshot).chunks.count > 1)
        cluster.copies = { _, _, _ in 1 }
        try cluster.run(seconds: 1)
        #expect(cluster.responses == Array(2...13) + [1])
        #expect(cluster[origin].state == cluster[leader].state)
    }

    @Test("pending requests and remembered outputs are bounded")
    func limits() throws {
        var cluster = try Cluster()
        let leader = try #require(cluster.leader)
        try cluster.request(String(repeating: "a", count: 70_000), at: leader)
        #expect(cluster[leader].droppedRequests == 1)
        for _ in 0..<50 { try cluster.request("a", at: leader) }
        #expect(cluster[leader].replica.table.sessions.values.map(\.outputs.count) == [1])

        cluster.copies = { _, _, _ in 0 }
        for _ in 0..<20 { try cluster.request("b", at: leader) }
        #expect(cluster[leader].pending.count == 8)
        try cluster.run(seconds: 11)
        #expect(cluster[leader].pending.isEmpty && cluster[leader].droppedRequests == 21)
        #expect(cluster.responses == Array(1...50))
    }

    @Test("a late proposal from an earlier boot, or below the floor, is not applied")
    func lateProposals() {
        var table = SessionTable()
        let admitted = [(1, 2, 2), (1, 1, 1), (2, 1, 1), (1, 3, 3)].map { boot, sequence, floor in
            table.admit(
                Proposal(
                    origin: NodeID(1), boot: Boot(boot), sequence: sequence, floor: floor,
                    command: []))
        }
        #expect(admitted == [true, false, true, false])
    }

    @Test("the first start waits for all hosts")
    func firstStart() throws {
        var cluster = try Cluster(starting: 2)
        try cluster.request("a", at: 1)
        #expect(cluster.leader == nil)
        try cluster.start(3)
        try cluster.run(seconds: 2)
        #expect(cluster.responses == [1])
    }

    @Test("a host that has lost its files does not count toward a majority")
    func lostFiles() throws {
        var cluster = try Cluster()
        cluster.hosts[2] = nil
        cluster.files[3] = [:]
        try cluster.start(3)
        try cluster.request("a", at: 1)
        try cluster.run(seconds: 3)
        #expect(cluster[3].failure == .directoryReplaced)
        #expect(cluster.responses.isEmpty)
    }

    @Test("a host refuses to start with other peers")
    func otherPeers() throws {
        var cluster = try Cluster()
        #expect(throws: ReplicationError.membersDiffer([NodeID(1), NodeID(2), NodeID(3)])) {
            try cluster.start(1, peers: [2])
        }
    }

    @Test("a host with a torn log repairs it, without any request")
    func tornLog() throws {
        var cluster = try Cluster()
        let host = cluster.followers[0]
        let last = try #require(cluster.files[host].keys.last { $0.hasPrefix("log-") })
        cluster.files[host][last]? += [1, 2, 3]
        try cluster.start(host)
        #expect(cluster[host].raft.isInRepair)
        try cluster.run(seconds: 1)
        #expect(!cluster[host].raft.isInRepair)
    }

    @Test("hosts stop at a command that they cannot decode")
    func unreadableCommand() throws {
        var cluster = try Cluster()
        let leader = try #require(cluster.leader)
        let proposal = Proposal(
            origin: NodeID(1), boot: Boot(1), sequence: 1, floor: 1, command: [1, 0xFF])
        let index = cluster[leader].appliedIndex.next
        cluster.hosts.update(leader) {
            var out = Outbox<Raft.Effect>()
            $0.raft.step(.propose(.command, payload: proposal.encoded()), at: .zero, into: &out)
        }
        try cluster.run(seconds: 3)
        #expect(cluster[leader].failure == .entryUnreadable(index))
        #expect(cluster.hosts.values.allSatisfy { $0.appliedIndex < index })
    }
}
