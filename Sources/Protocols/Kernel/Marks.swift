/// Names a rare code path in a machine. A mark that no seed reaches is a gap in the simulator's
/// coverage.
public enum Mark: UInt8, CaseIterable, Sendable {
    // Elections
    case preVoteStarted, preVoteDenied, campaigned, electedLeader, steppedDownOnHigherTerm
    case steppedDownWithoutQuorum, steppedDownOnStalledDisk, voteRefusedStaleLog
    case voteRefusedAlreadyVoted, voteRefusedLeaderAlive, oldLeaderToldOfHigherTerm
    case transferStarted, transferTimedOut, timeoutNowReceived
    case repairEnded, voteRefusedInRepair
    // Replication
    case truncatedConflictingSuffix, staleAppendIgnored, appendRejected, hintSkippedTerm
    case probeEntered, inflightLimitHit, uncommittedLimitHit, proposalForwarded, proposalDropped
    case commitWithoutOwnDisk, earlierTermCommittedIndirectly
    case appendDroppedOnStalledDisk, faultyPeerRefused, acknowledgedEntriesLost, matchForgotten
    // Snapshots
    case snapshotTaken, snapshotSent, snapshotChunkResent, snapshotInstalled, snapshotIgnoredStale
    case snapshotKeptSuffix, logCompacted, encodedInParts, restoredInParts
    case installedBeforeBlocks, stalledStateReplaced
    // Reads
    case readIndexServed, readIndexForwarded, readIndexDeferred, readIndexAborted
    case readAlone, readAsked, commitWaitedForLease, voteRefusedForLease
    // Storage
    case tornTailCut, recoveryRefused
    // State
    case duplicateRequest, sessionExpired, sessionRefused, stateLimitHit, historyTrimmed
    case nodeSessionSuperseded, checkpointCompared, historyLimitsChanged, historyAged
    case entryShared
    // Chat
    case retryByMessageID, slowReaderDropped, fanOutCaughtUp, fanOutGapClosed, rejoinSince
    case idleMemberRemoved, rateLimitHit, lateLeaveClosed
    // Federation
    case clusterFailed, clusterReturned, federationEcho, federationGap, clusterOutboxFull
    case mirrorJumped, joinForeignAsked, deletionPrepared, deletionWithoutVote, deletionAborted
    case deletionCommitted, federationCallTimedOut, federationRetried, federationRejoined
    // Client connections
    case junkRefused, silentClientPinged, silentClientDropped
    // Images
    case imagePieceFetched, imageEpochPassed, imageRotten, imageDiskFailed
    // Node
    case proposalRetried, proposalHeldBack, requestTimedOut, overloadRefused, wipedNodeRefused
    case foreignPeerRefused, bootstrapped, membershipAdopted, clusterVersionRaised, membersChanged
    case learnerPromoted, newDirectoryNamed, removedNodeTold, leaderReplaced
    case accessRefused, accessEnded, accessJudgedAgain, waitEndedWithToken, waitWithdrawn
    case reserveRefused
    // Blocks
    case blockEvicted, blockLoaded, blockFetched, blockRepaired, payloadsSealed, answerAwaitedBlocks
    case payloadsEvicted
    // Budgets
    case workDelayed, diskLimitHit, rewriteDelayed, applyAwaitedRoom
    // Copies
    case voterRetired, imageRepaired, imageGivenUp
    // Space and health
    case payloadsRepacked, diskRecorded, fellBehind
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
