/// The callers whose tokens count no more: `web` for all of an issuer, `web/ann` for one user of it.
///
/// Tokens are signed elsewhere and end by themselves. This is for those that must end sooner, because a
/// key was lost or a user has to go. Each node reads its own copy.
public struct Revocations: TableService {
    /// When each was revoked.
    public var table = EndingTable<Revocation>()

    /// The number in logs and snapshots.
    public static let number: UInt8 = 9
    /// What people call them.
    public static let name = "revocation"
    /// They belong to the administration of the cluster.
    public static let scope = Need.node
    /// The ninth version of a cluster brought them.
    public static let since: UInt32 = 9
    /// The first cluster version that can revoke by the time of issue.
    static let issuedBeforeSince: UInt32 = 11
    /// The most that are kept. A cluster that needs more should use tokens that expire sooner.
    static let limit = 100_000

    /// Makes a state without revocations.
    public init() {}

    /// The only query is for all of them.
    public static func isList(_ query: Nothing) -> Bool { true }

    /// An operator must be able to revoke the caller who has filled the state. `limit` bounds the growth.
    public static func traits(of command: RevocationCommand) -> CommandTraits {
        guard case .revokeIssued = command else { return CommandTraits(adds: false) }
        return CommandTraits(adds: false, since: issuedBeforeSince)
    }

    /// True if the tokens of a caller count no more.
    public func has(_ access: Access) -> Bool {
        guard count > 0 else { return false }
        func revokes(_ name: TextKey) -> Bool { table[name]?.covers(access) ?? false }
        if revokes(TextKey(access.issuer)) || revokes(access.callerKey) { return true }
        // Operators write ann of `https://id.example.org/` with one slash.
        guard access.issuer.utf8.last == UInt8(ascii: "/") else { return false }
        return revokes(TextKey(String(access.issuer.unicodeScalars.dropLast())))
            || revokes(TextKey(access.issuer + (access.user ?? "")))
    }

    /// Revokes, or takes that back. A second revocation of a caller never covers less than the first.
    public mutating func apply(
        _ command: RevocationCommand, to key: String, _ entry: inout Applied
    ) throws(Refusal) -> Reply<RevocationAnswer> {
        let name = TextKey(key)
        switch command {
        case .revoke:
            guard table[name] != nil || count < Self.limit else { return .done(.full) }
            table.set(name, Revocation(at: table[name]?.at ?? entry.stamp))
        case .revokeIssued(let time):
            guard entry.version >= Self.issuedBeforeSince else { throw .malformed }
            guard table[name] != nil || count < Self.limit else { return .done(.full) }
            var revocation = table[name] ?? Revocation(at: entry.stamp, issuedBefore: time)
            revocation.issuedBefore = revocation.issuedBefore.map { max($0, time) }
            table.set(name, revocation)
        case .allow:
            guard table[name] != nil else { return .done(.absent) }
            table.set(name, nil)
        }
        return .done(.done)
    }

    /// Names all of them.
    public func answer(
        _ query: Nothing, of key: String, at time: ClusterTime
    ) -> RevocationAnswer {
        .names(
            table.values.map(\.key.text), issuedBefore: table.values.map(\.value.issuedBefore))
    }
}

/// One revocation.
public struct Revocation: EndingValue {
    /// When it was made.
    public var at: ClusterTime
    /// Tokens that were issued later are accepted; nil if none are.
    public var issuedBefore: WallTime?
    /// It stays until somebody takes it back.
    public var end: ClusterTime? { nil }
    /// About what one takes.
    public var weight: Int { 100 }

    /// Older snapshots hold only `at`, which is never negative. So this value announces `issuedBefore`.
    private static let marker = ClusterTime(nanoseconds: -1)

    /// True if it applies to a token of its caller. A token that does not say when it was issued may be old.
    func covers(_ access: Access) -> Bool {
        guard let issuedBefore, let issued = access.issued else { return true }
        return issued <= issuedBefore
    }

    /// Writes the times.
    public func write(to writer: inout ByteWriter) {
        if let issuedBefore { writer.write(fields: Self.marker, issuedBefore) }
        writer.write(fields: at)
    }

    /// Reads a revocation.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        at = try reader.read()
        guard at == Self.marker else { return }
        issuedBefore = try WallTime(from: &reader)
        at = try reader.read()
    }

    init(at: ClusterTime, issuedBefore: WallTime? = nil) {
        self.at = at
        self.issuedBefore = issuedBefore
    }
}

/// What operators do with the tokens of a caller.
public enum RevocationCommand: Wire {
    /// They count no more.
    case revoke
    /// They count again.
    case allow
    /// Those that were issued up to this time count no more, nor do those without `iat`.
    case revokeIssued(before: WallTime)

    /// Writes the kind, then the time.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .revoke: writer.write(byte: 0)
        case .allow: writer.write(byte: 1)
        case .revokeIssued(let time): writer.write(kind: 2, time)
        }
    }

    /// Reads a command.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .revoke
        case 1: self = .allow
        case 2: self = .revokeIssued(before: try reader.read())
        default: throw .malformed
        }
    }
}

/// What came of it.
public enum RevocationAnswer: Wire {
    /// It is so.
    case done
    /// The caller was not revoked.
    case absent
    /// There are too many revocations.
    case full
    /// All revoked callers, and for each its `Revocation.issuedBefore`.
    case names([String], issuedBefore: [WallTime?])

    /// Writes the kind, then the names.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .done: writer.write(byte: 0)
        case .absent: writer.write(byte: 1)
        case .full: writer.write(byte: 2)
        case .names(let names, let times):
            writer.write(kind: times.allSatisfy { $0 == nil } ? 3 : 4, names)
            if times.contains(where: { $0 != nil }) { times.write(to: &writer) }
        }
    }

    /// Reads an answer.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .done
        case 1: self = .absent
        case 2: self = .full
        case 3:
            let names: [String] = try reader.read()
            self = .names(names, issuedBefore: names.map { _ in nil })
        case 4: self = .names(try reader.read(), issuedBefore: try reader.read())
        default: throw .malformed
        }
    }
}

extension ReplicatedState {
    /// True if an operator has said that the tokens of this caller count no more.
    package func isRevoked(_ access: Access) -> Bool {
        services.state(of: Revocations.self)?.has(access) ?? false
    }

    /// True if an entry with these changes may have revoked something.
    package static func mayRevoke(_ changed: [ServiceKey]) -> Bool {
        changed.contains { $0.service == Revocations.number }
    }
}
