import LiveCodecs
import Protocols
import Testing

@testable import LiveRoutes

@Suite("Chat: the JSON of requests without a membership")
struct RoomJSONTests {
    private let room = UniqueID(high: 1, low: 2)
    private let reader = JSONReader()
    private let data = Array(#"{"a":[1,null]}"#.utf8)
    private let current = History.sequence(of: 7, in: History.currentEpoch)

    @Test("requests survive JSON")
    func requests() {
        let start = DeliveryStart(since: 1 << 40 + 3, limit: 0, revision: 1 << 40 + 2)
        let requests: [ChatRequest] = [
            ChatRequest(
                sending: MessageDraft(content: "c", data: data, clientMessageID: "k"), to: room,
                as: "u"),
            .createRoom(name: "n", creator: "u", description: "", users: []),
            .createRoom(
                name: "n", creator: "u", description: "", users: ["v"],
                roles: UserRole.allCases.map { InitialRole(user: "\($0)", role: $0) }),
            .findRooms(RoomQuery(user: "u")),
            .joinRoom(room: room, user: "u", start, wantsUpdates: true),
            .watchRoom(room: room, user: nil, DeliveryStart(revision: current)),
            .unwatchRoom(room: room),
            .getHistory(room: room, user: "u", HistoryRange(before: current)),
            .editMessage(room: room, user: nil, sequence: 7, MessageEdit(data: .set(nil))),
            .editMessage(room: room, user: "u", sequence: current, MessageEdit(content: "c")),
            .deleteMessage(room: room, user: "u", sequence: 7),
            .markRead(room: room, user: "u", sequence: current),
            .signal(Signal(to: .room(room), from: "u", name: "n", data: data)),
            .signal(Signal(to: .user("v"), from: nil, name: "n")), .listen(user: "u"),
            .unlisten(user: "u"), .listen(user: "u", withPositions: true),
            .listen(user: "u", withPositions: true, withInbox: true),
            .listen(user: "u", withInbox: true),
            ChatRequest(
                sending: MessageDraft(content: "c", data: data, marksRead: true), to: room, as: "u"),
        ]
        for request in requests {
            var text: [UInt8] = []
            ChatJSON.encode(request, into: &text)
            #expect(ChatJSON.request(parsing: text, with: reader) == .success(.chat(request)))
            #expect((try? ChatRequest(decoding: request.encoded())) == request)
        }
    }

    @Test("replies survive JSON")
    func replies() throws {
        let at = WallTime(milliseconds: 5_000)
        var edited = ChatMessage(id: room, sequence: 1 << 40 + 3, user: "u", content: "c", at: at)
        var deleted = edited
        (edited.data, edited.revision, edited.editedAt) = (data, 2, at)
        (deleted.revision, deleted.isDeleted, deleted.changedBy) = (3, true, "m")
        let page = HistoryPage(
            messages: [edited, deleted], hasMore: true, firstSequence: 1 << 40 + 1,
            lastSequence: 1 << 40 + 9, revision: 3)
        let failures: [FailedRequest] = [
            .watch(room: room), .history(room: room), .edit(room: room, sequence: current),
            .delete(room: room, sequence: 7), .markRead(room: room), .signal(.user("v")),
            .signal(.room(room)), .listen(user: "u"),
        ]
        var replies: [ChatReply] = [
            .newMessage(room: room, edited), .messageChanged(room: room, edited),
            .messageChanged(room: room, deleted), .history(room: room, page),
            .unwatched(room: room), .watchEnded(room: room), .listening(user: "u"),
            .stoppedListening(user: "u"), .inboxChanged(InboxNotice(user: "u", needsReload: true)),
            .roomNotice(
                room: room, .changed(description: "d", data: data, isClosed: true, by: "m")),
            .roomNotice(room: room, .users(user: "u", role: .reader, by: "m")),
            .roomNotice(room: room, .users(user: nil, role: nil, by: nil)),
            .markedRead(room: room, ReadPosition(user: "u", readSequence: 1, lastSequence: 4)),
            .readPosition(room: room, ReadPosition(user: "u", readSequence: 1, lastSequence: 4)),
            .signal(Signal(to: .user("v"), from: "u", name: "n", data: data)),
            .memberLeft(room: room, user: "u", memberCount: 0, reason: .removed, at: at),
            .memberLeft(room: room, user: "u", memberCount: 0, reason: .banned, at: at),
            .watcherBanned(room: room), .restrictionChanged(room: room, user: "u", .muted),
            .restrictionChanged(room: room, user: "u", nil),
        ]
        replies += failures.map { .requestFailed($0, .messageNotFound) }
        replies += [at, nil].map {
            .changeDone(
                room: room,
                ChangeReceipt(
                    id: room, sequence: 1, revision: 2, editedAt: $0, hasRemoteCopies: true))
        }
        for reply in replies {
            var text: [UInt8] = []
            ChatJSON.encode(.chat(reply), in: ChatJSON.Cluster(node: NodeID(1)), into: &text)
            #expect(try ChatJSON.message(parsing: text, with: reader) == .chat(reply))
        }
    }

    @Test("an inbox entry keeps its badge and its last readable message", arguments: [nil, 1, 3])
    func inboxEntry(readable: Int?) throws {
        let at = WallTime(milliseconds: 0)
        func message(_ number: Int) -> ChatMessage {
            ChatMessage(id: room, sequence: UInt64(number), user: "u", content: "c", at: at)
        }
        var details = RoomDetails(lastSequence: 3, readSequence: 0)
        (details.unreadableCount, details.isSubscribed, details.restriction) = (2, true, .muted)
        let creation = RoomCreation(
            id: room, name: "tea", creator: "u", description: "", admin: NodeID(1), at: at)
        let info = RoomInfo(creation: creation, memberCount: 0, details: details)
        var (notice, text) = (InboxNotice(user: "u"), [UInt8]())
        notice.rooms = [InboxEntry(room: info, lastMessage: message(3))]
        notice.rooms[0].lastReadableMessage = readable.map(message)
        let sent = ServerMessage.chat(.inboxChanged(notice))
        ChatJSON.encode(sent, in: ChatJSON.Cluster(node: NodeID(1)), into: &text)
        #expect(try ChatJSON.message(parsing: text, with: reader) == sent)
        #expect(String(decoding: text, as: UTF8.self).contains("last_readable") == (readable != 3))
    }

    @Test("a client that has asked for nothing new gets no new field")
    func legacyFields() {
        var summary = RoomSummary(
            id: room, name: "tea", description: "", memberCount: 0, admin: .node(NodeID(1)))
        func texts() -> [[UInt8]] {
            let join = JoinReply(room: summary, members: [], historyFrom: 1, historyComplete: true)
            let replies: [ChatReply] = [
                .roomsList([summary]), .globalRoomsList([summary]), .joined(join),
                .roomCreated(summary, createdAt: WallTime(milliseconds: 0), members: []),
            ]
            return replies.map { reply in
                var text: [UInt8] = []
                ChatJSON.encode(.chat(reply), in: ChatJSON.Cluster(node: NodeID(1)), into: &text)
                return text
            }
        }
        let legacy = texts()
        summary.details = RoomDetails(lastSequence: 3, revision: 1)
        #expect(texts() == legacy)
        summary.details?.isPrivate = true
        #expect(zip(texts(), legacy).allSatisfy { $0 != $1 })
    }

    @Test("every declared field of a message is read, and a refusal says what it must be")
    func declaredFields() {
        for type in serviceEdges.flatMap({ $0.messageTypes }) {
            for name in type.fields.map(\.name) where name != "data" {
                let text = #"{"type":"\#(type.name.text)","data":{"\#(name)":1.5}}"#
                let refusal = #expect(throws: ChatJSON.Refusal.self, "\(text)") {
                    try ChatJSON.request(parsing: Array(text.utf8), with: reader).get()
                }
                let reply = String(decoding: refusal?.answer ?? [], as: UTF8.self)
                #expect(reply.contains("\(name) is 1.5, but must be"), "\(text)")
            }
        }
    }

