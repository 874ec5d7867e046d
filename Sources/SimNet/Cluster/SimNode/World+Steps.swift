// Steps a node and performs its effects.
// Changes the node, its `simNodes` entry, `digest`, `voters` and the checkers, and schedules its
// messages and disk work. May crash the host, empty its directory, or fail the run.
extension World {
    /// Steps a node and performs its effects.
    mutating func step(_ host: Int, _ event: NodeEvent) {
        if probe != nil {
            probe?.inputs.append(.event(host, event))
            return
        }
        // The checkers after the one that failed have missed an event, and could trap on the next.
        if case .violated? = verdict { return }
        // The host may have crashed in the first of several events that arrive together.
        guard environment.hosts[host].status == .up else { return }
        guard !simNodes[host].isStepping else { return simNodes[host].postpone(event) }
        let reading = environment.beginStep(host)
        var event = event
        simNodes[host].beginStep(&event, at: reading)
        digest.combine(UInt64(bitPattern: now) << 4 | UInt64(host))
        digest.combine(event)
        if pairs != nil || stepObserver != nil { willStep(host, event) }

        var out = Outbox<NodeEffect>()
        swap(&out, &outbox)
        let applied = trace == nil ? .zero : nodes[host].base.state.applied.index
        let committed = checkers.lastCommitted
        var violation = stepNode(host, event, reading, &out)
        if violation == nil { violation = checkInvariants(host) }
        if violation == nil { violation = checkLeases(host, since: committed) }
        shrinkBlocks(host)
        if !out.marks.isEmpty { onMarks(of: out, host, &violation) }
        if !options.failingSteps.isEmpty { aimFailure(after: event, out, host) }
        if isCalm, violation == nil { violation = checkCalm(host) }
        costs?.record(event, out.effects, at: environment.now)
        if trace != nil { traceStep(host, event, out.effects, after: applied) }
        if recorder != nil { recordStep(host, event, out.effects) }
        if pairs != nil { recordPairs(after: out.effects, host) }
        if let violation { fail(violation) }

        var last: SurvivingEffects?
        if let kind = environment.hosts[host].ambush?.kind, kind.matches(out.effects) {
            last = environment.triggerAmbush(host, effects: out.effects.count)
        }
        var halt: HaltReason?
        for position in out.effects.indices {
            digest.combine(out.effects[position])
            if let last, !last.includes(position, isWrite: out.effects[position].isWrite) {
                continue
            }
            if let reason = perform(out.effects[position], host) { halt = reason }
        }
        checkVerification(host)
        remoteClusters?.steppedHosts.append(host)
        out.removeAll()
        swap(&out, &outbox)
        let deferred = simNodes[host].endStep()
        if let halt {
            stop(host, halt)
        } else if last != nil {
            crashMidStep(host)
        } else {
            endStep(host, at: reading, deferred: deferred)
        }
    }

    /// Steps the node under the checkers of its cluster, and notes its deadline.
    private mutating func stepNode(
        _ host: Int, _ event: NodeEvent, _ reading: Instant, _ out: inout Outbox<NodeEffect>
    ) -> Violation? {
        do throws(Violation) {
            environment.hosts[host].deadline =
                try recovery == nil
                ? World.stepAndCheck(
                    &nodes[host], simNodes[host].id, event, reading, now, &out, &checkers,
                    connectionNames) : stepDuringRecovery(host, event, reading, &out)
            return nil
        } catch {
            return error
        }
    }

    private mutating func willStep(_ host: Int, _ event: NodeEvent) {
        if pairs != nil { recordPairs(before: event, host) }
        if stepObserver != nil { announceStep(host, Trace.text(event)) }
    }

    private mutating func endStep(_ host: Int, at reading: Instant, deferred: [NodeEvent]) {
        environment.scheduleTick(host)
        if options.reportsPauses {
            let deadline = environment.hosts[host].deadline
            simNodes[host].endIteration(at: reading, deadline: deadline)
        }
        let processEpoch = environment.hosts[host].processEpoch
        for event in deferred where environment.hosts[host].processEpoch == processEpoch {
            step(host, event)
        }
    }

