import LiveCodecs
import LiveLoop
import ProgramKit
import Protocols

/// Holds many idle connections to one node, and measures their effect on its memory and latency.
///
/// ## Overview
///     create rooms ──► baseline latency, memory ──► open connections ──► latency ──► memory
final class IdleLoad: LoadGenerator, WebSocketClientHandler {
    private let options: IdleOptions
    let loop = Loop()
    private var clients: [WebSocketClient] = []
    private var opened = 0
    private var joined = 0
    private var lost = 0
    private let reader = JSONReader()
    private var rooms: [UniqueID] = []
    private var lastError = ""
    private var isClosing = false

    /// Limited because the listen backlog is.
    private static let maxConcurrentOpens = 128
    /// The time between two baseline probes, in milliseconds.
    private static let probeInterval: Int64 = 20

    init(_ options: IdleOptions) { self.options = options }

    func close() { isClosing = true }

    func run() throws(BenchFailure) -> Bool {
        guard raiseDescriptorLimit() >= options.connections + 64 else {
            throw BenchFailure(
                "\(options.connections) connections need as many open files; "
                    + "raise the limit with ulimit -n")
        }
        rooms = try loop.createRooms(
            1 + options.rooms, at: [options.url], compresses: options.compresses)
        let room = rooms.removeFirst()
        let probe = BlockingChatClient(loop, options.url, compresses: options.compresses)
        let join = ChatRequest.joinRoom(room: room, user: "probe", since: nil, limit: 0)
        guard case .joined? = probe.call(join) else {
            throw BenchFailure("cannot join a room: \(probe.lastError)")
        }
        /// Times `options.probes` sequential round trips. Returns nil if one fails.
        func measure(pause: Int64) -> Histogram? {
            var latency = Histogram()
            for _ in 0..<options.probes {
                loop.runFor(milliseconds: pause)
                let sentAt = monotonicNanoseconds()
                let message = ChatRequest.sendMessage(
                    room: room, user: "probe", content: "ping", clientMessageID: nil)
                guard case .newMessage? = probe.call(message) else { return nil }
                latency.add(probe.repliedAt - sentAt)
            }
            return latency
        }
        // Discard the first round as a warm-up.
        guard let _ = measure(pause: 2), let before = measure(pause: Self.probeInterval)
        else { throw BenchFailure("the node does not answer: \(probe.lastError)") }
        let memoryBefore = options.process.flatMap { ProcessMemory(of: $0) }
        if options.process != nil, memoryBefore == nil {
            throw BenchFailure("process \(options.process ?? 0) cannot be inspected")
        }
        let start = monotonicNanoseconds()
        for _ in 0..<min(Self.maxConcurrentOpens, options.connections) { openNext() }
        let maxWait = 30 + options.connections / 100
        guard loop.run(within: maxWait, until: { isComplete || lost > 0 }), lost == 0 else {
            throw BenchFailure("\(opened) of \(options.connections) connections open: \(lastError)")
        }
        let openSeconds = Double(monotonicNanoseconds() - start) / 1e9
        Output.error("\(opened) connections open after \(fixed(openSeconds, 1)) s")
        let heldSince = loop.now
        let pause = max(1, Int64(options.seconds) * 1000 / Int64(options.probes))
        guard let during = measure(pause: pause) else {
            throw BenchFailure("the node stopped responding: \(probe.lastError)")
        }
        let memory = options.process.flatMap { ProcessMemory(of: $0) }
        let pinged = clients.count { $0.lastReceivedAt > heldSince }
        IdleReport(
            options: options, lost: lost, pinged: pinged, openSeconds: openSeconds, before: before,
            during: during, memoryBefore: memoryBefore, memory: memory
        ).print()
        return lost == 0
    }

    // MARK: - Connections

    private func openNext() {
        guard clients.count < options.connections else { return }
        clients.append(
            WebSocketClient(
                loop: loop, url: options.url, source: options.source(of: clients.count),
                timeoutMilliseconds: 20_000, offersCompression: options.compresses, handler: self))
    }

    private var isComplete: Bool {
        opened == options.connections && (rooms.isEmpty || joined == options.connections)
    }

    func webSocketOpened(_ client: WebSocketClient) {
        guard !rooms.isEmpty else {
            opened += 1
            openNext()
            return
        }
        let room = rooms[opened % rooms.count]
        client.send(.chat(.joinRoom(room: room, user: "idle\(opened)", since: nil, limit: 0)))
        opened += 1
    }

    func webSocket(_ client: WebSocketClient, received text: [UInt8]) {
        // Only the reply to the join matters. The other messages announce new members.
        guard joined < options.connections, case .joined = reader.chat(text) else { return }
        joined += 1
        openNext()
    }

    func webSocket(_ client: WebSocketClient, ended end: WebSocketEnd) {
        guard !isClosing else { return }
        lost += 1
        lastError = "\(end)"
    }
}
