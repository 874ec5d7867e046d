/// The results of applying an entry, other than its effects.
public struct ApplyReport: Equatable, Sendable {
    /// The earlier index at which this replica's state differed from the leader's. The node must
    /// halt.
    public var mismatch: LogIndex?
    /// The rare paths that were taken.
    public var marks = MarkSet()
    /// The service keys that the entry may have changed.
    public var changed: [ServiceKey] = []
    /// The changes in size; set only for a metered entry.
    package var stateChanges: [StateChange] = []
    /// See the properties of `AppliedEntry`.
    package var work = 0
    package var charges: [Work.Charge] = []
    package var earlyStops: [Int] = []
    var unfinished: [Ticket] = []

    public init() {}
}

/// The state machine that log entries are applied to. Replicas that applied the same entries are
/// equal.
///
/// ## Overview
/// `apply` depends only on the state and the entry. Time is the entry's stamp, which never goes
/// back, plus the downtime that elections have counted. Any payload is safe to apply: one
/// that cannot be decoded changes nothing but the digest.
///
/// ## Function
/// A command's first effect is its `outcome`, followed by the events that it caused. Opening a
/// node's session has no sequence number, so `nodeSessionOpened` replaces the outcome and follows
/// the end of the previous session. A refusal is reported as an outcome of session 0.
///
/// A rolling digest covers each entry's effects and the size of the state. Once replicas diverge,
/// their digests differ from then on; `checkpoint` entries carry the leader's digest.
public struct ReplicatedState: Equatable, Sendable {
    /// The stamp of the last applied entry.
    public internal(set) var stamp = ClusterTime.zero
    /// The last applied entry.
    public internal(set) var applied = SnapshotPoint.zero
    /// The version that all members support; 0 before the first membership.
    public package(set) var clusterVersion: UInt32 = 0
    /// The first membership, ascending by id; empty before it is applied.
    public package(set) var founders: [Member] = []
    /// The voting members, ascending by id.
    public package(set) var members: [Member] = []
    /// The members that receive the log but do not vote.
    public package(set) var learners: [Member] = []
    public package(set) var numbering = Numbering()
    package internal(set) var clockOrigins = ClockOrigins()
    public package(set) var sessions = Sessions()
    public package(set) var services: ServiceTable
    /// A digest of all entries' effects, on which replicas must agree.
    public internal(set) var rollingDigest: UInt64 = 0
    /// The rolling digest after recent entries at multiples of `checkpointEntries`.
    public internal(set) var checkpoints: [CheckpointPayload] = []
    /// Must be equal on all replicas.
    public let limits: StateLimits
    /// The number of entries between two checkpoints. Must be equal on all replicas.
    public let checkpointEntries: UInt64
    /// The newest cluster version that this program supports.
    public let newestVersion: UInt32

    /// Scratch space for `updateRollingDigest`, empty between entries; kept for its storage.
    private var scratch = ByteWriter()
    private let layout = PassedByAddress()

    /// How many checkpoints are remembered.
    public static let checkpointLimit = 64

    /// Creates the state before the first entry.
    package init(
        services: ServiceTable, limits: StateLimits, checkpointEntries: UInt64,
        newestVersion: UInt32
    ) {
        self.services = services
        self.services.configure(limits)
        precondition(checkpointEntries > 0, "checkpointEntries must be positive")
        self.limits = limits
        self.checkpointEntries = checkpointEntries
        self.newestVersion = newestVersion
    }

    /// See `Numbering.epoch`.
    public var epoch: UInt64 { numbering.epoch }

    /// An upper bound on the session IDs issued so far, except those of other clusters' users.
    var lastSession: SessionID { SessionID(position) }

    /// An estimate of the memory in use, for the budget of the whole state.
    public var byteCount: Int { sessions.byteCount + services.byteCount }

    /// The same with the values that may be evicted, which count toward no limit.
    public var residentByteCount: Int { byteCount + services.evictableBytes }

