extension Promises {
    /// One line for each name that a failure can have, in alphabetical order. A failure prints its
    /// line, and `parley-sim checkers` prints all. A test fails for a checker without a line.
    package static let table = #"""
        access: A node serves exactly the requests that their tokens allow, for exactly as long as those are valid.
        addressing: A node sends only to nodes and connections that exist.
        all-or-nothing: Values that are written in one batch become visible together, on every node.
        answers: Each answer fits the request that it answers.
        attempts: A provisional delivery costs an attempt once it is confirmed, and none if its worker never responds. Only a worker that asked for one gets one.
        backup: A backup restores the state that its node had applied when the backup began, and has nothing that was erased before.
        blocks: The packs have every block that a node needs, and keep no dead or damaged one.
        bulk-order: The operations of a bulk take effect in order, and each write has a version of its own.
        calendar: Downtime counts toward the ends of values, restrictions and uploads: no more than has passed, unless a majority's clocks are wrong, and not much less, if the voters' clocks are right.
        calm: Until the first fault, a cluster keeps its leader, and no load makes a node fall behind. A request to transfer the leadership is carried out only once.
        chat: All clients see a room's messages in the same order, without gaps or duplicates, and an acknowledged message is never lost (total order broadcast, Hadzilacos & Toueg 1994).
        cluster-time: Cluster time, which drives the expiry of sessions and leases, never runs ahead of real time, never decreases, and advances while there is a leader.
        codec: A valid message decodes to what was encoded, and an invalid one is refused.
        committed-durable: An entry is durable on a majority before it is committed, and survives every crash (Raft section 5.4.2). A node acknowledges only what is on its disk.
        contradiction: No node finds that its leader lacks a committed entry.
        convergence: Nodes that have applied the same entries end with the same state.
        conversation: A client that applies the edits and deletions that it receives, and rejoins with its revision, holds the same messages as the room.
        copy-age: The age that a node reports with a stale read is honest: it does not shrink while the node lacks committed entries, and it does not grow while the node keeps up.
        counters: No increment of a counter is lost or applied twice.
        custody: No message is lost, redelivered after its acknowledgement, or held by two workers at once.
        deletion: Each request to delete a room gets exactly one final answer, and that answer is correct.
        directory: A node starts from a healthy directory, refuses a damaged one, and reads back what it wrote.
        disk-space: A node whose data fits on its disk has space for its writes, and does not report a full disk.
        durable-first: A node votes, acknowledges and counts itself only for what its disk has confirmed (Raft, figure 2).
        edge: The edge serves a single client connection correctly, whatever bytes arrive and however they are split.
        election-safety: A term has at most one leader (Raft section 5.2).
        endless: Virtual time advances: nothing asks to be woken at the same instant forever.
        erasure: An erased text leaves all files within the erasure delay.
        eviction: Evictable values are dropped only when room is short, stay within bounds, and cause no refusal of other requests and no report of a full state.
        exclusion: While a client holds an exclusive lock, no other client holds it, and each later grant has a higher fence.
        expiry: A leader proposes the expiry of leases, waits, values and sessions as soon as it is due.
        failover: A leader removes a dead node's clients from wait queues, where they would otherwise be granted locks and messages.
        federation: In the end, federated clusters agree on the messages, changes and members of each room.
        fresh-reads: A read reflects every entry that was committed when the read began. ReadIndex and read leases guarantee this for any key (section 6.4 of Ongaro's thesis).
        freshness: No client reads a value that was replaced or removed before the read began.
        groups: The jobs of a group are delivered in order, and no two of them are leased at once, even if the first is canceled or purged while its worker runs.
        halt: A node stops only for a cause, such as a lost disk or its removal.
        images: An image keeps the bytes that a client was told are safe, and grows only through entries from the coordinator that was valid at that point in the log. No client learns of an image whose room does not exist.
        invariant: The invariants that the machines state in their `checkInvariants` methods hold between steps.
        isolation: Authenticated callers do not interfere with each other.
        job-proposals: What a node decides about jobs before it writes to the log is right.
        jobs: Lookups, lists and deliveries show a job as its clients left it.
        keys: A key names one job at a time, and at most one successor, which waits for it. A job that was replaced or canceled is never found again, and one that has not ended is always found.
        leader-append-only: A leader never changes or removes entries of its log (Raft section 5.3).
        leader-completeness: A leader's log contains every entry that was committed in an earlier term (Raft section 5.4).
        leftovers: Once all clients have left and their sessions have expired, a node keeps nothing for them.
        linearizability: Registers behave like a single copy on which each operation takes effect atomically between its request and its answer (Herlihy & Wing 1990).
        liveness: Once the faults stop, a healthy majority elects a leader, serves every client and converges.
        loads: No client stores a computed value if its key was written or deleted while it computed that value.
        log-matching: If two logs have an entry with the same index and term, they are identical up to that entry (Raft section 5.3).
        members: A removed member never returns under the same ID, each ID belongs to one incarnation, and all nodes compute quorums from the agreed membership. A member leaves only when no data depends on it.
        memory: Every queue, buffer and log stays within its limit.
        mirror: A mirror has the messages of its host's room in the same order, and a private room has no mirror.
        model: Everything that clients are told is true: all answers, lists and room events agree with the reference model, as of the entry that the node had applied.
        one-change: A leader changes one voter at a time, and only once the previous change and an entry of its own term are committed (section 4.1 of Ongaro's thesis, and its correction of 2015). A new voter must have caught up, and a removal needs a majority of the remaining voters to have responded.
        peer-fault: A node accepts the messages of a correct member, and rejects forged ones.
        presence: Only members and watchers of a room receive its messages, and an idle member is removed once and not too early.
        ready: A follower that has fallen behind is not ready, and neither full disks nor slow followers make all nodes unready.
        recovery: Only an operator's complete restore or explicit command starts another cluster, and an outdated copy of a node never serves. No acknowledged write is lost otherwise, and fences and versions rise across restores and stay below 2^53.
        redis-copy: The copy in Redis catches up with the queues, whatever happens to Redis, and never changes a list that another program has made or added to.
        restored: A state that is restored from a snapshot equals the original.
        retention: Only a limit in a member's settings deletes history. The log's initial limits never do, and neither does a missing setting.
        retries: A job that has failed pauses before its next attempt, and does not pause longer than it should.
        rollback: After a member is upgraded, the log stays readable by its old program for the promised time.
        schedules: A schedule creates at most one job per due time, in order and at no other times. Every due time that it has passed either got a job or is reported as skipped.
        sharing: A closed host lists and opens only the rooms that a peer's token allows, and its guests have qualified names.
        snapshot-transfer: A leader continues a snapshot with the chunk that its follower asks for (Raft section 7).
        sources: Each event of a room gets exactly one job from a source, in order, or else is covered by a gap that comes before the room's later jobs.
        state-agreement: Replicas that applied the same entries have the same state (state machine replication, Schneider 1990): their rolling digests at the same index are equal.
        state-machine-safety: No two nodes apply different entries at the same index (Raft section 5.4.3). Between restarts, a node's commit index and applied index never decrease.
        term-and-vote: Terms never decrease, and a node votes at most once per term, even across a crash (Raft section 5.2; figure 2, persistent state). A node whose directory was wiped does not vote under its old ID.
        throttle: A paused queue delivers nothing, and a queue with a rate limit no more than that in any period.
        unready: A node that is unable to serve for some time refuses requests that it could only answer much later, and keeps no client waiting for a lock or a message.
        upload-jobs: Each finished upload gets exactly one job from a source that follows uploads, or else is covered by a gap.
        verification: A node says "verified" or "repaired" only of what is on its disk, whatever its cache holds.
        waiting: No client waits for an available lock or message, locks are granted in request order, and no work is kept for disconnected clients.
        watchers: A client that watches a value, a register or a prefix never goes back to an older state, and ends at the current one without waiting for its poll to time out.
        """#
}
