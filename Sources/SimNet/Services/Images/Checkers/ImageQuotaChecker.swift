/// A node refuses a new image that exceeds the quota, and no other. It reports as `UploadChecker`.
package struct ImageQuotaChecker: Sendable {
    /// What was true of a node before it got the request for a new image.
    package struct Baseline {
        fileprivate let total: UInt64
        fileprivate let declared: UInt64
        fileprivate let pendingCount: Int
    }

    /// The last error with which a node refused a command or query about an image.
    private var refusal: RequestError?

    package init() {}

    package mutating func refused(with error: RequestError) { refusal = error }

    /// A node is about to get the request for a new image.
    package mutating func willRequest(_ new: NewImage, at node: Node) -> Baseline {
        let images = node.base.state.images.table.values
        let total = images.reduce(new.length) { $0 + $1.value.reserved }
        // The caller's own uploads count in full, and any upload with an owner may be one.
        let declared = images.reduce(new.length) {
            $0 + ($1.value.owner == nil ? $1.value.reserved : $1.value.length)
        }
        refusal = nil
        return Baseline(total: total, declared: declared, pendingCount: node.pendingCount)
    }

    /// The node has handled that request.
    package func check(
        _ node: Node, _ id: NodeID, since before: Baseline, quota: UInt64, isClosed: Bool,
        nodeCount: Int
    ) -> [Violation] {
        var found: [Violation] = []
        let total = before.total
        if total > quota, node.pendingCount > before.pendingCount {
            found.append(.images("\(id) accepts images of \(total) bytes; the quota is \(quota)"))
        }
        // The model judges the reserve of a closed cluster when the command is applied.
        let room = node.base.imageQuota
        let unreserved = isClosed ? room - room / 10 : room
        // A state that is nearly full causes the same error.
        if before.declared <= unreserved, refusal == .stateFull,
            node.base.state.byteCount + 8_192 * nodeCount < node.base.stateLimit / 10 * 9
        {
            found.append(.images("\(id) refuses images of \(total) bytes; the quota is \(quota)"))
        }
        return found
    }
}
