// What is true of the queues between two entries. Only reads.

extension Queues {
    package func checkInvariants(_ check: inout Invariants) {
        var size = QueueSize()
        var dead = 0
        var timers = 0
        var scheduled = 0
        var usedBlocks = 0
        var sourceCount = 0
        var wallTimes = OrderedMap<Pair<WallTime, TextKey>, Nothing>()
        for (name, queue) in table {
            usedBlocks += queue.checkPayloads(&check, in: payloads)
            let expiry = queue.nextExpiry
            check("an empty queue is removed", !queue.isEmpty)
            check("a queue's timer is set to its next expiry", expiries.time(of: name) == expiry)
            check("message numbers are not reused", queue.messages.lastNumber ?? 0 <= lastNumber)
            queue.checkInvariants(&check)
            size += Self.overhead + queue.size
            dead += queue.index.dead.count
            scheduled += queue.scheduleCount
            sourceCount += queue.sourceCount
            if let due = queue.index.firstWallTime { wallTimes[Pair(due.first, name)] = Nothing() }
            if expiry != nil { timers += 1 }
        }
        check("a removed queue leaves no timer", expiries.count == timers)
        check(
            "a block without payloads is released",
            usedBlocks + payloads.releasedCount == payloads.blocks.count)
        check("each schedule keeps its queue", schedules.all.count == scheduled)
        check("each source keeps its queue", sources.all.count == sourceCount)
        for (key, source) in sources.all {
            check("a source counts its gaps", source.gaps == sources.gaps(of: key).count)
        }
        check("the leader knows each queue's earliest absolute time", byWallTime == wallTimes)
        check("the sizes of the queues add up", tableSize == size && deadCount == dead)
        checkCounts(&check)
        payloads.checkInvariants(&check)
        recent?.value.checkInvariants(&check)
        schedules.checkInvariants(&check)
        sources.checkInvariants(&check)
    }

    private func checkCounts(_ check: inout Invariants) {
        var scheduleCounts = OwnerTotals()
        var sourceCounts = OwnerTotals()
        for (key, _) in schedules.all { scheduleCounts.add(1, to: key.first.text) }
        for (key, _) in sources.all { sourceCounts.add(1, to: key.first.text) }
        var sealed = 0
        var excess = 0
        for (name, queue) in table {
            check(
                "a queue counts its schedules and sources",
                queue.scheduleCount == scheduleCounts[name.text]
                    && queue.sourceCount == sourceCounts[name.text])
            let isSealed = queue.blocks?.value.uses.isEmpty == false
            check(
                "exactly the queues with blocks are indexed",
                sealedQueues.contains(name) == isSealed)
            if isSealed { sealed += 1 }
            excess += queue.itemCount * (name.text.utf8.count + 96)
        }
        check("a removed queue has no blocks", sealedQueues.count == sealed)
        check("the snapshot excess of the queues adds up", itemExcess == excess)
    }
}

extension ScheduleTable {
    fileprivate func checkInvariants(_ check: inout Invariants) {
        var expected = ScheduleTable()
        for (key, schedule) in all { expected.set(key, schedule) }
        check(
            "schedules are indexed by their next run, suspension and zone",
            byNextRun == expected.byNextRun && suspended == expected.suspended
                && zoneCounts == expected.zoneCounts)
        check("the sizes of the schedules add up", byteCount == expected.byteCount)
        check("creators are charged for their schedules and runs", self == expected)
    }
}

extension SourceTable {
    fileprivate func checkInvariants(_ check: inout Invariants) {
        var expected = SourceTable()
        expected.allowance = allowance
        for (key, source) in all {
            expected.set(key, source)
            for (room, gap) in gaps(of: key) { _ = expected.setGap(gap, in: room, of: key) }
        }
        check("the sizes of the sources and their gaps add up", byteCount == expected.byteCount)
        check("exactly the sources have prefixes, gaps and creators", self == expected)
    }
}

extension Queue {
    fileprivate func checkInvariants(_ check: inout Invariants) {
        index.checkInvariants(&check, messages: messages)
        checkMessages(&check)
        checkWaiters(&check)
        checkGroups(&check)
        // Every item is in its indexes, so equal counts mean that these contain nothing else.
        let timed = index.delayed.count + index.active.count
        let waiters = consumers.count + watchers.count
        check(
            "a message is in one state",
            index.readyCount + timed + index.dead.count == messages.count)
        check(
            "no expiry outlasts its item",
            index.expiries.count == timed + waiters + finished.count + holds.count)
        check("no ticket outlasts its item", index.byTicket.count == index.active.count + waiters)
        check("a removed watcher is not indexed", index.watchers.count == watchers.count)
        checkSizes(&check)
        messages.checkInvariants(&check)
        finished.checkInvariants(&check)
        deduplications.checkInvariants(&check)
    }

