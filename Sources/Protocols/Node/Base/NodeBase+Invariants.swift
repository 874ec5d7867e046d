// What is true of a node's requests, clients and peers between two steps. `wakeAt` is the time of
// the node's next tick. Only reads.

extension NodeBase {
    /// The invariants that take constant time.
    package func checkInvariants(_ check: inout Invariants, wakeAt: Instant) {
        raft.checkInvariants(&check)
        check("only committed entries are applied", state.applied.index <= raft.commitIndex)
        check(
            "buffered commands are proposed at once",
            proposals.count == 0 || proposals.since.map { wakeAt <= $0 } == true)
        check("nothing is served by old rules", session == nil || !state.needsRaise)
        check("nothing is served by old numbers", session == nil || !state.numbering.isPending)
        storage.checkInvariants(&check)
        guard let drain = maintenance.drain else { return }
        check("a drain ends on time", wakeAt <= drain.until)
        check("a drain closes each connection on time", wakeAt <= drain.closing.next ?? wakeAt)
    }

    /// The invariants of the node's own tables. Takes linear time.
    package func checkTableInvariants(_ check: inout Invariants, wakeAt: Instant) {
        requests.checkInvariants(&check, wakeAt: wakeAt)
        checkRetries(&check)
        checkClients(&check, wakeAt: wakeAt)
        admission.checkInvariants(&check, clients: clients)
        peering.checkInvariants(&check, state, latestMembers: raft.latestMembers)
        requests.checkQueues(&check) { storage.isWaiting(.read($0)) }
        rewrites.checkInvariants(&check)
        storage.checkTableInvariants(&check, state: state)
        check("Raft knows whether the state is stalled", raft.condition == storage.condition)
        check("admission knows what the disks allow", admission.disks == storage.disk.limits)
    }

    /// Any message may be lost, so a request that nothing repeats would wait for its timeout.
    private func checkRetries(_ check: inout Invariants) {
        let window = UInt64(max(1, configuration.state.outcomesPerSession))
        for (number, command) in requests.commands {
            check(
                "a command is proposed until its outcome is known",
                requests.proposalRetries.willRetry(number, attemptedAt: command.proposedAt)
                    || requests.heldBack.contains(number) || preloading.contains(number))
            if command.numbering == nil, command.mayHaveHappened {
                check(
                    "the session can keep the outcomes of all proposed commands",
                    number < requests.acknowledgedBelow + window)
            }
            if case .expireSessions = command.operation {
                check("one expiry is pending at a time", maintenance.expiry == number)
            }
        }
        for (number, read) in requests.reads where read.index == nil {
            check(
                "a read is requested until it is confirmed",
                requests.readRetries.willRetry(number, attemptedAt: read.requestedAt))
        }
    }

    private func checkClients(_ check: inout Invariants, wakeAt: Instant) {
        var listLoads = CallerLoads()
        var watchLoads = CallerLoads()
        for (connection, client) in clients.table {
            listLoads.change(client.access?.callerKey, pending: client.pendingLists)
            guard let drain = maintenance.drain else { continue }
            check("a drain leaves no connection out", drain.closing.time(of: connection) != nil)
        }
        for (connection, watch) in watches.table {
            check("a watch ends with its connection", clients.isOpen(connection))
            check(
                "a change finds its watchers", watches.byKey.contains(Pair(watch.key, connection)))
            check(
                "a watch times out",
                watches.deadlines.time(of: connection).map { wakeAt <= $0 } == true)
            watchLoads.change(watch.caller, waiting: 1)
        }
        check(
            "a change finds the watchers of its prefixes",
            watches.prefixes.reduce(0) { $0 + $1.value }
                == watches.table.count { $0.value.isPrefix })
        check(
            "an ended watch is in no index",
            watches.byKey.count == watches.count && watches.deadlines.count == watches.count)
        check(
            "callers are charged for their lists and watches",
            clients.listLoads == listLoads && watches.loads == watchLoads)
        check(
            "a token's deadline ends with its connection",
            (tokens.longLived + tokens.shortLived).allSatisfy(clients.isOpen))
        check(
            "a job's lease ends with its connection",
            clients.jobs.allSatisfy { clients.isOpen($0.key) })
    }
}

extension Requests {
    /// The indexes, the timeouts, and the totals by which admission decides.
    fileprivate func checkInvariants(_ check: inout Invariants, wakeAt: Instant) {
        var loads = CallerLoads()
        var bytes = 0
        var rewriteBytes = 0
        var endingWaits = 0
        var oldest = UInt64?.none
        var inSession = 0
        for (number, command) in commands {
            check(
                "a command times out on time",
                number <= noTimeoutThrough || wakeAt <= command.deadline)
            check(
                "an outcome finds its command",
                command.numbering.map { numbers[$0.ticket] == number } ?? true)
            if command.numbering == nil {
                oldest = oldest ?? number
                inSession = inSession + 1
            }
            let size = command.operation.estimatedSize
            loads.change(
                command.caller, pending: 1, pendingBytes: size,
                evictableBytes: command.evictableSize, pendingWork: command.work)
            bytes += size
            rewriteBytes += command.rewriteBytes
            if command.endsWait { endingWaits += 1 }
        }
        check("only known outcomes are acknowledged", oldestInSession == oldest)
        for (_, read) in reads {
            check("a read times out on time", wakeAt <= read.deadline)
            loads.change(read.caller, pending: 1, pendingWork: read.work)
            if read.late != nil { endingWaits += 1 }
        }
        var waitingBytes = 0
        for (ticket, command) in waiting.commands {
            check(
                "a wait times out", waiting.deadlines.time(of: ticket).map { wakeAt <= $0 } == true)
            check(
                "a wait ends with its connection",
                command.client.map { waiting.clients.contains(Pair($0, ticket)) } == true)
            loads.change(command.caller, waiting: 1, waitingBytes: command.operation.estimatedSize)
            waitingBytes += command.operation.estimatedSize
        }
        check(
            "an ended request is in no index",
            numbers.count + inSession == commands.count
                && waiting.deadlines.count == waiting.count
                && waiting.clients.count == waiting.count)
        check(
            "the sizes of the requests add up",
            self.bytes == bytes && self.rewriteBytes == rewriteBytes
                && self.endingWaits == endingWaits && waiting.bytes == waitingBytes)
        check("callers are charged for their requests", self.loads == loads)
    }
}

extension Peering {
    fileprivate func checkInvariants(
        _ check: inout Invariants, _ state: ReplicatedState, latestMembers: [Member]
    ) {
        for peer in accepted {
            guard let hello = hellos[peer] else {
                return check("an accepted peer has sent a hello", false)
            }
            check(
                "an accepted peer belongs to no other cluster",
                hello.founders.isEmpty || hello.founders == founders)
            check(
                "an accepted peer shares a version with this node",
                hello.oldestVersion <= versions.upperBound
                    && hello.newestVersion >= versions.lowerBound)
        }
        check(
            "no peer is accepted under the ID of another data directory",
            misidentifiedPeers(state, latestMembers: latestMembers).isEmpty)
    }
}
