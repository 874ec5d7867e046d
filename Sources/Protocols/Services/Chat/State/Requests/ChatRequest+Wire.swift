/// The form of a request in recordings. The log has commands instead.
extension ChatRequest: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .findRooms(let query): writer.write(kind: 1, query)
        case .createRoom(let new):
            writer.write(kind: 2, new.name, new.creator, new.description, new.users, new.roles)
        case .joinRoom(let room, let user, let start, let wantsUpdates):
            writer.write(kind: 3, room, user, start, wantsUpdates)
        case .leaveRoom(let room, let user): writer.write(kind: 4, room, user)
        case .deleteRoom(let room, let user): writer.write(kind: 5, room, user)
        case .send(let message): writer.write(kind: 6, message.room, message.user, message.draft)
        case .watchRoom(let room, let user, let start): writer.write(kind: 7, room, user, start)
        case .unwatchRoom(let room): writer.write(kind: 8, room)
        case .getHistory(let room, let user, let range): writer.write(kind: 9, room, user, range)
        case .editMessage(let room, let user, let sequence, let edit):
            writer.write(kind: 10, room, user, sequence, edit)
        case .deleteMessage(let room, let user, let sequence):
            writer.write(kind: 11, room, user, sequence)
        case .markRead(let room, let user, let sequence):
            writer.write(kind: 12, room, user, sequence)
        case .signal(let signal, let overHTTP): writer.write(kind: 13, signal, overHTTP)
        case .listen(let user, let withPositions, let withInbox):
            writer.write(kind: 14, user, withPositions, withInbox)
        case .unlisten(let user): writer.write(kind: 15, user)
        case .call(let call, let context): writer.write(kind: 16, call, context)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = try reader.read(Self.findRooms)
        case 2: self = .createRoom(try reader.read(NewRoom.init))
        case 3: self = try reader.read(Self.joinRoom(room:user:_:wantsUpdates:))
        case 4: self = try reader.read(Self.leaveRoom)
        case 5: self = try reader.read(Self.deleteRoom)
        case 6: self = .send(try reader.read(MemberMessage.init))
        case 7: self = try reader.read(Self.watchRoom)
        case 8: self = try reader.read(Self.unwatchRoom)
        case 9: self = try reader.read(Self.getHistory)
        case 10: self = try reader.read(Self.editMessage)
        case 11: self = try reader.read(Self.deleteMessage)
        case 12: self = try reader.read(Self.markRead)
        case 13: self = try reader.read(Self.signal)
        case 14: self = try reader.read(Self.listen)
        case 15: self = try reader.read(Self.unlisten)
        case 16: self = try reader.read(Self.call)
        default: throw .malformed
        }
    }
}
