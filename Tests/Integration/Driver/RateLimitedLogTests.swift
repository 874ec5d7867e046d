import LiveLoop
import Protocols
import Testing

@testable import LiveServer

@Suite("rate-limited logging of peer errors")
struct RateLimitedLogTests {
    @Test("each peer and error logs one line per ten seconds, with the number of suppressed lines")
    func lines() {
        var lines = LogRateLimiter()
        func admit(_ peer: UInt32, _ milliseconds: Int64, _ what: String = "a") -> Int? {
            lines.admit("\(peer): \(what)", Instant.zero + .milliseconds(milliseconds))?.suppressed
        }
        #expect(admit(1, 0) == 0)
        #expect(admit(2, 1) == 0)
        for time in Int64(1)..<100 { #expect(admit(1, time) == nil) }
        #expect(admit(1, 9_999) == nil)
        #expect(admit(1, 9_999, "b") == 0)
        #expect(admit(1, 10_000) == 100)
        #expect(admit(1, 10_001) == nil)
        #expect(admit(2, 20_000) == 0)
    }
}
