/// Formats the events of a world. Lines are built only while tracing is enabled.
///
/// The `text` functions may interpolate any value, because each line then passes `readable`.
package enum Trace {
    /// In characters, without the time.
    package static let maxLineLength = 400

    /// Virtual time in seconds, with microsecond precision.
    package static func time(_ now: Int64) -> String { Environment.timeText(now) }

    package static func readable(_ line: String) -> String {
        ReadableText.shortened(ReadableText.of(line, maxItems: 8), to: maxLineLength)
    }

    static func name(_ connection: ConnectionID) -> String {
        ClusterCalls.isCaller(connection)
            ? "caller\(connection.generation)" : "client\(connection.slot)"
    }

    /// Names an item as `ServiceMessage.description` does.
    static func name(_ service: UInt8, _ key: String) -> String {
        if let type = Services.empty.type(of: service) { return "\(type.name) \(key)" }
        return service == Batch.service
            ? "batch" : service == Bulk.service ? "bulk" : "service \(service)"
    }

    static func text(_ request: ClientRequest) -> String {
        switch request {
        case .service(let message, let numbering?):
            "\(message), request \(numbering.sequence) of session \(numbering.session.rawValue)"
        case .service(let message, nil): "\(message)"
        case .chat(let request): "\(request)"
        case .openSession, .watch, .images: "\(request)"
        }
    }

    static func text(_ message: ServerMessage) -> String {
        switch message {
        case .answered(let answer): "\(answer)"
        case .serviceFailed(let service, let key, let error):
            "\(name(service, key)): failed(\(error))"
        case .chat(let reply): "\(reply)"
        case .sessionOpened, .failed, .images, .positionRequired: "\(message)"
        }
    }

    static func text(_ event: NodeEvent) -> String {
        switch event {
        case .peer(let peer, let message): "from \(peer): \(text(message))"
        case .request(let connection, let request): "\(name(connection)): \(text(request))"
        case .persisted(let token): "persisted \(token.sequence)"
        case .snapshotSaved(let token): "snapshotSaved \(token.sequence)"
        case .storage(.entries(let entries)): "read \(text(LogWrite(entries: entries)))"
        case .storage(let result): "\(result)"
        case .tick: "tick"
        case .job(let connection, let lease):
            "\(name(connection)) handles \(lease.map { "job \($0.message)" } ?? "no job")"
        case .access(let connection, let access, _):
            "\(name(connection)) shows a token: \(access?.caller ?? "none")"
        case .peerUp(let peer): "peerUp \(peer)"
        case .peerDown(let peer): "peerDown \(peer)"
        case .connected(let connection): "\(name(connection)) connected"
        case .disconnected(let connection): "\(name(connection)) disconnected"
        case .backlog(let connection, let bytes): "\(name(connection)) backlog \(bytes)"
        case .wallClock(let wall): "wallClock \(wall.milliseconds)"
        case .drain: "drain"
        case .imageFile(let number, .bytes(let bytes, _)):
            "image file \(number): \(bytes.count) bytes"
        case .imageFile(let number, let result): "image file \(number): \(result)"
        case .called(let id, let result): "answer to \(id.rawValue): \(result)"
        case .transfer(let target): "transfer to \(target.map { "\($0)" } ?? "the best")"
        case .found: "found a cluster"
        case .verifyBlocks: "verify all blocks"
        case .giveUpBlocks(let names): "give up blocks \(names)"
        case .adoptImageDirectory: "adopt the image directory"
        case .verifyImages: "verify all images"
        case .giveUpImages(let ids): "give up images \(ids)"
        case .diskUsage(let usage): "\(usage.free) bytes of disk are free"
        case .paused(let pause): "paused for \(pause.milliseconds) ms"
        case .timeZone(let name, _): "rules of time zone \(name)"
        }
    }

    static func text(_ effect: NodeEffect) -> String {
        switch effect {
        case .send(let peer, let message): "to \(peer): \(text(message))"
        case .persist(let write, let token): "persist \(token.sequence): \(text(write))"
        case .saveSnapshot(let snapshot, let token):
            "saveSnapshot \(token.sequence): \(text(snapshot.point)), \(snapshot.size) bytes"
        case .storage(.readEntries(let entries)): "read \(text(LogWrite(entries: entries)))"
        case .storage(.writeSnapshot(let part)):
            "write \(part.source) snapshot \(text(part.point)) from chunk \(part.number): \(part.size) bytes"
        case .storage(.replaceFirstChunk): "replaceFirstChunk"
        case .storage(let request): "\(request)"
        case .compactLog(let index): "compactLog through \(index.rawValue)"
        case .reply(let connection, let message): "reply to \(name(connection)): \(text(message))"
        case .deliver(let connections, let message):
            "deliver to [\(connections.map(name).joined(separator: ", "))]: \(text(message))"
        case .close(let connection, let reason): "close \(name(connection)): \(reason)"
        // `what` is itself a description, and quotes would keep it as it is.
        case .note(.administered(_, let caller, let what)):
            "note administered by \(caller ?? "anyone"): \(what)"
        case .note(let note): "note \(note)"
        case .call(let id, let cluster, let call, _): "call \(id.rawValue) to \(cluster): \(call)"
        case .abandonCall(let id): "abandon \(id.rawValue)"
        case .imageFile(let number, let step): "image file \(number): \(text(step))"
        case .halt(let reason): "halt \(reason)"
        }
    }

    static func text(_ step: ImageFileStep) -> String {
        switch step {
        case .write(let id, let offset, let bytes, let lease, let isRepair):
            (isRepair ? "repair" : "write")
                + " \(bytes.count) bytes of \(id) at \(offset) under lease \(lease)"
        case .read(let id, let offset, let count): "read \(count) bytes of \(id) at \(offset)"
        case .assignName(let id, let name): "keep \(id) as \(name)"
        case .remove(let id, _): "remove \(id)"
        case .list: "list"
        case .inspect: "inspect the directory"
        case .claim: "claim the directory"
        case .hash(let id, let offset, let count): "hash \(count) bytes of \(id) at \(offset)"
        case .probe(let id, _): "probe \(id)"
        case .readPart(let id, let part, _, _, _):
            "read \(part.count) bytes of \(id) at \(part.lowerBound)"
        case .testWrite(let count): "test a write of \(count) bytes"
        case .digest(let bytes): "hash \(bytes.count) received bytes"
        }
    }

    static func text(_ message: PeerMessage) -> String {
        switch message {
        case .hello(let hello): "hello founders \(hello.founders.count)"
        case .raft(let message): "[\(message.term.rawValue)] \(text(message.body))"
        case .images(let message): "images: \(message)"
        case .assignID(let id): "take the name \(id)"
        case .removed: "removed"
        case .signal(let signal, _): "signal \(signal.name)"
        case .deliveries(let caller, let work): "deliveries for \(caller): \(work)"
        case .clock(let time, _): "wallClock \(time.milliseconds)"
        case .clusterStatus(let isLive): "its cluster is \(isLive ? "live" : "down")"
        case .storage(.diskBudget): "disk budget"
        case .storage(.snapshotRequest(let index)): "wants a snapshot after \(index.rawValue)"
        case .storage(.applied(let index)): "has applied \(index.rawValue)"
        case .storage(.blocksUnavailable(let names)): "lacks \(names.count) blocks"
        case .storage(.repairRequest(let request)): "wants to repair \(request.blocks.map(\.name))"
        case .storage(.repairReply(let reply)): "copies of \(reply.copies.map(\.name))"
        case .retirementReport(let report): "\(report)"
        case .storage(.blockRequest(let names)): "wants \(names.count) blocks"
        case .storage(.blocks(let blocks)): "\(blocks.count) blocks"
        }
    }

    static func text(_ body: RaftMessage.Body) -> String {
        switch body {
        case .append(let request):
            "append \(request.entries.count) after \(text(request.previous))"
                + " commit \(request.commit.rawValue)"
        case .appendResponse(.matched(let index)): "matched \(index.rawValue)"
        case .appendResponse(.rejected(let previous, let hint)):
            "rejected \(previous.rawValue) hint \(text(hint))"
        case .heartbeat(let commit, let round): "heartbeat \(round) commit \(commit.rawValue)"
        case .heartbeatResponse(let round): "heartbeatResponse \(round)"
        case .snapshotChunk(let chunk):
            "snapshotChunk \(chunk.number)/\(chunk.count) of \(text(chunk.point))"
        case .forward(let kind, let payload): "forward \(kind), \(payload.count) bytes"
        case .preVoteRequest(let request): "preVoteRequest last \(text(request.last))"
        case .voteRequest(let request):
            "voteRequest last \(text(request.last))\(request.transfer ? " transfer" : "")"
        case .readRequest(let read, let leaseRequest):
            "readRequest \(read.sequence)" + (leaseRequest == nil ? "" : " for a lease")
        case .readResponse(let read, let index, let until):
            "readResponse \(read.sequence): \(index.map { "\($0.rawValue)" } ?? "later")"
                + (until == nil ? "" : " with a lease")
        case .preVoteResponse(let granted): "preVoteResponse \(granted)"
        case .voteResponse(let granted): "voteResponse \(granted)"
        case .snapshotResponse(.wants(let number, let index)):
            "wants chunk \(number) of \(index.rawValue)"
        case .snapshotResponse(.installed(let index)): "installed \(index.rawValue)"
        case .timeoutNow: "timeoutNow"
        }
    }

    private static func text(_ point: SnapshotPoint) -> String {
        "\(point.index.rawValue)@\(point.term.rawValue)"
    }

    static func text(_ write: LogWrite) -> String {
        var parts: [String] = []
        if let state = write.hardState {
            parts.append(
                "term \(state.term.rawValue) vote \(state.vote.map(\.description) ?? "nobody")")
        }
        if let start = write.startAfter { parts.append("start after \(text(start))") }
        if let first = write.entries.first, let last = write.entries.last {
            parts.append(
                "entries \(first.index.rawValue)...\(last.index.rawValue)@\(last.term.rawValue)")
        }
        if write.endsRepair { parts.append("the log is whole again") }
        return parts.joined(separator: ", ")
    }
}

