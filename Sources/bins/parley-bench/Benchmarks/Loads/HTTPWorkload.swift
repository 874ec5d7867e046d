import Glibc
import Protocols

/// The sequence of requests that one connection of `parley-bench http` sends.
struct HTTPWorkload {
    enum Kind: String, CaseIterable {
        /// Acquires and releases a lock: two requests.
        case lock
        /// Writes a cache value.
        case write
        /// Reads a cache value, which must exist.
        case read
        /// Sends, receives and acknowledges a message: three requests.
        case queue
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

    /// The next request. `body` is the body of the previous response. If that lacks the lock or the
    /// message that was asked for, the result is nil, and the sequence begins again.
    mutating func next(_ body: UnsafeRawBufferPointer) -> [UInt8]? {
        step += 1
        switch kind {
        case .lock:
            // The process ID avoids locks that an earlier run left held.
            let lock = "/lock/l\(getpid())-\(number)"
            if step == 1 { return request("POST", lock + "?ttl=60") }
            step = 0
            return text(after: #""token":""#, in: body).map {
                request("DELETE", lock + "?token=\($0)")
            }
        case .write:
            return request(
                "POST", "/cache/k\(prng.below(UInt64(keys)))", #"{"data":"0123456789abcdef"}"#)
        case .read: return request("GET", "/cache/k\(prng.below(UInt64(keys)))")
        case .queue:
            // Every connection sends before it receives, so no queue is ever found empty.
            let queue = "/queue/q\(number % 16)"
            if step == 1 { return request("POST", queue, #"{"data":"0123456789abcdef"}"#) }
            if step == 2 { return request("GET", queue) }
            step = 0
            return text(after: #""receipt":""#, in: body).map {
                request("POST", queue + "/ack", #"{"receipt":"\#($0)"}"#)
            }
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
