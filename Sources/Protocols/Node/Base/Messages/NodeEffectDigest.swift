// Names services: it has a line for each case of `NodeEffect`.

/// Digests of a node's effects, covering every field.
///
/// Two runs with equal rolling digests emitted the same effects, bit for bit. The exception is the
/// content of a saved snapshot, of which only the point and the chunk lengths count. It may be
/// hundreds of megabytes, and the replicated state has its own digest.
///
/// SimNet's fingerprints are deliberately coarser, because it inspects the state after each step.
extension NodeEffect {
    public func digest(into digest: inout Digest) {
        switch self {
        case .send(let peer, .raft(let message)):
            guard case .append(let request) = message.body else { break }
            // Appends are most of the traffic, so hash them without encoding them again.
            digest.combine(1 << 32 | UInt64(peer.rawValue))
            digest.combine(UInt64(message.group.rawValue))
            digest.combine(message.term.rawValue)
            request.previous.digest(into: &digest)
            digest.combine(request.commit.rawValue)
            return request.entries.digest(into: &digest)
        case .persist(let write, let token):
            digest.combine(token.boot.rawValue)
            digest.combine(token.sequence)
            return write.digest(into: &digest)
        case .send, .saveSnapshot, .compactLog, .reply, .deliver, .close, .call, .abandonCall,
            .imageFile, .note, .halt, .storage:
            break
        }
        var writer = ByteWriter(capacity: 256)
        write(to: &writer)
        digest.combine(writer.bytes)
    }
}

extension NodeEffect: Writable {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .send(let peer, let message): writer.write(kind: 1, peer, message.encoded())
        case .persist(let write, let token):
            writer.write(kind: 2, token, write.hardState?.term.rawValue, write.startAfter)
            writer.write(count: write.entries.count)
        case .saveSnapshot(let snapshot, let token):
            writer.write(kind: 3, token, snapshot.point, snapshot.chunks.map(\.count))
        case .compactLog(let index): writer.write(kind: 4, index)
        case .reply(let connection, let message): writer.write(kind: 5, connection, message)
        case .deliver(let receivers, let message): writer.write(kind: 6, receivers, message)
        case .close(let connection, let reason):
            writer.write(kind: 7, connection, UInt64(reason.code))
        case .call(let id, let cluster, let call, let context):
            writer.write(kind: 8, id, cluster, call, context)
        case .abandonCall(let id): writer.write(kind: 9, id)
        case .note(let note): writer.write(kind: 10, note)
        case .halt(let reason): writer.write(kind: 11, reason)
        case .imageFile(let number, let step): writer.write(kind: 12, number, step)
        case .storage(let request): writer.write(kind: 16, request)
        }
    }
}

extension Array<Entry> {
    fileprivate func digest(into digest: inout Digest) {
        digest.combine(count)
        for entry in self {
            digest.combine(entry.index.rawValue)
            digest.combine(entry.term.rawValue)
            digest.combine(UInt64(bitPattern: entry.stamp.nanoseconds))
            digest.combine(UInt64(entry.kind.rawValue))
            digest.combine(entry.payload)
        }
    }
}

extension LogWrite {
    fileprivate func digest(into digest: inout Digest) {
        digest.combine(hardState != nil)
        if let hardState {
            digest.combine(hardState.term.rawValue)
            digest.combine(hardState.vote.map { UInt64($0.rawValue) } ?? .max)
        }
        digest.combine(startAfter != nil)
        startAfter?.digest(into: &digest)
        entries.digest(into: &digest)
        digest.combine(endsRepair)
    }
}

