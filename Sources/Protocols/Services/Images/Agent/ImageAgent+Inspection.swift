// Read-only views of the image agent, for leak checks and digests.
extension ImageAgent {
    public var resourceCounts: [(name: StaticString, count: Int)] {
        [("uploads", uploads.count), ("copies", copies.count - repairs.failedCount)]
    }

    public func orphanedWork(_ node: AgentContext) -> StaticString? {
        let isIdle = uploads.contains { connection, upload in
            !node.clients.isOpen(connection) && upload.lease != nil && upload.pieces.isEmpty
                && upload.waitingPiece == nil
        }
        return isIdle ? "an upload" : nil
    }

    public func digest(into digest: inout Digest) {
        bully.digest(into: &digest)
        digest.combine(uploads.count)
        digest.combine(copies.count)
        digest.combine(fileOperations.count)
        digest.combine(pendingCommands.count)
    }
}
