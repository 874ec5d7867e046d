import LiveCodecs
import LiveLoop
import Protocols

/// Another cluster and its addresses, in order of preference.
public struct FederationPeer: Equatable, Sendable {
    public var name: ClusterName
    /// Never empty.
    public var addresses: [RPCAddress]

    public init(name: ClusterName, addresses: [RPCAddress]) {
        self.name = name
        self.addresses = addresses
    }
}

/// Makes calls to other clusters, with a small connection pool and a queue for each peer.
///
/// ## Overview
/// A call uses an idle connection, opens a new one, or waits in the queue. Its result is reported
/// once, unless the call is abandoned first. Only connecting has a timeout here; the node cancels
/// slow calls with `abandon`, which closes their connections. So an unresponsive peer ties up only
/// its own few connections.
///
/// ## Function
/// A peer's addresses are tried in order, starting with the one that last worked. If the peer has
/// closed a reused connection, the call is retried once on a new one. This is safe because all
/// calls are idempotent.
final class FederationLinks {
    /// The connection limit per peer. A heartbeat may open one more, so that slow calls do not make
    /// a peer look dead.
    static let maximumConnections = 8
    /// The maximum number of calls per peer that wait for a connection.
    static let maximumQueue = 1_024
    /// How long an idle connection is kept. Servers usually keep it longer.
    private static let idleTimeout = Interval.seconds(45)
    /// The connect timeouts: `shared` if there is another address to try, `sole` otherwise.
    private static let connectMilliseconds: (shared: Int64, sole: Int64) = (1_000, 5_000)

    private struct Job {
        let id: CallID
        let call: FederationCall
        let body: [UInt8]
        var isRetried = false
    }

    private final class Link {
        let connection: RPCConnection
        var job: Job?
        /// The index of the peer's address, and the number of addresses tried before it.
        let address: Int
        let attempt: Int
        var answers = 0
        var idleSince = Instant.zero

        init(_ connection: RPCConnection, _ job: Job, address: Int, attempt: Int) {
            self.connection = connection
            self.job = job
            self.address = address
            self.attempt = attempt
        }
    }

    private final class Peer {
        let name: ClusterName
        let addresses: [RPCAddress]
        /// The index of the address to try first.
        var preferred = 0
        var links: [Link] = []
        var queue: [Job] = []
        /// The peer has been logged as unreachable.
        var isReportedDown = false

        init(_ peer: FederationPeer) {
            name = peer.name
            addresses = peer.addresses
        }
    }

    private let loop: Loop
    private let log: Log
    private let peers: [Peer]
    private let trust: TLSContext
    private let onResult: (CallID, CallResult) -> Void
    private let timer: Timer
    private var isTimerRunning = false
    private var refusalLimiter = LogRateLimiter()

    init(
        loop: Loop, log: Log, peers: [FederationPeer], trust: TLSContext,
        onResult: @escaping (CallID, CallResult) -> Void
    ) {
        self.loop = loop
        self.log = log
        self.peers = peers.map(Peer.init)
        self.trust = trust
        self.onResult = onResult
        timer = Timer(loop: loop)
    }

    /// Starts a call. The result may be reported before this returns.
    func call(_ id: CallID, _ name: ClusterName, _ call: FederationCall, _ context: CallContext) {
        guard let peer = peers.first(where: { $0.name == name }) else {
            return onResult(id, .failed(wasSent: false))
        }
        start(Job(id: id, call: call, body: RPCWriter.encode(RPCCall(call, context))), peer)
    }

    /// Cancels a call: its result is not reported, and its connection is closed.
    func abandon(_ id: CallID) {
        for peer in peers {
            if let index = peer.queue.firstIndex(where: { $0.id == id }) {
                peer.queue.remove(at: index)
                return
            }
            guard let link = peer.links.first(where: { $0.job?.id == id }) else { continue }
            // The kernel accepts connections even for a hung process, so start the next call with
            // another address.
            preferNext(after: link, peer)
            for idle in peer.links where idle.job == nil && idle.address == link.address {
                drop(idle, peer)
            }
            drop(link, peer)
            startQueued(peer)
            return
        }
    }

    /// Closes all connections and drops all calls.
    func close() {
        timer.close()
        isTimerRunning = true
        for peer in peers {
            for link in peer.links { link.connection.close() }
            peer.links = []
            peer.queue = []
        }
    }

    /// The number of connections to a peer, and of calls waiting for one.
    func load(_ name: ClusterName) -> (connections: Int, waiting: Int) {
        peers.first { $0.name == name }.map { ($0.links.count, $0.queue.count) } ?? (0, 0)
    }

    // MARK: Calls

