/// The type-erased interface of a service, with commands, queries and answers as bytes.
///
/// Every `Service` gets default implementations. They are protocol requirements so that each is
/// specialized for its service, and a call through `any Service` costs one indirect jump.
public protocol ServiceBytes: Equatable, Sendable {
    /// Decodes and applies a command.
    mutating func apply(
        encoded command: EncodedCommand, _ entry: inout AppliedEntry
    ) throws(Refusal) -> ServiceReply
    /// See `Service.cannotFail`.
    func cannotFail(encoded command: ServiceMessage, isFirst: Bool) -> Bool
    /// Nil if the query cannot be decoded. Adds the `Work` that the answer's size does not reflect.
    func answer(encoded query: ServiceMessage, at time: ClusterTime, work: inout Int) -> [UInt8]?
    /// The traits of a command or a query.
    static func traits(ofEncoded request: ServiceMessage) -> CommandTraits
    var summary: ServiceSummary { get }
}

/// The properties of a `Service` that the base reads after each change.
public struct ServiceSummary: Sendable {
    package var byteCount = 0, nominalByteCount = 0, evictableBytes = 0, snapshotExcess = 0
    package var payloadSizes = BlockSizes()
    package var nextExpiry: ClusterTime?
    package var followsRooms = false

    package static var empty: ServiceSummary { ServiceSummary() }
}

/// A service's encoded reply to a command.
public enum ServiceReply: Equatable, Sendable {
    /// A range of `EntryEffects.answers`. `isSuccess` is false if it reports that nothing was done.
    case done(Range<Int>, isSuccess: Bool)
    /// The answer comes later.
    case waiting
}

extension Service {
    public var summary: ServiceSummary {
        ServiceSummary(
            byteCount: byteCount, nominalByteCount: nominalByteCount,
            evictableBytes: evictableBytes,
            snapshotExcess: snapshotExcess, payloadSizes: payloadSizes, nextExpiry: nextExpiry,
            followsRooms: followsRooms)
    }

    public mutating func apply(
        encoded command: EncodedCommand, _ entry: inout AppliedEntry
    ) throws(Refusal) -> ServiceReply {
        let decoded: Command = try command.decoded()
        let before = entry.isMetered ? byteCount : 0
        var reply = ServiceReply.waiting
        if case .done(let answer) = try apply(decoded, to: command.key, &entry) {
            reply = entry.reply(answer, isSuccess: Self.isSuccess(answer))
        }
        if entry.isMetered {
            let traits = Self.traits(of: decoded)
            entry.meter(
                byteCount - before, of: Self.number, keys: [TextKey(command.key)],
                isTransient: !traits.growsState && !traits.growsIfRoom)
        }
        entry.work += Work.operation + Work.copying(command.body.remaining)
        if case .done(let answer, _) = reply { entry.work += Work.copying(answer.count) }
        return reply
    }

    public func cannotFail(encoded command: ServiceMessage, isFirst: Bool) -> Bool {
        guard let decoded = command.command(to: Self.self) else { return false }
        return Self.isValid(decoded, for: command.key)
            && cannotFail(decoded, of: command.key, isFirst: isFirst)
    }

    public func answer(encoded query: ServiceMessage, at time: ClusterTime, work: inout Int)
        -> [UInt8]?
    {
        guard let decoded = try? Query(decoding: query.body) else { return nil }
        return answer(decoded, of: query.key, at: time).encoded()
    }

    /// A command needs a key; a query may omit it to cover the whole service.
    public static func traits(ofEncoded request: ServiceMessage) -> CommandTraits {
        if request.isQuery {
            let query = try? Query(decoding: request.body)
            var traits = CommandTraits(
                isValid: query != nil && request.key.utf8.count <= TextRules.maximumName,
                growsState: false)
            traits.isList = query.map(isList) ?? true
            traits.requiresWriteAccess = query.map(requiresWriteAccess) ?? false
            return traits
        }
        guard request.service == number, !request.isAnswer else {
            return CommandTraits(isValid: false)
        }
        do {
            return traits(of: try Command(decoding: request.body), for: request.key)
        } catch {
            return CommandTraits(isValid: false)
        }
    }

    /// All traits of a command, including whether it is valid.
    public static func traits(of command: Command, for key: String) -> CommandTraits {
        var traits = traits(of: command)
        if traits.maxWait == .zero { traits.sharing = entrySharing(of: command) }
        traits.isValid = (try? check(command, traits, for: key)) != nil
        return traits
    }

    /// Throws the rule for which `traits(ofEncoded:)` finds a request invalid.
    public static func check(encoded request: ServiceMessage) throws(FieldError) {
        if let command = request.command(to: Self.self) {
            return try check(command, traits(of: command), for: request.key)
        }
        let field: StaticString = traits(ofEncoded: request).isList ? "after" : "key"
        try ensure(field, bytes: request.key.utf8.count, atMost: TextRules.maximumName)
    }

    @inline(__always)
    static func check(_ command: Command, _ traits: CommandTraits, for key: String)
        throws(FieldError)
    {
        try ensure(TextRules.hasValidNameLength(key), "key must have 1 to 255 bytes")
        // Data stored under an invalid name can still be read and removed. Waiting stores the name,
        // too.
        if traits.growsState || traits.maxWait > .zero {
            try ensure(!TextRules.hasASCIIControl(key), "key must have no control characters")
        }
        try validate(command, for: key)
        try checkAdmission(command, for: key)
    }

    /// Formats a message to or from this service, for logs and traces.
    public static func describe(_ message: ServiceMessage) -> String {
        func format<Value: Wire>(_: Value.Type) -> String {
            guard let value = try? Value(decoding: message.body) else { return "unreadable" }
            // Swift takes microseconds for each byte of an array.
            guard message.body.count > 4_096, !message.isAnswer,
                case let mirror = Mirror(reflecting: value), mirror.displayStyle == .enum,
                let name = mirror.children.first?.label
            else { return "\(value)" }
            return "\(name)(\(message.body.count) bytes)"
        }
        let body =
            message.isAnswer
            ? format(Answer.self) : message.isQuery ? format(Query.self) : format(Command.self)
        return "\(name) \(message.key): \(body)"
    }
}
