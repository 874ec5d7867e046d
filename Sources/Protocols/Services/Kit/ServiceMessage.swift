/// A command, query or answer of a service, in the encoded form that logs and recordings store.
public struct ServiceMessage: Equatable, Sendable {
    /// The item that the message is about, such as the name of a lock.
    public var key: String
    /// The encoded command, query or answer.
    public var body: [UInt8]
    private var boxedCall: Box<Call>?
    /// The service's number, 0 for a `Batch`, or 255 for a `Bulk`.
    public var service: UInt8
    /// True for a query and its answer, false for a command and its answer.
    public var isQuery: Bool
    public var isAnswer: Bool

    /// The client's call that a command belongs to, if any. A batch has one for all its commands,
    /// and each operation of a bulk has its own.
    public var call: Call? {
        get { boxedCall?.value }
        set { boxedCall = newValue.map { Box($0) } }
    }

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
        answer.boxedCall = nil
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

    /// The kinds of a command that is followed by its call.
    fileprivate static let callKind: UInt8 = 4
    fileprivate static let attemptKind: UInt8 = 8

    public var encodedSizeHint: Int {
        2 + (boxedCall.isSome ? 5 : 2) * ByteCursor.varintLimit + key.utf8.count + body.count
    }

    public func write(to writer: inout ByteWriter) {
        let call = kind == 0 ? call : nil
        writer.bytes.append(atMost: encodedSizeHint) {
            $0.put(byte: service)
            $0.put(byte: call.map { $0.isAttempt ? Self.attemptKind : Self.callKind } ?? kind)
            $0.put(prefixed: key)
            $0.put(prefixed: body)
            guard let call else { return }
            $0.put(varint: call.slot)
            $0.put(varint: call.number)
            $0.put(varint: call.position)
        }
    }

    /// Does not validate the body; its service decodes that later.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        var command = EncodedCommand(in: reader.bytes)
        try command.read(from: &reader)
        self.init(copying: command)
    }

    package init(copying command: __shared EncodedCommand, withCall: Bool = true) {
        service = command.service
        key = command.key
        isQuery = command.kind & 1 != 0
        isAnswer = command.kind & 2 != 0
        body = command.bytes.copy(command.range)
        if withCall, let call = command.call { boxedCall = Box(call) }
    }
}

/// A `ServiceMessage` whose body stays in its log entry. Storing one would keep that entry alive.
public struct EncodedCommand: Sendable {
    public private(set) var service: UInt8 = 0
    @usableFromInline var kind: UInt8 = 0
    public private(set) var key = ""
    @usableFromInline let bytes: [UInt8]
    @usableFromInline var range = 0..<0
    package private(set) var call: Call?

    public init(_ message: ServiceMessage) {
        bytes = message.body
        range = message.body.indices
        service = message.service
        kind = message.kind
        key = message.key
        call = message.call
    }

    package init(in payload: [UInt8]) { bytes = payload }

    /// Becomes the next command of the same payload.
    package mutating func read(from reader: inout ByteReader) throws(DecodeError) {
        service = try reader.byte()
        kind = try reader.byte()
        let isAttempt = kind == ServiceMessage.attemptKind
        guard kind <= ServiceMessage.callKind || isAttempt else { throw .malformed }
        key = try reader.string()
        range = try reader.range()
        call = nil
        guard kind >= ServiceMessage.callKind else { return }
        kind = 0
        call = Call(
            slot: try reader.number(), number: try reader.number(), position: try reader.number(),
            isAttempt: isAttempt)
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