    private func start(_ job: Job, _ peer: Peer) {
        // The most recently used connection is the least likely to have been closed.
        let idle = peer.links.filter { $0.job == nil && $0.connection.isIdle }
        if let link = idle.max(by: { $0.idleSince < $1.idleSince }) {
            link.job = job
            link.connection.send(job.body)
            return
        }
        let limit = Self.maximumConnections + (job.call == .heartbeat ? 1 : 0)
        if peer.links.count < limit {
            open(job, peer)
        } else if peer.queue.count < Self.maximumQueue {
            peer.queue.append(job)
        } else {
            log.debug("federation queue full", ["peer": .text(peer.name.text)])
            onResult(job.id, .failed(wasSent: false))
        }
    }

    private func startQueued(_ peer: Peer) {
        while !peer.queue.isEmpty {
            let hasIdle = peer.links.contains { $0.job == nil && $0.connection.isIdle }
            guard hasIdle || peer.links.count < Self.maximumConnections else { return }
            start(peer.queue.removeFirst(), peer)
        }
    }

    private func open(_ job: Job, _ peer: Peer, attempt: Int = 0, from first: Int? = nil) {
        let count = peer.addresses.count
        let index = ((first ?? peer.preferred) + (first == nil ? 0 : 1)) % count
        let limits = Self.connectMilliseconds
        let connection = RPCConnection(
            loop: loop, address: peer.addresses[index], trust: trust,
            connectMilliseconds: attempt + 1 < count ? limits.shared : limits.sole
        ) { [weak self, unowned peer] connection, event in
            guard let self, let link = peer.links.first(where: { $0.connection === connection })
            else { return }
            on(event, link, peer)
        }
        peer.links.append(Link(connection, job, address: index, attempt: attempt))
    }

    private func on(_ event: RPCConnection.Event, _ link: Link, _ peer: Peer) {
        switch event {
        case .connected:
            peer.preferred = link.address
            guard let job = link.job else { preconditionFailure("a connection without a call") }
            link.connection.send(job.body)
        case .answered(let reply):
            guard let job = link.job else { preconditionFailure("an answer without a call") }
            link.job = nil
            link.answers += 1
            link.idleSince = loop.now
            if !link.connection.isIdle { drop(link, peer) }
            reportUp(link, peer)
            startQueued(peer)
            scheduleIdleCheck()
            let result = CallResult(reply, to: job.call, of: peer.name)
            if case .joinRoom = job.call,
                case .answered(.refused(.invalidRequest, let reason)) = result,
                refusalLimiter.admit(peer.name.text, loop.now) != nil
            {
                log.warning(
                    "another cluster refused a join",
                    ["cluster": .text(peer.name.text), "why": .text(reason)])
            }
            onResult(job.id, job.isRetried ? result.ifSentTwice : result)
        case .ended(let failure):
            drop(link, peer)
            guard let job = link.job else { return }
            onFailure(failure, job, link, peer)
        }
    }

    private func onFailure(_ failure: RPCFailure, _ job: Job, _ link: Link, _ peer: Peer) {
        if case .noConnection = failure, link.attempt + 1 < peer.addresses.count {
            return open(job, peer, attempt: link.attempt + 1, from: link.address)
        }
        if failure == .closedWithoutAnswer, link.answers > 0, !job.isRetried {
            // The server has closed an idle connection, and probably the other idle ones, too.
            for other in peer.links where other.job == nil {
                drop(other, peer)
            }
            var job = job
            job.isRetried = true
            return open(job, peer)
        }
        reportDown(failure, link, peer)
        var wasSent = job.isRetried
        if case .noConnection = failure {} else { wasSent = true }
        // Another program may be listening on this address.
        preferNext(after: link, peer)
        startQueued(peer)
        onResult(job.id, .failed(wasSent: wasSent))
    }

    private func preferNext(after link: Link, _ peer: Peer) {
        peer.preferred = (link.address + 1) % peer.addresses.count
    }

    private func drop(_ link: Link, _ peer: Peer) {
        link.connection.close()
        peer.links.removeAll { $0 === link }
    }

    // MARK: Idle connections

    private func scheduleIdleCheck() {
        guard !isTimerRunning else { return }
        isTimerRunning = true
        timer.start(milliseconds: Self.idleTimeout.milliseconds) { [unowned self] in closeIdle() }
    }

    private func closeIdle() {
        isTimerRunning = false
        let now = loop.now
        for peer in peers {
            for link in peer.links where link.job == nil && now - link.idleSince >= Self.idleTimeout
            {
                drop(link, peer)
            }
        }
        if peers.contains(where: { $0.links.contains { $0.job == nil } }) { scheduleIdleCheck() }
    }

    // MARK: Logging

    private func reportUp(_ link: Link, _ peer: Peer) {
        guard peer.isReportedDown else { return }
        peer.isReportedDown = false
        log.info(
            "federation peer answers again",
            ["peer": .text(peer.name.text), "address": "\(link.connection.address)"])
    }

    private func reportDown(_ failure: RPCFailure, _ link: Link, _ peer: Peer) {
        guard !peer.isReportedDown else { return }
        peer.isReportedDown = true
        log.info(
            "federation peer does not answer",
            [
                "peer": .text(peer.name.text), "address": "\(link.connection.address)",
                "why": "\(failure)",
            ])
    }
}
