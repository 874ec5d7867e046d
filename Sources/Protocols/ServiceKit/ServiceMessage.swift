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

    public init(
        service: UInt8, key: String, isQuery: Bool = false, isAnswer: Bool = false, body: some Wire
    ) {
        self.service = service
        self.key = key
        self.isQuery = isQuery
        self.isAnswer = isAnswer
        self.body = body.encoded()
    }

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
    public func write(to writer: inout ByteWriter) {
        writer.write(byte: service)
        writer.write(byte: (isQuery ? 1 : 0) | (isAnswer ? 2 : 0))
        writer.write(key)
        writer.write(body)
    }

    /// Does not validate the body; its service decodes that later.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        service = try reader.byte()
        let kind = try reader.byte()
        guard kind < 4 else { throw .malformed }
        isQuery = kind & 1 != 0
        isAnswer = kind & 2 != 0
        key = try reader.string()
        body = try reader.byteString()
    }
}
