/// Runs an event loop around `FlushQueue`, with clients that read slowly or disconnect.
///
/// - Only the receivers of a large fan-out wait: not for a reply, and not until they seem slow.
/// - An iteration spends a bounded effort on fan-outs to clients that keep up.
/// - Nobody is served twice from the queue while another waits.
/// - The loop does not sleep while a client waits, and in the end all bytes are sent.
struct FlushFuzzer {
    private struct Client {
        var state = FlushState()
        var backlog = 0
        /// What it was sent since its backlog was last empty.
        var hasReply = false, hasLargeRoom = false
        var isDirty = false, isClosed = false
        /// Numbers of iterations.
        var waitingSince: Int?
        var dequeuedAt = 0
    }

    private var prng: Prng
    private var queue = FlushQueue<Int>()
    private var clients: [Client]
    /// Without it, each client holds a copy of its bytes.
    private let sharesPayloads: Bool
    private var iteration = 0

    /// Rooms up to this size never wait.
    private static let smallRoom = 4
    private static let slowBacklog = NodeLimits.production.clientBacklog

    private init(_ seeded: Prng) {
        prng = seeded
        clients = Array(repeating: Client(), count: prng.oneIn(20) ? 1_500 : prng.oneOf([10, 150]))
        sharesPayloads = !prng.oneIn(4)
    }

    static func run(_ prng: Prng) throws(Violation) {
        var fuzzer = FlushFuzzer(prng)
        for _ in 0..<20 {
            fuzzer.write()
            try fuzzer.endIteration(hasSlowReaders: true)
        }
        for _ in 0...fuzzer.clients.count {
            try fuzzer.endIteration(hasSlowReaders: false)
            if fuzzer.queue.isEmpty { break }
        }
        try require(
            fuzzer.queue.isEmpty && fuzzer.clients.allSatisfy { $0.backlog == 0 },
            "a fan-out never ends")
    }

    private mutating func write() {
        let size = prng.oneOf([0, Self.smallRoom, clients.count / 2, clients.count])
        let first = prng.int(in: 0..<clients.count - size + 1)
        let bytes = prng.oneOf([100, 100 << 10, 256 << 10])
        let messages = bytes == 256 << 10 && prng.oneIn(4) ? 8 : 1
        let isLarge = FlushQueue<Int>.isLarge(bytes, to: size)
        for index in first..<first + size where !clients[index].isClosed {
            clients[index].backlog += bytes * messages
            clients[index].isDirty = true
            if size > Self.smallRoom { clients[index].hasLargeRoom = true }
            if isLarge { clients[index].state.addLargeFanOut() }
        }
        let index = prng.int(in: clients.indices)
        if clients[index].isClosed || prng.oneIn(6) {
            clients[index].isClosed = true
            clients[index].backlog = 0
        } else {
            clients[index].backlog += 100
            clients[index].isDirty = true
            clients[index].hasReply = true
            clients[index].state.addReply()
        }
    }

    private mutating func endIteration(hasSlowReaders: Bool) throws(Violation) {
        iteration += 1
        let slice = queue.nextSlice { [clients] in clients[$0].backlog }
        let previousTurn = slice.map { clients[$0].dequeuedAt }.max() ?? 0
        // The last stream of a slice may have any backlog.
        var effort = slice.dropLast().map { clients[$0].backlog }
        for index in slice {
            clients[index].dequeuedAt = iteration
            flush(index, isPartial: hasSlowReaders && prng.oneIn(8))
        }
        for (index, client) in clients.enumerated() where client.isDirty {
            let held = sharesPayloads ? 0 : client.backlog
            if queue.take(index, &clients[index].state, backlog: client.backlog, heldBytes: held) {
                try require(client.hasLargeRoom && !client.hasReply, "\(client) has to wait")
                try require(
                    client.backlog < Self.slowBacklog && held < 1 << 20,
                    "\(client) waits until it is dropped")
                clients[index].isDirty = false
                clients[index].waitingSince = client.waitingSince ?? iteration
            } else {
                if !client.hasReply, client.backlog <= 100 << 10 { effort.append(client.backlog) }
                flush(index, isPartial: hasSlowReaders && prng.oneIn(8))
            }
        }
        try require(
            effort.count <= 1_000 && effort.reduce(0, +) <= 8 << 20,
            "one iteration sends \(effort.reduce(0, +)) bytes to \(effort.count) clients")
        guard let oldest = clients.compactMap({ $0.waitingSince }).min() else { return }
        try require(!queue.isEmpty, "the loop sleeps while a client waits for a fan-out")
        try require(previousTurn <= oldest, "a client is served twice while another waits")
    }

    /// After a partial write, the socket becomes writable again at once.
    private mutating func flush(_ index: Int, isPartial: Bool) {
        var client = clients[index]
        client.backlog = isPartial ? client.backlog / 2 : 0
        client.isDirty = client.backlog > 0
        client.waitingSince = nil
        if client.backlog == 0 {
            client.hasReply = false
            client.hasLargeRoom = false
        }
        client.state.didFlush(backlog: client.backlog)
        clients[index] = client
    }
}
