import Protocols
import TerminalClient

let nodeA = WebSocketURL(address: "a:1")!
let nodeB = WebSocketURL(address: "b:2")!
let nodeC = WebSocketURL(address: "c:3")!

let tea = room(1, "tea")
let findTea = ChatRequest.findRooms(RoomQuery(name: "tea"))

func joinTea(since: UInt64? = nil, limit: UInt64? = nil, revision: UInt64? = nil) -> ChatRequest {
    let start = DeliveryStart(since: since, limit: limit, revision: revision)
    return .joinRoom(room: tea.id, user: "ann", start, wantsUpdates: true)
}

func room(_ number: UInt64, _ name: String, members: Int = 0) -> RoomSummary {
    RoomSummary(
        id: UniqueID(high: 1, low: number), name: name, description: "", memberCount: members,
        admin: .node(NodeID(1)))
}

/// The content defaults to "message N", where N is the sequence number.
func message(_ sequence: UInt64, _ user: String = "ben", _ content: String? = nil) -> ChatMessage {
    ChatMessage(
        id: UniqueID(high: 2, low: sequence), sequence: sequence, user: user,
        content: content ?? "message \(sequence)", at: WallTime(milliseconds: 45_296_000))
}

func joined(_ room: RoomSummary, _ members: [String], from: UInt64 = 1, complete: Bool = true)
    -> JoinReply
{
    JoinReply(room: room, members: members, historyFrom: from, historyComplete: complete)
}

func sent(_ room: RoomSummary, _ sequence: UInt64, _ id: String) -> ChatReply {
    .messageSent(
        room: room.id, id: UniqueID(high: 2, low: sequence), sequence: sequence,
        at: WallTime(milliseconds: 0), clientMessageID: id)
}

/// A session with a manual clock.
struct SessionRun {
    var session: ChatSession
    var now = Instant.zero

    init(
        _ nodes: [WebSocketURL] = [nodeA, nodeB, nodeC],
        retryPolicy: ChatSession.RetryPolicy = .oneRound
    ) {
        session = ChatSession(nodes: nodes, user: "ann", retryPolicy: retryPolicy, seed: 255)
    }

    mutating func step(_ input: ChatSession.Input) -> [ChatSession.Effect] {
        var out: [ChatSession.Effect] = []
        session.step(input, at: now, into: &out)
        return out
    }

    mutating func receive(_ reply: ChatReply) -> [ChatSession.Effect] {
        step(.received(.chat(reply)))
    }

    /// Advances the clock to the session's deadline and ticks.
    mutating func tick() -> [ChatSession.Effect] {
        guard let deadline = session.deadline else { return [] }
        now = max(now, deadline)
        return step(.tick(lastReceivedAt: nil))
    }

    /// Connects to the first node and joins tea, whose history is empty.
    mutating func joinTea(_ members: [String] = ["ann"]) {
        _ = step(.connect)
        _ = step(.opened)
        _ = step(.join(tea))
        _ = receive(.joined(joined(tea, members)))
    }
}

/// Drives the full-screen client.
struct AppRun {
    var app: ChatApp
    var now = Instant.zero

    init(
        user: String = "ann", room: String = "", columns: Int = 80, rows: Int = 24,
        connects: Bool = true
    ) {
        var settings = ChatApp.Settings(nodes: "a:1,b:2", user: user, seed: 254)
        settings.room = room
        settings.connectsImmediately = connects
        settings.utcOffset = 60
        app = ChatApp(settings, size: ScreenSize(rows: rows, columns: columns))
        step(.start)
    }

    @discardableResult
    mutating func step(_ event: ChatApp.Event) -> [ChatApp.Effect] {
        var out: [ChatApp.Effect] = []
        app.step(event, at: now, into: &out)
        return out
    }

    @discardableResult
    mutating func receive(_ reply: ChatReply) -> [ChatApp.Effect] {
        step(.link(.received(.chat(reply))))
    }

    @discardableResult
    mutating func press(_ keys: Key...) -> [ChatApp.Effect] {
        keys.flatMap { step(.key($0)) }
    }

    mutating func type(_ text: String) {
        for scalar in text.unicodeScalars { step(.key(.text(scalar))) }
    }

    /// The screen's rows, from 0.
    var rows: [String] { app.render().text }
    var status: String { rows[rows.count - 2] }

    /// Opens the connection and shows these rooms.
    mutating func open(_ rooms: [RoomSummary]) {
        step(.link(.opened))
        receive(.globalRoomsList(rooms))
    }

    /// Opens the connection and joins the room tea.
    mutating func openTea(_ members: [String] = ["ann", "ben"]) {
        open([tea])
        press(.enter)
        receive(.joined(joined(tea, members)))
    }
}