    /// The cluster version, clamped to what this program can apply. It decides the rules for entries.
    public var effectiveVersion: UInt32 {
        min(max(clusterVersion, NodeConfiguration.foundingVersion), newestVersion)
    }

    /// The rolling digest after an entry, if it was remembered.
    public func digest(at index: LogIndex) -> UInt64? {
        checkpoints.last { $0.index == index }?.digest
    }

    // MARK: - Applying

    /// Applies the next entry; entries must come one by one, in the order of the log.
    ///
    /// Replaces `effects`. With `isMetered`, the report includes what a `StateLedger` needs.
    @discardableResult
    public mutating func apply(
        _ logged: Entry, into effects: inout EntryEffects, isMetered: Bool = false
    ) -> ApplyReport {
        if !effects.list.isEmpty { effects.removeAll() }
        let logged =
            clusterVersion == FirstVersion.number
            ? FirstVersion.translate(logged, &self) : logged
        precondition(
            logged.index == applied.index.next,
            "entry \(logged.index.rawValue) after \(applied.index.rawValue)")
        var report = ApplyReport()
        stamp = max(stamp, logged.stamp)
        applied = SnapshotPoint(index: logged.index, term: logged.term)
        var entry = AppliedEntry(
            index: logged.index, stamp: stamp, numbering: numbering, version: effectiveVersion,
            members: members, ticket: .noCommand, limits: limits)
        entry.downtime = services.downtime
        hideEndedItems()
        entry.isMetered = isMetered
        entry.reportsAllRoomChanges = services.followsRooms
        swap(&entry.effects, &effects)
        switch logged.kind {
        case .noop: applyNoop(logged.payload, &entry)
        case .command where logged.payload.first == Command.sharedFormat:
            applySharedEntry(logged.payload, &entry)
        case .command: applyCommand(logged.payload, &entry)
        case .membership: applyMembership(logged.payload, &entry)
        case .clusterVersion: applyClusterVersion(logged.payload, &entry)
        case .checkpoint: applyCheckpoint(logged.payload, &report, &entry)
        }
        services.finish(&entry)
        settle(&entry)
        updateRollingDigest(logged, effects: &entry.effects)
        swap(&entry.effects, &effects)
        report.marks = entry.marks
        report.changed = entry.changedKeys
        report.work = entry.work
        report.charges = entry.charges
        report.unfinished = entry.unfinished
        report.earlyStops = entry.earlyStops
        if isMetered { report.stateChanges = entry.stateChanges }
        return report
    }

    private mutating func applyMembership(_ payload: [UInt8], _ entry: inout AppliedEntry) {
        guard let membership = try? MembershipPayload(decoding: payload) else { return }
        if !entry.replays(.immediateRemovals) {
            // A restored state only names its founders.
            let voters = founders.isEmpty ? [] : members
            let learners = learners
            services.change(Members.self) {
                $0.follow(membership, after: voters, learners: learners)
            }
        } else if !entry.replays(.irrevocableRemovals) {
            // Keep the row consistent if the removal was canceled while this entry was in flight.
            for member in members where !membership.members.contains(member) {
                services.change(Members.self) { $0.markForRemoval(member.id) }
            }
        }
        members = membership.members
        learners = membership.learners
        // The first membership defines the cluster's identity.
        guard founders.isEmpty else { return }
        founders = members
        clusterVersion = max(clusterVersion, membership.clusterVersion)
        entry.marks.insert(.membershipAdopted)
    }

    private mutating func applyClusterVersion(_ payload: [UInt8], _ entry: inout AppliedEntry) {
        guard let raised = try? ClusterVersionPayload(decoding: payload),
            raised.clusterVersion > clusterVersion
        else { return }
        clusterVersion = raised.clusterVersion
        hideEndedItems()
        entry.marks.insert(.clusterVersionRaised)
    }

    private mutating func applyCheckpoint(
        _ payload: [UInt8], _ report: inout ApplyReport, _ entry: inout AppliedEntry
    ) {
        guard let leader = try? CheckpointPayload(decoding: payload),
            let local = digest(at: leader.index)
        else { return }
        entry.marks.insert(.checkpointCompared)
        if local != leader.digest { report.mismatch = leader.index }
    }