    private mutating func onMarks(
        of out: Outbox<NodeEffect>, _ host: Int, _ violation: inout Violation?
    ) {
        statistics.count(out.marks)
        if out.marks.contains(.snapshotInstalled) { checkers.countSnapshotMessages(out.effects) }
        if out.marks.contains(.leaderReplaced) || out.marks.contains(.membersChanged) {
            isCalm = false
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

    /// Gives the run's block length to whatever the node has created or restored.
    ///
    /// The second node keeps the real sizes, so replicas diverge if a result depends on them.
    private mutating func shrinkBlocks(_ host: Int) {
        guard options.blockLength > 0, host != 1 else { return }
        let applied = nodes[host].base.state.applied.index
        guard simNodes[host].isShrinkDue(at: applied) else { return }
        nodes[host].shrinkBlocks(to: max(2, options.blockLength))
    }

    /// Steps a node and runs the checkers on it; returns its deadline.
    ///
    /// Works on the node in place, because each access to an element of the array would copy it.
    static func stepAndCheck(
        _ node: inout Node, _ id: NodeID, _ event: NodeEvent, _ reading: Instant, _ world: Int64,
        _ out: inout Outbox<NodeEffect>, _ checkers: inout Checkers, _ names: ConnectionIDMap
    ) throws(Violation) -> Instant? {
        let world = Instant(nanoseconds: world)
        checkers.willStep(id, event, localTime: reading)
        node.step(names.toNode(event, id), at: reading, into: &out)
        names.translateToWorld(&out, id)
        checkers.marked(id, event, out.marks)
        try checkers.stepped(id, node, event, out.effects, localTime: reading, at: world)
        return node.deadline
    }

    /// Performs one effect; returns the reason if the node must stop.
    mutating func perform(_ effect: NodeEffect, _ host: Int) -> HaltReason? {
        switch effect {
        case .send(let peer, let message):
            let other = Int(peer.number) - 1
            checkMessage(message, from: host)
            // Messages to an earlier directory of the host are lost.
            if !simNodes.indices.contains(other) || simNodes[other].id == peer {
                if !defersUntilRead(message, host, other) { send(message, host, other) }
            }
        case .persist(let write, let token):
            checkRemovals(in: write.entries, host)
            persist(write, token, host)
        case .saveSnapshot(let snapshot, let token): save(snapshot, token, host)
        case .compactLog(let index): perform(.compact(through: index, keeping: []), host)
        case .storage(let request): perform(request, host)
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
        case .note(let note): onNote(note, host)
        case .call, .abandonCall: sendToCluster(effect, host)
        case .imageFile(let number, let step): submitImageOperation(step, number, host)
        case .halt(let reason): return reason
        }
        return nil
    }

    private mutating func onNote(_ note: Note, _ host: Int) {
        switch note {
        case .peerFaulty(let peer, let fault):
            guard !isForging else { break }
            fail("peer-fault", "\(simNodes[host].id) reports a faulty peer \(peer): \(fault)")
        case .contradicted(let leader, let index):
            fail(
                "contradiction",
                "\(simNodes[host].id) says that \(leader) lacks the committed entry "
                    + "\(index.rawValue)")
        case .secondCluster where recovery?.checker.mayWithdraw(host) == true: break
        case .outdatedCopy, .secondCluster:
            fail("halt", "\(simNodes[host].id) withdraws without cause: \(note)")
        case .entriesLost(let last, let through):
            guard through > simNodes[host].restoredFrom ?? .zero, !nodes[host].base.raft.isInRepair
            else {
                break
            }
            fail(
                "committed-durable",
                "\(simNodes[host].id) says that its disk lost the entries after \(last.rawValue) to "
                    + "\(through.rawValue)")
        case .membersChanged:
            if case let index = nodes[host].base.state.applied.index, index > voters.index {
                imageChecker.votersWillChange(from: voters.ids.count, simNodes.map(\.imageDisk))
                voters = (nodes[host].members, index)
            }
            for other in simNodes.indices where simNodes[other].isWiped {
                let member = Member(
                    id: simNodes[other].id, incarnation: simNodes[other].incarnation)
                if nodes[host].base.state.members.contains(member) { simNodes[other].didJoin() }
            }
        case .repaired: simNodes[host].didRepairLog()
        case .blockRepaired(let name):
            report(hostCheckers[host].blocks.repairReported(of: name, by: simNodes[host].id))
        case .imageRepaired(let id): checkImageIsRepaired(id, host)
        case .fileDamaged(let name):
            report(VerificationChecker.checkMayBeDamaged(name, directory(host)))
        case .fetchingBlocks: onFetchingBlocks(host)
        case .blocksFetched(let count): onBlocksFetched(unavailable: count, host)
        default: break
        }
    }

    /// True for a host whose directory was replaced, and that still has the old binary.
    private func isReplacedDuringUpgrade(_ host: Int) -> Bool {
        simNodes[host].version < NodeConfiguration.newestVersion
            && (simNodes[host].isWiped || simNodes[host].id.formerDirectory != nil)
    }

    /// Stops a node that has requested a halt.
    private mutating func stop(_ host: Int, _ reason: HaltReason) {
        note { "\($0.simNodes[host].id) halts: \(reason)" }
        switch reason {
        case .drained:
            // Normally the directory is closed cleanly. Sometimes the process is killed before or
            // during the close, because it takes too long.
            switch environment.hosts[host].faultStream.int(in: 0..<4) {
            case 0: break
            case 1: beginClosing(host)
            default: closeStorage(host)
            }
            crashAndRestart(host, .nothing)
        case .reloading:
            closeStorage(host)
            environment.hosts[host].downtime = .milliseconds(5)
            crashAndRestart(host, .nothing)
        case .renamed(let id):
            guard simNodes[host].isWiped else {
                return fail("halt", "\(simNodes[host].id) is renamed but was never wiped")
            }
            crash(host, .nothing)
            simNodes[host].rename(to: id, in: &environment)
            push(.restart, after: .milliseconds(50), host: host)
        case .removed where voters.ids.contains(simNodes[host].id):
            fail("halt", "\(simNodes[host].id) considers itself removed, but is still a voter")
        case .removed:
            // The operator empties the directory and starts the node again.
            if phase != .chaos {
                environment.hosts[host].isCore = false
                clientNetwork.ports[host].unreachableUntil = .max
            }
            emptyDirectory(host, downtime: .milliseconds(500))
        case .wiped: fail("halt", "\(simNodes[host].id) has founded a second cluster")
        case .outdated where isReplacedDuringUpgrade(host),
            .snapshotUnreadable where isReplacedDuringUpgrade(host):
            // The new directory was started with the old binary during the upgrade.
            simNodes[host].version = NodeConfiguration.newestVersion
            crashAndRestart(host, .nothing)
        case .hasImages: fail("halt", "\(simNodes[host].id) begins a second cluster")
        case .needsMemberList where !simNodes[host].hasMemberList: crash(host, .nothing)
        case .needsMemberList: fail("halt", "\(simNodes[host].id) misses its list of members")
        case .snapshotUnreadable(let index):
            fail("halt", "\(simNodes[host].id) cannot read the snapshot at \(index.rawValue)")
        case .outdated(let version):
            fail("halt", "\(simNodes[host].id) does not know version \(version) of its cluster")
        case .blockLost(let index):
            fail("halt", "\(simNodes[host].id) lacks a block for entry \(index.rawValue)")
        case .diverged(let index):
            fail(
                "halt",
                "\(simNodes[host].id) differs from its leader at index \(index.rawValue)")
        }
    }

    // MARK: Peers

    mutating func send(_ message: PeerMessage, _ from: Int, _ to: Int) {
        guard to != from, simNodes.indices.contains(to) else {
            fail("addressing", "\(simNodes[from].id) sends to number \(to + 1)")
            return
        }
        guard let epoch = environment.sendingEpoch(from, to) else { return }
        if !rules.isEmpty, let effect = rules.effect(on: message, from, to, at: now) {
            let passes =
                !options.bytes
                && !environment.network.paths[environment.network.path(from, to)].isCut
            switch effect {
            case .drop:
                if recorder != nil { recordLoss(message, from, to) }
                return
            case .delay(let by) where passes:
                return post(message, from, to, now + by.nanoseconds, epoch)
            case .duplicate(let after) where passes:
                post(message, from, to, now + after.nanoseconds, epoch)
            case .delay, .duplicate: break
            }
        }
        if options.bytes {
            sendBytes(message, from, to)
            return
        }
        switch environment.send(from, to, isRare: message.isRare) {
        case .lost:
            if recorder != nil { recordLoss(message, from, to) }
            if message.isSentOncePerLink { closeAfterLoss(from, to) }
        case .arrives(let time): post(message, from, to, time, epoch)
        case .arrivesTwice(let time, let again):
            post(message, from, to, time, epoch)
            post(message, from, to, again, epoch)
        }
    }

    /// Closes a link that lost a message which is sent only once per link.
    mutating func closeAfterLoss(_ from: Int, _ to: Int) {
        closeLink(from, to, detectedWithin: .milliseconds(500), lingers: false)
    }

    private mutating func post(
        _ message: PeerMessage, _ from: Int, _ to: Int, _ time: Int64, _ epoch: UInt32
    ) {
        let slot = messages.put(message)
        if recorder != nil { recordPost(message, from, to, slot: slot) }
        push(.peerMessage, at: time, host: to, other: from, payload: slot, epoch: epoch)
    }
}

extension NodeEffect {
    fileprivate var isWrite: Bool {
        switch self {
        case .persist, .saveSnapshot, .compactLog, .storage: true
        case .send, .reply, .deliver, .close, .note, .halt, .call, .abandonCall, .imageFile: false
        }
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
        case .raft, .images, .signal, .deliveries, .storage, .clusterStatus, .retirementReport,
            .clock:
            false
        }
    }
}

extension StepKind {
    /// True if a step with these effects is of this kind.
    fileprivate func matches(_ effects: [NodeEffect]) -> Bool {
        guard self != .any else { return true }
        for effect in effects {
            switch effect {
            case .persist(let write, _):
                switch self {
                case .hardState: if write.hardState != nil { return true }
                case .entries: if !write.entries.isEmpty { return true }
                case .snapshot: if write.startAfter != nil { return true }
                case .any, .answer: break
                }
            case .saveSnapshot, .compactLog, .storage: if self == .snapshot { return true }
            case .reply, .deliver: if self == .answer { return true }
            case .send, .close, .note, .halt, .call, .abandonCall, .imageFile: break
            }
        }
        return false
    }
}
