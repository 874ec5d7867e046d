import Protocols

/// Several clusters on one clock, with calls that the test can delay or drop.
struct FederationNet {
    struct PendingCall {
        /// The calling cluster and node, and the called cluster.
        var from: (cluster: Int, node: UInt32)
        var to: Int
        var id: CallID
        var call: FederationCall
        var context: CallContext
    }

    var nets: [NodeNet]
    let names: [ClusterName]
    /// Directed pairs of clusters between which calls are refused at once.
    var refused: [(Int, Int)] = []
    /// Directed pairs of clusters between which calls are lost.
    var lostCalls: [(Int, Int)] = []
    /// Directed pairs of clusters between which answers are lost.
    var lostAnswers: [(Int, Int)] = []
    /// Directed pairs of clusters whose connection breaks before the answer.
    var broken: [(Int, Int)] = []
    /// Directed pairs of clusters between which join answers exceed the size limit.
    var oversizedJoins: [(Int, Int)] = []
    /// Clusters that act as a legacy system, which knows only the documented calls.
    var legacy: [Int] = []
    /// The token that each cluster presents, if any.
    var tokens: [Int: Access] = [:]
    /// Calls that reached their cluster, in order.
    private(set) var calls: [(from: Int, to: Int, call: FederationCall, CallContext)] = []
    /// Unanswered calls, by their connection at the called node.
    private var open: [ConnectionID: PendingCall] = [:]
    private var incoming: UInt32 = 0

    /// Fully federated clusters of these sizes, named a, b, c and so on.
    static func ready(
        _ sizes: [UInt32], legacy: [Int] = [],
        configure: @escaping (inout NodeConfiguration) -> Void = { _ in }
    ) -> FederationNet {
        let names = ["a", "b", "c", "d"].prefix(sizes.count).map { ClusterName($0) }
        let nets = sizes.indices.map { index in
            NodeNet(sizes[index]) { configuration in
                configuration.federation.name = names[index]
                configuration.federation.peers = names.filter { $0 != names[index] }
                // Random IDs must differ between the clusters.
                configuration.seed &+= UInt64(index) * 7_919
                configuration.incarnation = Incarnation(
                    configuration.incarnation.rawValue + UInt64(index) * 1_000)
                configure(&configuration)
            }
        }
        var net = FederationNet(nets: nets, names: Array(names))
        net.legacy = legacy
        for index in net.nets.indices { net.nets[index].connectAll() }
        net.run(5_000)
        return net
    }

    private init(nets: [NodeNet], names: [ClusterName]) {
        self.nets = nets
        self.names = names
    }

    var now: Instant { nets[0].now }

    /// The union of all marks.
    var marks: MarkSet {
        nets.reduce(into: MarkSet()) { $0.formUnion($1.marks) }
    }

    mutating func cut(_ a: Int, _ b: Int) { refused += [(a, b), (b, a)] }

    mutating func heal() {
        refused = []
        lostCalls = []
        lostAnswers = []
        broken = []
    }

    mutating func run(_ milliseconds: Int64) {
        let end = now + .milliseconds(milliseconds)
        while now < end {
            for index in nets.indices { nets[index].run(5) }
            deliverCalls()
        }
    }

    /// Delivers calls and answers until none is in flight.
    mutating func deliverCalls() {
        while let index = nets.indices.first(where: { !nets[$0].remoteEffects.isEmpty }) {
            let (node, effect) = nets[index].remoteEffects.removeFirst()
            switch effect {
            case .call(let id, let name, let call, let context):
                guard let to = names.firstIndex(of: name) else { continue }
                deliver(
                    PendingCall(
                        from: (index, node), to: to, id: id, call: call, context: context))
            case .reply(let caller, .chat(.answer(.heartbeat(var answer)))):
                if legacy.contains(index) { answer.understandsContext = false }
                self.answer(caller, .heartbeat(answer))
            case .reply(let caller, .chat(.answer(let answer))): self.answer(caller, answer)
            default: break
            }
            for net in nets.indices { nets[net].deliver() }
        }
    }

    private mutating func deliver(_ pending: PendingCall) {
        let from = pending.from.cluster
        if refused.contains(where: { $0 == (from, pending.to) }) {
            nets[from].step(pending.from.node, .called(pending.id, .failed(wasSent: false)))
            return
        }
        if lostCalls.contains(where: { $0 == (from, pending.to) }) { return }
        var pending = pending
        if legacy.contains(from) { pending.context = CallContext() }
        calls.append((from, pending.to, pending.call, pending.context))
        incoming += 1
        let caller = ConnectionID(slot: 1 << 20, generation: incoming)
        open[caller] = pending
        // Any node of the called cluster may receive it.
        let count = UInt32(nets[pending.to].nodes.count)
        nets[pending.to].call(
            incoming % count + 1, caller, pending.call, pending.context, token: tokens[from])
    }

    private mutating func answer(_ caller: ConnectionID, _ answer: FederationAnswer) {
        guard let pending = open.removeValue(forKey: caller) else { return }
        if lostAnswers.contains(where: { $0 == (pending.from.cluster, pending.to) }) { return }
        var isBroken = broken.contains { $0 == (pending.from.cluster, pending.to) }
        if case .joined = answer,
            oversizedJoins.contains(where: { $0 == (pending.from.cluster, pending.to) })
        {
            isBroken = true
        }
        nets[pending.from.cluster].step(
            pending.from.node,
            .called(pending.id, isBroken ? .failed(wasSent: true) : .answered(answer)))
    }

    // MARK: Clients

    mutating func client(_ cluster: Int, node: UInt32 = 1) -> ConnectionID {
        nets[cluster].connectClient(node)
    }

    /// Ann creates a room in the first cluster, and Bob joins it through the second.
    mutating func shareRoom() -> (room: UniqueID, ann: ConnectionID, bob: ConnectionID) {
        let (ann, bob) = (client(0), client(1))
        let room = nets[0].createRoom(1, ann, "tea")
        _ = send(0, ann, .joinRoom(room: room, user: "ann", since: nil))
        _ = send(1, bob, .joinRoom(room: room, user: "bob", since: nil))
        return (room, ann, bob)
    }

    /// Sends a request, runs all clusters for `wait` ms, and returns what the client received.
    mutating func send(
        _ cluster: Int, _ connection: ConnectionID, _ request: ChatRequest, node: UInt32 = 1,
        for wait: Int64 = 100
    ) -> [NodeNet.Received] {
        let before = nets[cluster].received(node, connection).count
        nets[cluster].step(node, .request(connection, .chat(request)))
        deliverCalls()
        run(wait)
        return Array(nets[cluster].received(node, connection)[before...])
    }

    /// What a client received after its first `since` messages.
    func received(
        _ cluster: Int, _ connection: ConnectionID, node: UInt32 = 1, since: Int = 0
    ) -> [ChatReply] {
        nets[cluster].received(node, connection)[since...].compactMap {
            if case .chat(let message) = $0 { message } else { nil }
        }
    }

    /// The state of a cluster's leader.
    func state(_ cluster: Int) -> ReplicatedState { nets[cluster][nets[cluster].leader].state }
}
