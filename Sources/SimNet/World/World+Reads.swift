/// Something that a node's storage thread has done, other than a log write or a saved snapshot.
enum StorageCompletion: Sendable {
    case result(StorageResult)
    /// A message with what was read for it, and the epoch of the link that it is meant for.
    case message(RaftMessage, to: Int, epoch: UInt32)
    case failure(RecoveryError)
}

/// A host's disk, possibly with one bit flipped in whatever is read.
struct DiskFiles: FileSource {
    let disk: Disk
    var flippedBit: Int?

    func length(of name: String) -> Int? { disk.read(name)?.count }

    func read(_ name: String, _ range: Range<Int>) -> [UInt8]? {
        guard let file = disk.read(name), range.upperBound <= file.count else { return nil }
        var bytes = Array(file[range])
        if let flippedBit { bytes[flippedBit / 8 % bytes.count] ^= 1 << UInt8(flippedBit % 8) }
        return bytes
    }
}

// The requests of a node that keeps old entries and snapshots only on disk.
extension World {
    package mutating func perform(_ request: StorageRequest, _ host: Int) {
        switch request {
        case .readEntries(let entries):
            guard let read = hosts[host].storage.writer?.files.read(entries) else {
                return fail("recovery", "\(hosts[host].id) must apply entries that it has deleted")
            }
            begin(read, host) { .result(.entries($0.entries)) }
        case .writeSnapshot(let part):
            guard let operations = hosts[host].storage.writer?.write(part) else { return }
            enqueue(.write(operations, .snapshotWritten(part.source, bytes: part.size)), host)
        case .replaceFirstChunk(let chunk):
            hosts[host].storage.writer?.replaceFirstChunk(with: chunk)
        case .discardSnapshot(let source):
            guard let operations = hosts[host].storage.writer?.discard(source) else { return }
            enqueue(.write(operations, nil), host)
        case .closeSegment:
            guard let segment = hosts[host].storage.writer?.end.segment,
                let highest = hosts[host].storage.writer?.closeSegment()
            else { return }
            hosts[host].storage.closed = (segment, highest)
            hosts[host].storage.completed.append(.result(.segmentClosed(highest: highest)))
            push(.storageResult, host: host, epoch: environment.hosts[host].processEpoch)
        case .compact(let index, let kept):
            compact(index, keeping: kept, host)
            if stepFailures.prng.chance(1, in: 16) { checkBackup(host) }
        case .blocks(let request): perform(request, host)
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
        fail("recovery", "\(hosts[host].id) cannot find on disk what it must send to a follower")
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
        var files = DiskFiles(disk: environment.hosts[host].disk)
        do throws(RecoveryError) {
            let content = try read.perform(on: files)
            finishRead(completion(content), host)
            if stepFailures.prng.chance(1, in: 8) {
                files.flippedBit = stepFailures.prng.int(in: 0..<1 << 24)
                if let damaged = try? read.perform(on: files), damaged != content {
                    fail("recovery", "\(hosts[host].id) would not notice damage in what it reads")
                }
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

    mutating func complete(_ completion: StorageCompletion, _ host: Int) {
        hosts[host].storage.completed.append(completion)
        arrive(.storageResult, host)
    }

    mutating func onStorageResult(_ host: Int) {
        guard !hosts[host].storage.completed.isEmpty else { return }
        switch hosts[host].storage.completed.removeFirst() {
        case .result(let result): step(host, .storage(result))
        case .message(let message, let peer, let epoch):
            if environment.sendingEpoch(host, peer) == epoch { send(.raft(message), host, peer) }
        case .failure(let error):
            note { "\($0.hosts[host].id) stops: \(error)" }
            guard hosts[host].isDamaged else {
                return fail("recovery", "\(hosts[host].id) cannot read an undamaged file: \(error)")
            }
            crashAndRestart(host, .nothing)
        }
    }

    // MARK: Backups

    /// A backup that is read from disk has the announced length, and exactly what the node has
    /// applied. Only damage may interrupt it.
    private mutating func checkBackup(_ host: Int) {
        guard let index = hosts[host].storage.writer?.files, !hosts[host].isDamaged,
            let point = nodes[host].raft.snapshot?.point
        else { return }
        let (disk, name) = (environment.hosts[host].disk, DataFile.snapshotName(point.index))
        let backup = nodes[host].backup(index, in: DiskFiles(disk: disk))
        let file = backup.sections.flatMap { $0 }
        let count = max(nodes[host].state.applied.index - point.index, 0)
        let log = checkers.writtenLog(of: hosts[host].id)
        let expected = DurableState(
            snapshot: try? Snapshot(
                decoding: disk.read(name) ?? [], file: name, incarnation: hosts[host].incarnation),
            entries: (0..<count).compactMap { log.entry(at: point.index.next + $0) })
        var (found, complete) = (Backup(), Backup(expected))
        // A block that is being repaired is unreadable until its new copy is written.
        guard !hosts[host].storage.backgroundJobs.contains(where: \.writesBlocks) else { return }
        for name in complete.blockNames { try? checkers.blocks[name].map { try complete.add($0) } }
        guard
            (try? found.add(sections: file)) == nil || found != complete
                || file.count != backup.length
        else { return }
        fail("backup", "\(hosts[host].id) reads a wrong backup from its disk")
    }
}
