/// Everything from which `Health` judges a node, at one moment.
package struct Vitals: Sendable {
    package let node: NodeID

    // MARK: From the node

    package var term = Term.zero
    package var voters: [NodeID] = [], unreachable: [NodeID] = []
    package var newcomers: [NodeID] = [], retiring: [NodeID] = []
    /// The node's mode, if it requires no tokens although the cluster is recorded as closed.
    package var deviantAccess: AccessMode?
    package var pools: [PoolUsage] = []
    /// The limit for which even a small write of a caller who holds nothing is refused.
    package var fullAt: Limit?
    package var isDiskFull = false
    package var deadLetters = 0
    /// Each count includes the next one.
    package var blocks = (damaged: 0, unrecoverable: 0)
    package var images = (damaged: 0, unavailable: 0, unrecoverable: 0)
    package var imageDirectory = ImageDirectoryStatus.own
    package var stalledEntry: LogIndex?
    /// The images that the log does not list for this node.
    package var missingImages = 0
    package var imageDisk = ImageDiskReport()
    /// The images have nearly all the room that the members' data disks leave them.
    package var isImageRoomUsedUp = false

    // MARK: From the driver

    /// Why the node is not ready, as a sentence.
    package var obstacle: String?
    package var duplicates: [(node: NodeID, hosts: [String])] = []
    /// Set once the certificate, or another one of its chain, should be renewed.
    package var certificate: (expiry: String, isPast: Bool)?
    /// These count from the start of the process.
    package var syncs = (count: 0, time: Interval.zero)
    package var refusedConnections = 0
    package var refusals: [(limit: Limit, total: Int, age: Interval, queue: String?)] = []
    package var skippingSources: [(key: SourceKey, reason: String, skipped: Int)] = []
    package var isRedisUnreachable = false
    /// The last measurement of the images' file system, and whether the data directory is on it.
    package var imageDiskUsage: ImageDiskUsage?
    package var imagesShareDataDisk = false

    package init(of node: NodeID) { self.node = node }
}

extension Node {
    /// The node's own part. The driver adds the rest.
    package var vitals: Vitals {
        var vitals = Vitals(of: configuration.id)
        let connected = connectedMembers
        vitals.term = raft.term
        vitals.voters = members
        vitals.unreachable = members.filter { $0 != configuration.id && !connected.contains($0) }
        // Omit those that are gone again, such as a node that was started once without its disk.
        vitals.newcomers = newcomers.filter(connected.contains)
        vitals.retiring = retiringMembers
        if state.accessRecord.isClosed, configuration.access != .closed {
            vitals.deviantAccess = configuration.access
        }
        vitals.pools = pools + servicePools + [base.diskPool].compactMap(\.self)
        vitals.fullAt = exhaustedStorage
        vitals.isDiskFull = base.storage.disk.isFull
        vitals.deadLetters = state.services.state(of: Queues.self)?.deadCount ?? 0
        vitals.blocks = (base.storage.damagedBlockCount, base.unrecoverableBlockCount)
        vitals.stalledEntry = base.stalledEntry
        let images = imageReport(limit: 0)
        vitals.images = (images.damagedCount, images.unavailableCount, images.unrecoverableCount)
        vitals.imageDirectory = images.directory
        vitals.missingImages = missingImages.first { $0.id == configuration.id }?.count ?? 0
        vitals.imageDisk = imageDiskReport
        if case let room = base.storage.imageQuota(configured: 0), room > 0 {
            vitals.isImageRoomUsedUp = state.images.space.reserved + max(room / 100, 1 << 20) > room
        }
        return vitals
    }

    /// See `Vitals.fullAt`.
    package var exhaustedStorage: Limit? {
        let write = RequestInfo(
            caller: TextKey(""), growth: .full, size: NodeBase.commandOverhead + 128)
        let load = base.load(of: write.caller)
        return base.admission.checkSpace(write, load).flatMap {
            $0.info.error == .stateFull ? $0 : nil
        }
    }
}
