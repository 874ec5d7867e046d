import Protocols
import Glibc

/// The sequence of requests that one connection of `parley-bench http` sends.
struct HTTPWorkload {
    enum Kind: String, CaseIterable {
        /// Acquires and releases a lock: two requests.
        case lock
        /// Writes a cache value.
        case write
        /// Reads a cache value.
        case read
        /// Sends, receives and acknowledges a message: three requests.
        case queue
        /// Writes a key to etcd through its HTTP gateway.
        case etcd
        /// The Redis equivalents of `read` and `queue` (on a stream), through webdis.
        case redisRead = "redis-read"
        case redisQueue = "redis-queue"
    }

    private let kind: Kind
    private let number: Int
    private let keys: Int
    private var prng: Prng
    private var step = 0

    init(_ kind: Kind, _ number: Int, keys: Int) {
        self.kind = kind
        self.number = number
        self.keys = keys
        prng = Prng(seed: UInt64(number) + 1)
    }

    /// The next request. `body` is the body of the previous response.
    mutating func next(_ body: UnsafeRawBufferPointer) -> [UInt8] {
        step += 1
        let key = "k\(prng.below(UInt64(keys)))"
        switch kind {
        case .lock:
            // The process ID avoids locks that an earlier run left held.
            let lock = "/lock/l\(getpid())-\(number)"
            guard step % 2 == 0, let token = text(after: #""token":""#, in: body) else {
                step = 1
                return request("POST", lock + "?ttl=60")
            }
            return request("DELETE", lock + "?token=\(token)")
        case .write: return request("POST", "/cache/\(key)", #"{"data":"0123456789abcdef"}"#)
        case .read: return request("GET", "/cache/\(key)")
        case .queue:
            let queue = "/queue/q\(number % 16)"
            if step % 3 == 1 { return request("POST", queue, #"{"data":"0123456789abcdef"}"#) }
            if step % 3 == 2 { return request("GET", queue) }
            guard let receipt = text(after: #""receipt":""#, in: body) else {
                step = 1
                return request("POST", queue, #"{"data":"0123456789abcdef"}"#)
            }
            return request("POST", queue + "/ack", #"{"receipt":"\#(receipt)"}"#)
        case .etcd:
            return request(
                "POST", "/v3/kv/put", #"{"key":"azE=","value":"MDEyMzQ1Njc4OWFiY2RlZg=="}"#)
        case .redisRead: return request("GET", "/GET/\(key)")
        case .redisQueue:
            let queue = "q\(number % 16)"
            if step % 3 == 1 { return request("GET", "/XADD/\(queue)/*/data/0123456789abcdef") }
            if step % 3 == 2 {
                return request("GET", "/XREADGROUP/GROUP/g/c\(number)/COUNT/1/STREAMS/\(queue)/%3E")
            }
            guard let id = text(after: #"[[""#, in: body) else {
                step = 1
                return request("GET", "/XADD/\(queue)/*/data/0123456789abcdef")
            }
            return request("GET", "/XACK/\(queue)/g/\(id)")
        }
    }

    private func request(_ method: String, _ path: String, _ body: String = "") -> [UInt8] {
        let length = method == "GET" ? "" : "Content-Length: \(body.utf8.count)\r\n"
        return Array("\(method) \(path) HTTP/1.1\r\nHost: x\r\n\(length)\r\n\(body)".utf8)
    }

    /// The string between `marker` and the next quotation mark.
    private func text(after marker: StaticString, in body: UnsafeRawBufferPointer) -> String? {
        guard let start = body.position(after: marker) else { return nil }
        return String(decoding: body[start...].prefix { $0 != UInt8(ascii: "\"") }, as: UTF8.self)
    }
}
