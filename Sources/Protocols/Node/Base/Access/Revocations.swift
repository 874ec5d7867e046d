/// The callers whose tokens are revoked: `web` for a whole issuer, `web/ann` for one of its users.
///
/// Tokens are signed elsewhere and expire on their own. A revocation invalidates them sooner, for
/// example after a key has leaked or a user was banned. Each node checks its local copy.
public struct Revocations: TableService {
    /// Keyed by caller.
    public var table = ExpiringTable<Revocation>()

    public static let number: UInt8 = 9
    public static let name = "revocation"
    /// Revoking is part of cluster administration.
    public static let scope = Permission.node
    /// The maximum number of revocations. A cluster that needs more should use shorter-lived
    /// tokens.
    static let limit = 100_000

    public init() {}

    public static func isList(_ query: Nothing) -> Bool { true }

    /// An operator must be able to revoke the caller who has filled the state. `limit` bounds the growth.
    public static func traits(of command: RevocationCommand) -> CommandTraits {
        CommandTraits(growsState: false)
    }

    public func isRevoked(_ access: Access) -> Bool {
        guard count > 0 else { return false }
        func revokes(_ name: TextKey) -> Bool { table[name]?.covers(access) ?? false }
        if revokes(TextKey(access.issuer)) || revokes(access.callerKey) { return true }
        // Operators write user ann of issuer `https://id.example.org/` with a single slash.
        guard access.issuer.utf8.last == UInt8(ascii: "/") else { return false }
        return revokes(TextKey(String(access.issuer.unicodeScalars.dropLast())))
            || revokes(TextKey(access.issuer + (access.subject ?? "")))
    }

    /// True if even future tokens of this user are revoked.
    package func isWhollyRevoked(_ user: String, of issuer: String, prefix: UserPrefix) -> Bool {
        guard count > 0 else { return false }
        let never = WallTime(milliseconds: .max)
        return isRevoked(
            Access(issuer: issuer, user: user, issued: never, expires: never, userPrefix: prefix))
    }

    /// The same for a user in whose name this token acts.
    package func isWhollyRevoked(_ user: String, for access: Access) -> Bool {
        isWhollyRevoked(user, of: access.issuer, prefix: access.userPrefix)
    }

    /// Adds or removes a revocation. A second revocation of a caller never covers less than the
    /// first.
    public mutating func apply(
        _ command: RevocationCommand, to key: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<RevocationAnswer> {
        let name = TextKey(key)
        switch command {
        case .revoke:
            guard table[name] != nil || count < Self.limit else { return .done(.full) }
            table.set(name, Revocation(at: table[name]?.at ?? entry.stamp))
        case .revokeIssued(let time):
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

    /// Lists all revocations.
    public func answer(_ query: Nothing, of key: String, at time: ClusterTime) -> RevocationAnswer {
        .names(table.values.map(\.key.text), issuedBefore: table.values.map(\.value.issuedBefore))
    }
}

/// The revocation of one caller's tokens.
public struct Revocation: ExpiringValue {
    public var at: ClusterTime
    /// Tokens issued after this time are accepted; nil if all are revoked.
    public var issuedBefore: WallTime?
    /// A revocation never expires.
    public var end: ClusterTime? { nil }
    public var weight: Int { 100 }

    /// Signals that `issuedBefore` follows. Older snapshots hold only `at`, which is never
    /// negative.
    private static let marker = ClusterTime(nanoseconds: -1)

    /// Whether this revokes a token of its caller. A token without an issue time may be old, so it
    /// is revoked.
    func covers(_ access: Access) -> Bool {
        guard let issuedBefore, let issued = access.issued else { return true }
        return issued <= issuedBefore
    }
}

extension Revocation {
    public func write(to writer: inout ByteWriter) {
        if let issuedBefore { writer.write(fields: Self.marker, issuedBefore) }
        writer.write(fields: at)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        at = try reader.read()
        guard at == Self.marker else { return }
        issuedBefore = try WallTime(from: &reader)
        at = try reader.read()
    }
}

/// An operator's change to the validity of a caller's tokens.
public enum RevocationCommand: Wire {
    /// Revokes all of them.
    case revoke
    /// Removes the revocation.
    case allow
    /// Revokes those issued up to this time, and those without `iat`.
    case revokeIssued(before: WallTime)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .revoke: writer.write(byte: 0)
        case .allow: writer.write(byte: 1)
        case .revokeIssued(let time): writer.write(kind: 2, time)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .revoke
        case 1: self = .allow
        case 2: self = .revokeIssued(before: try reader.read())
        default: throw .malformed
        }
    }
}

/// The answer to a `RevocationCommand`, or the list of revocations.
public enum RevocationAnswer: Wire {
    case done
    /// The caller was not revoked.
    case absent
    /// There are too many revocations.
    case full
    /// All revoked callers, and for each its `Revocation.issuedBefore`.
    case names([String], issuedBefore: [WallTime?])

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
    package var revocations: Revocations { services.state(of: Revocations.self) ?? Revocations() }

    package func isRevoked(_ access: Access) -> Bool {
        services.state(of: Revocations.self)?.isRevoked(access) ?? false
    }

    /// True if an entry with these changes may have revoked something.
    package static func mayRevoke(_ changed: [ServiceKey]) -> Bool {
        changed.contains { $0.service == Revocations.number }
    }
}
