// Steps a node, performs its effects, and opens and closes its links.
extension World {
    /// The effects that a process still performs before it dies in the middle of a step. For
    /// `.all`, only the first `count` of them, in the order of the outbox.
    private typealias LastWords = (which: LastEffects, count: Int)

    /// Steps a node and performs its effects.
    mutating func step(_ host: Int, _ event: NodeEvent) {
        if probe != nil {
            probe?.sights.append(.told(host, event))
            return
        }
        // Events that an effect causes are deferred until all effects are performed, as in
        // `LiveNode`.
        guard !hosts[host].isStepping else { return hosts[host].caused.append(event) }
        hosts[host].isStepping = true
        let reading = max(hosts[host].clock.monotonic(at: now), hosts[host].lastNow)
        hosts[host].lastNow = reading
        statistics.events += 1
        digest.combine(UInt64(bitPattern: now) << 4 | UInt64(host))
        digest.combine(event)

        var box = Outbox<NodeEffect>()
        swap(&box, &outbox)
        var violation: Violation?
        do throws(Violation) {
            hosts[host].deadline = try World.turn(
                &nodes[host], hosts[host].id, event, reading, now, &box, &checkers, names)
        } catch {
            violation = error
        }
        if !box.marks.isEmpty {
            statistics.count(box.marks)
            if box.marks.contains(.leaderReplaced) || box.marks.contains(.membersChanged) {
                disturb()
            }
            if box.marks.contains(.leaderReplaced), violation == nil {
                do throws(Violation) {
                    try checkers.handsOver(nodes[host])
                } catch {
                    violation = error
                }
            }
            countMoments(host, box.marks)
        }
        if trace != nil { traceStep(host, event, box.effects) }
        if recorder != nil { recordStep(host, event, box.effects) }
        if let violation { fail(violation) }

        var last: LastWords?
        if hosts[host].ambush != nil, triggersAmbush(host, box.effects) {
            last = survivingEffects(host, box.effects.count)
        }
        if hosts[host].stepCost > 0 { hosts[host].busyUntil = now + hosts[host].stepCost }
        var halt: HaltReason?
        for position in box.effects.indices {
            digest.combine(box.effects[position])
            if let last, !survives(box.effects[position], position, last) { continue }
            if let reason = perform(box.effects[position], host) { halt = reason }
        }
        abroad?.stepped.append(host)
        box.removeAll()
        swap(&box, &outbox)
        hosts[host].isStepping = false
        let caused = exchange(&hosts[host].caused, with: [])
        if let halt {
            stop(host, halt)
        } else if last != nil {
            statistics.count(.crashMidStep)
            crashAndRestart(host, hosts[host].ambush?.loss ?? .nothing)
        } else {
            armTick(host)
            let life = hosts[host].life
            for event in caused where hosts[host].life == life { step(host, event) }
        }
    }

    /// Steps a node and runs the checkers on it; returns its deadline.
    ///
    /// Works on the node in place, because each access to an element of the array would copy it.
    private static func turn(
        _ node: inout Node, _ id: NodeID, _ event: NodeEvent, _ reading: Instant, _ world: Int64,
        _ box: inout Outbox<NodeEffect>, _ checkers: inout Checkers, _ names: ConnectionNames
    ) throws(Violation) -> Instant? {
        let world = Instant(nanoseconds: world)
        checkers.steps(id, event, at: world)
        node.step(names.inside(event, id), at: reading, into: &box)
        names.bringOut(&box, id)
        try withUnsafePointer(to: &node) { (node) throws(Violation) in
            try checkers.stepped(
                id, NodeInPlace(place: node), event, box.effects, reading: reading, at: world)
        }
        return node.deadline
    }

    /// Decides whether the ambush crashes the host in the middle of this step. If not, the crash
    /// may follow soon, while the step's writes and messages are in flight.
    private mutating func triggersAmbush(_ host: Int, _ effects: [NodeEffect]) -> Bool {
        guard let ambush = hosts[host].ambush, ambush.matches(effects) else { return false }
        guard ambush.left == 0 else {
            hosts[host].ambush?.left -= 1
            return false
        }
        if ambush.last != .drawn || hosts[host].fate.chance(1, in: 2) { return true }
        let soon = options.diskLatency + options.diskJitter + options.latency
        let delay = hosts[host].fate.interval(from: .zero, to: soon)
        // `.max` keeps it from matching again. The ambush stays, because `onAmbush` needs its loss.
        hosts[host].ambush?.left = .max
        push(.ambush, after: delay, host: host, epoch: hosts[host].life)
        return false
    }

