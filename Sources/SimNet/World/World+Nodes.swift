// Steps a node, performs its effects, and opens and closes its links.
extension World {
    /// The effects that a process still performs before it dies in the middle of a step. For
    /// `.all`, only the first `count` of them, in the order of the outbox.
    private typealias SurvivingEffects = (which: LastEffects, count: Int)

    /// Steps a node and performs its effects.
    mutating func step(_ host: Int, _ event: NodeEvent) {
        if probe != nil {
            probe?.inputs.append(.event(host, event))
            return
        }
        // Events that an effect causes are deferred until all effects are performed, as in
        // `LiveNode`.
        guard !hosts[host].isStepping else { return hosts[host].deferredEvents.append(event) }
        hosts[host].isStepping = true
        let reading = max(hosts[host].clock.monotonic(at: now), hosts[host].lastNow)
        hosts[host].lastNow = reading
        statistics.events += 1
        digest.combine(UInt64(bitPattern: now) << 4 | UInt64(host))
        digest.combine(event)

        var out = Outbox<NodeEffect>()
        swap(&out, &outbox)
        var violation: Violation?
        do throws(Violation) {
            hosts[host].deadline = try World.stepAndCheck(
                &nodes[host], hosts[host].id, event, reading, now, &out, &checkers, connectionNames)
        } catch {
            violation = error
        }
        if !out.marks.isEmpty {
            statistics.count(out.marks)
            if out.marks.contains(.leaderReplaced) || out.marks.contains(.membersChanged) {
                disturb()
            }
            if out.marks.contains(.leaderReplaced), violation == nil {
                do throws(Violation) {
                    try checkers.transferStarted(nodes[host])
                } catch {
                    violation = error
                }
            }
            countMoments(host, out.marks)
        }
        if trace != nil { traceStep(host, event, out.effects) }
        if recorder != nil { recordStep(host, event, out.effects) }
        if let violation { fail(violation) }

        var last: SurvivingEffects?
        if hosts[host].ambush != nil, triggersAmbush(host, out.effects) {
            last = survivingEffects(host, out.effects.count)
        }
        if hosts[host].stepCost > 0 { hosts[host].busyUntil = now + hosts[host].stepCost }
        var halt: HaltReason?
        for position in out.effects.indices {
            digest.combine(out.effects[position])
            if let last, !survives(out.effects[position], position, last) { continue }
            if let reason = perform(out.effects[position], host) { halt = reason }
        }
        remoteClusters?.steppedHosts.append(host)
        out.removeAll()
        swap(&out, &outbox)
        hosts[host].isStepping = false
        let deferred = exchange(&hosts[host].deferredEvents, with: [])
        if let halt {
            stop(host, halt)
        } else if last != nil {
            statistics.count(.crashMidStep)
            crashAndRestart(host, hosts[host].ambush?.loss ?? .nothing)
        } else {
            scheduleTick(host)
            let processEpoch = hosts[host].processEpoch
            for event in deferred where hosts[host].processEpoch == processEpoch {
                step(host, event)
            }
        }
    }

    /// Steps a node and runs the checkers on it; returns its deadline.
    ///
    /// Works on the node in place, because each access to an element of the array would copy it.
    private static func stepAndCheck(
        _ node: inout Node, _ id: NodeID, _ event: NodeEvent, _ reading: Instant, _ world: Int64,
        _ out: inout Outbox<NodeEffect>, _ checkers: inout Checkers, _ names: ConnectionIDMap
    ) throws(Violation) -> Instant? {
        let world = Instant(nanoseconds: world)
        checkers.willStep(id, event, at: world)
        node.step(names.toNode(event, id), at: reading, into: &out)
        names.translateToWorld(&out, id)
        try withUnsafePointer(to: &node) { (node) throws(Violation) in
            try checkers.stepped(
                id, NodeRef(pointer: node), event, out.effects, localTime: reading, at: world)
        }
        return node.deadline
    }

    /// Decides whether the ambush crashes the host in the middle of this step. If not, the crash
    /// may follow soon, while the step's writes and messages are in flight.
    private mutating func triggersAmbush(_ host: Int, _ effects: [NodeEffect]) -> Bool {
        guard let ambush = hosts[host].ambush, ambush.matches(effects) else { return false }
        guard ambush.remaining == 0 else {
            hosts[host].ambush?.remaining -= 1
            return false
        }
        if ambush.last != .drawn || hosts[host].faultStream.chance(1, in: 2) { return true }
        let soon = options.diskLatency + options.diskJitter + options.latency
        let delay = hosts[host].faultStream.interval(from: .zero, to: soon)
        // `.max` keeps it from matching again. The ambush stays, because `onAmbush` needs its loss.
        hosts[host].ambush?.remaining = .max
        push(.ambush, after: delay, host: host, epoch: hosts[host].processEpoch)
        return false
    }

