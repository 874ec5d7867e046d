// Sends messages, and opens and closes links.
extension Environment {
    /// The epoch of the link on which a host can send to another one; nil if it knows of no open
    /// link.
    package func sendingEpoch(_ from: Int, _ to: Int) -> UInt32? {
        network.canSend(from, to) ? network.between(from, to).epoch : nil
    }

    /// Decides when a message sent now arrives; see `Network.send`.
    package mutating func send(_ from: Int, _ to: Int, isRare: Bool = false) -> Network.Outcome {
        let path = network.path(from, to)
        return network.send(
            from, to, isRare: isRare, at: now, from: &pathStreams[path], counts: &statistics)
    }

    /// In byte mode, decides when bytes sent now arrive; nil if they are lost.
    package mutating func sendBytes(_ from: Int, _ to: Int) -> Int64? {
        let path = network.path(from, to)
        return network.sendBytes(from, to, at: now, from: &pathStreams[path], counts: &statistics)
    }

    /// True if the event's host still receives what the other host sent in the event's epoch.
    package func canReceive(_ event: Scheduled) -> Bool {
        network.canReceive(Int(event.host), Int(event.other), event.epoch)
    }

    /// Schedules an attempt to open a link.
    package mutating func scheduleConnect(_ a: Int, _ b: Int, after delay: Interval) {
        let link = network.link(a, b)
        guard !network.links[link].isConnectScheduled, !network.links[link].isUp else { return }
        network.links[link].isConnectScheduled = true
        push(.linkConnect, after: delay, host: min(a, b), other: max(a, b))
    }

    /// Draws an interval between the two from the stream of a pair of hosts.
    package mutating func draw(link a: Int, _ b: Int, _ lower: Interval, _ upper: Interval)
        -> Interval
    {
        linkStreams[network.link(a, b)].interval(from: lower, to: upper)
    }
}

extension Driver {
    /// Opens a link if both hosts are running and neither direction is cut.
    mutating func connectLink(_ a: Int, _ b: Int) {
        let link = environment.network.link(a, b)
        environment.network.links[link].isConnectScheduled = false
        guard !environment.network.links[link].isUp else { return }
        guard environment.hosts[a].status == .up, environment.hosts[b].status == .up else { return }
        guard environment.network.isUncut(a, b) else {
            environment.scheduleConnect(
                a, b, after: environment.draw(link: a, b, .milliseconds(20), .milliseconds(300)))
            return
        }
        let learnsA =
            environment.now
            + environment.draw(link: a, b, .zero, environment.options.jitter).nanoseconds
        let learnsB =
            environment.now
            + environment.draw(link: a, b, .zero, environment.options.jitter).nanoseconds
        // In byte mode, a link has one stream at a time. Otherwise, messages of the old and the new
        // link may mix.
        if environment.options.carriesBytes {
            stopLingering(a, b)
            stopLingering(b, a)
        }
        environment.network.open(a, b, learnsA: learnsA, learnsB: learnsB)
        let epoch = environment.network.links[link].epoch
        environment.push(
            .peerUp, at: learnsA, host: a, other: b, payload: environment.hosts[a].processEpoch,
            epoch: epoch)
        environment.push(
            .peerUp, at: learnsB, host: b, other: a, payload: environment.hosts[b].processEpoch,
            epoch: epoch)
    }

    /// Closes a link. Each running end learns of it within `detectedWithin`.
    ///
    /// Until then, an end may receive what the other sent before: the kernel still delivers data
    /// from a dead process, but a reset loses it. The end with the lower number opens links. It
    /// retries once it has learned of the loss, and the other end may learn of it only through the
    /// new link.
    package mutating func closeLink(
        _ a: Int, _ b: Int, detectedWithin: Interval, lingers: Bool = true
    ) {
        let link = environment.network.link(a, b)
        guard environment.network.links[link].isUp else { return }
        let epoch = environment.network.links[link].epoch
        environment.network.close(a, b)
        var retry: Interval?
        for (end, other) in [(a, b), (b, a)] where environment.hosts[end].status == .up {
            let delay = environment.draw(link: a, b, .zero, detectedWithin + .microseconds(1))
            if end < other { retry = delay }
            if lingers, delay.nanoseconds & 1 == 0 {
                environment.network.update(other, end) { $0.lingeringEpoch = epoch }
            } else {
                didClosePath(other, end)
            }
            environment.push(
                .peerDown, after: delay, host: end, other: other,
                payload: environment.hosts[end].processEpoch,
                epoch: epoch)
        }
        let pause = environment.draw(link: a, b, .milliseconds(1), .milliseconds(200))
        if let retry { environment.scheduleConnect(a, b, after: retry + pause) }
    }

    /// A host learns that a link is open, perhaps before it learns that the previous one is closed.
    mutating func learnUp(_ host: Int, _ other: Int, _ epoch: UInt32) {
        let lingers = environment.network.paths[environment.network.path(other, host)]
            .lingeringEpoch
        guard environment.network.between(host, other).epoch == epoch || lingers == epoch else {
            return
        }
        let processEpoch = environment.hosts[host].processEpoch
        learnDown(
            host, other, environment.network.paths[environment.network.path(host, other)].knownEpoch
        )
        guard environment.hosts[host].processEpoch == processEpoch, environment.verdict == nil
        else { return }
        if lingers != epoch { stopLingering(other, host) }
        environment.network.update(host, other) { $0.knownEpoch = epoch }
        linkChanged(host, peer: other, isUp: true)
    }

    /// A host learns that a link is closed, if it had learned that it was open.
    mutating func learnDown(_ host: Int, _ other: Int, _ epoch: UInt32) {
        guard epoch != 0 else { return }
        if environment.network.paths[environment.network.path(other, host)].lingeringEpoch == epoch
        {
            stopLingering(other, host)
        }
        guard environment.network.paths[environment.network.path(host, other)].knownEpoch == epoch
        else { return }
        environment.network.update(host, other) { $0.knownEpoch = 0 }
        linkChanged(host, peer: other, isUp: false)
    }

    /// Drops the last messages of a closed link.
    private mutating func stopLingering(_ from: Int, _ to: Int) {
        guard environment.network.paths[environment.network.path(from, to)].lingeringEpoch != 0
        else { return }
        environment.network.update(from, to) { $0.lingeringEpoch = 0 }
        didClosePath(from, to)
    }
}
