/// The members of the cluster, and the changes that operators want.
///
/// ```
/// node3's disk died; a node starts there with an empty one
///   node3.2 asks to join        ──► waits for an operator's word
///   add node3.2 for node3       ──► node3.2 learns; then node3 is out; then node3.2 votes
/// ```
///
/// This is what is wanted. The leader brings it about, one member at a time, by `membership` entries,
/// which alone say who votes (`Raft+Members`).
public struct Members: TableService {
    /// All that were ever heard of, by their names.
    public var table = EndingTable<MemberRow>()

    /// The number in logs and snapshots.
    public static let number: UInt8 = 8
    /// What people call them.
    public static let name = "member"
    /// They are the cluster's nodes.
    public static let scope = Need.node
    /// The fifth version of a cluster brought them.
    public static let since: UInt32 = 5
    /// The most nodes that are kept in mind.
    static let limit = 1_000

    /// Makes a state without members.
    public init() {}

    /// What is known of a member.
    public subscript(id: NodeID) -> MemberRow? { table[TextKey(id.description)] }

    /// All rows in order of the names.
    public var rows: [MemberRow] { table.values.map(\.value) }

    /// True for an id in the form in which `NodeID` writes it.
    public static func isSound(_ command: MemberCommand, for key: String) -> Bool {
        NodeID(name: key) != nil
    }

    /// Refusals change nothing.
    public static func isDone(_ answer: MemberAnswer) -> Bool { answer == .accepted }

    /// Members can be replaced also when there is no room.
    public static func traits(of command: MemberCommand) -> CommandTraits {
        CommandTraits(adds: false)
    }

    /// Changes what is wanted.
    public mutating func apply(
        _ command: MemberCommand, to key: String, _ entry: inout Applied
    ) throws(Refusal) -> Reply<MemberAnswer> {
        guard let id = NodeID(name: key) else { throw .malformed }
        let member = entry.members.first { $0.id == id }
        // A founder may not have said anything yet.
        let silent =
            entry.version >= 8 ? member.map { MemberRow(id: id, incarnation: $0.incarnation) } : nil
        let known = self[id] ?? silent
        switch command {
        case .announce(let incarnation, let address):
            if known == nil, count >= Members.limit, entry.version >= 7 { forgetUnwanted() }
            guard known != nil || count < Members.limit else { return .done(.refused) }
            var row = known ?? MemberRow(id: id, incarnation: incarnation)
            if row.incarnation == Incarnation(0) { row.incarnation = incarnation }
            guard row.incarnation == incarnation else { return .done(.refused) }
            if !address.isEmpty { row.address = address }
            set(row)
        case .add(let replaced):
            // A member that was to leave and is still there stays after all.
            let mayStay = entry.version >= 8 && member != nil
            guard var row = known, row.wish != .leaves || mayStay else { return .done(.unknown) }
            if let replaced {
                guard replaced != id else { return .done(.refused) }
                leave(replaced)
            }
            row.wish = .stays
            set(row)
        case .remove:
            leave(id)
        case .lead:
            guard var row = known else { return .done(.unknown) }
            // The leader that applies this hands over.
            row.leadsFrom = entry.index.rawValue
            set(row)
        }
        return .done(.accepted)
    }

    /// Makes room: forgets a new directory that has asked to join and was not added. It may ask again.
    private mutating func forgetUnwanted() {
        let row = table.values.first {
            $0.value.wish == .none && $0.value.id.formerDirectory != nil
        }
        if let row { table.set(row.key, nil) }
    }

    /// The node belongs to the cluster no more, or is not to. A founder may have died before it said anything.
    mutating func leave(_ id: NodeID) {
        var row = self[id] ?? MemberRow(id: id, incarnation: Incarnation(0))
        row.wish = .leaves
        set(row)
    }

    private mutating func set(_ row: MemberRow) { table.set(TextKey(row.id.description), row) }

    /// The only question is for all of them.
    public static func isList(_ query: Nothing) -> Bool { true }

    /// Names all that were heard of.
    public func answer(_ query: Nothing, of key: String, at time: ClusterTime) -> MemberAnswer {
        .rows(rows)
    }
}

/// What is known of a node that belongs to the cluster, did once, or asks to.
public struct MemberRow {
    /// What an operator wants of it.
    public enum Wish: UInt8, WireCase {
        /// No operator has said anything: founders stay, others wait.
        case none = 0
        /// It is to be a member.
        case stays = 1
        /// It is to be none any more, and never again.
        case leaves = 2
    }

    /// Its id.
    public var id: NodeID
    /// Its data directory.
    public var incarnation: Incarnation
    /// Where other members reach it, as it said itself.
    public var address = ""
    /// What is wanted of it.
    public internal(set) var wish = Wish.none
    /// The entry by which an operator wanted it to lead; 0 for none.
    public internal(set) var leadsFrom: UInt64 = 0
}

extension MemberRow: EndingValue {
    /// It stays known.
    public var end: ClusterTime? { nil }
    /// About what a row takes.
    public var weight: Int { 120 + address.utf8.count }

    /// Writes all fields.
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: id, incarnation, address, wish, leadsFrom)
    }

    /// Reads a row.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            id: try reader.read(), incarnation: try reader.read(), address: try reader.read(),
            wish: try reader.read(), leadsFrom: try reader.read())
    }
}

/// What nodes and operators say of a member.
public enum MemberCommand: Wire {
    /// It is there, with this directory; an empty address leaves the one that is known.
    case announce(Incarnation, address: String)
    /// It is to be a member, in place of another one or besides all others.
    case add(replacing: NodeID?)
    /// It is to leave for good.
    case remove
    /// It is to lead.
    case lead

    /// Writes the kind, then the fields.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .announce(let incarnation, let address): writer.write(kind: 0, incarnation, address)
        case .add(let replaced): writer.write(kind: 1, replaced)
        case .remove: writer.write(byte: 2)
        case .lead: writer.write(byte: 3)
        }
    }

    /// Reads a command.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .announce(try reader.read(), address: try reader.read())
        case 1: self = .add(replacing: try reader.read())
        case 2: self = .remove
        case 3: self = .lead
        default: throw .malformed
        }
    }
}

/// What came of it.
public enum MemberAnswer: Wire {
    /// The leader sees to it.
    case accepted
    /// No node of this name was heard of, or it has left for good.
    case unknown
    /// The name belongs to another directory, or too many nodes wait.
    case refused
    /// All that were heard of.
    case rows([MemberRow])

    /// Writes the kind, then the rows.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .accepted: writer.write(byte: 0)
        case .unknown: writer.write(byte: 1)
        case .refused: writer.write(byte: 2)
        case .rows(let rows): writer.write(kind: 3, rows)
        }
    }

    /// Reads an answer.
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
