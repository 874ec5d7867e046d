// Stable fingerprints of events and effects: kinds, ids, indexes, counts and the bytes that matter.
extension Digest {
    mutating func combine(_ event: NodeEvent) {
        switch event {
        case .tick: combine(1)
        case .peerUp(let peer): combine(2, peer)
        case .peerDown(let peer): combine(3, peer)
        case .peer(let peer, let message):
            combine(4, peer)
            combine(message)
        case .persisted(let token): combine(5, token)
        case .snapshotSaved(let token): combine(6, token)
        case .connected(let connection): combine(7, connection)
        case .request(let connection, let request):
            combine(8, connection)
            request.digest(into: &self)
        case .disconnected(let connection): combine(9, connection)
        case .backlog(let connection, let bytes):
            combine(10, connection)
            combine(bytes)
        case .wallClock(let wall):
            combine(11)
            combine(UInt64(bitPattern: wall.milliseconds))
        case .drain: combine(12)
        case .imageFile(let number, let result):
            combine(34)
            combine(number)
            result.digest(into: &self)
        case .called(let id, let result):
            combine(15)
            combine(id.rawValue)
            result.digest(into: &self)
        case .transfer(let target): combine(13, target ?? NodeID(0))
        case .found: combine(94)
        case .adoptImageDirectory: event.digest(into: &self)
        case .verifyBlocks, .giveUpBlocks, .verifyImages, .giveUpImages: event.digest(into: &self)
        case .diskUsage(let usage): usage.digest(into: &self)
        case .paused(let pause): pause.digest(into: &self)
        case .timeZone(let name, _): combine(name)
        case .storage(let result): result.digest(into: &self)
        case .job(let connection, _): combine(94, connection)
        case .access(let connection, let access, let lasts):
            combine(95, connection)
            combine(access?.caller ?? "")
            combine(lasts)
        }
    }

    mutating func combine(_ effect: NodeEffect) {
        switch effect {
        case .send(let peer, let message):
            combine(21, peer)
            combine(message)
        case .persist(let write, let token):
            combine(22, token)
            combine(write)
        case .saveSnapshot(let snapshot, let token):
            combine(23, token)
            combine(snapshot.point)
            combine(snapshot.chunkCount)
        case .storage(let request): request.digest(into: &self)
        case .compactLog(let index):
            combine(24)
            combine(index.rawValue)
        case .reply(let connection, let message):
            combine(25, connection)
            message.digest(into: &self)
        case .deliver(let connections, let message):
            combine(26)
            for connection in connections { combine(27, connection) }
            message.digest(into: &self)
        case .close(let connection, let reason):
            combine(28, connection)
            combine(UInt64(reason.code))
        case .note: combine(29)
        case .call(let id, let cluster, let call, _):
            combine(31)
            combine(id.rawValue)
            combine(cluster.text)
            call.digest(into: &self)
        case .abandonCall(let id):
            combine(32)
            combine(id.rawValue)
        case .imageFile(let number, let step):
            combine(33)
            combine(number)
            step.digest(into: &self)
        case .halt(let reason):
            combine(30)
            if case .diverged(let index) = reason { combine(index.rawValue) }
        }
    }

    private mutating func combine(_ kind: UInt64, _ peer: NodeID) {
        combine(kind << 32 | UInt64(peer.rawValue))
    }

    private mutating func combine(_ kind: UInt64, _ token: PersistToken) {
        combine(kind << 48 ^ token.boot.rawValue << 40 ^ token.sequence)
    }

    private mutating func combine(_ kind: UInt64, _ connection: ConnectionID) {
        combine(kind << 56 ^ UInt64(connection.slot) << 32 ^ UInt64(connection.generation))
    }

    private mutating func combine(_ point: SnapshotPoint) {
        combine(point.index.rawValue)
        combine(point.term.rawValue)
    }

    private mutating func combine(_ write: LogWrite) {
        if let state = write.hardState {
            combine(state.term.rawValue << 8 | UInt64(state.vote?.rawValue ?? 0))
        }
        if let start = write.startAfter { combine(start) }
        for entry in write.entries {
            combine(entry.index.rawValue << 8 | UInt64(entry.kind.rawValue))
            combine(entry.term.rawValue)
            combine(entry.payload)
        }
        if write.endsRepair { combine(97) }
    }

    private mutating func combine(_ message: PeerMessage) {
        switch message {
        case .images(let message): message.digest(into: &self)
        case .assignID(let id): combine(UInt64(id.rawValue) << 8 | 95)
        case .removed: combine(96)
        case .hello(let hello):
            combine(hello.incarnation.rawValue)
            combine(hello.founders.count)
        case .raft(let message):
            combine(message.term.rawValue)
            combine(message.body)
        case .signal(_, let index): combine(index.rawValue << 8 | 96)
        case .storage(.snapshotRequest(let index)): combine(index.rawValue << 8 | 94)
        case .storage(.applied(let index)): combine(index.rawValue << 8 | 95)
        case .deliveries(_, let work): combine(Int(work))
        case .clock(let time, _): time.digest(into: &self)
        case .clusterStatus(let isLive): combine(isLive ? 1 : 0)
        case .storage(.diskBudget(let budget)): budget.digest(into: &self)
        case .storage(.repairRequest(let request)): request.digest(into: &self)
        case .storage(.repairReply(let reply)): reply.digest(into: &self)
        case .retirementReport(let report): report.digest(into: &self)
        case .storage(.blockRequest(let names)), .storage(.blocksUnavailable(let names)):
            names.digest(into: &self)
        case .storage(.blocks(let blocks)): blocks.map(\.name).digest(into: &self)
        }
    }

    private mutating func combine(_ body: RaftMessage.Body) {
        switch body {
        case .preVoteRequest(let request): combine(41, request)
        case .preVoteResponse(let granted): combine(granted ? 42 : 43)
        case .voteRequest(let request): combine(44, request)
        case .voteResponse(let granted): combine(granted ? 45 : 46)
        case .append(let request):
            combine(request.previous.index.rawValue << 8 | 47)
            combine(request.commit.rawValue << 16 | UInt64(request.entries.count))
        case .appendResponse(.matched(let index)): combine(index.rawValue << 8 | 48)
        case .appendResponse(.rejected(let previous, let hint)):
            combine(previous.rawValue << 8 | 49)
            combine(hint)
        case .heartbeat(let commit, let round):
            combine(commit.rawValue << 8 | 50)
            combine(round)
        case .heartbeatResponse(let round): combine(round << 8 | 51)
        case .snapshotChunk(let chunk):
            combine(UInt64(chunk.number) << 8 | 52)
            combine(chunk.point)
        case .snapshotResponse(.wants(let number, let index)):
            combine(UInt64(number) << 8 | 53)
            combine(index.rawValue)
        case .snapshotResponse(.installed(let index)): combine(index.rawValue << 8 | 54)
        case .timeoutNow: combine(55)
        case .forward(let kind, let payload):
            combine(UInt64(kind.rawValue) << 8 | 56)
            combine(payload)
        case .readRequest(let read, _): combine(read.sequence << 8 | 57)
        case .readResponse(let read, let index, _):
            combine(read.sequence << 8 | 58)
            combine(index?.rawValue ?? .max)
        }
    }

    private mutating func combine(_ kind: UInt64, _ request: VoteRequest) {
        combine(kind << 1 | (request.transfer ? 1 : 0))
        combine(request.last)
    }
}
