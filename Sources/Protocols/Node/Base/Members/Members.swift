/// The desired membership of the cluster, as set by operators.
///
/// ```
/// node3's disk died; a node starts there with an empty one
///   node3.2 asks to join        ──► waits for an operator
///   add node3.2 for node3       ──► node3.2 catches up, node3 is removed, node3.2 votes
/// ```
///
/// This is only the desired state. The leader converges on it one member at a time with
/// `membership` entries, which alone determine who votes (`Raft+Members`). A voter that leaves is a
/// learner for as long as data may depend on it; see `Retirements`.
public struct Members: Service {
    /// All known nodes, by name.
    public var table = ExpiringTable<MemberRow>()
    /// What the members' settings say about tokens.
    package private(set) var access = AccessRecord()

    public static let number: UInt8 = 8
    public static let name = "member"
    public static let scope = Permission.node
    /// The maximum number of rows.
    static let limit = 1_000

    public init() {}

    public var count: Int { table.count }
    public var byteCount: Int { table.byteCount }

    /// The state of a cluster that is restored from a backup: it has other members, but stays closed.
    package var restored: Members {
        var members = Members()
        members.access = access.restored
        return members
    }

    public subscript(id: NodeID) -> MemberRow? { table[TextKey(id.description)] }

    /// All rows, sorted by name.
    public var rows: [MemberRow] { table.values.map(\.value) }

    /// The key must be a node ID in its canonical form.
    public static func validate(_ command: MemberCommand, for key: String) throws(FieldError) {
        try ensure(NodeID(name: key) != nil, "node must be a name such as node3.2")
    }

    public static func isSuccess(_ answer: MemberAnswer) -> Bool { answer == .accepted }

    /// Members must be replaceable even when the state is full.
    public static func traits(of command: MemberCommand) -> CommandTraits {
        CommandTraits(growsState: false)
    }

    public mutating func apply(
        _ command: MemberCommand, to key: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<MemberAnswer> {
        guard let id = NodeID(name: key) else { throw .malformed }
        let member = entry.members.first { $0.id == id }
        // A founder may not have announced itself yet.
        let implicitRow =
            entry.replays(.irrevocableRemovals)
            ? nil : member.map { MemberRow(id: id, incarnation: $0.incarnation) }
        let known = self[id] ?? implicitRow
        switch command {
        case .announce(let incarnation, let address):
            if known == nil, count >= Members.limit, !entry.replays(.fullNodeTableRefuses) {
                evictCandidate()
            }
            guard known != nil || count < Members.limit else { return .done(.refused) }
            var row = known ?? MemberRow(id: id, incarnation: incarnation)
            if row.incarnation == Incarnation(0) { row.incarnation = incarnation }
            guard row.incarnation == incarnation else { return .done(.refused) }
            if !address.isEmpty { row.address = address }
            set(row)
        case .add(let replaced):
            // Adding a member whose removal is still pending cancels the removal.
            let mayStay =
                !entry.replays(.irrevocableRemovals) && member != nil
                || known?.isDemoted == true
            guard var row = known, row.desiredState != .leaves || mayStay else {
                return .done(.unknown)
            }
            if let replaced {
                guard replaced != id else { return .done(.refused) }
                markForRemoval(replaced)
            }
            row.desiredState = .stays
            row.acceptsLoss = false
            set(row)
        case .remove:
            markForRemoval(id)
        case .removeAcceptingLoss:
            markForRemoval(id)
            update(id) { $0.acceptsLoss = true }
        case .recordDisk(let budget):
            guard var row = known else { return .done(.unknown) }
            row.disk = budget
            set(row)
            entry.marks.insert(.diskRecorded)
        case .recordAccess(let setting):
            guard entry.version.supports(.accessRecord) else { throw .malformed }
            access = access.recording(setting, of: id, voters: entry.members.map(\.id))
        case .lead:
            guard var row = known else { return .done(.unknown) }
            // The leader transfers leadership after it has applied this entry.
            row.leadsFrom = entry.index.rawValue
            set(row)
        }
        return .done(.accepted)
    }

    /// Frees a row by evicting a new incarnation that asked to join and was not added. It may ask
    /// again.
    private mutating func evictCandidate() {
        let row = table.values.first {
            $0.value.desiredState == .none && $0.value.id.formerDirectory != nil
        }
        if let row { table.set(row.key, nil) }
    }

    /// Marks the node for removal. It may have no row: a founder can fail before it announces
    /// itself.
    mutating func markForRemoval(_ id: NodeID) {
        var row = self[id] ?? MemberRow(id: id, incarnation: Incarnation(0))
        row.desiredState = .leaves
        set(row)
    }

    /// Keeps the rows consistent with a new membership, since a removal may have been canceled while
    /// its entry was in flight.
    mutating func follow(_ next: MembershipPayload, after voters: [Member], learners: [Member]) {
        for member in voters + learners {
            if next.members.contains(member) {
                update(member.id) { $0.isDemoted = false }
            } else if !next.learners.contains(member) {
                markForRemoval(member.id)
                update(member.id) { $0.isDemoted = false }
            } else if voters.contains(member) {
                update(member.id) { $0.isDemoted = true }
            }
        }
    }

    private mutating func update(_ id: NodeID, _ change: (inout MemberRow) -> Void) {
        guard var row = self[id] else { return }
        change(&row)
        set(row)
    }

    private mutating func set(_ row: MemberRow) { table.set(TextKey(row.id.description), row) }

    public static func isList(_ query: Nothing) -> Bool { true }

    public func answer(_ query: Nothing, of key: String, at time: ClusterTime) -> MemberAnswer {
        .rows(rows)
    }

    // MARK: Snapshots

    private static let accessKind: UInt8 = 2

    /// The access record, if the cluster is closed, and then the rows.
    public struct Parts: SnapshotParts {
        fileprivate var access: AccessRecord?
        fileprivate var rows: ExpiringTable<MemberRow>.Parts

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            guard let access = access.take() else { return rows.writeNext(to: &writer) }
            writer.item { $0.write(kind: Members.accessKind, access) }
            return true
        }
    }