    @Test("a request inherits nothing from the one that was parsed before it")
    func reuse() {
        let texts = [
            #"{"type":"join_room","data":{"room_id":"\#(room)","username":"u","since":3}}"#,
            #"{"type":"join_room","data":{"roomId":"\#(room)","username":"u"},"color":1}"#,
            #"{"type":"join_room","data":{"room_id":"x","username":"u"}}"#,
            #"{"type":"join_room"}"#, #"{"type":"list_rooms"}"#, #"{"type":"join"}"#, "{}", "{",
        ].map { Array($0.utf8) }
        for first in texts {
            for second in texts {
                let (used, fresh) = (MessageRequest(reader), MessageRequest(reader))
                _ = try? used.parse(first)
                let request = try? used.parse(second)
                let expected = try? fresh.parse(second)
                #expect(request == expected)
                if request != nil { #expect(used.ignored == fresh.ignored) }
            }
        }
    }

    @Test("null removes the data of an edit, however the other fields are spelled")
    func nullData() {
        let text =
            #"{"type":"edit_message","data":{"roomId":"\#(room)","sequenceNumber":7,"data":null}}"#
        let edit = MessageEdit(data: .set(nil))
        #expect(
            ChatJSON.request(parsing: Array(text.utf8), with: reader)
                == .success(.chat(.editMessage(room: room, user: nil, sequence: current, edit))))
    }

    @Test("a misspelled acting user is not ignored, which would make the caller a moderator")
    func misspelledUser() {
        func parse(_ fields: String) -> ClientRequest? {
            let text = #"{"type":"get_history","data":{"room_id":"\#(room)",\#(fields)}}"#
            return try? ChatJSON.request(parsing: Array(text.utf8), with: reader).get()
        }
        #expect(parse(#""user":"eve""#) == nil)
        let outside = #"{"type":"get_history","username":"eve","data":{"room_id":"\#(room)"}}"#
        #expect((try? ChatJSON.request(parsing: Array(outside.utf8), with: reader).get()) == nil)
        #expect(
            parse(#""username":"eve","user_id":7"#)
                == .chat(.getHistory(room: room, user: "eve", HistoryRange())))
    }

    @Test("another cluster cannot report a reason that older members do not know")
    func leaveReason() { #expect(LeaveReason(text: "Removed") == .disconnected) }
}
