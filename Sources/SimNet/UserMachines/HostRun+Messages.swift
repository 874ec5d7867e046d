import SimEngine

/// The messages that were lost with their link, and that another transport may still deliver.
struct StaleMessages<Message> {
    var prng: Prng
    var held: [(message: Message, from: Int, to: Int)] = []

    /// Returns false if the message is lost after all, because its path holds too many.
    mutating func hold(_ message: Message, _ from: Int, _ to: Int) -> Bool {
        guard held.count(where: { $0.from == from && $0.to == to }) < 16 else { return false }
        held.append((message, from, to))
        return true
    }
}

extension Wire {
    /// The message as its receiver decodes it, or why a live host would drop it. `Message` is `Self`.
    fileprivate static func transmit<Message>(_ message: Message) -> Result<Message, Violation> {
        // A link carries 8 MiB, of which one byte names the format.
        let limit = (8 << 20) - 1
        let bytes = (message as! Self).encoded()
        let problem: String
        if bytes.count > limit {
            problem = "a message of \(bytes.count) bytes, but a live host drops any above \(limit)"
        } else {
            do {
                return .success(try Self(decoding: bytes) as! Message)
            } catch {
                problem = "\(RunLog.text(message)), which cannot be decoded: \(error)"
            }
        }
        return .failure(Violation(BuiltInProperty.encoding, problem))
    }
}

// Carries messages between the hosts.
extension HostRun {
    mutating func send(_ message: M.Message, from: Int, to peer: NodeID) {
        let to = Int(peer.rawValue) - 1
        guard hosts.indices.contains(to), to != from else {
            return fail(
                BuiltInProperty.effects, "\(hosts[from].id) sends to \(peer), which is not a peer")
        }
        coverage.sentMessages += 1
        switch simulation.wireType?.transmit(message) {
        case nil: route(message, from, to)
        case .success(let decoded):
            if decoded != message { coverage.hasAlteredMessage = true }
            route(decoded, from, to)
        case .failure(let violation):
            fail(violation.checker, "\(hosts[from].id) sends \(violation.message).")
        }
    }

    private mutating func route(_ message: M.Message, _ from: Int, _ to: Int) {
        guard let epoch = environment.sendingEpoch(from, to) else {
            if stale?.hold(message, from, to) == true { return }
            log?.lost(message, from, to, .linkClosed, at: environment.now)
            return
        }
        switch environment.send(from, to) {
        case .lost:
            let fate: Timeline.Fate = isCut(from, to) ? .cut : .lost
            log?.lost(message, from, to, fate, at: environment.now)
        case .arrives(let time): post(message, from, to, epoch, at: time, isCopy: false)
        case .arrivesTwice(let first, let second):
            post(message, from, to, epoch, at: first, isCopy: false)
            post(message, from, to, epoch, at: second, isCopy: true)
        }
    }

    private mutating func post(
        _ message: M.Message, _ from: Int, _ to: Int, _ epoch: UInt32, at time: Int64, isCopy: Bool
    ) {
        let slot = messages.put(message)
        environment.push(.peerMessage, at: time, host: to, other: from, payload: slot, epoch: epoch)
        log?.sent(message, from, to, slot: slot, isCopy: isCopy, at: environment.now)
    }

    mutating func onMessage(_ event: Scheduled) {
        guard environment.canReceive(event) else { return drop(event, .linkClosed) }
        guard let message = messages.take(event.payload) else { return }
        log?.timeline.finish(slot: event.payload, .arrived, at: environment.now)
        coverage.deliveredMessages += 1
        step(Int(event.host), .message(from: NodeID(index: Int(event.other)), message))
    }

    mutating func discard(_ event: Scheduled) {
        if event.kind == .peerMessage { drop(event, .receiverDown) }
    }

    private mutating func drop(_ event: Scheduled, _ fate: Timeline.Fate) {
        guard let message = messages.take(event.payload) else { return }
        log?.timeline.finish(slot: event.payload, fate, at: environment.now)
        _ = stale?.hold(message, Int(event.other), Int(event.host))
    }

    /// Called after each step of a host: a stale message does the most harm when its receiver has
    /// just asked a new question.
    mutating func releaseStaleMessages(to host: Int) {
        guard var stale else { return }
        stale.held = stale.held.filter { message, from, to in
            guard to == host, let epoch = environment.sendingEpoch(to, from), !isCut(from, to),
                stale.prng.chance(1, in: 3)
            else { return true }
            environment.statistics.count(.messageLate)
            log?.add(
                "stale \(RunLog.text(message)) from \(NodeID(index: from)) reappears",
                at: environment.now)
            let time = environment.now + environment.options.latency.nanoseconds
            post(message, from, to, epoch, at: time, isCopy: false)
            return false
        }
        self.stale = stale
    }

    private func isCut(_ from: Int, _ to: Int) -> Bool {
        environment.network.paths[environment.network.path(from, to)].isCut
    }
}
