/// The size of queues, or of something in them, in bytes. It depends only on their content.
struct QueueSize: Equatable, Sendable {
    /// Estimated memory use.
    var estimated = 0
    /// See `Service.nominalByteCount`. Answers show this size too, so it must not change.
    var nominal = 0

    static func + (a: QueueSize, b: QueueSize) -> QueueSize {
        QueueSize(estimated: a.estimated + b.estimated, nominal: a.nominal + b.nominal)
    }

    static func += (a: inout QueueSize, b: QueueSize) { a = a + b }

    static func -= (a: inout QueueSize, b: QueueSize) {
        a.estimated -= b.estimated
        a.nominal -= b.nominal
    }
}

extension QueueSize {
    /// A size that is the same by both measures.
    init(_ bytes: Int) { self.init(estimated: bytes, nominal: bytes) }
}
