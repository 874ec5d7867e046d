/// The commands of version 1.
///
/// ```
/// format (1) · session · sequence · acknowledgedBelow · kind of operation · its fields
/// ```
enum FirstVersionCommand {
    /// Decodes a command into the current format. Throws on anything that version 1 did not write.
    static func read(_ payload: [UInt8]) throws(DecodeError) -> Command {
        var reader = ByteReader(payload)
        try reader.skip(1)
        let numbering: RequestNumbering = try reader.read()
        let operation = try operation(&reader)
        try reader.finish()
        return Command(
            session: numbering.session, sequence: numbering.sequence,
            acknowledgedBelow: numbering.acknowledgedBelow, operation: operation)
    }

    private static func operation(_ reader: inout ByteReader) throws(DecodeError) -> Operation {
        switch try reader.byte() {
        case 0: return try reader.read(Operation.openNodeSession)
        case 1: return .openClientSession
        case 2: return .keepAlive
        case 3: return .expireSessions(at: try reader.read())
        case 4: return .chat(.createRoom(try reader.read()))
        case 5: return .chat(try reader.read(ChatCommand.join))
        case 6: return .chat(try reader.read(ChatCommand.leave))
        case 7: return .chat(try reader.read(ChatCommand.disconnect))
        case 8: return .chat(.send(try submission(&reader, isNamed: false)))
        case 9: return .chat(.send(try submission(&reader, isNamed: true)))
        case 10: return try register(reader.read(), reader.read(RegisterOperation.set))
        case 11: return try register(reader.read(), reader.read(RegisterOperation.compareAndSet))
        case 12: return .chat(.deleteRoom(try reader.read()))
        case 13:
            return .chat(
                .decideDeletion(
                    room: try reader.read(), transaction: try reader.read(), try verdict(&reader)))
        case 14: return .chat(.federation(try federation(&reader)))
        default: throw .malformed
        }
    }

    private static func register(_ key: String, _ operation: RegisterOperation) -> Operation {
        .service(ServiceMessage(Registers.self, key, command: operation))
    }

    private static func submission(
        _ reader: inout ByteReader, isNamed: Bool
    ) throws(DecodeError) -> MessageSubmission {
        let room: UniqueID = try reader.read()
        let user: String = try reader.read()
        let connection: ConnectionID = try reader.read()
        let at: WallTime = try reader.read()
        return MessageSubmission(
            room: room, user: user, connection: connection, id: try reader.read(),
            draft: MessageDraft(
                content: try reader.read(), clientMessageID: isNamed ? try reader.string() : nil),
            at: at)
    }

    private static func verdict(_ reader: inout ByteReader) throws(DecodeError) -> DeletionVerdict {
        try reader.flag()
            ? .commit(without: try reader.read())
            : .abort(by: try reader.read(), reason: try reader.read())
    }

    /// Actions of other clusters' users in rooms hosted here. Commands for mirrors are skipped,
    /// since mirrors are dropped when version 1 ends.
    private static func federation(
        _ reader: inout ByteReader
    ) throws(DecodeError) -> FederationOperation {
        switch try reader.byte() {
        case 1: return try reader.read(FederationOperation.join)
        case 2: return try reader.read(FederationOperation.leave)
        case 3:
            return .send(
                from: try reader.read(),
                MessageSubmission(
                    room: try reader.read(), user: try reader.read(), connection: .guest,
                    id: try reader.read(),
                    draft: MessageDraft(
                        content: try reader.read(), clientMessageID: try reader.read()),
                    at: try reader.read()))
        case 10:
            // The number refers to the old outbox, which held more items, so clear the whole
            // outbox.
            let cluster: ClusterName = try reader.read()
            _ = try reader.number()
            return .delivered(cluster, through: .max)
        case 12: return try reader.read(FederationOperation.setAway)
        case 4...9, 11, 13:
            try reader.skip(reader.remaining)
            return .rejoin(room: .minimum)
        default: throw .malformed
        }
    }
}
