/// Several commands that are applied atomically.
///
/// They are applied in order. If one is refused or fails, such as a write that expects another version,
/// the services are restored to their state before the batch. A command in a batch cannot wait.
public struct Batch: Wire {
    /// The commands, in order. They may be for different services.
    public var commands: [ServiceMessage]
    /// The client's idempotency key: a retry with the same key gets the first answer and changes nothing.
    public var key: String?

    /// The service number of batches and their answers.
    public static let service: UInt8 = 0
    /// The maximum number of commands in a batch that grant something, such as queue messages.
    /// Their answers may be large.
    package static let maxGrants = 8
    public static let maximumCount = CommandLimits.batchCount

    public init(_ commands: [ServiceMessage], key: String? = nil) {
        self.commands = commands
        self.key = key
    }

    public func write(to writer: inout ByteWriter) {
        let size = commands.reduce(4) { $0 + 8 + $1.key.utf8.count + $1.body.count }
        writer.bytes.reserveCapacity(writer.bytes.count + size + (key?.utf8.count ?? 0))
        writer.write(fields: commands, key)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        commands = try reader.read()
        key = try reader.read()
    }

    /// True if the number of commands and the key are within their bounds.
    package var isValid: Bool {
        (1...Batch.maximumCount).contains(commands.count)
            && key.map(TextRules.hasValidNameLength) ?? true
    }
}

/// The result of a batch.
public enum BatchAnswer: Wire {
    /// All commands succeeded. The answers are in the order of the commands.
    case done([ServiceMessage])
    /// Rolled back because the command at this index was refused.
    case refused(at: Int, Refusal)
    /// Rolled back because the command at this index failed with this answer.
    case stopped(at: Int, ServiceMessage)
    /// Not executed because the key was already used for different commands.
    case keyReused
    /// Not executed because too many idempotency keys are stored.
    case tooManyKeys

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .done(let answers): writer.write(kind: 0, answers)
        case .refused(let index, let refusal): writer.write(kind: 1, index, refusal)
        case .stopped(let index, let answer): writer.write(kind: 2, index, answer)
        case .keyReused: writer.write(byte: 3)
        case .tooManyKeys: writer.write(byte: 4)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .done(try reader.read())
        case 1: self = .refused(at: try reader.read(), try reader.read())
        case 2: self = .stopped(at: try reader.read(), try reader.read())
        case 3: self = .keyReused
        case 4: self = .tooManyKeys
        default: throw .malformed
        }
    }
}

extension ServiceMessage {
    public init(_ batch: Batch) { self.init(service: Batch.service, key: "", body: batch) }

    /// The batch; nil if this is another message.
    public var batch: Batch? {
        service == Batch.service && !isAnswer && !isQuery ? try? Batch(decoding: body) : nil
    }

    /// Transforms the message, or each command of a batch.
    package func mapCommands(_ transform: (ServiceMessage) -> ServiceMessage) -> ServiceMessage {
        var result: ServiceMessage
        if var batch {
            let commands = batch.commands.map(transform)
            guard commands != batch.commands else { return self }
            batch.commands = commands
            result = ServiceMessage(batch)
        } else {
            result = transform(self)
        }
        if result.call != call { result.call = call }
        return result
    }

    /// True for a batch with an idempotency key. It skips the commands instead of decoding them.
    package var hasIdempotencyKey: Bool {
        guard service == Batch.service, !isAnswer, !isQuery else { return false }
        var reader = ByteReader(body)
        do throws(DecodeError) {
            for _ in 0..<(try reader.count(limit: reader.remaining)) {
                // The service and the kind, then the key and the body.
                try reader.skip(2)
                for _ in 0..<2 { try reader.skip(try reader.count(limit: reader.remaining)) }
            }
            return try reader.flag()
        } catch {
            return false
        }
    }

    /// The answer to a batch; nil if this is another message.
    public var batchAnswer: BatchAnswer? {
        service == Batch.service && isAnswer ? try? BatchAnswer(decoding: body) : nil
    }
}
