// Requests that wait for evicted blocks.
// Changes `preloading`, `requests` and `workSinceTick`, loads and pins blocks in `storage`, charges
// callers, and proposes the commands whose wait is over.
extension NodeBase {
    /// Returns false if none of the blocks is evicted. Otherwise loads them, at the caller's expense.
    mutating func awaits(_ needed: [BlockReference], for waiter: BlockWaiter, caller: TextKey?)
        -> Bool
    {
        let evictedCount = needed.count { state.isEvicted($0) }
        guard evictedCount > 0 else { return false }
        guard !storage.isWaiting(waiter) else { return true }
        if let caller { charge(evictedCount * Work.blockRead, to: caller) }
        stepStorage(.load(needed, for: waiter))
        return true
    }

    /// True if the read is put back, because its query or late answer needs evicted blocks.
    package mutating func awaitsBlocks(for read: PendingRead, number: UInt64) -> Bool {
        guard state.services.blockSizes.evicted > 0,
            awaits(
                state.blocks(readBy: read.purpose, storage), for: .read(number),
                caller: read.caller ?? read.late?.command.caller)
        else { return false }
        if let query = read.query, let work = state.services.work(toFindBlocksOf: query),
            work > Work.ordinary
        {
            workSinceTick.requests += work
            if let caller = read.caller { charge(work, to: caller) }
        }
        requests.suspend(read, number: number)
        return true
    }

    /// True if the answer to a command needs evicted blocks. It then becomes a confirmed read.
    package mutating func awaitsBlocks(for answer: @autoclosure () -> LateAnswer) -> Bool {
        guard state.services.payloadSizes.evicted > 0, case let late = answer(),
            state.blocks(readBy: .deliver(late), storage).contains(where: { state.isEvicted($0) })
        else { return false }
        let read = PendingRead(
            purpose: .deliver(late), caller: late.command.caller,
            deadline: now + configuration.limits.requestTimeout)
        requests.confirm(requests.add(read), at: state.applied.index)
        mark(.answerAwaitedBlocks)
        return true
    }

    /// True if a command must not be proposed yet. `releasePreloaded` proposes it later.
    ///
    /// Applying cannot fail, so an entry whose block is damaged on all members would stop the cluster.
    mutating func awaitsBlocks(for pending: PendingCommand, number: UInt64) -> Bool {
        guard !pending.mayHaveHappened else { return false }
        var mustWait = preloading.first.map { $0.key <= number } ?? false
        if case .service(let command) = pending.operation,
            state.hasStoredHistory || !pending.payloadBlocks.isEmpty
        {
            let needed = state.blocks(readBy: command) + state.storedPayloads(pending.payloadBlocks)
            storage.pin(needed, for: number)
            if awaits(needed, for: .command(number), caller: pending.caller) { mustWait = true }
        }
        if mustWait { preloading[number] = Nothing() }
        return mustWait
    }

    /// Proposes the commands that no longer wait.
    package mutating func releasePreloaded() {
        storage.unpin { !requests.commands.contains($0) }
        while let number = preloading.first?.key,
            !storage.isWaiting(.command(number)) || !requests.commands.contains(number)
        {
            preloading[number] = nil
            propose(number)
        }
    }

    /// True if the request needs a damaged block that is not worth waiting for.
    package func needsDamagedBlock(_ info: RequestInfo) -> Bool {
        guard storage.damagedBlockCount > 0 else { return false }
        func hasFailed(_ block: BlockReference) -> Bool { storage.hasRepairFailed(block, state) }
        if state.storedPayloads(info.payloadBlocks).contains(where: hasFailed) { return true }
        return info.messages.contains { message in
            state.blocks(readBy: message).contains {
                message.isQuery ? storage.isUnavailable($0.name, state) : hasFailed($0)
            }
        }
    }
}
