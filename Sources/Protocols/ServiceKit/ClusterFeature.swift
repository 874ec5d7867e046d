/// A change to the commands, the results of entries, the stored state or the messages of members.
///
/// All members must reach the same state during a rolling update, and when they replay an old log. So
/// the code keeps the earlier behavior, and a released line of this table never changes. Unless a line
/// says otherwise, an older cluster refuses the feature's requests.
public struct ClusterFeature: Sendable {
    /// The first cluster version that has it.
    public let version: UInt32

    /// Chat and registers.
    public static let chat = Self(version: 1)
    /// Locks, queues, the cache, batches and idempotency keys.
    public static let services = Self(version: 3)
    /// Reads under a lease. Before, every read asks the leader.
    public static let localReads = Self(version: 3)
    /// Images.
    public static let images = Self(version: 4)
    /// Members can be added and removed, and a session does not expire while it waits.
    public static let membershipChanges = Self(version: 5)
    /// A renewed lock is no longer revoked with the command that acquired it.
    public static let renewalKeepsLock = Self(version: 6)
    /// A mirror discards history that its host has lost, and gets every correction of its members.
    public static let mirrorRepair = Self(version: 6)
    /// A renewed lock or job belongs to no command. Before, it belongs to the renewal.
    public static let detachedRenewals = Self(version: 7)
    /// An owner's earlier wait for the same lock is not a deadlock.
    public static let repeatedLockWaits = Self(version: 7)
    /// Session IDs include the epoch. Before, a restored cluster may reuse them.
    public static let sessionEpochs = Self(version: 7)
    /// Memberships end in order of their rooms, and a room remembers over 10,000 message IDs.
    public static let largeRooms = Self(version: 7)
    /// Rejoins have room in the outbox, survive repeated calls, and recognize a legacy host.
    public static let federatedRejoins = Self(version: 7)
    /// A full table of nodes forgets a candidate. Before, it refuses the new one.
    public static let candidateEviction = Self(version: 7)
    /// A message ID that is reused for other content is refused. Before, it is a duplicate.
    public static let messageIDCheck = Self(version: 8)
    /// Adding a member cancels its pending removal.
    public static let canceledRemovals = Self(version: 8)
    /// An image's holders must still be a majority when its pieces are added.
    public static let holderRecount = Self(version: 8)
    /// Tokens can be revoked.
    public static let revocations = Self(version: 9)
    /// Dead letters can be purged.
    public static let deadLetterPurge = Self(version: 10)
    /// Commands name their caller, who owns what they add. Late answers have a size limit.
    public static let callers = Self(version: 11)
    /// A job can be returned without losing an attempt.
    public static let refunds = Self(version: 11)
    /// Keys of one slot replace each other. Before, they are plain keys.
    public static let idempotencySlots = Self(version: 11)
    /// Tokens can be revoked by their issue time.
    public static let revocationByTime = Self(version: 11)
    /// The waits of a failed node end before its session does.
    public static let withdrawnWaits = Self(version: 11)
    /// Job options, results, failures, totals, schedules and queue settings.
    public static let jobs = Self(version: 12)
    /// A cached value can be incremented.
    public static let counters = Self(version: 12)
    /// Chat without a membership, edits, private rooms, data in messages, and signals.
    public static let roomCommands = Self(version: 13)
    /// Bulks.
    public static let bulks = Self(version: 13)
    /// Commands share log entries. Before, each has its own.
    public static let sharedEntries = Self(version: 13)
    /// The writes of one entry get different versions. Before, they get the entry's fence.
    public static let cacheVersionCounter = Self(version: 13)
    /// An entry leaves work beyond its allowance to later ones. Before, it does all of it.
    public static let slices = Self(version: 14)
    /// Provisional deliveries, traces, and the bounds, pauses and rate limits of schedules.
    public static let provisionalDeliveries = Self(version: 14)
    /// A client session belongs to its caller. Before, anybody may use it.
    public static let sessionOwners = Self(version: 14)
    /// Members tell each other how much their disks can hold.
    public static let diskBudgets = Self(version: 14)
    /// Snapshots refer to blocks in packs. Before, all history stays in memory.
    public static let packs = Self(version: 15)
    /// Long queues seal their payloads into blocks, and may exceed a million jobs.
    public static let jobBlocks = Self(version: 16)
    /// Chat reports the changes of rooms. Sources, job keys, absolute times and long delays.
    public static let sources = Self(version: 17)
    /// An image can be attached to a room.
    public static let attachments = Self(version: 17)
    /// Roles and closed rooms.
    public static let roles = Self(version: 17)
    /// A new read position is an event, and a message can set that of its author.
    public static let readEvents = Self(version: 17)
    /// A room can be created with roles.
    public static let initialRoles = Self(version: 18)
    /// Edits and deletions are stored in blocks. Before, they stay in memory.
    public static let editsInBlocks = Self(version: 19)
    /// A damaged block can be given up.
    public static let blockLoss = Self(version: 19)
    /// Members report the blocks that they lack, and send a snapshot on request.
    public static let blockRepair = Self(version: 19)
    /// The outbox of an unreachable cluster keeps its oldest member events. Before, it drops all.
    public static let keptMemberEvents = Self(version: 19)
    /// The leader limits how many jobs sources may send. Before, a burst goes on until it has noticed.
    public static let sourceAllowance = Self(version: 19)
    /// Members report the work of delivering a caller's messages. Before, each counts only its own.
    public static let deliveryCharges = Self(version: 19)
    /// The job of a source counts as `Work.sourceJob`. Before, it counts a third of that.
    public static let sourceJobWork = Self(version: 20)
    /// A job can be replaced until its delivery is confirmed. Before, it gets a successor.
    public static let provisionalReplacement = Self(version: 20)
    /// A successor keeps the group that it names. Before, it joins that of its predecessor.
    public static let successorGroups = Self(version: 20)
    /// Rooms have data and can be updated. Sources can follow that, and the closing of rooms.
    public static let roomUpdates = Self(version: 21)
    /// Messages and the jobs of sources name who has changed them. Before, they name only the author.
    public static let changeAuthors = Self(version: 21)
    /// A client can listen for the changes of an inbox. It reads the inbox at any member.
    public static let liveInboxes = Self(version: 21)
    /// A node tells a peer of another cluster whether its own is live. Before, that is assumed.
    public static let clusterStatus = Self(version: 22)
    /// A worker can suspend a job's time limit. Before, the request only extends the lease.
    public static let blockedJobs = Self(version: 22)
    /// A final receive takes only jobs that its node has read. Before, it may lose damaged ones.
    public static let checkedReceives = Self(version: 22)
    /// Users can subscribe to a public room, and can be muted or banned there.
    public static let subscriptions = Self(version: 23)
    /// A history keeps the numbers of its deleted messages, so that badges do not count them.
    public static let badges = Self(version: 23)
    /// A backend can upload for a user, and a bulk can report that a user is revoked.
    public static let actingUsers = Self(version: 23)
    /// A removed voter stays a learner until no data depends on it. Before, it leaves at once.
    public static let retirement = Self(version: 24)
    /// Members report the pieces of images that they lack. Before, no image counts as unrecoverable.
    public static let imageRepair = Self(version: 24)
    /// The jobs that are left in a block can move to a smaller one. Before, they keep all of it.
    public static let repacking = Self(version: 25)
    /// The log records the smaller disks. Before, a restarted node knows only the connected ones.
    public static let recordedDisks = Self(version: 25)
    /// A command says that it may use the headroom. Before, nobody is charged for its share.
    public static let markedJobWork = Self(version: 25)
    /// One command begins an upload and takes its lease, and can be repeated with an idempotency key.
    public static let shortUploads = Self(version: 26)
    /// Sources can follow the completion of uploads.
    public static let uploadEvents = Self(version: 26)
    /// One command acknowledges a list of receipts, with an outcome for each.
    public static let receiptLists = Self(version: 27)
    /// A mute or ban records who imposed it, when and why, can have an end, and is reported to sources.
    public static let restrictionRecords = Self(version: 28)
    /// A command can name its `Call`. Before, that is an ordinary idempotency key.
    public static let calls = Self(version: 29)
}

extension UInt32 {
    /// Whether this cluster version has a feature.
    @inlinable
    public func supports(_ feature: ClusterFeature) -> Bool { self >= feature.version }
}
