/// A client's end of its connection. Those of a world change only through `ClientNetwork`.
struct ClientLink: Sendable {
    enum State: Equatable, Sendable {
        case closed
        case opening
        case open
    }

    var state = State.closed
    var host = 0
    /// Counts connections. The host uses it as the generation of the `ConnectionID`.
    var epoch: UInt32 = 0
    /// Nothing reaches the host before this time, which keeps the stream in order.
    var toHost: Int64 = 0
    /// Nothing reaches the client before this time.
    var toClient: Int64 = 0
    var isReading = true
    /// The pool slots of replies that the client has not read.
    var waiting: [UInt32] = []
    var waitingBytes = 0
    /// A `backlog` event for the host is scheduled.
    var isBacklogScheduled = false
    /// The deadline for which a `clientWake` event is scheduled.
    var scheduledWake = Instant.distantFuture
    var wakeEpoch: UInt32 = 0
    /// The client's end of a WebSocket connection in byte mode.
    var webSocket: WebSocketClientEnd?
    /// The client's end of an HTTP connection.
    var http: HTTPClientEnd?
    /// HTTP bytes that arrived while the client was not reading.
    var unread: [UInt8] = []
    /// Each request comes with a token of its own, as over HTTP.
    var hasTokenPerRequest = false
    /// The last token that the client has presented, if it may replace that on this connection.
    var token: Access?
    /// The client takes no part in the run.
    var isMuted: Bool
    /// The client is a `ChatClient`, or an `ImageClient`.
    let isChat: Bool
    let isUploader: Bool
    /// The random stream of this connection.
    var prng: Prng

    init(for client: SimClient, isMuted: Bool, prng: Prng) {
        self.isMuted = isMuted
        isChat = if case .chat = client { true } else { false }
        isUploader = if case .images = client { true } else { false }
        self.prng = prng
    }
}

/// What decides how a client may behave at this moment.
struct ClientConditions {
    /// The faults have not stopped yet.
    let isChaos: Bool
    /// The client may do more than its workload asks for, and lose its connection for it.
    let mayDeviate: Bool
    /// See `Load.pace`.
    let pace: Int64
    /// The wall clock of the client's host.
    let wall: WallTime
}
