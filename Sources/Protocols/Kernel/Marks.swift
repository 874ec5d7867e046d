/// Names a rare code path in a machine. A mark that no seed reaches is a gap in the simulator's
/// coverage.
public enum Mark: UInt8, CaseIterable, Sendable {
    // Elections
    case preVoteStarted
    case preVoteDenied
    case campaigned
    case electedLeader
    case steppedDownOnHigherTerm
    case steppedDownWithoutQuorum
    case steppedDownOnStalledDisk
    case voteRefusedStaleLog
    case voteRefusedAlreadyVoted
    case voteRefusedLeaderAlive
    case oldLeaderToldOfHigherTerm
    case transferStarted
    case transferTimedOut
    case timeoutNowReceived
    case repairEnded
    case voteRefusedInRepair
    // Replication
    case truncatedConflictingSuffix
    case staleAppendIgnored
    case appendRejected
    case hintSkippedTerm
    case probeEntered
    case inflightLimitHit
    case uncommittedLimitHit
    case proposalForwarded
    case proposalDropped
    case commitWithoutOwnDisk
    case earlierTermCommittedIndirectly
    case appendDroppedOnStalledDisk
    case faultyPeerRefused
    case acknowledgedEntriesLost
    case matchForgotten
    // Snapshots
    case snapshotTaken
    case snapshotSent
    case snapshotChunkResent
    case snapshotInstalled
    case snapshotIgnoredStale
    case snapshotKeptSuffix
    case logCompacted
    case encodedInParts
    case restoredInParts
    case installedBeforeBlocks
    case stalledStateReplaced
    // Reads
    case readIndexServed
    case readIndexForwarded
    case readIndexDeferred
    case readIndexAborted
    case readAlone
    case readAsked
    case commitWaitedForLease
    case voteRefusedForLease
    // Storage
    case tornTailCut
    case recoveryRefused
    // State
    case duplicateRequest
    case sessionExpired
    case sessionRefused
    case stateLimitHit
    case historyTrimmed
    case nodeSessionSuperseded
    case checkpointCompared
    case historyLimitsChanged
    case historyAged
    case entryShared
    // Chat
    case retryByMessageID
    case slowReaderDropped
    case fanOutCaughtUp
    case fanOutGapClosed
    case rejoinSince
    case idleMemberRemoved
    case rateLimitHit
    case lateLeaveClosed
    // Federation
    case clusterFailed
    case clusterReturned
    case federationEcho
    case federationGap
    case clusterOutboxFull
    case mirrorJumped
    case joinForeignAsked
    case deletionPrepared
    case deletionWithoutVote
    case deletionAborted
    case deletionCommitted
    case federationCallTimedOut
    case federationRetried
    case federationRejoined
    // Client connections
    case junkRefused
    case silentClientPinged
    case silentClientDropped
    // Images
    case imagePieceFetched
    case imageEpochPassed
    case imageRotten
    case imageDiskFailed
    // Node
    case proposalRetried
    case proposalHeldBack
    case requestTimedOut
    case overloadRefused
    case bootstrapped
    case membershipAdopted
    case clusterVersionRaised
    case membersChanged
    case learnerPromoted
    case newDirectoryNamed
    case removedNodeTold
    case leaderReplaced
    case accessRefused
    case accessEnded
    case accessJudgedAgain
    case waitEndedWithToken
    case waitWithdrawn
    case reserveRefused
    // Blocks
    case blockEvicted
    case blockLoaded
    case blockFetched
    case blockRepaired
    /// A new snapshot has replaced a damaged snapshot, log segment or index.
    case filesRepaired
    case payloadsSealed
    case answerAwaitedBlocks
    case payloadsEvicted
    // Budgets
    case workDelayed
    case diskLimitHit
    case rewriteDelayed
    case applyAwaitedRoom
    // Copies
    case voterRetired
    case imageRepaired
    case imageGivenUp
    // Space and health
    case payloadsRepacked
    case diskRecorded
    case fellBehind
}

/// A set of marks that iterates in declaration order.
public struct MarkSet: Hashable, Sendable, Sequence, IteratorProtocol {
    /// One bit per mark, indexed by its raw value.
    private var bits: UInt128 = 0

    public init() {}

    public var isEmpty: Bool { bits == 0 }

    public mutating func insert(_ mark: Mark) { bits |= 1 << UInt128(mark.rawValue) }

    public mutating func formUnion(_ other: MarkSet) { bits |= other.bits }

    public func contains(_ mark: Mark) -> Bool { bits >> UInt128(mark.rawValue) & 1 == 1 }

    /// Removes and returns the first mark.
    public mutating func next() -> Mark? {
        guard bits != 0 else { return nil }
        defer { bits &= bits - 1 }
        return Mark(rawValue: UInt8(bits.trailingZeroBitCount))
    }
}