    private mutating func updateRollingDigest(_ logged: Entry, effects: inout EntryEffects) {
        var digest = Digest(rollingDigest)
        digest.combine(logged.index.rawValue)
        digest.combine(logged.term.rawValue << 8 | UInt64(logged.kind.rawValue))
        digest.combine(UInt64(bitPattern: calendarTime.nanoseconds))
        if !effects.list.isEmpty {
            effects.write(to: &scratch)
            digest.combine(scratch.bytes)
            scratch.bytes.removeAll(keepingCapacity: true)
        }
        digest.combine(sessions.byteCount + services.nominalByteCount)
        rollingDigest = digest.value
        guard logged.index.rawValue % checkpointEntries == 0 else { return }
        checkpoints.append(CheckpointPayload(index: logged.index, digest: rollingDigest))
        if checkpoints.count > ReplicatedState.checkpointLimit { checkpoints.removeFirst() }
    }

    // MARK: - Commands

    private mutating func applyCommand(_ payload: [UInt8], _ entry: inout AppliedEntry) {
        var reader = ByteReader(payload)
        guard let header = try? RequestNumbering(ofCommand: &reader) else { return }
        entry.ticket = header.ticket
        entry.caller = try? Command.caller(from: &reader)
        entry.isJobWork = Command.isJobWork(in: &reader)
        var operation = try? Operation(from: &reader)
        if !reader.isAtEnd { operation = nil }
        if case .openNodeSession(let node, let incarnation, let boot, let at) = operation {
            openNode(node, incarnation: incarnation, boot: boot, at: at, &entry)
            return
        }
        if case .withdrawWaits(let session) = operation {
            return withdrawWaits(of: session, &entry)
        }
        run(&entry) { $0.executeOnce(header, operation, &$1) }
    }

    /// Applies the commands in order. The entry's other work, such as the digest, is done once.
    private mutating func applySharedEntry(_ payload: [UInt8], _ entry: inout AppliedEntry) {
        entry.marks.insert(.entryShared)
        try? Command.forEach(sharing: payload) { header, caller, isJobWork, command in
            // Commands other than batches are cheap, and a client may rely on their order.
            if command.service == Batch.service, entry.stopsIfWorkIsSpent() {
                return entry.unfinished.append(header.ticket)
            }
            entry.ticket = header.ticket
            entry.caller = caller
            entry.isJobWork = isJobWork
            run(&entry) { $0.executeOnce(header, command, &$1) }
        }
    }

    /// Runs the command of the entry's ticket, charges for it, and emits its outcome.
    private mutating func run(
        _ entry: inout AppliedEntry, _ command: (inout Self, inout AppliedEntry) -> PackedOutcome
    ) {
        let sessionBytes = sessions.byteCount
        let position = entry.effects.list.count
        let ticket = entry.ticket
        let workBefore = entry.work
        // The outcome precedes the events that the command causes, so reserve its position.
        entry.effects.list.append(.outcome(ticket, .plain(.done)))
        let outcome = command(&self, &entry)
        entry.charge(entry.work - workBefore, effectsFrom: position)
        if entry.isMetered { meterSession(ticket.session, outcome, since: sessionBytes, &entry) }
        entry.effects.list[position] = .outcome(ticket, outcome)
    }

    /// A client session and its stored outcomes are charged to the caller who uses it.
    private func meterSession(
        _ session: SessionID, _ outcome: PackedOutcome, since bytes: Int,
        _ entry: inout AppliedEntry
    ) {
        let session =
            if case .plain(.sessionOpened(let opened)) = outcome { opened } else { session }
        guard sessions.table.read(session, { $0.node == nil }) == true else { return }
        entry.meter(sessions.byteCount - bytes, of: 0, keys: [TextKey("\(session.rawValue)")])
    }

