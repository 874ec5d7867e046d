// The requests of a node that keeps old entries and snapshots only on disk.
// Changes `SimNode.storage`, draws from `stepFailures`, schedules events, sends messages and steps
// the node. May crash it or fail the run.
extension World {
    mutating func perform(_ request: StorageRequest, _ host: Int) {
        let rewritten = lend(&simNodes[host].storage) { $0.rewrittenBlocks(of: request) }
        guard let work = simNodes[host].storage.plan(request) else { return }
        if let rewritten {
            report(
                BlockChecker.checkCompactionKeeps(
                    rewritten.names, at: rewritten.index, directory(host)))
        }
        perform(work, host)
        checkRequest(request, work, host)
    }

    /// Does what the writer has planned. The node learns of it in later steps.
    mutating func perform(_ work: [StorageWork], _ host: Int) {
        let epoch = environment.hosts[host].processEpoch
        for item in work {
            switch item {
            case .job(let job): simNodes[host].storage.enqueue(job, in: &environment)
            case .readEntries(let read?): begin(read, host) { .result(.entries($0.entries)) }
            case .readEntries(nil):
                fail(
                    DirectoryChecker.name,
                    "\(simNodes[host].id) must apply entries that it has deleted")
            case .readBlocks(let read):
                simNodes[host].storage.delay(.blocks(read), in: &environment)
            case .deliver(let result):
                simNodes[host].storage.deliver(result, in: &environment)
            case .snapshotSaved(let token):
                let sequence = UInt32(truncatingIfNeeded: token.sequence)
                push(.snapshotSaved, host: host, payload: sequence, epoch: epoch)
            }
        }
    }

    // MARK: Reads

    /// True if the message must wait for the disk, or behind appends that do.
    mutating func defersUntilRead(_ message: PeerMessage, _ host: Int, _ peer: Int) -> Bool {
        guard case .raft(let raft) = message,
            raft.isEvicted || raft.isAppend && hasDeferredMessage(host, peer)
        else { return false }
        guard simNodes.indices.contains(peer), let epoch = environment.sendingEpoch(host, peer)
        else {
            return true
        }
        if let read = simNodes[host].storage.writer?.files.read(for: raft) {
            begin(read, host) { .message($0.filling(raft), to: peer, epoch: epoch) }
            return true
        }
        // The log in memory is compacted over several steps, so it may lag behind the files.
        if case .append(let request) = raft.body,
            request.previous.index < simNodes[host].storage.compactedThrough
        {
            return true
        }
        fail(
            DirectoryChecker.name,
            "\(simNodes[host].id) cannot find on disk what it must send to a follower")
        return true
    }

    private func hasDeferredMessage(_ host: Int, _ peer: Int) -> Bool {
        func isForPeer(_ completion: StorageCompletion) -> Bool {
            if case .message(_, peer, _) = completion { true } else { false }
        }
        return simNodes[host].storage.reads.contains(where: isForPeer)
            || simNodes[host].storage.completed.contains(where: isForPeer)
    }

    /// Reads at once, because no deletion overtakes a read, and reports it after the disk's delay.
    private mutating func begin(
        _ read: StoredRead, _ host: Int, _ completion: (StoredRead.Content) -> StorageCompletion
    ) {
        let files = DiskFiles(disk: environment.hosts[host].disk, hasCache: true)
        do throws(RecoveryError) {
            let content = try read.perform(on: files)
            simNodes[host].storage.delay(completion(content), in: &environment)
            if stepFailures.prng.chance(1, in: 8) {
                let bit = stepFailures.prng.int(in: 0..<1 << 24)
                report(
                    DirectoryChecker.checkDamageIsNoticed(
                        by: read, of: content, flipping: bit, on: environment.hosts[host].disk,
                        simNodes[host].id))
            }
        } catch {
            simNodes[host].storage.delay(.failure(error), in: &environment)
        }
    }

    mutating func onFilesRead(_ host: Int, _ event: Scheduled) {
        guard environment.isWriteDue(event) else { return }
        for _ in 0..<simNodes[host].storage.completeReads() { arrive(.storageResult, host) }
    }

    // MARK: Completions

    mutating func onStorageResult(_ host: Int) {
        sendDiskUsage(host)
        guard let completion = simNodes[host].storage.takeCompletion() else { return }
        switch completion {
        case .result(let result):
            switch result {
            case .blocks(.read(_, let damaged, _)), .blocks(.scanned(let damaged, _)),
                .blocks(.surveyed(let damaged, _)):
                onUnreadable(damaged, host)
            default: break
            }
            step(host, .storage(result))
        case .blocks(let read):
            perform(simNodes[host].storage.finish(read, on: environment.hosts[host].disk), host)
        case .message(let message, let peer, let epoch):
            if environment.sendingEpoch(host, peer) == epoch { send(.raft(message), host, peer) }
        case .failure(let error):
            note { "\($0.simNodes[host].id) stops: \(error)" }
            guard simNodes[host].isDamaged else {
                return fail(
                    DirectoryChecker.name,
                    "\(simNodes[host].id) cannot read an undamaged file: \(error)")
            }
            crashAndRestart(host, .nothing)
        }
    }
}