extension Note: Writable {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .waitingForMembers(let members): writer.write(kind: 1, members)
        case .bootstrapped(let cluster): writer.write(kind: 2, cluster)
        case .roleChanged(let role, let term, let leader):
            writer.write(kind: 3, UInt64(role.rawValue), term.rawValue, leader)
        case .peerRefused(let peer, let refusal): writer.write(kind: 4, peer, refusal)
        case .peerFaulty(let peer, let fault): writer.write(kind: 5, peer, UInt64(fault.rawValue))
        case .contradicted(let leader, let index): writer.write(kind: 6, leader, index)
        case .entriesLost(let last, let through): writer.write(kind: 7, last, through)
        case .snapshotTaken(let point, let bytes): writer.write(kind: 8, point, bytes)
        case .snapshotInstalled(let point, let bytes): writer.write(kind: 9, point, bytes)
        case .awaitingSnapshot(let entry): writer.write(kind: 40, entry)
        case .fetchingBlocks: writer.write(kind: 41)
        case .blocksFetched(let unavailable): writer.write(kind: 42, unavailable)
        case .entryStalled(let entry): writer.write(kind: 43, entry)
        case .slowClientDropped(let connection, let bytes):
            writer.write(kind: 10, connection, bytes)
        case .roomsTakenOver(let member, let count): writer.write(kind: 11, member, count)
        case .diskStalled: writer.write(kind: 12)
        case .repaired: writer.write(kind: 13)
        case .diskRecovered: writer.write(kind: 14)
        case .clusterAway(let name): writer.write(kind: 15, name)
        case .clusterBack(let name): writer.write(kind: 16, name)
        case .clusterMisnamed(let name, let other): writer.write(kind: 17, name, other)
        case .deletionDecided(let room, let isCommitted, let without):
            writer.write(kind: 18, room, isCommitted, without)
        case .clusterVersion(let version): writer.write(kind: 19, UInt64(version))
        case .coordinatorPicked(let member): writer.write(kind: 20, member)
        case .membersChanged(let members, let learners): writer.write(kind: 21, members, learners)
        case .asksToJoin(let member): writer.write(kind: 22, member)
        case .founding(let obstacle): writer.write(kind: 110, obstacle)
        case .secondCluster(let peer): writer.write(kind: 51, peer)
        case .outdatedCopy: writer.write(kind: 52)
        case .workerBlocked(let queue, let limit): writer.write(kind: 53, queue, limit.rawValue)
        case .accessRefused(let connection, let caller, let needs, let isRefused):
            writer.write(kind: 23, connection, caller, needs, isRefused)
        case .administered(let connection, let caller, let what):
            writer.write(kind: 24, connection, caller, what)
        case .blockDamaged(let name): writer.write(kind: 25, name)
        case .blockRepaired(let name): writer.write(kind: 26, name)
        case .blockUnrecoverable(let name): writer.write(kind: 50, name)
        case .fileDamaged(let name): writer.write(kind: 94, name)
        case .filesRepaired: writer.write(kind: 95)
        case .imageDamaged(let id): writer.write(kind: 54, id)
        case .imageFilesMissing(let count): writer.write(kind: 55, count)
        case .imageRepaired(let id): writer.write(kind: 56, id)
        case .imageUnrecoverable(let id): writer.write(kind: 57, id)
        case .retiring: writer.write(kind: 58)
        case .accessChanged(let mode): writer.write(kind: 70, mode)
        }
    }
}

extension PeerRefusal: Writable {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .foreignCluster(let cluster): writer.write(kind: 1, cluster)
        case .notMember: writer.write(kind: 3)
        case .membersDiffer: writer.write(kind: 4)
        case .tooOld: writer.write(kind: 2)
        case .tooNew: writer.write(kind: 5)
        case .removed: writer.write(kind: 6)
        case .restored: writer.write(kind: 7)
        }
    }
}

extension HaltReason: Writable {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .diverged(let index): writer.write(kind: 1, index)
        case .wiped(let cluster): writer.write(kind: 2, cluster)
        case .snapshotUnreadable(let index): writer.write(kind: 3, index)
        case .drained: writer.write(kind: 4)
        case .outdated(let version): writer.write(kind: 5, UInt64(version))
        case .renamed(let id): writer.write(kind: 6, id)
        case .removed: writer.write(kind: 7)
        case .hasImages: writer.write(kind: 8)
        case .reloading: writer.write(kind: 9)
        case .blockLost(let index): writer.write(kind: 10, index)
        case .needsMemberList: writer.write(kind: 16)
        }
    }
}
