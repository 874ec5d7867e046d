/// Whether the members' disks take images, as one node sees it.
package struct ImageDiskReport: Equatable, Sendable {
    package enum Trouble: Equatable, Sendable {
        /// A write has failed, and no test has succeeded since.
        case failing
        /// An operation does not return.
        case hung
    }

    /// Nil if this node's own disk works.
    package var trouble: Trouble?
    /// The reachable members that can store pieces are no majority.
    package var areUploadsFailing = false

    package init(trouble: Trouble? = nil, areUploadsFailing: Bool = false) {
        self.trouble = trouble
        self.areUploadsFailing = areUploadsFailing
    }
}

// Performs what `ImageDiskHealth` decides.
// Changes `disk`, starts test writes, and tells peers when this node cannot store pieces.
extension ImageAgent {
    mutating func watchDisk(_ node: inout AgentContext) {
        disk.update(oldestOperation: fileOperations.first?.key, at: node.now)
        if let count = disk.takeTest(at: node.now) {
            performFileStep(.testWrite(count: count), for: .diskTest, &node)
        }
        guard disk.takeReport(at: node.now, isRefused: volume.status.isRefused),
            node.state.effectiveVersion.supports(.imageDiskReports)
        else { return }
        for peer in node.connectedPeers { send(.cannotStore, to: peer, &node) }
    }

    package func diskReport(_ node: AgentContext) -> ImageDiskReport {
        let members = node.members
        let storing = members.count {
            $0 == node.configuration.id
                ? disk.trouble == nil && !volume.status.isRefused
                : node.connectedPeers.contains($0) && !disk.hasReported($0)
        }
        return ImageDiskReport(
            trouble: disk.trouble, areUploadsFailing: node.isVoter && storing <= members.count / 2)
    }
}