    /// Performs the crash that `triggersAmbush` scheduled.
    mutating func onAmbush(_ host: Int, _ event: Scheduled) {
        guard event.epoch == hosts[host].processEpoch, phase == .chaos || !hosts[host].isCore else {
            return
        }
        statistics.count(.crashMidStep)
        crashAndRestart(host, hosts[host].ambush?.loss ?? .nothing)
    }

    private mutating func survivingEffects(_ host: Int, _ count: Int) -> SurvivingEffects {
        let which = hosts[host].ambush?.last ?? .drawn
        guard which == .drawn else { return (which, count) }
        switch hosts[host].faultStream.int(in: 0..<4) {
        case 0: return (.said, count)
        case 1: return (.wrote, count)
        default: return (.all, hosts[host].faultStream.int(in: 0..<count + 1))
        }
    }

    private func survives(_ effect: NodeEffect, _ position: Int, _ last: SurvivingEffects) -> Bool {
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
        case .reply(let connection, let message): deliver(connection, message, host)
        case .deliver(let connections, let message):
            if case .chat(.roomDeleted(let room, _)) = message {
                remoteClusters?.deletedRooms.append(room)
            }
            for connection in connections { deliver(connection, message, host) }
        case .close(let connection, _) where ClusterCalls.isCaller(connection):
            sendToCluster(effect, host)
        case .close(let connection, let reason): close(connection, reason, host)
        case .note(.peerFaulty(let peer, let fault)):
            guard !isForging else { break }
            fail("peer-fault", "\(hosts[host].id) reports a faulty peer \(peer): \(fault)")
        case .note(.contradicted(let leader, let index)):
            fail(
                "contradiction",
                "\(hosts[host].id) says that \(leader) lacks the committed entry "
                    + "\(index.rawValue)")
        case .note(.entriesLost(let last, let through)):
            guard !hosts[host].wasRestored, !nodes[host].raft.isInRepair else { break }
            fail(
                "committed-durable",
                "\(hosts[host].id) says that its disk lost the entries after \(last.rawValue) to "
                    + "\(through.rawValue)")
        case .call, .abandonCall: sendToCluster(effect, host)
        case .imageFile(let number, let step): submitImageOperation(step, number, host)
        case .note(.membersChanged):
            for other in hosts.indices where hosts[other].isWiped {
                let member = Member(id: hosts[other].id, incarnation: hosts[other].incarnation)
                hosts[other].isWiped = !nodes[host].state.members.contains(member)
            }
            disturb()
        case .note(.repaired):
            if hosts[host].isTailDamaged { hosts[host].isDamaged = false }
            hosts[host].isTailDamaged = false
            disturb()
        case .note: break
        case .halt(let reason): return reason
        }
        return nil
    }

    /// True for a host whose directory was replaced in a run with a rolling upgrade.
    private func isReplacedDuringUpgrade(_ host: Int) -> Bool {
        options.upgrades && (hosts[host].isWiped || hosts[host].id.formerDirectory != nil)
    }

    /// Stops a node that has requested a halt.
    private mutating func stop(_ host: Int, _ reason: HaltReason) {
        note { "\($0.hosts[host].id) halts: \(reason)" }
        switch reason {
        case .drained:
            // Normally the directory is closed cleanly. Sometimes the process is killed before or
            // during the close, because it takes too long.
            switch hosts[host].faultStream.int(in: 0..<4) {
            case 0: break
            case 1: beginClosing(host)
            default: closeStorage(host)
            }
            crashAndRestart(host, .nothing)
        case .renamed(let id):
            guard hosts[host].isWiped else {
                return fail("halt", "\(hosts[host].id) is renamed but was never wiped")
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
            emptyDirectory(host, downtime: .milliseconds(500))
        case .wiped:
            crash(host, .nothing)
            hosts[host].status = .lost
            if !hosts[host].isWiped {
                fail("halt", "\(hosts[host].id) considers itself wiped but never was")
            }
        case .outdated where isReplacedDuringUpgrade(host),
            .snapshotUnreadable where isReplacedDuringUpgrade(host):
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
                "\(hosts[host].id) differs from its leader at index \(index.rawValue)")
        }
    }

    // MARK: Peers

    private mutating func send(_ message: PeerMessage, _ from: Int, _ to: Int) {
        guard to != from, hosts.indices.contains(to) else {
            fail("addressing", "\(hosts[from].id) sends to number \(to + 1)")
            return
        }
        guard network.canSend(from, to) else { return }
        let link = network.between(from, to)
        if !rules.isEmpty || candidates != nil, let effect = rule(on: message, from, to) {
            let passes = !options.bytes && !network.paths[network.path(from, to)].isCut
            switch effect {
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
            if message.isSentOncePerLink { closeAfterLoss(from, to) }
        case .arrives(let time): post(message, from, to, time, link.epoch)
        case .arrivesTwice(let time, let again):
            post(message, from, to, time, link.epoch)
            post(message, from, to, again, link.epoch)
        }
    }

    /// Closes a link that lost a message which is sent only once per link.
    mutating func closeAfterLoss(_ from: Int, _ to: Int) {
        closeLink(from, to, detectedWithin: .milliseconds(500), lingers: false)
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
    package mutating func scheduleConnect(_ a: Int, _ b: Int, after delay: Interval) {
        let link = network.link(a, b)
        guard !network.links[link].isConnectScheduled, !network.links[link].isUp else { return }
        network.links[link].isConnectScheduled = true
        push(.linkConnect, after: delay, host: min(a, b), other: max(a, b))
    }

    /// Opens a link if both hosts are running and neither direction is cut.
    mutating func connectLink(_ a: Int, _ b: Int) {
        let link = network.link(a, b)
        network.links[link].isConnectScheduled = false
        guard !network.links[link].isUp else { return }
        guard hosts[a].status == .up, hosts[b].status == .up else { return }
        guard network.isUncut(a, b) else {
            scheduleConnect(a, b, after: draw(link: a, b, .milliseconds(20), .milliseconds(300)))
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
        push(.peerUp, at: learnsA, host: a, other: b, payload: hosts[a].processEpoch, epoch: epoch)
        push(.peerUp, at: learnsB, host: b, other: a, payload: hosts[b].processEpoch, epoch: epoch)
    }

    /// Closes a link. Each running end learns of it within `detectedWithin`.
    ///
    /// Until then, an end may receive what the other sent before: the kernel still delivers data
    /// from a dead process, but a reset loses it. The end with the lower number opens links. It
    /// retries once it has learned of the loss, and the other end may learn of it only through the
    /// new link.
    mutating func closeLink(_ a: Int, _ b: Int, detectedWithin: Interval, lingers: Bool = true) {
        let link = network.link(a, b)
        guard network.links[link].isUp else { return }
        let epoch = network.links[link].epoch
        network.close(a, b)
        var retry: Interval?
        for (end, other) in [(a, b), (b, a)] where hosts[end].status == .up {
            let delay = draw(link: a, b, .zero, detectedWithin + .microseconds(1))
            if end < other { retry = delay }
            if lingers, delay.nanoseconds & 1 == 0 {
                network.update(other, end) { $0.lingeringEpoch = epoch }
            } else {
                recorder?.close(other, end, at: now)
            }
            push(
                .peerDown, after: delay, host: end, other: other, payload: hosts[end].processEpoch,
                epoch: epoch)
        }
        let pause = draw(link: a, b, .milliseconds(1), .milliseconds(200))
        if let retry { scheduleConnect(a, b, after: retry + pause) }
    }

    /// A host learns that a link is open, perhaps before it learns that the previous one is closed.
    mutating func learnUp(_ host: Int, _ other: Int, _ epoch: UInt32) {
        let lingers = network.paths[network.path(other, host)].lingeringEpoch
        guard network.between(host, other).epoch == epoch || lingers == epoch else { return }
        let processEpoch = hosts[host].processEpoch
        learnDown(host, other, network.paths[network.path(host, other)].knownEpoch)
        guard hosts[host].processEpoch == processEpoch, verdict == nil else { return }
        if lingers != epoch { stopLingering(other, host) }
        network.update(host, other) { $0.knownEpoch = epoch }
        step(host, .peerUp(hosts[other].id))
    }

    /// A host learns that a link is closed, if it had learned that it was open.
    mutating func learnDown(_ host: Int, _ other: Int, _ epoch: UInt32) {
        guard epoch != 0 else { return }
        if network.paths[network.path(other, host)].lingeringEpoch == epoch {
            stopLingering(other, host)
        }
        guard network.paths[network.path(host, other)].knownEpoch == epoch else { return }
        network.update(host, other) { $0.knownEpoch = 0 }
        step(host, .peerDown(hosts[other].id))
    }

    /// Drops the last messages of a closed link.
    private mutating func stopLingering(_ from: Int, _ to: Int) {
        guard network.paths[network.path(from, to)].lingeringEpoch != 0 else { return }
        network.update(from, to) { $0.lingeringEpoch = 0 }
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

    var isSentOncePerLink: Bool {
        switch self {
        case .hello, .assignID, .removed: true
        case .raft, .images: false
        }
    }
}