    public func makeParts() -> Parts {
        Parts(access: access.isClosed ? access : nil, rows: table.parts)
    }

    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        guard kind == Self.accessKind else { return try table.restore(kind, from: &reader) }
        guard !access.isClosed, count == 0 else { throw .malformed }
        access = try reader.stream.read()
    }
}

/// A current, former or prospective member of the cluster.
public struct MemberRow {
    /// Whether an operator wants the node in the cluster.
    public enum DesiredState: UInt8, WireCase {
        /// No operator has decided: founders stay, other nodes wait.
        case none = 0
        /// The node should be a member.
        case stays = 1
        /// The node should be removed permanently.
        case leaves = 2
    }

    public var id: NodeID
    /// Identifies its data directory.
    public var incarnation: Incarnation
    /// Its peer address, as announced by the node itself.
    public var address = ""
    public internal(set) var desiredState = DesiredState.none
    /// The index of the entry that requested a leadership transfer to this node; 0 for none.
    public internal(set) var leadsFrom: UInt64 = 0
    /// It is a learner that has been a voter.
    package internal(set) var isDemoted = false
    /// The operator does not want its removal to wait for data that may depend on it.
    package internal(set) var acceptsLoss = false
    /// What its disk can hold, for the nodes that have not heard from it since they started.
    package internal(set) var disk: DiskBudget?
}

extension MemberRow: ExpiringValue {
    /// Rows never expire.
    public var end: ClusterTime? { nil }
    public var weight: Int { 120 + address.utf8.count }

    /// Precedes the fields of cluster version 24, if any is set. It is no `DesiredState`.
    private static let addedFieldsMarker: UInt8 = 0x40
    /// The same for `disk`.
    private static let diskMarker: UInt8 = 0x41

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: id, incarnation, address)
        if isDemoted || acceptsLoss {
            writer.write(kind: Self.addedFieldsMarker, isDemoted, acceptsLoss)
        }
        if let disk { writer.write(kind: Self.diskMarker, disk) }
        writer.write(fields: desiredState, leadsFrom)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(id: try reader.read(), incarnation: try reader.read(), address: try reader.read())
        var ahead = reader
        if try ahead.byte() == Self.addedFieldsMarker {
            reader = ahead
            isDemoted = try reader.read()
            acceptsLoss = try reader.read()
            guard isDemoted || acceptsLoss else { throw .malformed }
        }
        ahead = reader
        if try ahead.byte() == Self.diskMarker {
            reader = ahead
            disk = try DiskBudget(from: &reader)
        }
        desiredState = try reader.read()
        leadsFrom = try reader.read()
    }
}

/// A membership command from a node or an operator.
public enum MemberCommand: Wire {
    /// Reports the node's incarnation and address. An empty address keeps the known one.
    case announce(Incarnation, address: String)
    /// Adds the node, optionally as the replacement for another.
    case add(replacing: NodeID?)
    /// Removes the node permanently, once no data depends on it.
    case remove
    /// Removes the node permanently, even if it has the last good copy of some data.
    case removeAcceptingLoss
    /// Transfers leadership to the node.
    case lead
    /// From the leader: records what the node's disk can hold, or that it no longer limits the others.
    case recordDisk(DiskBudget?)
    /// From the node itself: its `ACCESS`, or nil if it has none. See `AccessRecord`.
    case recordAccess(AccessMode?)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .announce(let incarnation, let address): writer.write(kind: 0, incarnation, address)
        case .add(let replaced): writer.write(kind: 1, replaced)
        case .remove: writer.write(byte: 2)
        case .lead: writer.write(byte: 3)
        case .removeAcceptingLoss: writer.write(byte: 4)
        case .recordDisk(let budget): writer.write(kind: 5, budget)
        case .recordAccess(let setting): writer.write(kind: 6, setting)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .announce(try reader.read(), address: try reader.read())
        case 1: self = .add(replacing: try reader.read())
        case 2: self = .remove
        case 3: self = .lead
        case 4: self = .removeAcceptingLoss
        case 5: self = .recordDisk(try reader.read())
        case 6: self = .recordAccess(try reader.read())
        default: throw .malformed
        }
    }
}

/// The answer to a `MemberCommand`, or the list of known nodes.
public enum MemberAnswer: Wire {
    /// The leader will carry out the change.
    case accepted
    /// The node is unknown or was removed permanently.
    case unknown
    /// The name belongs to another incarnation, the table is full, or a node would replace itself.
    case refused
    /// All known nodes.
    case rows([MemberRow])

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .accepted: writer.write(byte: 0)
        case .unknown: writer.write(byte: 1)
        case .refused: writer.write(byte: 2)
        case .rows(let rows): writer.write(kind: 3, rows)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .accepted
        case 1: self = .unknown
        case 2: self = .refused
        case 3: self = .rows(try reader.read())
        default: throw .malformed
        }
    }
}