    /// Performs the crash that `triggersAmbush` scheduled.
    mutating func onAmbush(_ host: Int, _ event: Scheduled) {
        guard event.epoch == hosts[host].life, phase == .chaos || !hosts[host].isCore else {
            return
        }
        statistics.count(.crashMidStep)
        crashAndRestart(host, hosts[host].ambush?.loss ?? .nothing)
    }

    private mutating func survivingEffects(_ host: Int, _ count: Int) -> LastWords {
        let which = hosts[host].ambush?.last ?? .drawn
        guard which == .drawn else { return (which, count) }
        switch hosts[host].fate.int(in: 0..<4) {
        case 0: return (.said, count)
        case 1: return (.wrote, count)
        default: return (.all, hosts[host].fate.int(in: 0..<count + 1))
        }
    }

    private func survives(_ effect: NodeEffect, _ position: Int, _ last: LastWords) -> Bool {
        let writes =
            switch effect {
            case .persist, .saveSnapshot, .compactLog: true
            case .send, .reply, .deliver, .close, .note, .halt, .call, .abandonCall, .imageFile:
                false
            }
        return switch last.which {
        case .all, .drawn: position < last.count
        case .said: !writes
        case .wrote: writes
        }
    }

    /// Performs one effect; returns the reason if the node must stop.
    mutating func perform(_ effect: NodeEffect, _ host: Int) -> HaltReason? {
        switch effect {
        case .send(let peer, let message):
            let other = Int(peer.number) - 1
            // Messages to an earlier directory of the host are lost.
            if !hosts.indices.contains(other) || hosts[other].id == peer {
                send(message, host, other)
            }
        case .persist(let write, let token): persist(write, token, host)
        case .saveSnapshot(let snapshot, let token): save(snapshot, token, host)
        case .compactLog(let index): compact(index, host)
        case .reply(_, .chat(.answer)): sendToCluster(effect, host)
        case .reply(let connection, let message): tell(connection, message, host)
        case .deliver(let connections, let message):
            if case .chat(.roomDeleted(let room, _)) = message { abroad?.ended.append(room) }
            for connection in connections { tell(connection, message, host) }
        case .close(let connection, _) where ClusterCalls.isCaller(connection):
            sendToCluster(effect, host)
        case .close(let connection, let reason): close(connection, reason, host)
        case .note(.peerFaulty(let peer, let fault)):
            guard !isForging else { break }
            fail("peer-fault", "\(hosts[host].id) finds fault with \(peer): \(fault)")
        case .note(.contradicted(let leader, let index)):
            fail(
                "contradiction",
                "\(hosts[host].id) says that \(leader) lacks the committed entry "
                    + "\(index.rawValue)")
        case .note(.entriesLost(let last, let through)):
            guard !hosts[host].wasSetBack, !nodes[host].raft.isInRepair else { break }
            fail(
                "committed-durable",
                "\(hosts[host].id) says that its disk lost the entries after \(last.rawValue) to "
                    + "\(through.rawValue)")
        case .call, .abandonCall: sendToCluster(effect, host)
        case .imageFile(let number, let step): use(step, number, host)
        case .note(.membersChanged):
            for other in hosts.indices where hosts[other].isWiped {
                let own = Member(id: hosts[other].id, incarnation: hosts[other].incarnation)
                hosts[other].isWiped = !nodes[host].state.members.contains(own)
            }
            disturb()
        case .note(.repaired):
            if hosts[host].isTailRotten { hosts[host].isDamaged = false }
            hosts[host].isTailRotten = false
            disturb()
        case .note: break
        case .halt(let reason): return reason
        }
        return nil
    }

    /// True for a host whose directory was replaced in a run with a rolling upgrade.
    private func isNew(_ host: Int) -> Bool {
        options.upgrades && (hosts[host].isWiped || hosts[host].id.formerDirectory != nil)
    }

