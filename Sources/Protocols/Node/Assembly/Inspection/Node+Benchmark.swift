extension Node {
    /// Lets a benchmark submit the commands that only nodes may send.
    package mutating func withCore(
        at now: Instant, into out: inout Outbox<NodeEffect>, _ body: (inout NodeCore) -> Void
    ) {
        core.begin(now, &out)
        body(&core)
        core.end(&out)
    }
}
