import Glibc

/// A cluster of processes, with its data in a temporary directory. Both are removed after the test.
final class Cluster {
    static let key = String(repeating: "5a", count: 32)

    let directory = TemporaryDirectory()
    let nodes: [NodeProcess]

    /// Starts the nodes and waits until they are ready. A single node gets no member list.
    init(_ count: Int = 3, starts: Bool = true) throws {
        let path = directory.path
        let ports = (0..<count).map { _ in NodeProcess.Ports() }
        let peers = Cluster.peers(ports)
        nodes = ports.enumerated().map {
            NodeProcess($0 + 1, in: path, ports: $1, peers: count > 1 ? peers : nil)
        }
        if count > 1 { for node in nodes { node.environment["ENCRYPTION_KEY"] = Cluster.key } }
        guard starts else { return }
        try start()
        try waitUntilSettled()
    }

    static func peers(_ ports: [NodeProcess.Ports]) -> String {
        ports.enumerated().map { "\($0 + 1)=127.0.0.1:\($1.tcp)" }.joined(separator: ",")
    }

    /// New nodes that know the members and each other. The caller must start and kill them.
    func newNodes(_ count: Int) -> [NodeProcess] {
        let ports = nodes.map(\.ports) + (0..<count).map { _ in NodeProcess.Ports() }
        return (nodes.count..<ports.count).map {
            let node = NodeProcess(
                $0 + 1, in: directory.path, ports: ports[$0], peers: Cluster.peers(ports))
            node.environment["ENCRYPTION_KEY"] = Cluster.key
            return node
        }
    }

    deinit { for node in nodes { node.kill() } }

    func start() throws {
        for node in nodes where !node.isRunning { try node.start() }
        for node in nodes { try node.waitUntilReady() }
    }

    /// A ready node may still refuse new routes, or lack the link that a signal needs.
    func waitUntilSettled() throws {
        try eventually("all nodes have their links and the newest version\n\(logTails)") {
            nodes.allSatisfy { node in
                guard let status = node.status else { return false }
                return (status["connected"] as? [String])?.count == nodes.count - 1
                    && status["cluster_version"] as? Int == status["newest_version"] as? Int
            }
        }
    }

    func killAll() {
        for node in nodes { node.kill() }
    }

    var running: [NodeProcess] { nodes.filter(\.isRunning) }

    /// Waits until all running nodes agree on a leader, and returns it.
    func leader(within seconds: Double = 30) throws -> NodeProcess {
        var found: NodeProcess?
        try eventually("there is a leader\n\(logTails)", within: seconds) {
            let leaders = running.map { $0.status?["leader"] as? String }
            guard let name = leaders.first ?? nil, leaders.allSatisfy({ $0 == name }) else {
                return false
            }
            found = running.first { $0.name == name }
            return found?.isLeader == true
        }
        return found!
    }

    func follower() throws -> NodeProcess {
        let leader = try leader()
        return running.first { $0 !== leader }!
    }

    func others(than node: NodeProcess) -> [NodeProcess] { nodes.filter { $0 !== node } }

    /// Waits until all running nodes have the same applied index and state digest.
    func waitUntilEqual(within seconds: Double = 30) throws {
        try eventually("all nodes have the same state\n\(logTails)", within: seconds) {
            let states = running.map(\.status)
            let indices = states.map { $0?["applied_index"] as? Int }
            let digests = states.map { $0?["state_digest"] as? String }
            guard let index = indices.first ?? nil, let digest = digests.first ?? nil else {
                return false
            }
            return indices.allSatisfy { $0 == index } && digests.allSatisfy { $0 == digest }
        }
    }

    var logTails: String { nodes.map(\.logTail).joined(separator: "\n") }
}
