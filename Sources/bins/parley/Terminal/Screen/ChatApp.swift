import Protocols

/// The terminal client as a state machine: keys and connection events go in, requests come out, and
/// `render` returns the screen.
///
/// ## Overview
///     connect ──Enter──► rooms ──Enter──► chat
///        ▲  ◄───Escape─────┘  ◄──Escape────┘
///
/// ## Function
/// `ChatSession` deals with the nodes; the screens see only its notifications. Keys without a
/// binding on the current screen are ignored.
public struct ChatApp: Equatable, Sendable {
    /// The startup options.
    public struct Settings: Equatable, Sendable {
        /// Comma-separated addresses.
        public var nodes: String
        /// May be empty.
        public var user: String
        /// The room to enter first; may be empty.
        public var room = ""
        /// Whether to create the first room if it does not exist.
        public var createsRoom = false
        /// Skips the connect form, because the settings are complete.
        public var connectsImmediately = false
        /// The offset of displayed times from UTC, in minutes.
        public var utcOffset = 0
        /// Must differ between clients; see `ChatSession`.
        public var seed: UInt64

        public init(nodes: String, user: String, seed: UInt64) {
            self.nodes = nodes
            self.user = user
            self.seed = seed
        }
    }

    /// The input of `step`.
    public enum Event: Equatable, Sendable {
        /// The first event, sent when the screen is ready. Connects if `connectsImmediately` is
        /// set.
        case start
        case key(Key)
        case resized(ScreenSize)
        /// A connection event or a tick.
        case link(ChatSession.Input)
        /// A request to exit with this code.
        case quit(Int32)
    }

    /// The output of `step`.
    public enum Effect: Equatable, Sendable {
        /// An effect for the connection; never `notify`.
        case link(ChatSession.Effect)
        /// Exit with this code.
        case quit(Int32)
    }

    enum Screen: Equatable, Sendable {
        case form
        case rooms
        case room
    }

    /// The maximum number of unacknowledged lines. Further lines are refused.
    static let lineLimit = 10_000

    let settings: Settings
    var session: ChatSession?
    var screen = Screen.form
    var form: ConnectScreen
    var list = RoomsScreen()
    var room = ChatScreen(name: "")
    var size: ScreenSize
    /// The connection status, as shown in the status line.
    var status = ""
    /// The room to enter on connecting; empty once it has been requested.
    var firstRoom: String
    private var sessions: UInt64 = 0
    /// The time and the accumulated effects of the current step.
    private(set) var now = Instant.zero
    private var out: [Effect] = []

    public init(_ settings: Settings, size: ScreenSize) {
        self.settings = settings
        self.size = size
        firstRoom = settings.room
        form = ConnectScreen(nodes: settings.nodes, user: settings.user)
    }

    /// When the next `tick` is due.
    public var deadline: Instant? { session?.deadline }

    /// Handles an event and appends the resulting effects to `out`.
    public mutating func step(_ event: Event, at now: Instant, into out: inout [Effect]) {
        self.now = now
        switch event {
        case .start: if settings.connectsImmediately { connect() }
        case .key(let key):
            switch screen {
            case .form: onFormKey(key)
            case .rooms: onListKey(key)
            case .room: onRoomKey(key)
            }
        case .resized(let size): self.size = size
        case .link(let input): stepSession(input)
        case .quit(let code): quit(code)
        }
        out += self.out
        self.out = []
    }

    // MARK: - The session

    /// The nodes for which the form rules out TLS.
    package var plaintextURLs: [WebSocketURL] { NodeAddresses.plaintext(in: form.nodes.text) }

    /// Starts a session with the values in the form.
    mutating func connect() {
        guard session == nil, let (nodes, user) = form.check() else { return }
        form.isConnecting = true
        form.notice = "connecting to \(nodes[0].authority)"
        sessions += 1
        session = ChatSession(
            nodes: nodes, user: user, retryPolicy: .oneRound, seed: settings.seed &+ sessions)
        stepSession(.connect)
    }

    /// Steps the session and handles its effects.
    mutating func stepSession(_ input: ChatSession.Input) {
        var effects: [ChatSession.Effect] = []
        session?.step(input, at: now, into: &effects)
        for effect in effects {
            if case .notify(let notification) = effect {
                handle(notification)
            } else {
                out.append(.link(effect))
            }
        }
    }

    /// Ends the session, if there is one.
    mutating func disconnect() {
        if let session { out.append(.link(session.isOpen ? .close : .abandon(reason: "given up"))) }
        session = nil
        status = ""
    }

    /// Exits. Code 0 becomes 1 if there are unacknowledged lines.
    mutating func quit(_ code: Int32) {
        let hasLost = session?.lines.isEmpty == false
        disconnect()
        out.append(.quit(code == 0 && hasLost ? 1 : code))
    }
}
