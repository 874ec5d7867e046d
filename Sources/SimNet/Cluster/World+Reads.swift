/// Something that a node's storage thread has done, other than a log write or a saved snapshot.
enum StorageCompletion: Sendable {
    case result(StorageResult)
    /// A message with what was read for it, and the epoch of the link that it is meant for.
    case message(RaftMessage, to: Int, epoch: UInt32)
    /// A read of blocks. It happens at its end, because a removal may overtake it.
    case blocks(BlockRead)
    case failure(RecoveryError)
}

// The requests of a node that keeps old entries and snapshots only on disk.
extension World {
    package mutating func perform(_ request: StorageRequest, _ host: Int) {
        let rewritten = rewrittenBlocks(of: request, host)
        guard let work = hosts[host].storage.writer?.plan(request) else { return }
        if let rewritten {
            report(
                BlockChecker.checkCompactionKeeps(
                    rewritten.names, at: rewritten.index, directory(host)))
        }
        perform(work, host)
        if case .compact(let index, _) = request {
            hosts[host].storage.compactedThrough = max(hosts[host].storage.compactedThrough, index)
        }
        checkRequest(request, work, host)
    }

    /// The blocks of a write that the packs already have; nil if there are none.
    func rewrittenBlocks(of request: StorageRequest, _ host: Int)
        -> (names: [BlockName], index: LogIndex)?
    {
        guard case .blocks(.write(let written, let index, _)) = request else { return nil }
        let names = written.map(\.name).filter {
            hosts[host].storage.writer?.files.packs.contains($0) == true
        }
        return names.isEmpty ? nil : (names, index)
    }

    /// Does what the writer has planned. The node learns of it in later steps.
    mutating func perform(_ work: [StorageWork], _ host: Int) {
        let epoch = environment.hosts[host].processEpoch
        for item in work {
            switch item {
            case .job(let job): enqueue(job, host)
            case .readEntries(let read?): begin(read, host) { .result(.entries($0.entries)) }
            case .readEntries(nil):
                fail(
                    DirectoryChecker.name,
                    "\(hosts[host].id) must apply entries that it has deleted")
            case .readBlocks(let read): finishRead(.blocks(read), host)
            case .deliver(let result):
                hosts[host].storage.completed.append(.result(result))
                push(.storageResult, host: host, epoch: epoch)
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
        guard hosts.indices.contains(peer), let epoch = environment.sendingEpoch(host, peer) else {
            return true
        }
        if let read = hosts[host].storage.writer?.files.read(for: raft) {
            begin(read, host) { .message($0.filling(raft), to: peer, epoch: epoch) }
            return true
        }
        // The log in memory is compacted over several steps, so it may lag behind the files.
        if case .append(let request) = raft.body,
            request.previous.index < hosts[host].storage.compactedThrough
        {
            return true
        }
        fail(
            DirectoryChecker.name,
            "\(hosts[host].id) cannot find on disk what it must send to a follower")
        return true
    }

    private func hasDeferredMessage(_ host: Int, _ peer: Int) -> Bool {
        func isForPeer(_ completion: StorageCompletion) -> Bool {
            if case .message(_, peer, _) = completion { true } else { false }
        }
        return hosts[host].storage.reads.contains(where: isForPeer)
            || hosts[host].storage.completed.contains(where: isForPeer)
    }

    /// Reads at once, because no deletion overtakes a read, and reports it after the disk's delay.
    private mutating func begin(
        _ read: StoredRead, _ host: Int, _ completion: (StoredRead.Content) -> StorageCompletion
    ) {
        let files = DiskFiles(disk: environment.hosts[host].disk, hasCache: true)
        do throws(RecoveryError) {
            let content = try read.perform(on: files)
            finishRead(completion(content), host)
            if stepFailures.prng.chance(1, in: 8) {
                let bit = stepFailures.prng.int(in: 0..<1 << 24)
                report(
                    DirectoryChecker.checkDamageIsNoticed(
                        by: read, of: content, flipping: bit, on: environment.hosts[host].disk,
                        hosts[host].id))
            }
        } catch {
            finishRead(.failure(error), host)
        }
    }

    mutating func finishRead(_ completion: StorageCompletion, _ host: Int) {
        hosts[host].storage.reads.append(completion)
        guard hosts[host].storage.reads.count == 1 else { return }
        let time = now + environment.diskDelay(host)
        push(.filesRead, at: time, host: host, epoch: environment.hosts[host].processEpoch)
    }

    mutating func onFilesRead(_ host: Int, _ event: Scheduled) {
        guard environment.isWriteDue(event) else { return }
        // All of them first, so that a message that one of them causes cannot overtake the others.
        let reads = exchange(&hosts[host].storage.reads, with: [])
        hosts[host].storage.completed += reads
        for _ in reads { arrive(.storageResult, host) }
    }

    // MARK: Completions

    mutating func onStorageResult(_ host: Int) {
        sendDiskUsage(host)
        guard !hosts[host].storage.completed.isEmpty else { return }
        switch hosts[host].storage.completed.removeFirst() {
        case .result(let result):
            switch result {
            case .blocks(.read(_, let damaged, _)), .blocks(.scanned(let damaged, _)),
                .blocks(.surveyed(let damaged, _)):
                onUnreadable(damaged, host)
            default: break
            }
            step(host, .storage(result))
        case .blocks(let read):
            let files = DiskFiles(disk: environment.hosts[host].disk, hasCache: true)
            let content = read.perform(on: files)
            perform(hosts[host].storage.writer?.finished(content) ?? [], host)
        case .message(let message, let peer, let epoch):
            if environment.sendingEpoch(host, peer) == epoch { send(.raft(message), host, peer) }
        case .failure(let error):
            note { "\($0.hosts[host].id) stops: \(error)" }
            guard hosts[host].isDamaged else {
                return fail(
                    DirectoryChecker.name,
                    "\(hosts[host].id) cannot read an undamaged file: \(error)")
            }
            crashAndRestart(host, .nothing)
        }
    }
}
