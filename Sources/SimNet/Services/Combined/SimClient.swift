/// A simulated client, which the world drives in the same way as a node.
///
/// It is a deterministic state machine: equal seeds and events produce equal effects.
public enum SimClient: Equatable, Sendable {
    case chat(ChatClient)
    case service(ServiceClient)
    case images(ImageClient)
    case raw(RawClient)

    /// Handles one event and returns the next deadline.
    @discardableResult
    public mutating func step(
        _ event: ClientEvent, at now: Instant, into out: inout Outbox<ClientEffect>
    ) -> Instant? {
        // Consume `self` so that the payload is mutated in place instead of copied.
        switch consume self {
        case .chat(var client):
            let deadline = client.step(event, at: now, into: &out)
            self = .chat(client)
            return deadline
        case .service(var client):
            let deadline = client.step(event, at: now, into: &out)
            self = .service(client)
            return deadline
        case .images(var client):
            let deadline = client.step(event, at: now, into: &out)
            self = .images(client)
            return deadline
        case .raw(var client):
            let deadline = client.step(event, at: now, into: &out)
            self = .raw(client)
            return deadline
        }
    }

    /// Replaces the client's random stream.
    package mutating func reseed(_ prng: Prng) {
        switch consume self {
        case .chat(var client):
            client.prng = prng
            self = .chat(client)
        case .service(var client):
            client.prng = prng
            self = .service(client)
        case .images(var client):
            client.prng = prng
            self = .images(client)
        case .raw(let client): self = .raw(client)
        }
    }

    /// Passes on what the header `Parley-Leader` would say.
    package mutating func onLeaderHint(_ leader: NodeID) {
        switch consume self {
        case .service(var client):
            client.onLeaderHint(leader)
            self = .service(client)
        case let other: self = other
        }
    }

    /// True if the client's requests go through the real HTTP parser as bytes.
    package var speaksHTTP: Bool {
        switch self {
        case .chat: false
        case .service(let client): client.options.speaksHTTP
        case .images(let client): client.settings.speaksHTTP
        case .raw(let client): client.speaksHTTP
        }
    }

    /// The user in its tokens.
    package var user: String? {
        switch self {
        case .chat(let client): client.user
        case .service(let client):
            client.options.user ?? SimUsers.user(ofClient: client.id.rawValue)
        case .images(let client): "uploader\(client.id.rawValue % 2)"
        case .raw(let client): client.user
        }
    }

    /// True if the client copes with a token that does not allow its request.
    package var toleratesForbidden: Bool {
        if case .service(let client) = self { client.options.isIrregular } else { false }
    }

    private var machine: any ClientMachine {
        switch self {
        case .chat(let client): client
        case .service(let client): client
        case .images(let client): client
        case .raw(let client): client
        }
    }

    /// When the client needs a `wake` event, or nil if it only waits for other events.
    public var deadline: Instant? { machine.deadline }

    /// True if, after `quiesce`, all open requests are answered and one more request of each kind
    /// has succeeded.
    public var isSatisfied: Bool { machine.isSatisfied }

    /// Falls while a client that needs many requests gets closer to being satisfied.
    package var remainingOperations: Int {
        if case .service(let client) = self { client.workload.remainingOperations } else { 0 }
    }

    package var neededVersion: UInt32 {
        if case .service(let client) = self { client.neededVersion } else { 0 }
    }

    /// The first answer that violated the protocol, if any.
    package var unexpectedAnswer: String? { machine.unexpectedAnswer }

    /// How many answers were checked against the protocol.
    package var answerCount: Int { machine.answerCount }

    /// What the client is waiting for, for reports of stuck runs.
    public var statusDescription: String { machine.statusDescription }

    /// The rooms that the client is in on its open connection, each with its user name.
    package var memberships: [(room: UniqueID, user: TextKey)] {
        guard case .chat(let client) = self, client.dialer.isOpen else { return [] }
        return client.rooms.compactMap { room in
            guard room.isJoined, let id = room.id else { return nil }
            return (id, TextKey(client.user))
        }
    }
}
