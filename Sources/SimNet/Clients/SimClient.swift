/// A simulated client, which the world drives in the same way as the nodes.
///
/// A value without a clock or randomness of its own: equal seeds and events give equal effects.
public enum SimClient: Equatable, Sendable {
    /// Talks in rooms.
    case chat(ChatClient)
    /// Uses one of the services.
    case service(ServiceClient)
    /// Uploads images.
    case images(ImageClient)

    /// Handles one event and returns when the client wants to be woken.
    @discardableResult
    public mutating func step(
        _ event: ClientEvent, at now: Instant, into out: inout Outbox<ClientEffect>
    ) -> Instant? {
        // Consumed, so that the payload is changed in place and not copied.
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
        }
    }

    /// From now on, the client's random choices come from this stream.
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
        }
    }

    /// True if the client talks to its node over HTTP, byte by byte.
    package var speaksHTTP: Bool {
        switch self {
        case .chat: false
        case .service(let client): client.habits.speaksHTTP
        case .images(let client): client.speaksHTTP
        }
    }

    /// The user in its tokens.
    package var user: String? {
        switch self {
        case .chat(let client): client.user
        case .service(let client): client.habits.user ?? SimUsers.user(ofClient: client.id.rawValue)
        case .images: "uploader"
        }
    }

    /// It numbers its requests in a session, for which a token must allow everything.
    package var usesSession: Bool {
        if case .service(let client) = self { client.habits.usesSession } else { false }
    }

    private var machine: any ClientMachine {
        switch self {
        case .chat(let client): client
        case .service(let client): client
        case .images(let client): client
        }
    }

    /// When the client wants to be woken; `nil` when it waits for events alone.
    public var deadline: Instant? { machine.deadline }

    /// True if, after `quiesce`, all open requests are answered and one more request of each kind
    /// has succeeded.
    public var isSatisfied: Bool { machine.isSatisfied }

    /// The last event told it that an image is complete.
    public var isToldWhole: Bool {
        guard case .images(let client) = self else { return false }
        return client.isToldWhole
    }

    /// The first answer that the protocol does not allow; nil if there was none.
    package var surprise: String? { machine.surprise }

    /// How many answers were compared with the protocol.
    package var answerCount: Int { machine.answerCount }

    /// What the client is waiting for, for reports of runs that are stuck.
    public var waitsFor: String { machine.waitsFor }

    /// The rooms that it has joined on its open connection and not left, each with its name there.
    package var seats: [(room: UniqueID, user: TextKey)] {
        guard case .chat(let client) = self, client.dialer.isOpen else { return [] }
        return client.rooms.compactMap { room in
            guard room.isJoined, let id = room.id else { return nil }
            return (id, TextKey(client.user))
        }
    }
}

/// The common part of all simulated clients.
protocol ClientMachine {
    var deadline: Instant? { get }
    var isSatisfied: Bool { get }
    var surprise: String? { get }
    var answerCount: Int { get }
    var waitsFor: String { get }
}
