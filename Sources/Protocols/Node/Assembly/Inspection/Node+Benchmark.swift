// What only benchmarks call, between two steps. The closure may change all of `base`.
extension Node {
    /// Lets a benchmark submit the commands that only nodes may send.
    package mutating func withBase(
        at now: Instant, into out: inout Outbox<NodeEffect>, _ body: (inout NodeBase) -> Void
    ) {
        base.begin(now, &out)
        body(&base)
        base.end(&out)
    }
}
