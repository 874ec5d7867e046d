/// The binary encoding of commands in the log.
///
/// The first byte is the format version, so that later releases can read existing logs. Every
/// command has exactly one encoding.
///
/// ```
/// format (2) · session · sequence · acknowledgedBelow · [6 · caller] · [9] · kind of operation · its fields
/// ```
///
/// The 9 marks the work of jobs. A shared entry is the byte 3, followed by several service commands in
/// this encoding.
extension Command {
    public static let formatVersion: UInt8 = 2
    /// The first byte of a shared entry.
    package static let sharedFormat: UInt8 = 3
    /// No operation has these kinds.
    private static let callerTag: UInt8 = 6
    private static let jobWorkTag: UInt8 = 9

    public func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 24 + (caller?.utf8.count ?? 0) + operation.encodedSize)
        write(to: &writer)
        return writer.bytes
    }

    package func write(to writer: inout ByteWriter) {
        let header = RequestNumbering(
            session: session, sequence: sequence, acknowledgedBelow: acknowledgedBelow)
        Command.write(header, caller: caller, isJobWork: isJobWork, operation, to: &writer)
    }

    package static func write(
        _ header: RequestNumbering, caller: String?, isJobWork: Bool, _ operation: Operation,
        to writer: inout ByteWriter
    ) {
        writer.bytes.append(atMost: 1 + 3 * ByteCursor.varintLimit) {
            $0.put(byte: formatVersion)
            $0.put(varint: header.session.rawValue)
            $0.put(varint: header.sequence)
            $0.put(varint: header.acknowledgedBelow)
        }
        if let caller { writer.write(kind: Command.callerTag, caller) }
        if isJobWork { writer.write(byte: jobWorkTag) }
        operation.write(to: &writer)
    }

    /// Reads the mark of `isJobWork`, if one precedes the operation.
    static func isJobWork(in reader: inout ByteReader) -> Bool {
        guard !reader.isAtEnd, reader.bytes[reader.offset] == jobWorkTag else { return false }
        try? reader.skip(1)
        return true
    }

    /// Reads the caller, if one precedes the operation. A repeated one is not decoded again.
    static func caller(from reader: inout ByteReader, previous: String? = nil) throws(DecodeError)
        -> String?
    {
        guard !reader.isAtEnd, reader.bytes[reader.offset] == callerTag else { return nil }
        try reader.skip(1)
        let length = try reader.count(limit: .max)
        guard length <= reader.remaining else { throw .truncated }
        let order = reader.bytes.withSpan(in: reader.offset..<reader.offset + length) { name in
            previous?.withSpan { $0.compare(to: name) }
        }
        guard order == 0 else { return try reader.string(length: length) }
        try reader.skip(length)
        return previous
    }

    /// Throws on anything that `encoded` does not write.
    public init(decoding bytes: [UInt8]) throws(DecodeError) {
        var reader = ByteReader(bytes)
        let header = try RequestNumbering(ofCommand: &reader)
        let caller = try Command.caller(from: &reader)
        let isJobWork = Command.isJobWork(in: &reader)
        let operation = try Operation(from: &reader)
        try reader.finish()
        self.init(
            session: header.session, sequence: header.sequence,
            acknowledgedBelow: header.acknowledgedBelow, operation: operation, caller: caller)
        self.isJobWork = isJobWork
    }

    /// The commands in the payload of a command entry, which may be shared.
    public static func all(in payload: [UInt8]) -> [Command] {
        guard payload.first == sharedFormat else {
            return (try? Command(decoding: payload)).map { [$0] } ?? []
        }
        var commands: [Command] = []
        try? forEach(sharing: payload) { header, caller, isJobWork, command in
            commands.append(
                Command(
                    session: header.session, sequence: header.sequence,
                    acknowledgedBelow: header.acknowledgedBelow,
                    operation: .service(ServiceMessage(copying: command)), caller: caller))
            commands[commands.count - 1].isJobWork = isJobWork
        }
        return commands
    }

    /// Visits the commands of a shared entry. Throws at the first that is not a service command.
    static func forEach(
        sharing payload: [UInt8],
        _ body: (RequestNumbering, _ caller: String?, _ isJobWork: Bool, EncodedCommand) -> Void
    ) throws(DecodeError) {
        var reader = ByteReader(payload, in: 1..<payload.count)
        var command = EncodedCommand(in: payload)
        var caller: String?
        while !reader.isAtEnd {
            let header = try RequestNumbering(ofCommand: &reader)
            caller = try Command.caller(from: &reader, previous: caller)
            let isJobWork = Command.isJobWork(in: &reader)
            guard try reader.byte() == Operation.serviceKind else { throw .malformed }
            try command.read(from: &reader)
            body(header, caller, isJobWork, command)
        }
    }
}

extension RequestNumbering {
    /// Reads the header of a command, which is readable even if the operation is not.
    init(ofCommand reader: inout ByteReader) throws(DecodeError) {
        guard try reader.byte() == Command.formatVersion else { throw .malformed }
        self = try reader.read()
    }
}

extension Operation: Wire {
    fileprivate static let serviceKind: UInt8 = 4

    /// The approximate size in the log, in bytes.
    var encodedSize: Int {
        switch self {
        case .openNodeSession, .openClientSession, .keepAlive, .expireSessions, .withdrawWaits,
            .giveUp, .recordClock:
            64
        case .service(let command): 64 + command.key.utf8.count + command.body.count
        case .cancel(_, _, let key): 64 + key.utf8.count
        }
    }

    /// The bytes that it counts for while it is pending. A bulk is one request, but each of its
    /// operations may add as much to the state as a separate one.
    var estimatedSize: Int {
        guard case .service(let command) = self else { return encodedSize }
        return encodedSize + command.bulkCount * NodeBase.commandOverhead
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .openNodeSession(let node, let incarnation, let boot, let at):
            writer.write(kind: 0, node, incarnation, boot, at)
        case .openClientSession: writer.write(kind: 1)
        case .keepAlive: writer.write(kind: 2)
        case .expireSessions(let at): writer.write(kind: 3, at)
        case .service(let command): writer.write(kind: Self.serviceKind, command)
        case .cancel(let sequence, let service, let key):
            writer.write(kind: 5, sequence, UInt64(service), key)
        case .withdrawWaits(let session): writer.write(kind: 7, session)
        case .giveUp(let loss): writer.write(kind: 8, loss)
        case .recordClock(let origin, let term): writer.write(kind: 10, origin, term)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = try reader.read(Self.openNodeSession)
        case 1: self = .openClientSession
        case 2: self = .keepAlive
        case 3: self = .expireSessions(at: try reader.read())
        case Self.serviceKind: self = .service(try reader.read())
        case 5:
            let sequence = try reader.number()
            guard let service = UInt8(exactly: try reader.number()) else { throw .malformed }
            self = .cancel(sequence: sequence, service: service, key: try reader.read())
        case 7: self = .withdrawWaits(of: try reader.read())
        case 8: self = .giveUp(try reader.read())
        case 10: self = try reader.read(Self.recordClock)
        default: throw .malformed
        }
    }
}
