import Glibc
import Protocols
import Testing

@testable import IntegrationSupport
@testable import LiveLoop

@Suite("timeouts of a busy loop")
struct LoopTimeoutTests {
    @Test("input that arrived during long work precedes the timeouts that became due")
    func inputComesFirst() {
        let loop = Loop()
        let timer = Timer(loop: loop)
        var events: [String] = []
        var waker: Waker?
        loop.onDeadline = { _ in events.append("deadline") }
        waker = loop.addWaker {
            guard events.isEmpty else { return events.append("completion") }
            events.append("work")
            loop.setDeadline(loop.now + .milliseconds(100))
            timer.start(milliseconds: 100) { events.append("timer") }
            waker?.wake()
            usleep(600_000)
        }
        waker?.wake()
        #expect(run(loop) { events.count == 4 })
        #expect(events.prefix(2) == ["work", "completion"])
        loop.retireWaker()
        loop.shutDown()
    }
}
