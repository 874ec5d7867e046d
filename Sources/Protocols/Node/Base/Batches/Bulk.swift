/// Independent operations that share one request and, unless they are expensive, one log entry.
///
/// Each operation is the message that a separate request would be: a query, a command, or a `Batch`,
/// which is also how a command carries an ordinary idempotency key. They are executed in order, and each
/// succeeds or fails alone. A bulk has either only queries or only commands, and none can wait.
///
/// ```
/// client's request   send · ack · send
/// log entry          stateFull · ack · stateFull
/// answer             stateFull · acknowledged · stateFull
/// ```
///
/// The refusals go through the log, so the node keeps nothing about a pending bulk but its request.
/// Each operation has its own idempotency key, so that a library can retry or cancel one call
/// without the others. Each also counts toward rate limits, or bulks would defeat them.
public struct Bulk: Wire {
    /// An operation or its answer, or the error that replaces both.
    public enum Item: Wire {
        case message(ServiceMessage)
        case refused(RequestError)

        public var message: ServiceMessage? {
            if case .message(let message) = self { message } else { nil }
        }

        public var error: RequestError? {
            if case .refused(let error) = self { error } else { nil }
        }

        public func write(to writer: inout ByteWriter) {
            switch self {
            case .message(let message): writer.write(kind: 0, message)
            case .refused(let error): writer.write(kind: 1, error)
            }
        }

        public init(from reader: inout ByteReader) throws(DecodeError) {
            switch try reader.byte() {
            case 0: self = .message(try reader.read())
            case 1: self = .refused(try reader.read())
            default: throw .malformed
            }
        }
    }

    public var items: [Item]

    /// The service number of bulks and their answers.
    public static let service = UInt8.max
    public static let maximumCount = 256
    /// The maximum number of commands that grant something, including those in batches.
    public static let maxGrants = Batch.maxGrants
    /// Once the answers exceed this size, the remaining operations are refused as `overloaded`.
    public static let maxAnswerBytes = 4 << 20

    public init(_ items: [Item]) { self.items = items }

    public func write(to writer: inout ByteWriter) {
        writer.bytes.reserveCapacity(writer.bytes.count + estimatedSize)
        writer.write(count: items.count)
        for item in items { item.write(to: &writer) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let count = try reader.count(limit: Bulk.maximumCount)
        items = []
        items.reserveCapacity(count)
        for _ in 0..<count { items.append(try Item(from: &reader)) }
    }

    var estimatedSize: Int {
        items.reduce(4) { size, item in
            guard let message = item.message else { return size + 8 }
            return size + (message.call == nil ? 8 : 28) + message.key.utf8.count
                + message.body.count
        }
    }
}

/// The result of a bulk.
public enum BulkAnswer: Wire {
    /// One item for each operation, in order.
    case results(Bulk)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .results(let results): writer.write(kind: 0, results)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .results(try reader.read())
        default: throw .malformed
        }
    }
}

extension ServiceMessage {
    /// The message is a query if its first operation is one.
    public init(_ bulk: Bulk) {
        let isQuery = bulk.items.lazy.compactMap(\.message).first?.isQuery ?? false
        self.init(service: Bulk.service, key: "", isQuery: isQuery, body: bulk)
    }

    /// The bulk; nil if this is another message.
    public var bulk: Bulk? {
        service == Bulk.service && !isAnswer ? try? Bulk(decoding: body) : nil
    }

    /// The answer to a bulk; nil if this is another message.
    public var bulkAnswer: BulkAnswer? {
        service == Bulk.service && isAnswer ? try? BulkAnswer(decoding: body) : nil
    }

    /// The operations of a bulk, or else the message itself.
    public var operations: [ServiceMessage] { bulk?.items.compactMap(\.message) ?? [self] }

    /// The number of items in a bulk, without decoding them; 0 for other messages.
    var bulkCount: Int {
        guard service == Bulk.service else { return 0 }
        var reader = ByteReader(body)
        return (try? reader.count(limit: Bulk.maximumCount)) ?? 0
    }
}
