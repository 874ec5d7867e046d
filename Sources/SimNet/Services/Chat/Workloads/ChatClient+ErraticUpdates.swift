// The requests of an erratic client that the legacy system lacks.
extension ChatClient {
    /// `known` is a room that the client has heard of, though perhaps not that of the seat.
    mutating func drawNewerRequest(
        _ seat: ErraticState.Seat, _ known: RoomSummary, _ options: ErraticOptions
    ) -> ChatRequest {
        let room = seat.room
        // The JSON decoder refuses an invalid name before the node sees it.
        let named = options.speaksJSON && !TextRules.isName(seat.user) ? user : seat.user
        let acting = prng.chance(1, in: 3) ? nil : named
        let sequence = drawSequence(known, options)
        switch prng.below(20) {
        case 0..<3:
            erratic.seats.append(.init(room: room, user: named))
            if erratic.seats.count > 4 { erratic.seats.removeFirst() }
            return .joinRoom(room: room, user: named, drawStart(known), wantsUpdates: true)
        case 3..<6: return .watchRoom(room: room, user: acting, drawStart(known))
        case 6: return .unwatchRoom(room: room)
        case 7, 8:
            let before = prng.pick([nil, sequence])
            let after = drawSequence(known, options)
            let limit = prng.pick([1, 2, 7, 200] + (options.speaksJSON ? [] : [0, 201]))
            let range = HistoryRange(before: before, after: prng.pick([nil, after]), limit: limit)
            return .getHistory(room: room, user: acting, range)
        case 9..<12:
            return .editMessage(room: room, user: acting, sequence: sequence, drawEdit(options))
        case 12: return .deleteMessage(room: room, user: acting, sequence: sequence)
        case 13, 14:
            return .markRead(
                room: room, user: options.speaksJSON ? named : acting, sequence: sequence)
        case 15, 16: return .signal(drawSignal(in: room, from: acting, as: named, options))
        case 17:
            return prng.pick([
                .listen(user: named), .listen(user: named, withPositions: true),
                .unlisten(user: named),
                .listen(user: named, withInbox: true),
            ])
        default:
            let name = newName()
            out.emit(.record(.submitted(room: room, clientMessageID: name)))
            let content = name + " data"
            let key = prng.pick([name, name, "\(idPrefix)-a"])
            let data = drawData(name, options)
            let request: ChatRequest = prng.pick([
                .sendMessage(
                    room: room, user: named, content: content, clientMessageID: key, data: data),
                .sendMessage(
                    room: room, user: named, content: content, clientMessageID: key, data: data,
                    marksRead: true),
            ])
            erratic.lastMessage = request
            return request
        }
    }

    private mutating func drawSequence(_ room: RoomSummary, _ options: ErraticOptions) -> UInt64 {
        let last = prng.pick([erratic.sequence, room.details?.lastSequence ?? 0]) + 1
        let near = max(1, last - min(last, prng.below(6)))
        guard !options.speaksJSON else { return near }
        return prng.pick([
            near, near, near, History.sequence(of: near, in: History.currentEpoch),
            prng.pick([0, 1 << 39, 1 << 40 | near]),
        ])
    }

    private mutating func drawStart(_ room: RoomSummary) -> DeliveryStart {
        let near = erratic.sequence - min(erratic.sequence, prng.below(12))
        let revision = prng.below((room.details?.revision ?? 0) + 3)
        // A request has one epoch for both numbers.
        let epoch = prng.pick([0, 0, History.currentEpoch, History.currentEpoch, 1])
        return DeliveryStart(
            since: prng.chance(3, in: 4) ? History.sequence(of: near, in: epoch) : nil,
            limit: prng.pick([nil, nil, 0, 3]),
            revision: prng.chance(3, in: 4) ? History.sequence(of: revision, in: epoch) : nil)
    }

    /// The text begins with a bracket, which tells `FanOutChecker` that it is not the original.
    private mutating func drawEdit(_ options: ErraticOptions) -> MessageEdit {
        let name = newName()
        var edit = MessageEdit(
            content: prng.pick([nil, "[\(name)]", "[\(name)] \u{1F600}\n"]),
            data: prng.pick([.keep, .set(nil), .set(drawData(name, options))]))
        if options.speaksJSON {
            if edit == MessageEdit() { edit.data = .set(nil) }
        } else if prng.chance(1, in: 12) {
            edit.content = prng.pick(["", " ", "[\u{7F}", String(bytesOf: "[", count: 5_001)])
        }
        return edit
    }

    private mutating func drawSignal(
        in room: UniqueID, from acting: String?, as named: String, _ options: ErraticOptions
    ) -> Signal {
        var name = newName()
        let data = prng.chance(1, in: 2) ? drawData(name, options) : nil
        if prng.chance(1, in: 8) {
            let length = options.speaksJSON ? 64 : prng.int(in: 64..<66)
            name += String(bytesOf: "s", count: length - name.utf8.count)
        }
        let receiver = prng.pick([named, user] + settings.otherUsers)
        return Signal(
            to: prng.chance(2, in: 3) ? .room(room) : .user(receiver),
            from: options.speaksJSON ? named : acting, name: name, data: data)
    }

    /// A JSON value that contains the name, one at the size limit, or an invalid one.
    private mutating func drawData(_ name: String, _ options: ErraticOptions) -> [UInt8] {
        guard prng.chance(1, in: 8) else { return Array("[\"\(name)\",1]".utf8) }
        if !options.speaksJSON, prng.chance(1, in: 2) {
            return prng.pick(RequestRules.malformedJSON)
        }
        let size = options.speaksJSON ? 4_096 : prng.int(in: 4_096..<4_098)
        return Array("\"\(name)\(String(bytesOf: "d", count: size - 2 - name.utf8.count))\"".utf8)
    }
}
