import Protocols
import CRedis

/// Encodes Redis commands and decodes the replies of one connection, using hiredis.
final class RedisCodec {
    private let reader: UnsafeMutablePointer<redisReader>

    init() {
        guard let reader = redisReaderCreate() else { preconditionFailure("out of memory") }
        self.reader = reader
    }

    deinit { redisReaderFree(reader) }

    static func encode(_ command: [[UInt8]], into out: inout [UInt8]) {
        // One buffer for all arguments, so that all pointers are valid at the same time.
        let all = command.flatMap { $0 }
        let lengths = command.map(\.count)
        all.withUnsafeBytes { bytes in
            var start = 0
            var arguments: [UnsafePointer<CChar>?] = lengths.map { length in
                defer { start += length }
                return bytes.baseAddress.map { ($0 + start).assumingMemoryBound(to: CChar.self) }
            }
            var text: UnsafeMutablePointer<CChar>?
            let count = redisFormatCommandArgv(&text, Int32(command.count), &arguments, lengths)
            guard count > 0, let text else { preconditionFailure("out of memory") }
            out.append(contentsOf: UnsafeRawBufferPointer(start: text, count: Int(count)))
            redisFreeCommand(text)
        }
    }

    /// Consumes received bytes. Returns the complete replies, or nil on a protocol error.
    func decode(_ bytes: UnsafeRawBufferPointer) -> [RedisValue]? {
        let start = bytes.baseAddress?.assumingMemoryBound(to: CChar.self)
        guard redisReaderFeed(reader, start, bytes.count) == REDIS_OK else { return nil }
        var values: [RedisValue] = []
        while true {
            var reply: UnsafeMutableRawPointer?
            guard redisReaderGetReply(reader, &reply) == REDIS_OK else { return nil }
            guard let reply else { return values }
            values.append(Self.value(reply.assumingMemoryBound(to: redisReply.self)))
            freeReplyObject(reply)
        }
    }

    private static func value(_ reply: UnsafeMutablePointer<redisReply>) -> RedisValue {
        let text = UnsafeRawBufferPointer(start: reply.pointee.str, count: reply.pointee.len)
        switch reply.pointee.type {
        case REDIS_REPLY_STRING, REDIS_REPLY_STATUS: return .text(Array(text))
        case REDIS_REPLY_INTEGER: return .number(Int(reply.pointee.integer))
        case REDIS_REPLY_ERROR: return .error(String(decoding: text, as: UTF8.self))
        case REDIS_REPLY_ARRAY:
            return .list(
                (0..<reply.pointee.elements).map { index in
                    reply.pointee.element[index].map(value) ?? .missing
                })
        default: return .missing
        }
    }
}
