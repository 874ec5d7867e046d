import Protocols

/// Several clusters on one clock, with calls that the test can delay or drop.
struct FederationNet {
    struct Letter {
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
    var silent: [(Int, Int)] = []
    /// Directed pairs of clusters between which answers are lost.
    var deaf: [(Int, Int)] = []
    /// Directed pairs of clusters whose connection breaks before the answer.
    var broken: [(Int, Int)] = []
    /// Directed pairs of clusters between which join answers exceed the size limit.
    var endless: [(Int, Int)] = []
    /// Clusters that act as a legacy system, which knows only the documented calls.
    var older: [Int] = []
    /// Calls that reached their cluster, in order.
    private(set) var calls: [(from: Int, to: Int, call: FederationCall, CallContext)] = []
    /// Unanswered calls, by their connection at the called node.
    private var open: [ConnectionID: Letter] = [:]
    private var incoming: UInt32 = 0

    /// Fully federated clusters of these sizes, named a, b, c and so on.
    static func ready(
        _ sizes: [UInt32], older: [Int] = [],
        configure: @escaping (inout NodeConfiguration) -> Void = { _ in }
    ) -> FederationNet {
        let names = ["a", "b", "c", "d"].prefix(sizes.count).map { ClusterName($0) }
        let nets = sizes.indices.map { place in
            NodeNet(sizes[place]) { configuration in
                configuration.federation.name = names[place]
                configuration.federation.peers = names.filter { $0 != names[place] }
                // Random IDs must differ between the clusters.
                configuration.seed &+= UInt64(place) * 7_919
                configuration.incarnation = Incarnation(
                    configuration.incarnation.rawValue + UInt64(place) * 1_000)
                configure(&configuration)
            }
        }
        var net = FederationNet(nets: nets, names: Array(names))
        net.older = older
        for place in net.nets.indices { net.nets[place].connectAll() }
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
        silent = []
        deaf = []
        broken = []
    }

    mutating func run(_ milliseconds: Int64) {
        let end = now + .milliseconds(milliseconds)
        while now < end {
            for place in nets.indices { nets[place].run(5) }
            carry()
        }
    }

    /// Delivers calls and answers until none is in flight.
    mutating func carry() {
        while let place = nets.indices.first(where: { !nets[$0].outside.isEmpty }) {
            let (node, effect) = nets[place].outside.removeFirst()
            switch effect {
            case .call(let id, let name, let call, let context):
                guard let to = names.firstIndex(of: name) else { continue }
                deliver(
                    Letter(
                        from: (place, node), to: to, id: id, call: call, context: context))
            case .reply(let caller, .chat(.answer(.heartbeat(var answer)))):
                if older.contains(place) { answer.understandsContext = false }
                self.answer(caller, .heartbeat(answer))
            case .reply(let caller, .chat(.answer(let answer))): self.answer(caller, answer)
            default: break
            }
            for net in nets.indices { nets[net].deliver() }
        }
    }

    private mutating func deliver(_ letter: Letter) {
        let from = letter.from.cluster
        if refused.contains(where: { $0 == (from, letter.to) }) {
            nets[from].step(letter.from.node, .called(letter.id, .failed(wasSent: false)))
            return
        }
        if silent.contains(where: { $0 == (from, letter.to) }) { return }
        var letter = letter
        if older.contains(from) { letter.context = CallContext() }
        calls.append((from, letter.to, letter.call, letter.context))
        incoming += 1
        let caller = ConnectionID(slot: 1 << 20, generation: incoming)
        open[caller] = letter
        // Any node of the called cluster may receive it.
        let count = UInt32(nets[letter.to].nodes.count)
        nets[letter.to].call(incoming % count + 1, caller, letter.call, letter.context)
    }

    private mutating func answer(_ caller: ConnectionID, _ answer: FederationAnswer) {
        guard let letter = open.removeValue(forKey: caller) else { return }
        if deaf.contains(where: { $0 == (letter.from.cluster, letter.to) }) { return }
        var isBroken = broken.contains { $0 == (letter.from.cluster, letter.to) }
        if case .joined = answer,
            endless.contains(where: { $0 == (letter.from.cluster, letter.to) })
        {
            isBroken = true
        }
        nets[letter.from.cluster].step(
            letter.from.node,
            .called(letter.id, isBroken ? .failed(wasSent: true) : .answered(answer)))
    }

    // MARK: Clients

    mutating func client(_ cluster: Int, node: UInt32 = 1) -> ConnectionID {
        nets[cluster].connectClient(node)
    }

    /// Ann creates a room in the first cluster, and Bob joins it through the second.
    mutating func shareRoom() -> (room: UniqueID, ann: ConnectionID, bob: ConnectionID) {
        let (ann, bob) = (client(0), client(1))
        let room = nets[0].createRoom(1, ann, "tea")
        _ = ask(0, ann, .joinRoom(room: room, user: "ann", since: nil))
        _ = ask(1, bob, .joinRoom(room: room, user: "bob", since: nil))
        return (room, ann, bob)
    }

    /// Sends a request, runs all clusters for `wait` ms, and returns what the client received.
    mutating func ask(
        _ cluster: Int, _ connection: ConnectionID, _ request: ChatRequest, node: UInt32 = 1,
        for wait: Int64 = 100
    ) -> [NodeNet.Heard] {
        let before = nets[cluster].heard(node, connection).count
        nets[cluster].step(node, .request(connection, .chat(request)))
        carry()
        run(wait)
        return Array(nets[cluster].heard(node, connection)[before...])
    }

    /// What a client received after its first `since` messages.
    func heard(
        _ cluster: Int, _ connection: ConnectionID, node: UInt32 = 1, since: Int = 0
    ) -> [ChatReply] {
        nets[cluster].heard(node, connection)[since...].compactMap {
            if case .message(let message) = $0 { message } else { nil }
        }
    }

    /// The state of a cluster's leader.
    func state(_ cluster: Int) -> ReplicatedState { nets[cluster][nets[cluster].leader].state }
}
