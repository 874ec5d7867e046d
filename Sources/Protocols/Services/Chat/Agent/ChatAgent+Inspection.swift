// Read-only views of the chat agent, for leak checks and digests.
extension ChatAgent {
    public func resourceCounts(_ node: AgentContext) -> [(name: StaticString, count: Int)] {
        [
            ("members", fanOut.members.count),
            ("subscriptions", fanOut.subscribedRooms.count),
            ("commands", commandCount),
            ("calls", federation.calls.count),
            ("followers", fanOut.followers.count),
            ("inboxes", inboxes.count),
            ("held signals", heldSignals.count),
        ] + node.state.rooms.holdings
    }

    public func digest(into digest: inout Digest) {
        fanOut.digest(into: &digest)
        federation.digest(into: &digest)
        digest.combine(commandCount)
        if lists.count > 0 { digest.combine(lists.count) }
    }

    public func abstractDigest(into digest: inout Digest) {
        for (number, pending) in pendingCommands {
            digest.combine(number)
            digest.combine(pending.start.since ?? .max)
            pending.connection.digest(into: &digest)
        }
        for (number, _) in federation.operations { digest.combine(number) }
    }
}