    /// Stops a node that has requested a halt.
    private mutating func stop(_ host: Int, _ reason: HaltReason) {
        note { "\($0.hosts[host].id) halts: \(reason)" }
        switch reason {
        case .drained:
            // Normally the directory is closed cleanly. Sometimes the process is killed before or
            // during the close, because it takes too long.
            switch hosts[host].fate.int(in: 0..<4) {
            case 0: break
            case 1: beginClosing(host)
            default: closeStorage(host)
            }
            crashAndRestart(host, .nothing)
        case .renamed(let id):
            guard hosts[host].isWiped else {
                return fail("halt", "\(hosts[host].id) is renamed and never was wiped")
            }
            crash(host, .nothing)
            hosts[host].id = id
            let identity = DirectoryIdentity(
                incarnation: hosts[host].incarnation, node: id, boot: hosts[host].boot)
            for operation in identity.saveOperations() { hosts[host].disk.perform(operation) }
            push(.restart, after: .milliseconds(50), host: host)
        case .removed:
            // The operator empties the directory and starts the node again.
            if phase != .chaos {
                hosts[host].isCore = false
                hosts[host].unreachableUntil = .max
            }
            empty(host, downtime: .milliseconds(500))
        case .wiped:
            crash(host, .nothing)
            hosts[host].status = .lost
            if !hosts[host].isWiped {
                fail("halt", "\(hosts[host].id) takes itself for wiped and never was")
            }
        case .outdated where isNew(host), .snapshotUnreadable where isNew(host):
            // The new directory was started with the old binary during the upgrade.
            hosts[host].version = NodeConfiguration.newestVersion
            crashAndRestart(host, .nothing)
        case .hasImages: fail("halt", "\(hosts[host].id) begins a second cluster")
        case .snapshotUnreadable(let index):
            fail("halt", "\(hosts[host].id) cannot read the snapshot at \(index.rawValue)")
        case .outdated(let version):
            fail("halt", "\(hosts[host].id) does not know version \(version) of its cluster")
        case .diverged(let index):
            fail(
                "halt",
                "\(hosts[host].id) has another state than its leader at index \(index.rawValue)")
        }
    }

    // MARK: Peers

    private mutating func send(_ message: PeerMessage, _ from: Int, _ to: Int) {
        guard to != from, hosts.indices.contains(to) else {
            fail("addressing", "\(hosts[from].id) sends to number \(to + 1)")
            return
        }
        guard network.speaks(from, to) else { return }
        let link = network.between(from, to)
        if !rules.isEmpty || candidates != nil, let verb = rule(on: message, from, to) {
            let passes = !options.bytes && !network.paths[network.path(from, to)].isCut
            switch verb {
            case .drop:
                if recorder != nil { recordLoss(message, from, to) }
                return
            case .delay(let by) where passes:
                return post(message, from, to, now + by.nanoseconds, link.epoch)
            case .duplicate(let after) where passes:
                post(message, from, to, now + after.nanoseconds, link.epoch)
            case .delay, .duplicate: break
            }
        }
        if options.bytes {
            sendBytes(message, from, to)
            return
        }
        let isRare = message.isRare
        switch network.send(
            from, to, isRare: isRare, at: now, from: &pathStreams[network.path(from, to)],
            counts: &statistics)
        {
        case .lost:
            if recorder != nil { recordLoss(message, from, to) }
            if message.isSaidOnce { closeAfterLoss(from, to) }
        case .arrives(let time): post(message, from, to, time, link.epoch)
        case .arrivesTwice(let time, let again):
            post(message, from, to, time, link.epoch)
            post(message, from, to, again, link.epoch)
        }
    }

    /// Closes a link that lost a message which is sent only once per link.
    mutating func closeAfterLoss(_ from: Int, _ to: Int) {
        closeLink(from, to, learned: .milliseconds(500), lingers: false)
    }

    @inline(__always)
    private mutating func post(
        _ message: PeerMessage, _ from: Int, _ to: Int, _ time: Int64, _ epoch: UInt32
    ) {
        let slot = messages.put(message)
        if recorder != nil { recordPost(message, from, to, slot: slot) }
        push(.peerMessage, at: time, host: to, other: from, payload: slot, epoch: epoch)
    }

    // MARK: Links

    /// Schedules an attempt to open a link.
    package mutating func scheduleTry(_ a: Int, _ b: Int, after delay: Interval) {
        let link = network.link(a, b)
        guard !network.links[link].tries, !network.links[link].isUp else { return }
        network.links[link].tries = true
        push(.linkTry, after: delay, host: min(a, b), other: max(a, b))
    }

