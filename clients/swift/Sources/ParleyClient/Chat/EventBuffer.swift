import Foundation

/// Buffers a room's unread events, and tracks where the next join starts.
///
/// When full, it drops all further events. Messages and their changes stay in the room's history, so
/// a join with `since` and `revision` refetches them once the program has caught up. The loss of
/// other events is reported as an interruption.
struct EventBuffer {
    private static let capacity = 1_000

    /// Messages and changes come with the position after them.
    private var events: ArraySlice<(event: Parley.StreamEvent, position: String?)> = []
    /// The position after the last message or change that the program has taken.
    private(set) var position: String?
    /// The room that the following numbers refer to.
    private var roomID: String?
    /// The sequence number and epoch of the last buffered message.
    private var since: Int?
    private var epoch: Int?
    /// The revision of the last buffered edit or deletion.
    private var revision: Int?
    /// Only for the first join.
    private var history: Int?
    private var hasGap = false
    private(set) var isSkipping = false
    /// `offer` has dropped an event since the program last took one.
    private(set) var isUnread = false
    private var isConnected = false
    /// `interrupted` has been buffered, and `resumed` not yet.
    private var isInterrupted = false
    private var isPrivate = false
    /// The room's latest values, and whether they were dropped.
    private var room: (update: Parley.RoomUpdate, isDropped: Bool)?

    init(since: Int? = nil, epoch: Int? = nil, revision: Int? = nil, history: Int? = nil) {
        self.since = since
        self.epoch = epoch
        self.revision = revision
        self.history = history
    }

    init?(position: String) {
        let pattern = #/([0-9]{1,15}):([0-9]{1,15}):([0-9]{1,15}):(\S+)/#
        guard let found = position.wholeMatch(of: pattern) else { return nil }
        self.init(since: Int(found.1), epoch: Int(found.2), revision: Int(found.3))
        self.position = position
        roomID = String(found.4)
    }

    private var bufferedPosition: String {
        "\(since ?? 0):\(epoch ?? 0):\(revision ?? 0):\(roomID ?? "")"
    }

    var isEmpty: Bool { events.isEmpty }
    var isFull: Bool { events.count >= Self.capacity }

    /// The fields of `join_room` that say where to start.
    var joinFields: [String: JSON] {
        let fields = [
            "since": since, "epoch": since == nil ? nil : epoch, "limit": history,
            "revision": revision,
        ]
        return fields.compactMapValues { $0.map(JSON.int) }
    }

    /// Returns false if the position was that of another room, and has been discarded.
    mutating func onFound(_ id: String) -> Bool {
        defer { roomID = id }
        guard let roomID, roomID != id else { return true }
        since = nil
        epoch = nil
        revision = nil
        hasGap = true
        return false
    }

    mutating func onJoined(_ answer: ChatEvent.Fields) {
        let first = answer.historyFrom ?? 1
        let newEpoch = answer.epoch ?? 0
        if let since, first - 1 != since || newEpoch != epoch ?? newEpoch { hasGap = true }
        if answer.historyComplete == false { hasGap = true }
        since = first - 1
        epoch = newEpoch
        history = nil
        isSkipping = false
        revision = answer.revision ?? 0
        position = position ?? bufferedPosition
        isPrivate = answer.private == true
        let update = Parley.RoomUpdate(answer)
        if room?.update.hasValues(of: update) == false { onRoomChanged(update) }
        room = room ?? (update, false)
    }

    mutating func onConnected() {
        isConnected = true
        // Otherwise each reconnection would add events to a buffer that nobody reads.
        if !isFull { resume() }
    }

    mutating func onDisconnected() {
        isConnected = false
        interrupt()
    }

    mutating func onRoomChanged(_ update: Parley.RoomUpdate) {
        room = (update, isFull)
        offer(.roomChanged(update))
    }

    mutating func onMessage(_ fields: ChatEvent.Fields) {
        guard let sequence = fields.sequenceNumber, let since else { return }
        let newEpoch = fields.epoch ?? 0
        if newEpoch == epoch, sequence <= since { return }
        if isFull { isSkipping = true }
        if isSkipping { return }
        let gap = hasGap || sequence - 1 != since || newEpoch != epoch
        self.since = sequence
        epoch = newEpoch
        hasGap = false
        events.append((.message(Parley.Message(fields, gap: gap)), bufferedPosition))
    }

    mutating func onChange(_ fields: ChatEvent.Fields) {
        let message = Parley.Message(fields)
        guard let revision, message.revision > revision else { return }
        if isFull { isSkipping = true }
        if isSkipping { return }
        self.revision = message.revision
        events.append((message.deleted ? .deleted(message) : .edited(message), bufferedPosition))
    }

    /// Adds an event that cannot be refetched, if there is room.
    mutating func offer(_ event: Parley.StreamEvent) {
        guard isFull else { return events.append((event, nil)) }
        isUnread = true
        interrupt()
    }

    mutating func take() -> Parley.StreamEvent? {
        isUnread = false
        let first = events.popFirst()
        position = first?.position ?? position
        if isEmpty, isConnected { resume() }
        return first?.event
    }

    private mutating func interrupt() {
        if !exchange(&isInterrupted, with: true) { events.append((.interrupted, nil)) }
    }

    private mutating func resume() {
        guard exchange(&isInterrupted, with: false) else { return }
        events.append((.resumed, nil))
        if isPrivate { events.append((.usersChanged(Parley.UserUpdate()), nil)) }
        if let room, room.isDropped { onRoomChanged(room.update) }
    }
}