    /// Executes a request if it is new, and remembers its outcome.
    private mutating func executeOnce(
        _ header: RequestNumbering, _ operation: Operation?, _ entry: inout AppliedEntry
    ) -> PackedOutcome {
        if case .service(let command) = operation {
            return executeOnce(header, EncodedCommand(command), &entry)
        }
        if header.session.rawValue == 0, case .expireSessions(let at) = operation {
            // This is idempotent, and must work when no session is left.
            expire(at: at, &entry)
            return .plain(.done)
        }
        let verdict = sessions.admit(
            header, isRepeatable: operation?.isRepeatable ?? false, at: stamp)
        if let outcome = verdict.outcome(marking: &entry.marks) { return .plain(outcome) }
        let outcome = operation.map { execute($0, &entry) } ?? .refused(.malformed)
        sessions.record(.plain(outcome), of: header, limit: limits.outcomesPerSession)
        return .plain(outcome)
    }

    private mutating func executeOnce(
        _ header: RequestNumbering, _ command: EncodedCommand, _ entry: inout AppliedEntry
    ) -> PackedOutcome {
        let verdict = sessions.admit(header, isRepeatable: false, at: stamp)
        if command.service == Bulk.service, case .duplicate(let earlier) = verdict,
            let results = earlier.partialResults
        {
            let outcome = execute(bulk: ServiceMessage(copying: command), after: results, &entry)
            sessions.replaceOutcome(of: header.ticket, by: outcome)
            return .plain(outcome)
        }
        if let outcome = verdict.outcome(marking: &entry.marks) { return .plain(outcome) }
        let outcome = execute(command, &entry)
        sessions.record(
            outcome, from: entry.effects.answers.bytes, of: header, limit: limits.outcomesPerSession
        )
        return outcome
    }

    private mutating func execute(_ command: EncodedCommand, _ entry: inout AppliedEntry)
        -> PackedOutcome
    {
        if command.service == Bulk.service {
            return .plain(execute(bulk: ServiceMessage(copying: command), &entry))
        }
        guard let call = command.call else { return executeService(command, &entry) }
        return execute(command, as: call, &entry)
    }

    /// Executes a single command or a batch.
    mutating func executeService(_ command: EncodedCommand, _ entry: inout AppliedEntry)
        -> PackedOutcome
    {
        let batch: Batch? =
            command.service == Batch.service && command.isCommand
            ? try? command.decoded() as Batch : nil
        let since = if let batch { services.since(batch) } else { services.since(command.service) }
        // All members must decide alike, including those that do not know the service yet.
        guard since <= effectiveVersion else { return .plain(.refused(.malformed)) }
        defer { if !entry.roomChanges.isEmpty { services.reactToRoomChanges(&entry) } }
        if let batch {
            guard !isLateCall(batch, entry) else { return .plain(.refused(.superseded)) }
            let answer = services.apply(batch, &entry)
            if case .done = answer {
                for command in batch.commands {
                    entry.recordChange(of: command.service, command.key)
                }
            }
            return .plain(.answered(answer.encoded()))
        }
        do throws(Refusal) {
            switch try services.apply(command, &entry) {
            case .done(let range, let isSuccess):
                if isSuccess { entry.recordChange(of: command.service, command.key) }
                return .answer(in: range)
            case .waiting:
                entry.recordChange(of: command.service, command.key)
                sessions.tickets.wait(entry.ticket, for: command)
                return .plain(.waiting)
            }
        } catch {
            return .plain(.refused(error))
        }
    }

    mutating func execute(_ operation: Operation, _ entry: inout AppliedEntry) -> Outcome {
        switch operation {
        case .openNodeSession, .withdrawWaits:
            preconditionFailure("\(operation) runs outside any session")
        case .openClientSession:
            return openClient(&entry)
        case .keepAlive:
            return .done
        case .expireSessions(let at):
            expire(at: at, &entry)
            return .done
        case .recordClock(let origin, let term):
            recordClock(origin, measuredIn: term, entry)
            return .done
        case .giveUp(let loss):
            services.giveUp(loss, &entry)
            return .done
        case .service(let command):
            let outcome = execute(EncodedCommand(command), &entry)
            return outcome.unpacked(from: entry.effects.answers.bytes)
        case .cancel(let sequence, let service, let key):
            let ticket = Ticket(session: entry.ticket.session, sequence: sequence)
            if sessions.outcome(of: ticket)?.partialResults != nil {
                sessions.replaceOutcome(of: ticket, by: .refused(.alreadyAcknowledged))
            }
            sessions.refuse(ticket)
            sessions.tickets.remove(ticket)
            cancel(ticket, of: service, key, &entry)
            return .done
        }
    }

