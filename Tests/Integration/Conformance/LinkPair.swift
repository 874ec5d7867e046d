import Glibc
import LiveLoop
import Protocols
import Testing

@testable import IntegrationSupport
@testable import LiveServer

/// Two nodes on one loop, with real links through a relay that can stall and cut them.
final class LinkPair {
    let loop = Loop()
    private(set) var trace: [LinkTraceEvent] = []
    private var members: [LinkMember?] = [nil, nil]
    /// Stopped nodes are kept until the end, because their streams close one loop iteration later.
    private var dead: [LinkMember] = []
    private var listener: Listener?
    private var relay: Listener!
    private var pipes: [Pipe] = []
    private let port: UInt16
    private let firstNodePort: UInt16
    private let log: Log
    private var sentCount: UInt64 = 0
    private var isUp = [false, false]
    /// Per node, the last message sent on the current connection, and the last one received.
    private var lastSent: [UInt64] = [0, 0]
    private var lastReceived: [UInt64] = [0, 0]
    fileprivate var clogged: [Instant] = [.zero, .zero]
    private var prng: Prng

    init(seed: UInt64) throws {
        prng = Prng(seed: seed)
        let ports = FreePorts.take(2)
        (firstNodePort, port) = (ports[0], ports[1])
        log = try Log(level: .error, format: .text, file: "/dev/null")
        relay = try Listener.listen(loop: loop, host: "127.0.0.1", port: 0) { [unowned self] in
            pipes.append(Pipe(self, $0, to: port))
        }
        loop.onDeadline = { [unowned self] now in
            for member in members { member?.links.onDeadline(now) }
            updateDeadline()
        }
        for number in 0..<2 { try start(number) }
    }

    /// Runs a script and returns the trace.
    func run(_ script: LinkScript) throws -> [LinkTraceEvent] {
        for action in script.actions {
            switch prng.int(in: 0..<4) {
            case 0: loop.runOnce(waiting: false)
            case 1: advance(.microseconds(Int64(prng.below(5_000))))
            default: break
            }
            trace.append(.did(action))
            switch action {
            case .say(let end, let lengths): for length in lengths { send(end, length) }
            case .cut: for pipe in pipes { pipe.cut() }
            case .kill(let end): kill(end)
            case .start(let end): try start(end)
            case .clog(let end, let time): clog(end, .milliseconds(Int64(time)))
            case .settle: try settle()
            }
        }
        return trace
    }

    /// Stops everything. The pair cannot be used afterwards.
    func close() {
        kill(0)
        kill(1)
        relay.close()
        for pipe in pipes { pipe.cut() }
        loop.shutDown()
    }

    /// Gives the first node a wrong address for the second, as if it came from the log.
    func giveWrongAddress() {
        let nowhere = Endpoint(host: "127.0.0.1", port: firstNodePort)
        members[0]?.links.updateAddresses([
            PeerAddress(id: NodeID(2), endpoint: nowhere, transport: .plain)
        ])
    }

    // MARK: Actions

    private func start(_ number: Int) throws {
        let settings = try NodeSettings(
            arguments: [],
            environment: [
                "NODE_ID": "\(number + 1)", "ENCRYPTION_KEY": Cluster.key,
                "PEERS": "1=127.0.0.1:\(firstNodePort),2=127.0.0.1:\(relay.port)",
            ])
        let member = LinkMember(self, number, settings, log)
        members[number] = member
        if number == 1 {
            listener = try Listener.listen(loop: loop, host: "127.0.0.1", port: port) {
                member.links.accept($0, leftover: [])
            }
        }
        member.links.start()
        updateDeadline()
    }

    private func kill(_ number: Int) {
        guard let member = members[number] else { return }
        if number == 1 { listener?.close() }
        members[number] = nil
        isUp[number] = false
        dead.append(member)
        member.links.close()
    }

    private func send(_ number: Int, _ length: Int) {
        guard let member = members[number] else { return }
        sentCount += 1
        trace.append(.sent(number, sentCount))
        if isUp[number] { lastSent[number] = sentCount }
        member.links.send(to: NodeID(UInt32(2 - number))) {
            LinkTraceEvent.message(sentCount, bytes: length).write(to: &$0)
        }
    }

    private func clog(_ number: Int, _ time: Interval) {
        clogged[number] = loop.now + time
        for pipe in pipes { pipe.hold(number) }
    }

