/// A command, query or answer of a service, in the encoded form that logs and recordings store.
public struct ServiceMessage: Equatable, Sendable {
    /// The service's number, 0 for a `Batch`, or 255 for a `Bulk`.
    public var service: UInt8
    /// The item that the message is about, such as the name of a lock.
    public var key: String
    /// True for a query and its answer, false for a command and its answer.
    public var isQuery: Bool
    public var isAnswer: Bool
    /// The encoded command, query or answer.
    public var body: [UInt8]

    @inline(__always)
    public init(
        service: UInt8, key: String, isQuery: Bool = false, isAnswer: Bool = false, body: some Wire
    ) {
        self.service = service
        self.key = key
        self.isQuery = isQuery
        self.isAnswer = isAnswer
        self.body = body.encoded()
    }

    @inline(__always)
    public init<S: Service>(_: S.Type, _ key: String, command: S.Command) {
        self.init(service: S.number, key: key, body: command)
    }

    public init<S: Service>(_: S.Type, _ key: String, query: S.Query) {
        self.init(service: S.number, key: key, isQuery: true, body: query)
    }

    public init<S: Service>(_: S.Type, _ key: String, answer: S.Answer, toQuery isQuery: Bool) {
        self.init(service: S.number, key: key, isQuery: isQuery, isAnswer: true, body: answer)
    }

    /// The answer to this request.
    package func answered(_ body: [UInt8]) -> ServiceMessage {
        var answer = self
        answer.isAnswer = true
        answer.body = body
        return answer
    }

    /// The decoded command; nil unless this is a command for that service.
    public func command<S: Service>(to _: S.Type) -> S.Command? {
        guard service == S.number, !isAnswer, !isQuery else { return nil }
        return try? S.Command(decoding: body)
    }

    /// The decoded answer; nil unless this is an answer from that service.
    public func answer<S: Service>(of _: S.Type) -> S.Answer? {
        guard service == S.number, isAnswer else { return nil }
        return try? S.Answer(decoding: body)
    }
}

extension ServiceMessage: Wire {
    fileprivate var kind: UInt8 { (isQuery ? 1 : 0) | (isAnswer ? 2 : 0) }

    public var encodedSizeHint: Int { 2 + 2 * ByteCursor.varintLimit + key.utf8.count + body.count }

    public func write(to writer: inout ByteWriter) {
        writer.bytes.append(atMost: encodedSizeHint) {
            $0.put(byte: service)
            $0.put(byte: kind)
            $0.put(prefixed: key)
            $0.put(prefixed: body)
        }
    }

    /// Does not validate the body; its service decodes that later.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        var command = EncodedCommand(in: reader.bytes)
        try command.read(from: &reader)
        self.init(copying: command)
    }

    package init(copying command: __shared EncodedCommand) {
        service = command.service
        key = command.key
        isQuery = command.kind & 1 != 0
        isAnswer = command.kind & 2 != 0
        body = command.bytes.copy(command.range)
    }
}

/// A `ServiceMessage` whose body stays in its log entry. Storing one would keep that entry alive.
public struct EncodedCommand: Sendable {
    public private(set) var service: UInt8 = 0
    @usableFromInline var kind: UInt8 = 0
    public private(set) var key = ""
    @usableFromInline let bytes: [UInt8]
    @usableFromInline var range = 0..<0

    public init(_ message: ServiceMessage) {
        bytes = message.body
        range = message.body.indices
        service = message.service
        kind = message.kind
        key = message.key
    }

    package init(in payload: [UInt8]) { bytes = payload }

    /// Becomes the next command of the same payload.
    package mutating func read(from reader: inout ByteReader) throws(DecodeError) {
        service = try reader.byte()
        kind = try reader.byte()
        guard kind < 4 else { throw .malformed }
        key = try reader.string()
        range = try reader.range()
    }

    @inlinable public var body: ByteReader { ByteReader(bytes, in: range) }

    /// False for a query or an answer, which no correct node proposes.
    @inlinable public var isCommand: Bool { kind == 0 }

    @inlinable @inline(__always)
    public func decoded<Command: Wire>() throws(Refusal) -> Command {
        var reader = body
        do throws(DecodeError) {
            let command = try Command(from: &reader)
            try reader.finish()
            return command
        } catch {
            throw .malformed
        }
    }
}
