import ParleyHost

/// A machine that uses every effect, and records how its host breaks the `HostMachine` contract.
struct ContractProbe: HostMachine {
    struct Message: Codable, Equatable {
        var sender: UInt32
        var receiver: UInt32
    }

    /// A request is a byte for the journal. The response repeats it once it is durable.
    typealias Request = UInt8
    typealias Response = UInt8

    private struct Write: Equatable {
        var token: UInt64
        var bytes: [UInt8] = []
        var request: RequestID?
    }

    let start: HostStart
    private(set) var deadline: Instant?
    private(set) var violations: [String] = []
    private(set) var ticks = 0
    private(set) var linked: Set<NodeID> = []
    private(set) var heardFrom: Set<NodeID> = []
    /// The part of the journal that the host has called durable.
    private(set) var durableJournal: [UInt8]
    /// True once the host has completed the operations of `prepareFiles`.
    private(set) var hasPreparedFiles = false
    private var isStarted = false
    private var lastStepAt: Instant
    private var requests: Set<RequestID> = []
    private var writes: [Write] = []
    /// Counts down, so that a host cannot get the order right by sorting.
    private var nextToken = UInt64.max

    /// What the file `edited` holds after `prepareFiles`.
    static let editedContent: [UInt8] = [9, 2, 3, 6]

    init(_ start: HostStart) {
        self.start = start
        lastStepAt = start.now
        durableJournal = start.files["journal"] ?? []
    }

    mutating func step(
        _ event: HostEvent<Message, UInt8>, at now: Instant,
        into out: inout Outbox<HostEffect<Message, UInt8>>
    ) {
        require(isStarted != (event == .start), "start comes first, and once")
        require(now >= lastStepAt, "time does not decrease")
        lastStepAt = now
        switch event {
        case .start:
            isStarted = true
            deadline = now + .milliseconds(20)
            prepareFiles(&out)
        case .tick:
            require(now >= deadline ?? .distantFuture, "no tick comes before the deadline")
            ticks += 1
            deadline = now + .milliseconds(20)
            for peer in start.peers {
                out.emit(.send(to: peer, Message(sender: start.id.number, receiver: peer.number)))
            }
        case .linkUp(let peer):
            require(start.peers.contains(peer), "links lead to peers")
            require(linked.insert(peer).inserted, "link events alternate")
        case .linkDown(let peer):
            require(linked.remove(peer) != nil, "link events alternate")
        case .message(let peer, let message):
            require(linked.contains(peer), "messages arrive only while the link is up")
            require(
                message == Message(sender: peer.number, receiver: start.id.number),
                "messages arrive unchanged at their receiver")
            heardFrom.insert(peer)
        case .request(let id, let byte):
            require(requests.insert(id).inserted, "request IDs are unique")
            write([.append("journal", [byte]), .sync("journal")], bytes: [byte], for: id, &out)
            // This has nothing to do, but must not overtake the sync.
            write([], &out)
        case .diskDone(let token):
            onDiskDone(token, &out)
        }
    }

    private mutating func prepareFiles(_ out: inout Outbox<Effect>) {
        if start.files["journal"] == nil { write([.create("journal"), .syncDirectory], &out) }
        write(
            [
                .create("draft"), .append("draft", [1, 2]), .overwrite("draft", [9]),
                .append("draft", [7]), .write("draft", at: 2, [3, 4, 5]),
                .truncate("draft", length: 3), .append("draft", [6]),
                .sync("draft"), .syncDirectory, .rename(from: "draft", to: "edited"),
                .create("deleted"), .delete("deleted"), .syncDirectory,
            ], &out)
    }

    private mutating func onDiskDone(_ token: UInt64, _ out: inout Outbox<Effect>) {
        guard writes.first?.token == token else {
            return require(false, "disk effects complete in order, and once")
        }
        let write = writes.removeFirst()
        durableJournal += write.bytes
        if writes.isEmpty { hasPreparedFiles = true }
        guard let id = write.request else { return }
        out.emit(.respond(to: id, write.bytes[0]))
        // The host must drop both of these.
        out.emit(.respond(to: id, write.bytes[0]))
        out.emit(.respond(to: RequestID(.max), 0))
    }

    private mutating func write(
        _ operations: [FileOperation], bytes: [UInt8] = [], for request: RequestID? = nil,
        _ out: inout Outbox<Effect>
    ) {
        writes.append(Write(token: nextToken, bytes: bytes, request: request))
        out.emit(.disk(operations, token: nextToken))
        nextToken -= 1
    }

    private mutating func require(_ condition: Bool, _ rule: String) {
        if !condition, !violations.contains(rule) { violations.append(rule) }
    }
}

extension ContractProbe {
    /// True once the probe has seen each kind of event that needs neither a fault nor a client.
    var isSettled: Bool {
        ticks > 0 && hasPreparedFiles && linked == Set(start.peers) && heardFrom == linked
    }

    /// The rules that a host has broken, given its machine at the end of each start, oldest first.
    static func violations(in history: [ContractProbe]) -> [String] {
        var violations = history.flatMap(\.violations)
        for (old, new) in zip(history, history.dropFirst()) {
            let files = new.start.files
            if !(files["journal"] ?? []).starts(with: old.durableJournal) {
                violations.append("synced bytes survive a restart")
            }
            if old.hasPreparedFiles, files["edited"] != editedContent {
                violations.append("file operations take effect in order")
            }
            if old.start.seed == new.start.seed { violations.append("each start has a new seed") }
        }
        return violations
    }
}
