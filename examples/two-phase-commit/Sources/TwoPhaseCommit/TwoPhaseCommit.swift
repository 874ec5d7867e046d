import ParleyHost

/// Two-phase commit of numbered transactions. Host 1 coordinates, and aborts if a vote is late.
public struct TwoPhaseCommit: HostMachine {
    public enum Phase: String, Codable, Sendable {
        case prepared
        case committed
        case aborted
    }
    public enum Message: Equatable, Codable, Sendable {
        case begin(Int)
        case prepare(Int)
        case yes(Int)
        case decision(Int, Phase)
    }
    public typealias Request = Int
    public typealias Response = Phase
    public typealias Event = HostEvent<Message, Request>
    public typealias Effect = HostEffect<Message, Response>

    /// The durable phase of each transaction.
    public private(set) var phases: [Int: Phase] = [:]
    private var writing: [Int: Phase] = [:]
    private var votes: [Int: Set<NodeID>] = [:]
    private var clients: [Int: [RequestID]] = [:]
    private var timeouts = SortedMap<Int, Instant>()
    private let peers: [NodeID]
    private let isCoordinator: Bool
    private let hasBug: Bool

    public var deadline: Instant? { timeouts.values.min() }

    public init(_ start: HostStart) { self.init(start, hasBug: false) }

    public init(_ start: HostStart, hasBug: Bool) {
        peers = start.peers
        isCoordinator = start.id == NodeID(1)
        self.hasBug = hasBug
        // Each record is an empty file with a name such as "7.prepared". A decision overrides that.
        for name in start.files.keys {
            let parts = name.split(separator: ".").map(String.init)
            guard parts.count == 2, let id = Int(parts[0]), let phase = Phase(rawValue: parts[1]),
                decision(id) == nil
            else { continue }
            phases[id] = phase
            timeouts[id] = phase == .prepared ? start.now : nil
        }
    }

    /// Nil while the transaction is undecided at this host.
    public func decision(_ id: Int) -> Phase? { phases[id] == .prepared ? nil : phases[id] }

    public mutating func step(_ event: Event, at now: Instant, into out: inout Outbox<Effect>) {
        switch event {
        case .request(let client, let id):
            if let phase = decision(id) { return out.emit(.respond(to: client, phase)) }
            clients[id, default: []].append(client)
            if !isCoordinator { return out.emit(.send(to: NodeID(1), .begin(id))) }
            if phases[id] == nil { record(id, .prepared, &out) }
        case .message(let peer, .begin(let id)), .message(let peer, .prepare(let id)):
            if phases[id] == nil { record(id, .prepared, &out) }
            if isCoordinator, let phase = decision(id) {
                out.emit(.send(to: peer, .decision(id, phase)))
            }
        case .message(let peer, .yes(let id)):
            if let phase = decision(id) { return out.emit(.send(to: peer, .decision(id, phase))) }
            votes[id, default: []].insert(peer)
            if votes[id]?.count == peers.count { record(id, .committed, &out) }
        case .message(_, .decision(let id, let phase)):
            record(id, phase, &out)
        case .diskDone(let token):
            let id = Int(truncatingIfNeeded: token)
            guard let phase = writing.removeValue(forKey: id) else { return }
            phases[id] = phase
            timeouts[id] = phase == .prepared ? now + .milliseconds(500) : nil
            announce(id, phase, &out)
        case .tick:
            for (id, timeout) in timeouts where timeout <= now {
                timeouts[id] = now + .milliseconds(500)
                // A participant that voted yes must not decide alone, so it asks again.
                if isCoordinator {
                    record(id, .aborted, &out)
                } else {
                    announce(id, .prepared, &out)
                }
            }
        case .start, .linkUp, .linkDown: break
        }
    }

    private mutating func record(_ id: Int, _ phase: Phase, _ out: inout Outbox<Effect>) {
        guard writing[id] == nil, decision(id) == nil else { return }
        writing[id] = phase
        let operations: [FileOperation] = [.create("\(id).\(phase.rawValue)"), .syncDirectory]
        out.emit(.disk(operations, token: UInt64(truncatingIfNeeded: id)))
        // The bug: to save time, a commit is announced before it is durable.
        if hasBug, phase == .committed { announce(id, phase, &out) }
    }

    private mutating func announce(_ id: Int, _ phase: Phase, _ out: inout Outbox<Effect>) {
        if isCoordinator {
            let message: Message = phase == .prepared ? .prepare(id) : .decision(id, phase)
            for peer in peers { out.emit(.send(to: peer, message)) }
        } else if phase == .prepared {
            out.emit(.send(to: NodeID(1), .yes(id)))
        }
        guard phase != .prepared else { return }
        votes[id] = nil
        for client in clients.removeValue(forKey: id) ?? [] {
            out.emit(.respond(to: client, phase))
        }
    }
}