    /// Emits the outcomes of waiting commands that this entry answered.
    mutating func settle(_ entry: inout AppliedEntry) {
        for late in entry.settled {
            guard sessions.settle(late.ticket, late.answer, entry) else { continue }
            entry.effects.list.append(.outcome(late.ticket, .plain(.answered(late.answer))))
        }
        sessions.tickets.sweep(at: stamp)
    }

    // MARK: - Sessions

    private mutating func openNode(
        _ node: NodeID, incarnation: Incarnation, boot: Boot, at: WallTime,
        _ entry: inout AppliedEntry
    ) {
        if numbering.isPending {
            continueNumbers(at: at)
            entry.numbering = numbering
        }
        let opening = sessions.openNode(
            node, incarnation: incarnation, boot: boot, members: members + learners,
            id: entry.newSession, at: stamp)
        switch opening {
        case .open(let session, let superseded):
            if let superseded {
                entry.marks.insert(.nodeSessionSuperseded)
                endSession(superseded, SessionEnd(isNode: true, at: at), &entry)
                entry.effects.list.append(.nodeSessionEnded(node: node, superseded))
            }
            entry.effects.list.append(.nodeSessionOpened(node: node, boot: boot, session))
        case .refused(let refusal):
            entry.marks.insert(.sessionRefused)
            let ticket = Ticket(session: SessionID(0), sequence: entry.ticket.sequence)
            entry.effects.list.append(.outcome(ticket, .plain(.refused(refusal))))
        }
    }

    private mutating func openClient(_ entry: inout AppliedEntry) -> Outcome {
        let id = entry.newSession
        for ended in sessions.openClient(&entry) {
            endSession(ended, SessionEnd(isNode: false, at: WallTime(milliseconds: 0)), &entry)
        }
        return .sessionOpened(id)
    }

    private mutating func expire(at: WallTime, _ entry: inout AppliedEntry) {
        services.expire(&entry)
        if !sessions.closing.isEmpty {
            endSession(sessions.closing.removeFirst(), SessionEnd(isNode: true, at: at), &entry)
        }
        for (session, node) in sessions.expire(entry) {
            entry.marks.insert(.sessionExpired)
            endSession(session, SessionEnd(isNode: node != nil, at: at), &entry)
            if let node { entry.effects.list.append(.nodeSessionEnded(node: node, session)) }
        }
    }

    mutating func cancel(
        _ ticket: Ticket, of service: UInt8, _ key: String, _ entry: inout AppliedEntry
    ) {
        services.cancel(ticket, of: service, key, &entry)
        entry.changed.append(ServiceKey(service, TextKey(key)))
    }

    /// Hashes the whole state, relying on equal states having equal snapshots.
    public func digest(into digest: inout Digest) {
        for chunk in snapshotChunks() { digest.combine(chunk) }
    }
}

extension SessionVerdict {
    /// The outcome of a request that is not executed now.
    fileprivate func outcome(marking marks: inout MarkSet) -> Outcome? {
        switch self {
        case .execute: return nil
        case .duplicate(let outcome):
            marks.insert(.duplicateRequest)
            return outcome
        case .refused(let refusal):
            marks.insert(.sessionRefused)
            return .refused(refusal)
        }
    }
}

extension Operation {
    /// True for idempotent operations, which need no sequence number.
    fileprivate var isRepeatable: Bool {
        switch self {
        case .keepAlive, .expireSessions: true
        case .openNodeSession, .openClientSession, .service, .cancel, .withdrawWaits, .giveUp,
            .recordClock:
            false
        }
    }
}
