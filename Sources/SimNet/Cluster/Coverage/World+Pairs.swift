/// What a world remembers in order to record pairs. It has no effect on the run.
struct PairRecorder: Sendable {
    /// A client that waits for an object or watches it. The members of a room watch it.
    struct Interest: Sendable {
        let host: Int
        let connection: ConnectionID
        let object: PairOperation.Object
        let isWatch: Bool
    }

    var coverage = PairCoverage()
    var interests: [Interest] = []
    /// The last request of each client, by slot.
    var requests: [UInt32: (host: Int, at: Int64, operations: [PairOperation])] = [:]
    /// The payloads of the applied entries, from index 1; empty if they are not commands.
    var log: [[UInt8]] = []
    /// The applied index of the stepping node, before its step.
    var applied = 0
}

// Changes only `pairs`.
extension World {
    /// Makes the result include the pair coverage. Call it before the run.
    package mutating func beginRecordingPairs() { pairs = PairRecorder() }

    mutating func recordPairs(before event: NodeEvent, _ host: Int) {
        let applied = Int(nodes[host].base.state.applied.index.rawValue)
        pairs?.applied = applied
        guard case .request(let connection, let request) = event, var recorder = pairs.take()
        else { return }
        recorder.interests.removeAll { !isConnected($0) }
        recorder.requests[connection.slot] = nil
        let recent = clients.indices.compactMap { recorder.requests[UInt32($0)] }.filter {
            $0.host == host && now - $0.at < 50_000
        }
        let operations = PairOperation.all(in: request)
        let atNode = circumstances(at: nodes[host])
        for operation in operations {
            let others = recorder.interests.filter { $0.object == operation.object }
            let waiters = others.count { !$0.isWatch }
            let company = Circumstance.all([
                .withWaiter: waiters > 0, .withSeveralWaiters: waiters > 1,
                .withWatcher: others.count > waiters,
                .inBurst: recent.flatMap(\.operations).contains { $0.object == operation.object },
            ])
            let modes = nodes[host].base.state.modes(for: operation)
            recorder.coverage.record(
                operation, atNode.union(operation.packaging).union(company).union(modes))
        }
        recorder.requests[connection.slot] = (host, now, operations)
        if request.maxWait > .zero, let first = operations.first {
            recorder.interests.append(
                .init(
                    host: host, connection: connection, object: first.object,
                    isWatch: first.packaging.contains(.asWatch)))
        }
        pairs = recorder
    }

    mutating func recordPairs(after effects: [NodeEffect], _ host: Int) {
        guard var recorder = pairs.take() else { return }
        while recorder.log.count < nodes[host].base.state.applied.index.rawValue {
            let index = LogIndex(UInt64(recorder.log.count + 1))
            let entry =
                nodes[host].base.raft.log.entry(at: index)
                ?? checkers.writtenLog(of: simNodes[host].id).entry(at: index)
            recorder.log.append(entry?.kind == .command ? entry?.payload ?? [] : [])
        }
        for effect in effects {
            switch effect {
            case .note(.snapshotInstalled(let point, _)) where nodes[host].base.clients.count > 0:
                recorder.interests.removeAll { !isConnected($0) }
                recorder.onSnapshot(through: point.index, host)
            case .reply(let connection, let message): recorder.onReply(message, connection, host)
            default: break
            }
        }
        pairs = recorder
    }

    private func isConnected(_ interest: PairRecorder.Interest) -> Bool {
        clientNetwork.ports[interest.host].connected[Int(interest.connection.slot)]
            == interest.connection.generation
    }

    private func circumstances(at node: Node) -> Set<Circumstance> {
        let isLeader = node.raft.role == .leader
        let limits = node.configuration.limits
        return Circumstance.all([
            .atLeader: isLeader, .atFollower: !isLeader,
            .atLaggingFollower: !isLeader && node.raft.log.lastIndex < checkers.lastCommitted,
            .atLearner: node.learners.contains(node.configuration.id),
            .withToken: options.load.tokens,
            .inOldCluster: (NodeConfiguration.oldestVersion..<NodeConfiguration.newestVersion)
                ~= node.state.clusterVersion,
            .nearStateLimit: node.state.byteCount >= limits.stateBytes / 8 * 7,
            .nearPendingLimit: node.pendingCount + 1 >= limits.pendingRequests,
        ])
    }
}

extension PairRecorder {
    fileprivate mutating func onSnapshot(through index: LogIndex, _ host: Int) {
        for command in log.prefix(Int(index.rawValue)).dropFirst(applied).flatMap(Command.all) {
            guard case .service(let message) = command.operation else { continue }
            for operation in PairOperation.all(logged: message) {
                let local = interests.filter { $0.host == host && $0.object == operation.object }
                let met = Circumstance.all([
                    .inSnapshot: true, .inSnapshotWithWaiter: local.contains { !$0.isWatch },
                    .inSnapshotWithWatcher: local.contains(where: \.isWatch),
                ])
                coverage.record(operation, met)
            }
        }
    }

    fileprivate mutating func onReply(
        _ message: ServerMessage, _ connection: ConnectionID, _ host: Int
    ) {
        switch message {
        case .chat(.joined), .chat(.watching):
            let room = PairOperation.room(in: message)
            interests.append(.init(host: host, connection: connection, object: room, isWatch: true))
        case .chat(.left), .chat(.unwatched), .chat(.watchEnded), .chat(.watcherBanned):
            let room = PairOperation.room(in: message)
            interests.removeAll { $0.connection == connection && $0.object == room }
        case .chat: break
        default: interests.removeAll { $0.connection == connection }
        }
        guard case .answered(let answer) = message,
            case .stopped(let index, _)? = answer.batchAnswer
        else { return }
        for operation in requests[connection.slot]?.operations.prefix(index) ?? [] {
            coverage.record(operation, [.rolledBack])
        }
    }
}