extension World {
    /// Passes the first line of each step of a node to `observer` before the node takes it. A step
    /// that traps never gets into the trace.
    package mutating func observeSteps(_ observer: @escaping @Sendable (String) -> Void) {
        stepObserver = observer
    }

    func announceStep(_ host: Int, _ event: String) {
        stepObserver?("\(Trace.time(now)) \(simNodes[host].id) \(Trace.readable(event))")
    }

    /// Writes one step of a node. `applied` is its applied index before the step.
    mutating func traceStep(
        _ host: Int, _ event: NodeEvent, _ effects: [NodeEffect], after applied: LogIndex
    ) {
        note { "\($0.simNodes[host].id) \(Trace.text(event))" }
        var index = applied
        for case .note(.snapshotInstalled(let point, _)) in effects { index = point.index }
        var lines: [String] = []
        while index < nodes[host].base.state.applied.index {
            index = index.next
            lines += entryTrace.lines(for: index, of: nodes[host])
        }
        entryTrace.recordRequests(of: nodes[host], after: event, connectionNames)
        for refusal in nodes[host].explanations {
            guard let limit = refusal.cause.limit else { continue }
            let client = Trace.name(connectionNames.toWorld(refusal.connection, simNodes[host].id))
            lines.append("refuses \(client) at the limit \(limit.rawValue)")
        }
        for line in lines + effects.map(Trace.text) {
            trace?.append("          -> \(Trace.readable(line))")
        }
    }

    /// Writes one step of a client.
    mutating func traceClient(_ client: Int, _ event: ClientEvent, _ effects: [ClientEffect]) {
        let text =
            if case .message(let message) = event { "gets \(Trace.text(message))" } else {
                "\(event)"
            }
        note { _ in "client\(client) \(text)" }
        for effect in effects {
            let text =
                if case .request(let request) = effect { "sends \(Trace.text(request))" } else {
                    "\(effect)"
                }
            trace?.append("          => \(Trace.readable(text))")
        }
    }
}