    /// Opens a link if both hosts are running and neither direction is cut.
    mutating func tryLink(_ a: Int, _ b: Int) {
        let link = network.link(a, b)
        network.links[link].tries = false
        guard !network.links[link].isUp else { return }
        guard hosts[a].status == .up, hosts[b].status == .up else { return }
        guard network.isWhole(a, b) else {
            scheduleTry(a, b, after: draw(link: a, b, .milliseconds(20), .milliseconds(300)))
            return
        }
        let learnsA = now + draw(link: a, b, .zero, options.jitter).nanoseconds
        let learnsB = now + draw(link: a, b, .zero, options.jitter).nanoseconds
        // In byte mode, a link has one stream at a time. Otherwise, messages of the old and the new
        // link may mix.
        if options.bytes {
            stopLingering(a, b)
            stopLingering(b, a)
        }
        network.open(a, b, learnsA: learnsA, learnsB: learnsB)
        let epoch = network.links[link].epoch
        push(.peerUp, at: learnsA, host: a, other: b, payload: hosts[a].life, epoch: epoch)
        push(.peerUp, at: learnsB, host: b, other: a, payload: hosts[b].life, epoch: epoch)
    }

    /// Closes a link. Each running end learns of it within `detectedWithin`.
    ///
    /// Until then, an end may receive what the other sent before: the kernel still delivers data
    /// from a dead process, but a reset loses it. The end with the lower number opens links. It
    /// retries once it has learned of the loss, and the other end may learn of it only through the
    /// new link.
    mutating func closeLink(_ a: Int, _ b: Int, learned: Interval, lingers: Bool = true) {
        let link = network.link(a, b)
        guard network.links[link].isUp else { return }
        let epoch = network.links[link].epoch
        network.close(a, b)
        var retry: Interval?
        for (end, other) in [(a, b), (b, a)] where hosts[end].status == .up {
            let delay = draw(link: a, b, .zero, learned + .microseconds(1))
            if end < other { retry = delay }
            if lingers, delay.nanoseconds & 1 == 0 {
                network.update(other, end) { $0.lingers = epoch }
            } else {
                recorder?.close(other, end, at: now)
            }
            push(
                .peerDown, after: delay, host: end, other: other, payload: hosts[end].life,
                epoch: epoch)
        }
        let pause = draw(link: a, b, .milliseconds(1), .milliseconds(200))
        if let retry { scheduleTry(a, b, after: retry + pause) }
    }

    /// A host learns that a link is open, perhaps before it learns that the previous one is closed.
    mutating func learnUp(_ host: Int, _ other: Int, _ epoch: UInt32) {
        let lingers = network.paths[network.path(other, host)].lingers
        guard network.between(host, other).epoch == epoch || lingers == epoch else { return }
        let life = hosts[host].life
        learnDown(host, other, network.paths[network.path(host, other)].known)
        guard hosts[host].life == life, verdict == nil else { return }
        if lingers != epoch { stopLingering(other, host) }
        network.update(host, other) { $0.known = epoch }
        step(host, .peerUp(hosts[other].id))
    }

    /// A host learns that a link is closed, if it had learned that it was open.
    mutating func learnDown(_ host: Int, _ other: Int, _ epoch: UInt32) {
        guard epoch != 0 else { return }
        if network.paths[network.path(other, host)].lingers == epoch { stopLingering(other, host) }
        guard network.paths[network.path(host, other)].known == epoch else { return }
        network.update(host, other) { $0.known = 0 }
        step(host, .peerDown(hosts[other].id))
    }

    /// Drops the last messages of a closed link.
    private mutating func stopLingering(_ from: Int, _ to: Int) {
        guard network.paths[network.path(from, to)].lingers != 0 else { return }
        network.update(from, to) { $0.lingers = 0 }
        recorder?.close(from, to, at: now)
    }
}

extension PeerMessage {
    /// True for rare messages: those of elections, rejections and snapshots.
    fileprivate var isRare: Bool {
        guard case .raft(let message) = self else { return false }
        switch message.body {
        case .preVoteRequest, .preVoteResponse, .voteRequest, .voteResponse, .snapshotChunk,
            .snapshotResponse, .timeoutNow, .appendResponse(.rejected):
            return true
        case .append, .appendResponse(.matched), .heartbeat, .heartbeatResponse, .forward,
            .readRequest, .readResponse:
            return false
        }
    }

    var isSaidOnce: Bool {
        switch self {
        case .hello, .takeName, .removed: true
        case .raft, .images: false
        }
    }
}
