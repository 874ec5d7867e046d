import Protocols
import Testing

@testable import LiveServer

@Suite("queue metrics")
struct QueueMetricsTests {
    @Test("line breaks, quotes and backslashes in a queue name are escaped in its label")
    func escapes() {
        let queue = NamedQueue(name: "a\"} 1\nb\\", view: QueueView())
        let lines = QueueMetrics.text { _ in .list([queue], next: nil) }.split(separator: "\n")
        #expect(lines.contains(#"parley_queue_depth{queue="a\"} 1\nb\\"} 0"#))
        #expect(lines.allSatisfy { $0.hasPrefix("# ") || $0.hasPrefix("parley_queue_") })
    }
}
