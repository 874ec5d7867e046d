import ParleyHost

/// Single-decree Paxos (Lamport, "Paxos made simple", 2001). Each host is a proposer, an acceptor
/// and a learner. A request proposes a value, and its response is the chosen one.
struct Paxos: HostMachine {
    enum Bug: CaseIterable {
        case repliesBeforeSync, adoptsFirstValue, countsDuplicates, reusesBallot
    }

    struct Vote: Equatable {
        var ballot: Int
        var value: Int
    }

    enum Message: Equatable {
        case prepare(Int)
        case promise(Int, Vote?)
        case accept(Vote)
        case accepted(Vote)
        case decided(Int)
    }

    typealias Request = Int
    typealias Response = Int
    typealias Event = HostEvent<Message, Int>
    typealias Effect = HostEffect<Message, Int>

    /// What a host must remember across a crash.
    fileprivate struct State: Equatable {
        var round = 0
        var promised = 0
        var vote: Vote?
    }

    private struct Proposal: Equatable {
        var ballot: Int
        var value: Int
        var adopted: Vote?
        /// The message of the current phase, which is repeated for a peer that connects.
        var sent: Message?
        var promises: [NodeID] = []
        var acceptances: [NodeID] = []
    }

    private struct Envelope: Equatable {
        var receivers: [NodeID]
        var message: Message
    }

    /// Every value that this process has learned to be chosen.
    private(set) var decisions: [Int] = []
    private(set) var deadline: Instant?
    private let id: NodeID
    private let everyone: [NodeID]
    private let bug: Bug?
    private var state = State()
    private var proposal: Proposal?
    private var clients: [RequestID] = []
    /// For each write in progress, the message that waits for it.
    private var waiting: [Envelope?] = []
    private var prng: Prng

    private var majority: Int { everyone.count / 2 + 1 }

    init(_ start: HostStart) throws { try self.init(start, bug: nil) }

    init(_ start: HostStart, bug: Bug?) throws {
        (id, everyone, self.bug) = (start.id, start.peers + [start.id], bug)
        prng = Prng(seed: start.seed)
        if let bytes = start.files["state"] { state = try State(decoding: bytes) }
        if bug == .reusesBallot { state.round = 0 }
    }

    mutating func step(_ event: Event, at now: Instant, into out: inout Outbox<Effect>) {
        switch event {
        case .request(let client, let value):
            if let decision = decisions.first { return out.emit(.respond(to: client, decision)) }
            clients.append(client)
            if proposal == nil { propose(value, now, &out) }
        case .tick: if let proposal { propose(proposal.value, now, &out) }
        case .message(let peer, let message): receive(message, from: peer, &out)
        case .diskDone:
            if let next = waiting.removeFirst() { send(next.message, to: next.receivers, &out) }
        case .linkUp(let peer): if let message = proposal?.sent { send(message, to: [peer], &out) }
        case .start, .linkDown: break
        }
    }

    private mutating func propose(_ value: Int, _ now: Instant, _ out: inout Outbox<Effect>) {
        state.round += 1
        let ballot = state.round * 16 + Int(id.number)
        proposal = Proposal(ballot: ballot, value: value)
        deadline = now + prng.interval(from: .milliseconds(100), to: .milliseconds(200))
        save(&out)
        waiting.append(Envelope(receivers: everyone, message: .prepare(ballot)))
    }

    private mutating func receive(
        _ message: Message, from peer: NodeID, _ out: inout Outbox<Effect>
    ) {
        switch message {
        case .prepare(let ballot):
            guard ballot >= state.promised else { return }
            (state.promised, state.round) = (ballot, max(state.round, ballot / 16))
            reply(.promise(ballot, state.vote), to: peer, &out)
        case .accept(let vote):
            guard vote.ballot >= state.promised else { return }
            (state.promised, state.vote) = (vote.ballot, vote)
            reply(.accepted(vote), to: peer, &out)
        case .promise(let ballot, let vote):
            guard var current = proposal, current.ballot == ballot,
                current.promises.count < majority, count(peer, in: &current.promises)
            else { return }
            let isHigher = vote?.ballot ?? 0 > current.adopted?.ballot ?? 0
            if current.adopted == nil || isHigher && bug != .adoptsFirstValue {
                current.adopted = vote
            }
            proposal = current
            guard current.promises.count == majority else { return }
            let value = current.adopted?.value ?? current.value
            send(.accept(Vote(ballot: ballot, value: value)), to: everyone, &out)
        case .accepted(let vote):
            guard var current = proposal, current.ballot == vote.ballot,
                count(peer, in: &current.acceptances)
            else { return }
            proposal = current
            if current.acceptances.count == majority {
                send(.decided(vote.value), to: everyone, &out)
            }
        case .decided(let value):
            if !decisions.contains(value) { decisions.append(value) }
            for client in clients { out.emit(.respond(to: client, value)) }
            (clients, proposal, deadline) = ([], nil, nil)
        }
    }

    /// Returns false if the peer was already counted.
    private func count(_ peer: NodeID, in quorum: inout [NodeID]) -> Bool {
        guard !quorum.contains(peer) || bug == .countsDuplicates else { return false }
        quorum.append(peer)
        return true
    }

    private mutating func reply(_ message: Message, to peer: NodeID, _ out: inout Outbox<Effect>) {
        save(&out)
        if bug == .repliesBeforeSync {
            waiting.append(nil)
            send(message, to: [peer], &out)
        } else {
            waiting.append(Envelope(receivers: [peer], message: message))
        }
    }

    private mutating func send(
        _ message: Message, to receivers: [NodeID], _ out: inout Outbox<Effect>
    ) {
        switch message {
        case .prepare(proposal?.ballot): proposal?.sent = message
        case .accept: proposal?.sent = message
        default: break
        }
        for receiver in receivers {
            if receiver == id {
                receive(message, from: id, &out)
            } else {
                out.emit(.send(to: receiver, message))
            }
        }
    }

    private func save(_ out: inout Outbox<Effect>) {
        let operations: [FileOperation] = [
            .create("new"), .append("new", state.encoded()), .sync("new"),
            .rename(from: "new", to: "state"), .syncDirectory,
        ]
        out.emit(.disk(operations, token: 0))
    }
}

extension Paxos.Vote: Wire {
    func write(to writer: inout ByteWriter) { writer.write(fields: ballot, value) }

    init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(ballot: try reader.read(), value: try reader.read())
    }
}

extension Paxos.State: Wire {
    func write(to writer: inout ByteWriter) { writer.write(fields: round, promised, vote) }

    init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(round: try reader.read(), promised: try reader.read(), vote: try reader.read())
    }
}
