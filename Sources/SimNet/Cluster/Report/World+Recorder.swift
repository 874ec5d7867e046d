// The hooks through which a world feeds its recorder. They are called only if it has one.
// Changes only `recorder`.
extension World {
    /// Starts to record the run for a report.
    public mutating func beginRecording() {
        var recording = Recorder(nodes: simNodes.count, clients: clients.count)
        recording.inspect(at: self, -1)
        recorder = recording
    }

    /// Called after each event.
    mutating func recordEvent(_ event: Scheduled) {
        guard var recording = recorder.take() else { return }
        let isOfHost = event.kind.isForHost || event.kind == .wake
        recording.inspect(at: self, isOfHost ? Int(event.host) : -1)
        recorder = recording
    }

    /// A message to a peer is scheduled to arrive.
    mutating func recordPost(_ message: PeerMessage, _ from: Int, _ to: Int, slot: UInt32) {
        recorder?.post(
            message, from, to, slot: slot,
            duplicates: environment.statistics.faults[Int(Fault.messageDuplicated.rawValue)],
            at: environment.now)
    }

    /// A message to a peer is lost.
    mutating func recordLoss(_ message: PeerMessage, _ from: Int, _ to: Int) {
        let isCut = environment.network.paths[environment.network.path(from, to)].isCut
        recorder?.lose(message, from, to, isCut ? .cut : .lost, at: environment.now)
    }

    /// A node handled an event; its effects are about to be performed.
    mutating func recordStep(_ host: Int, _ event: NodeEvent, _ effects: [NodeEffect]) {
        guard var recording = recorder.take() else { return }
        defer { recorder = recording }
        recording.timeline.steps += 1
        switch event {
        case .request(let connection, let request):
            recording.requestReceived(connection, request, at: now)
        case .persisted(let token):
            recording.timeline.written(host, token: token.sequence, isSnapshot: false, at: now)
        case .snapshotSaved(let token):
            recording.timeline.written(host, token: token.sequence, isSnapshot: true, at: now)
        case .peerUp(let peer): recording.record(host, .link, "link to \(peer) is up", at: now)
        case .peerDown(let peer): recording.record(host, .link, "link to \(peer) is down", at: now)
        case .drain: recording.record(host, .told, "is drained", at: now)
        case .transfer(let target):
            let recipient = target.map { "\($0)" } ?? "the best member"
            recording.record(host, .told, "is to hand over to \(recipient)", at: now)
        case .tick, .peer, .called, .connected, .disconnected, .backlog, .wallClock, .imageFile,
            .found, .verifyBlocks, .giveUpBlocks, .verifyImages, .giveUpImages,
            .adoptImageDirectory, .access, .job,
            .timeZone, .storage, .diskUsage,
            .paused:
            break
        }
        for effect in effects {
            switch effect {
            case .persist(let write, let token):
                recording.timeline.write(
                    host, token: token.sequence, isSnapshot: false, Trace.text(write), at: now)
            case .saveSnapshot(let snapshot, let token):
                let text = "snapshot at \(snapshot.point.index.rawValue), \(snapshot.size) bytes"
                recording.timeline.write(
                    host, token: token.sequence, isSnapshot: true, text, at: now)
            case .reply(let connection, let message):
                recordReply(host, connection, message, isFanOut: false, &recording)
            case .deliver(let connections, let message):
                for connection in connections {
                    recordReply(host, connection, message, isFanOut: true, &recording)
                }
            case .close(let connection, let reason):
                recording.record(
                    host, .told, "closes client \(connection.slot): \(reason)", at: now)
            case .note(.roleChanged): break
            case .note(let note): recording.record(host, .told, Trace.readable("\(note)"), at: now)
            case .halt(let reason):
                recording.record(host, .told, Trace.readable("halts: \(reason)"), at: now)
            case .call(_, let cluster, let call, _):
                recording.record(host, .told, Trace.readable("asks \(cluster): \(call)"), at: now)
            case .send, .compactLog, .abandonCall, .imageFile, .storage: break
            }
        }
    }

    private func recordReply(
        _ host: Int, _ connection: ConnectionID, _ message: ServerMessage, isFanOut: Bool,
        _ recording: inout Recorder
    ) {
        let client = Int(connection.slot)
        guard clientNetwork.links.indices.contains(client),
            clientNetwork.ports[host].connected[client] == connection.generation,
            clientNetwork.links[client].epoch == connection.generation
        else { return }
        recording.replySent(host, connection, message, isFanOut: isFanOut, at: now)
    }

    /// A client handled an event; its effects are about to be performed.
    mutating func recordClient(_ client: Int, _ event: ClientEvent, _ effects: [ClientEffect]) {
        guard var recording = recorder.take() else { return }
        defer { recorder = recording }
        let link = clientNetwork.links[client]
        switch event {
        case .message(let message):
            recording.replyReceived(client, link.epoch, message, at: now)
            recording.operations.message(client, message, at: now)
        case .disconnected: recording.operations.disconnected(client, at: now)
        case .wake, .connected, .quiesce, .order: break
        }
        for effect in effects {
            switch effect {
            case .request(let request):
                guard link.state == .open else { continue }
                recording.requestSent(client, link.host, link.epoch, request, at: now)
                recording.operations.request(client, request, host: link.host, at: now)
            case .record(let observation):
                recording.operations.observe(client, observation, host: link.host, at: now)
            case .disconnect: recording.operations.disconnected(client, at: now)
            case .connect, .pauseReading: break
            }
        }
    }
}
