// The events, effects, peer messages and notes of the storage machine. Only declares types.

extension NodeStorage {
    /// The input of the machine.
    package enum Event: Sendable {
        /// `isDue` is true for this duty.
        case run(Duty)
        /// The driver's answer to a `disk` effect.
        case disk(StorageResult)
        case diskUsage(DiskUsage)
        /// Raft needs this of the driver.
        case raftRequest(StorageRequest)
        /// A link was accepted.
        case peerUp(NodeID)
        /// A link has ended.
        case peerDown(NodeID)
        /// From a connected peer.
        case message(NodeID, Message)
        /// Raft gets the chunk through an effect, once the packs have the blocks that it names.
        case snapshotChunk(NodeID, RaftMessage)
        /// A leader's snapshot is about to be saved.
        case snapshotReceived
        /// The decoding of that snapshot has begun.
        case restoreBegan
        /// The decoding waits for `resumeRestoring`.
        case restorePaused
        /// The snapshot has replaced the state.
        case restored(bytes: Int)
        /// This entry is next. The caller then reads `mayApply`, and otherwise asks again in a later step.
        case prepare(Entry)
        /// One `wake` follows. The event is ignored if the waiter is already waiting.
        case load([BlockReference], for: BlockWaiter)
        /// A member is about to serve, and must not wait for the next measurement.
        case memberCaughtUp
        case imagesChanged
        /// An operator's command; see `NodeEvent.verifyBlocks`.
        case verifyBlocks
        /// An operator's command; see `NodeEvent.giveUpBlocks`.
        case giveUpBlocks([BlockName])
        /// A member is about to leave, so repairs must survive a restart without further delay.
        case saveRepairs
    }

    /// Background work, in the order in which a step of the node offers it.
    package enum Duty: Sendable {
        /// At the start of a tick: removes erased data from the disk.
        case purge
        /// At the start of a tick: continues a snapshot.
        case snapshotPart
        /// In every step, after the committed entries are applied.
        case snapshot
        /// Near the end of a tick.
        case retries
        /// At the end of every step, so that woken waiters have used their blocks before any is evicted.
        case blocks(isTick: Bool)
    }

    /// The output of the machine. Perform effects in order, after giving `condition` to Raft.
    package enum Effect: Equatable, Sendable {
        case disk(StorageRequest)
        /// Read a batch of the log from the disk.
        case readEntries(from: LogIndex)
        /// The message may be lost.
        case send(NodeID, Message)
        /// Neither this nor a proposal follows from Raft's own effects, so Raft is not reentered.
        case raft(Raft.Event)
        /// Propose any entry, if the node can.
        case proposeEntry
        /// Propose to accept this loss.
        case giveUp(BlockLoss)
        case wake(BlockWaiter, LoadResult)
        /// A caller's entry has made the node read blocks.
        case charge(String, blockReads: Int)
        /// Data has left memory for the first time.
        case evicted(BlockReference.Owner, bytes: Int)
        /// `disk.limits` may have changed.
        case limitsChanged
        case resumeRestoring
        /// The node must tick by then. It must also tick at `nextPartAt`, and once per `period`.
        case resume(at: Instant)
        case note(Note)
    }

    /// A message from the storage of one member to that of another.
    public enum Message: Equatable, Sendable {
        /// How much the sender's disk can hold.
        indirect case diskBudget(DiskBudget)
        /// The sender cannot go on from its state at this index. A receiver that is further answers
        /// with `applied`, and a leader also sends a later snapshot.
        case snapshotRequest(after: LogIndex)
        case applied(LogIndex)
        /// Asks for blocks. The receiver sends the first ones that its packs have, if any.
        case blockRequest([BlockName])
        case blocks([DataBlock])
        /// The requested blocks that the sender cannot read.
        case blocksUnavailable([BlockName])
        indirect case repairRequest(RepairRequest)
        indirect case repairReply(RepairReply)
    }

    /// The cases of the node's `Note` that concern storage. They are documented there.
    package enum Note: Equatable, Sendable {
        case snapshotTaken(SnapshotPoint, bytes: Int)
        case awaitingSnapshot(entry: LogIndex)
        case entryStalled(LogIndex)
        case fetchingBlocks
        case blocksFetched(unavailable: Int)
        case blockDamaged(BlockName)
        case blockRepaired(BlockName)
        case blockUnrecoverable(BlockName)
        case fileDamaged(String)
        case filesRepaired
    }
}