    private func checkSizes(_ check: inout Invariants) {
        var size = QueueSize(consumers.count * Consumer.overheadBytes)
        let kept = remainder?.value ?? PurgeRemainder()
        check(
            "the sizes of what a purge keeps add up",
            kept.size == kept.holds.reduce(size) { $0 + $1.value.size })
        size += QueueSize(watchers.count * JobWatcher.overheadBytes)
        for (_, message) in [messages, finished].joined() { size += message.size }
        for (_, hold) in holds { size += hold.size }
        for (id, _) in deduplications.records {
            size += QueueSize(DeduplicationRecord.overheadBytes + 2 * id.text.utf8.count)
        }
        check("the sizes of a queue's items add up", tableSize == size)
    }

    /// Returns the number of blocks that the queue uses.
    fileprivate func checkPayloads(_ check: inout Invariants, in store: PayloadStore) -> Int {
        var used = QueueBlocks()
        var count = 0
        var bytes = 0
        for (number, message) in [messages, finished].joined() {
            if let span = message.body.span { used.count(span, of: number, isResult: false, 1) }
            if let span = message.result?.span { used.count(span, of: number, isResult: true, 1) }
            count += min(message.unsealedBytes, 1)
            bytes += message.unsealedBytes
            check(
                "sealing finds a message with inline payloads",
                message.unsealedBytes == 0 || unsealed.contains(number))
        }
        check("inline payloads can be sealed", unsealed.count == count && unsealedBytes == bytes)
        let uses = blocks?.value.uses ?? OrderedMap()
        check(
            "a block's payloads are counted",
            uses.elementsEqual(used.uses) {
                ($0.key, $0.value.count, $0.value.bytes) == ($1.key, $1.value.count, $1.value.bytes)
            })
        check("a payload keeps its block", used.uses.allSatisfy { store.blocks.contains($0.key) })
        for ((_, actual), (_, narrowest)) in zip(uses, used.uses) {
            check(
                "a lost block finds its jobs",
                narrowest.bodies?.clamped(to: actual.bodies ?? 0...0) == narrowest.bodies
                    && narrowest.results?.clamped(to: actual.results ?? 0...0) == narrowest.results)
        }
        return used.uses.count
    }

    private func checkMessages(_ check: inout Invariants) {
        for (number, message) in messages {
            switch message.state {
            case .ready, .requeued: break
            case .delayed(let end):
                check("a delay ends", index.delayed.contains(number) && expires(number, at: end))
            case .inFlight(_, let ticket, let end):
                check("a delivery ends", index.active.contains(number) && expires(number, at: end))
                check("a delivery can be revoked", index.byTicket.contains(Pair(ticket, number)))
                check("a delivery counts as an attempt", message.deliveries > 0)
            case .dead: check("a dead letter is listed", index.dead.contains(number))
            case .done: check("an acknowledged message leaves the queue", false)
            }
        }
        for (number, message) in finished {
            guard case .done(let end) = message.state else {
                return check("a kept job is done", false)
            }
            check("a kept job expires", expires(number, at: end))
        }
    }

    private func checkWaiters(_ check: inout Invariants) {
        for (number, consumer) in consumers {
            check("a consumer times out", expires(number, at: consumer.expiresAt))
            check(
                "a consumer can be canceled", index.byTicket.contains(Pair(consumer.ticket, number))
            )
        }
        for (number, watcher) in watchers {
            check("a watcher times out", expires(number, at: watcher.expiresAt))
            check(
                "a watcher can be canceled", index.byTicket.contains(Pair(watcher.ticket, number)))
            check(
                "a job knows its watchers", index.watchers.contains(Pair(watcher.message, number)))
            check(
                "no watcher outlasts its job",
                messages.contains(watcher.message) || finished.contains(watcher.message))
        }
    }

    private func checkGroups(_ check: inout Invariants) {
        let kept = remainder?.value ?? PurgeRemainder()
        var grouped = holds.count
        var blocked = holds.count
        for (number, hold) in holds {
            check("a hold blocks its group", index.first(of: TextKey(hold.group)) == number)
            check("a hold ends", expires(number, at: hold.expiresAt))
            check("a purge keeps a hold", kept.holds[number] == hold)
        }
        for (number, message) in messages where message.jobState != .dead {
            guard let group = message.group else { continue }
            let isFirst = index.first(of: group) == number
            check(
                "a job is in its group", index.groups[Pair(group, message.details.order)] == number)
            check(
                "exactly the first job of a group has a turn",
                (message.details.turn != nil) == (isFirst && message.details.predecessor == nil))
            if let other = message.details.predecessor {
                check(
                    "a predecessor has not ended",
                    holds.contains(other) || state(of: other) ?? .dead != .dead)
            }
            grouped += 1
            guard let hold = message.hold else { continue }
            check("only the first job of a group runs", isFirst)
            check("a purge replaces a running job with a hold", kept.holds[number] == hold)
            blocked += 1
        }
        check("a group has only unfinished jobs and holds", index.groups.count == grouped)
        check(
            "a purge keeps only holds and consumers",
            kept.holds.count == blocked && kept.groups.count == blocked
                && kept.byTicket.count == consumers.count
                && kept.expiries.count == blocked + consumers.count)
    }

    @inline(never)
    private func expires(_ number: UInt64, at time: ClusterTime) -> Bool {
        index.expiries.contains(.init(time: time, number: number))
    }
}