    private func settle() throws {
        let isDone = LoopRunner.run(loop, seconds: 20) {
            isUp == [true, true] && lastSent[0] <= lastReceived[1] && lastSent[1] <= lastReceived[0]
        }
        guard isDone else { throw LiveFailure("the link does not settle: \(trace.suffix(20))") }
    }

    private func advance(_ time: Interval) {
        let end = loop.now + time
        _ = LoopRunner.run(loop, seconds: 1, every: 1) { loop.now >= end }
    }

    // MARK: Link events

    fileprivate func record(_ member: LinkMember, _ event: NodeEvent) {
        let number = member.number
        guard members[number] === member, let traceEvent = LinkTraceEvent(number, event) else {
            return
        }
        trace.append(traceEvent)
        switch traceEvent {
        case .up:
            isUp[number] = true
            lastSent[number] = 0
        case .down: isUp[number] = false
        case .received(_, let message): lastReceived[number] = message
        case .did, .sent: break
        }
    }

    fileprivate func updateDeadline() {
        let times = members.compactMap { $0?.links.deadline }
        loop.setDeadline(times.min())
    }
}

/// Owns links as a node does, and reports their events to the pair.
final class LinkMember: PeerLinkOwner {
    let number: Int
    private(set) var links: PeerLinks!
    private unowned let pair: LinkPair

    init(_ pair: LinkPair, _ number: Int, _ settings: NodeSettings, _ log: Log) {
        self.pair = pair
        self.number = number
        links = PeerLinks(owner: self, loop: pair.loop, log: log, settings: settings.links)
    }

    func linkUp(_ peer: NodeID) { pair.record(self, .peerUp(peer)) }
    func linkDown(_ peer: NodeID) { pair.record(self, .peerDown(peer)) }
    func receive(_ message: ByteReader, from peer: NodeID) throws {
        pair.record(self, .peer(peer, try PeerMessage(decoding: message)))
    }
    func updateDeadline() { pair.updateDeadline() }
}

/// One connection through the relay.
private final class Pipe: StreamHandler {
    private unowned let pair: LinkPair
    private var streams: [Stream?]
    private var connector: Connector?
    private var timers: [Timer] = []

    init(_ pair: LinkPair, _ stream: Stream, to port: UInt16) {
        self.pair = pair
        streams = [stream, nil]
        connector = Connector(loop: pair.loop, host: "127.0.0.1", port: port) {
            [weak self] result in
            guard let self else { return }
            connector = nil
            guard case .success(let other) = result, streams[0] != nil else {
                if case .success(let other) = result { other.close() }
                return cut()
            }
            streams[1] = other
            for number in 0..<2 {
                streams[number]?.start(self)
                hold(number)
            }
        }
    }

    /// Stops reading from a node while its direction is clogged.
    func hold(_ number: Int) {
        let left = pair.clogged[number] - pair.loop.now
        guard left > .zero, let stream = streams[number], streams[1] != nil else { return }
        stream.pauseReading()
        let timer = Timer(loop: pair.loop)
        timers.append(timer)
        timer.start(milliseconds: left.milliseconds + 1) { [weak self] in
            guard let self, pair.clogged[number] <= pair.loop.now else { return }
            streams[number]?.resumeReading()
        }
    }

    /// Closes both sides at once, dropping the bytes in flight.
    func cut() {
        connector?.cancel()
        connector = nil
        for timer in timers { timer.close() }
        timers = []
        let both = streams
        streams = [nil, nil]
        for stream in both { stream?.close() }
    }

    private func other(than stream: Stream) -> Stream? {
        if streams[0] === stream { return streams[1] }
        return streams[1] === stream ? streams[0] : nil
    }

    func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer) {
        other(than: stream)?.write(Array(bytes))
    }

    func streamReachedEnd(_ stream: Stream) { other(than: stream)?.closeAfterFlush() }

    func stream(_ stream: Stream, backlog bytes: Int) {}

    func stream(_ stream: Stream, closed end: StreamEnd) {
        let other = other(than: stream)
        if let index = streams.firstIndex(where: { $0 === stream }) { streams[index] = nil }
        other?.closeAfterFlush()
    }
}

/// Runs a loop until a condition holds.
enum LoopRunner {
    static func run(
        _ loop: Loop, seconds: Int64, every milliseconds: Int64 = 20, until condition: () -> Bool
    ) -> Bool {
        let end = loop.now + .seconds(seconds)
        let tick = Timer(loop: loop)
        tick.start(milliseconds: milliseconds, repeating: milliseconds) {}
        defer { tick.close() }
        while !condition() {
            guard loop.now < end else { return false }
            loop.runOnce()
        }
        return true
    }
}
