/// What a service is asked or answers, in the form in which the log and the recorder keep it.
public struct ServiceMessage: Equatable, Sendable {
    /// The service's number; 0 for several commands that are done together (`Batch`).
    public var service: UInt8
    /// What of the service is meant, such as the name of a lock.
    public var key: String
    /// True for a question and its answer, false for a command and its answer.
    public var isQuery: Bool
    /// True for what the service says.
    public var isAnswer: Bool
    /// The bytes of the command, the query or the answer.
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

    /// Makes a command.
    public init<S: Service>(_: S.Type, _ key: String, command: S.Command) {
        self.init(service: S.number, key: key, body: command)
    }

    /// Makes a query.
    public init<S: Service>(_: S.Type, _ key: String, query: S.Query) {
        self.init(service: S.number, key: key, isQuery: true, body: query)
    }

    /// Makes the answer to a query or a command.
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

    /// The command, if it is one to this service.
    public func command<S: Service>(to _: S.Type) -> S.Command? {
        guard service == S.number, !isAnswer, !isQuery else { return nil }
        return try? S.Command(decoding: body)
    }

    /// The answer, if it is one of this service.
    public func answer<S: Service>(of _: S.Type) -> S.Answer? {
        guard service == S.number, isAnswer else { return nil }
        return try? S.Answer(decoding: body)
    }
}

extension ServiceMessage: Wire {
    /// Writes service, kind, key and body.
    public func write(to writer: inout ByteWriter) {
        writer.write(byte: service)
        writer.write(byte: (isQuery ? 1 : 0) | (isAnswer ? 2 : 0))
        writer.write(key)
        writer.write(body)
    }

    /// Reads a message; whether its service knows the body shows later.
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
