/// A node whose data fits on its disk has space for its writes, and does not report a full disk.
package struct DiskSpaceChecker: Sendable {
    package static let name = "disk-space"
    /// Data that needs at most this share of a disk must never keep the cluster from writing.
    package static let fittingPercent = 85

    /// Another program or a backup has taken space that the node counted on.
    package private(set) var hasLostSpace = false
    /// The data has been too large for the disk while that did not limit the cluster.
    private var wasOutgrown = false
    /// An eighth of the disk has been free since the node started.
    private var hasBeenRoomy = false

    mutating func forgetProcess() { hasBeenRoomy = false }

    package mutating func spaceTaken() { hasLostSpace = true }

    /// The node has been told of a measurement.
    package mutating func measured(_ usage: DiskUsage, isOutgrown: Bool) {
        if usage.free >= usage.capacity / 8 { hasBeenRoomy = true }
        if isOutgrown { wasOutgrown = true }
    }

    /// A node that reports a full disk leaves its load balancer. Admission control must prevent that,
    /// unless something that it does not control took the space. A node that starts with little free
    /// space cannot know who took it.
    package var excusesFullDisk: Bool { !hasBeenRoomy || hasLostSpace || wasOutgrown }

    /// The share of a disk that this state needs: an eighth stays free, blocks count once, and the
    /// rest three times.
    package static func percentNeeded(
        by state: ReplicatedState, of capacity: Int, usesPacks: Bool, cacheBytes: Int
    ) -> Int {
        let blocks = usesPacks ? state.services.blockSizes : BlockSizes()
        let cached = min(blocks.resident, cacheBytes)
        let hasQueues = state.services.state(of: Queues.self)?.count ?? 0 > 0
        let headroom = hasQueues ? capacity / 64 : 0
        let rest = state.byteCount - blocks.resident + cached + headroom
        let needed =
            blocks.resident + blocks.evicted + 3 * DiskUsage.snapshotBytes(stateBytes: rest)
        return 13 + needed * 100 / capacity
    }
}
