import LiveCodecs
import LiveLoop
import ParleyLog

/// Steps one machine on a loop of its own, and performs its effects.
///
/// `init` runs on the caller's thread, and everything else on the thread that calls `run`. No
/// effect raises an event synchronously, so steps never nest.
final class HostDriver<M: HostMachine>: PeerLinkOwner {
    let mailbox = HostMailbox<M>()
    private let loop: Loop
    private let log: Log
    private let codec: MessageCodec<M.Message>
    private let peers: [NodeID]
    private let directory: HostDirectory
    private let storage: StorageThread
    private var links: PeerLinks!
    private var machine: M
    private var outbox = Outbox<M.Effect>()
    /// The tokens of unfinished `disk` effects, oldest first.
    private var diskTokens: [UInt64] = []
    private var requests: [RequestID: (reply: HostMailbox<M>.Reply, timeout: Timer)] = [:]
    private var logLimiter = LogRateLimiter()
    /// Why the host is ending. Once it is set, the machine takes no more steps.
    private var end: HostError?

    init(
        _ settings: HostSettings, codec: MessageCodec<M.Message>,
        makeMachine: (HostStart) throws -> M
    ) throws(HostError) {
        let (address, linkSettings) = try settings.validated()
        let id = NodeID(UInt32(settings.id))
        let peers = (1...settings.addresses.count).map { NodeID(UInt32($0)) }.filter { $0 != id }
        let directory: HostDirectory
        let files: SortedMap<String, [UInt8]>
        do {
            directory = try HostDirectory(path: settings.directory)
            files = try directory.recover()
        } catch {
            throw .failed("\(error)")
        }
        let loop = Loop()
        do {
            machine = try makeMachine(
                HostStart(id: id, peers: peers, files: files, seed: randomNumber(), now: loop.now))
        } catch {
            loop.shutDown()
            throw .failed("the machine cannot start from \(settings.directory): \(error)")
        }
        self.loop = loop
        self.codec = codec
        self.peers = peers
        self.directory = directory
        log = Log(handler: settings.log)
        storage = StorageThread(executor: directory.executor)
        links = PeerLinks(owner: self, loop: loop, log: log, settings: linkSettings)
        do {
            // The loop keeps the listener until it shuts down.
            _ = try Listener.listen(loop: loop, host: address.host, port: address.port) {
                [unowned self] in links.accept($0, leftover: [])
            }
        } catch {
            loop.shutDown()
            throw .failed("\(error)")
        }
        log.info(
            "host started",
            ["id": "\(id)", "address": "\(address)", "directory": .text(settings.directory)])
    }

    /// Runs the machine until it is stopped or fails, then releases everything.
    func run() {
        let waker = loop.addWaker { [unowned self] in onWake() }
        loop.onDeadline = { [unowned self] in onDeadline($0) }
        // A machine need not sync the directory after it deletes a file.
        storage.start(waker: waker, freesIncrementally: false)
        step(.start)
        links.start()
        mailbox.setWaker(waker)
        // Commands may have been posted before there was a waker.
        waker.wake()
        loop.run()
        shutDown()
    }

    private func shutDown() {
        mailbox.setWaker(nil)
        links.close()
        storage.stop()
        if end == .stopped, let failure = storage.takeReport().failure {
            log.error("\(failure)")
            end = .failed("\(failure)")
        }
        loop.retireWaker()
        loop.shutDown()
        directory.executor.close()
        let reason = end ?? .stopped
        mailbox.close(reason)
        for request in requests.values { request.reply.resume(throwing: reason) }
        requests = [:]
    }

    private func stop(_ reason: HostError) {
        guard end == nil else { return }
        end = reason
        if case .failed(let line) = reason { log.error(line) }
        loop.stop()
    }

    // MARK: Events

    func linkUp(_ peer: NodeID) { step(.linkUp(peer)) }

    func linkDown(_ peer: NodeID) { step(.linkDown(peer)) }

    func receive(_ message: ByteReader, from peer: NodeID) throws {
        var reader = message
        step(.message(from: peer, try codec.decode(reader.take(message.remaining))))
    }

    func updateDeadline() {
        loop.setDeadline(max(.zero, min(machine.deadline ?? .distantFuture, links.deadline)))
    }

    private func onDeadline(_ now: Instant) {
        if let due = machine.deadline, due <= now { step(.tick) }
        links.onDeadline(now)
        updateDeadline()
    }

    private func onWake() {
        let report = storage.takeReport()
        // Jobs that completed before a failure still count.
        let done = Array(diskTokens.prefix(report.logJobs))
        diskTokens.removeFirst(done.count)
        for token in done { step(.diskDone(token: token)) }
        if let failure = report.failure { stop(.failed("\(failure)")) }
        for command in mailbox.takeCommands() { onCommand(command) }
    }

    private func onCommand(_ command: HostMailbox<M>.Command) {
        if let end { return HostMailbox.reject(command, end) }
        switch command {
        case .request(let id, let request, let timeout, let reply):
            let timer = Timer(loop: loop)
            // One more millisecond, because both the interval and the loop's clock are rounded down.
            timer.start(milliseconds: max(0, timeout.milliseconds) + 1) { [unowned self] in
                finish(id, .failure(HostError.timedOut))
            }
            requests[id] = (reply, timer)
            step(.request(id, request))
        case .cancel(let id): finish(id, .failure(CancellationError()))
        case .inspect(let body): body(.success(machine))
        case .stop: stop(.stopped)
        }
    }

    // MARK: Effects

    private func step(_ event: M.Event) {
        guard end == nil else { return }
        machine.step(event, at: loop.now, into: &outbox)
        if let reason = machine.haltReason { stop(.failed("the machine halts: \(reason)")) }
        for effect in outbox.effects where end == nil { perform(effect) }
        outbox.removeAll()
        updateDeadline()
    }

    private func perform(_ effect: M.Effect) {
        switch effect {
        case .send(let peer, let message): send(message, to: peer)
        case .respond(let id, let response): finish(id, .success(response))
        case .disk(let operations, let token):
            if let name = HostDirectory.invalidName(in: operations) {
                return stop(
                    .failed(
                        "the machine uses the file name \(name.debugDescription); expected a name "
                            + "without a slash, other than \"\(DataFile.lockName)\""))
            }
            diskTokens.append(token)
            storage.performLog(operations)
        }
    }

    private func send(_ message: M.Message, to peer: NodeID) {
        guard peers.contains(peer) else {
            return drop(to: peer, "message dropped: the receiver is not a peer", [:])
        }
        do {
            let payload = try codec.encode(message)
            guard payload.count <= PeerLinks.maximumMessageBytes else {
                return drop(
                    to: peer, "message dropped: it is too large",
                    ["bytes": .int(payload.count), "limit": .int(PeerLinks.maximumMessageBytes)])
            }
            links.send(to: peer) { $0.bytes = payload }
        } catch {
            drop(to: peer, "message dropped: it cannot be encoded", ["why": "\(error)"])
        }
    }

    /// Logs a message that can never be sent. The rate is limited, because machines retry.
    private func drop(to peer: NodeID, _ line: String, _ details: LogFields) {
        guard let count = logLimiter.admit(line, loop.now)?.count else { return }
        var fields: LogFields = ["to": "\(peer)", "dropped": .int(count)]
        fields.fields += details.fields
        log.error(line, fields)
    }

    private func finish(_ id: RequestID, _ result: Result<M.Response, any Error>) {
        guard let request = requests.removeValue(forKey: id) else { return }
        request.timeout.close()
        request.reply.resume(with: result)
    }
}
