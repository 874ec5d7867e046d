/// A caller's permissions, from a token that the driver has verified.
///
/// ```
/// {"iss": "web", "sub": "ann", "exp": 1798100000, "write": ["room:tea", "image*:"]}
/// ```
///
/// The value is a single pointer, shared by all connections that use the same token.
public struct Access: Equatable, Sendable {
    private struct Claims: Equatable {
        let caller: TextKey
        let issuer: String
        let user: String?
        let userPrefix: UserPrefix
        let issued: WallTime?
        let expires: WallTime
        let write: [Scope]
        let read: [Scope]
        let isReadOnly: Bool
        let forbidsSending: Bool
        let forbidsCreating: Bool
        let mayActForOthers: Bool
        let maxUploadSize: UInt64?
    }

    private let claims: Box<Claims>

    /// The backend or team whose key signed the token.
    public var issuer: String { claims.value.issuer }
    /// The user that the caller acts as; nil if the token names none.
    public var user: String? { claims.value.user }
    /// What precedes the issuer's name for a user in `user`.
    public var userPrefix: UserPrefix { claims.value.userPrefix }
    /// The issuer's name for `user`.
    package var subject: String? { user.map(userPrefix.subject) }
    /// Nil if the token has no `iat` claim.
    public var issued: WallTime? { claims.value.issued }
    /// The token is accepted for `leeway` beyond this time.
    public var expires: WallTime { claims.value.expires }
    /// What the caller may read and change.
    public var write: [Scope] { claims.value.write }
    /// What the caller may only read.
    public var read: [Scope] { claims.value.read }
    /// The caller cannot write as its user either, for example in private rooms that list the user.
    public var isReadOnly: Bool { claims.value.isReadOnly }
    /// The claim `no_send`: the caller cannot send or edit messages.
    public var forbidsSending: Bool { claims.value.forbidsSending }
    /// The claim `no_create`: the caller cannot create or delete rooms.
    public var forbidsCreating: Bool { claims.value.forbidsCreating }
    /// It may write with `user` or `moderate`, as a backend does.
    public var mayActForOthers: Bool { claims.value.mayActForOthers }
    /// The length of the largest image that the caller may begin to upload.
    public var maxUploadSize: UInt64? { claims.value.maxUploadSize }

    /// The tolerated clock skew.
    public static let leeway = Interval.seconds(60)

    /// About 200 years from now; an `Interval` cannot reach much further.
    private static let maxExpiry = WallTime(milliseconds: 8_000_000_000_000)

    /// The permissions of clients that upload images in frames. They authenticate with
    /// ENCRYPTION_KEY.
    public static let forFrames = Access(
        issuer: "frames", expires: maxExpiry,
        write: [Scope("image*:")].compactMap { $0 })

    public init(
        issuer: String, user: String? = nil, issued: WallTime? = nil, expires: WallTime,
        write: [Scope] = [], read: [Scope] = [], isReadOnly: Bool = false,
        forbidsSending: Bool = false, forbidsCreating: Bool = false, maxUploadSize: UInt64? = nil,
        userPrefix: UserPrefix = .empty
    ) {
        // A token may contain any number.
        let expires = min(max(expires, WallTime(milliseconds: 0)), Self.maxExpiry)
        let caller = user.map { "\(issuer)/\(userPrefix.subject(of: $0))" } ?? issuer
        let kinds = ["*", Permission.user, Permission.moderate]
        claims = Box(
            Claims(
                caller: TextKey(caller), issuer: issuer, user: user, userPrefix: userPrefix,
                issued: issued, expires: expires, write: isReadOnly ? [] : write,
                read: isReadOnly ? read + write : read, isReadOnly: isReadOnly,
                forbidsSending: forbidsSending, forbidsCreating: forbidsCreating,
                mayActForOthers: write.contains { kinds.contains($0.kind) },
                maxUploadSize: maxUploadSize))
    }

    /// The caller's name in logs and revocations: `web/ann`, or `web` if the token names no user.
    public var caller: String { claims.value.caller.text }
    public var callerKey: TextKey { claims.value.caller }

    /// The caller's name that a user of the same issuer has.
    package func callerKey(of user: String) -> TextKey {
        TextKey("\(issuer)/\(userPrefix.subject(of: user))")
    }

    /// The user whom a request names, unless that is the token's own.
    package func otherUser(_ named: String?) -> String? { isUser(named) ? nil : named }

    /// Compares bytes, as rooms do: canonically equivalent names are different users.
    private func isUser(_ name: String?) -> Bool {
        guard let user, let name else { return user == nil && name == nil }
        return user.utf8.elementsEqual(name.utf8)
    }

    /// True if the token has expired, allowing for clock skew.
    public func isExpired(at time: WallTime) -> Bool {
        time.milliseconds > expires.milliseconds + Self.leeway.milliseconds
    }

    /// How long the token remains valid.
    package func remainingLifetime(at time: WallTime) -> Interval {
        .milliseconds(expires.milliseconds - time.milliseconds) + Self.leeway
    }

    /// True if this token has the same user and at least the permissions of `other`, so it can
    /// replace it.
    package func includes(_ other: Access) -> Bool {
        isUser(other.user) && (other.isReadOnly || !isReadOnly)
            && (other.isReadOnly || other.forbidsSending || !forbidsSending)
            && (other.isReadOnly || other.forbidsCreating || !forbidsCreating)
            && other.write.allSatisfy(write.contains)
            && other.read.allSatisfy { read.contains($0) || write.contains($0) }
    }

    public func allows(_ permission: Permission) -> Bool {
        // A token that names a user may act as that user.
        if permission.kind == Permission.user, permission.name != nil, isUser(permission.name) {
            return true
        }
        return write.contains { $0.covers(permission) }
            || !permission.isWrite && read.contains { $0.covers(permission) }
    }
}

/// One entry of a token's `read` or `write`.
///
/// ```
/// lock:a      the lock a
/// lock*:a     all locks whose names begin with a
/// lock*:      all locks
/// *           everything
/// ```
///
/// The star precedes the colon because backends append user input after the colon.
public struct Scope: Equatable, Sendable {
    /// The kind of resource; `*` for everything.
    public let kind: String
    /// The name or name prefix.
    public let name: String
    public let isPrefix: Bool

    /// Parses an entry. Returns nil for one without a colon, such as `lock`, which covers nothing.
    public init?(_ text: String) {
        guard text != "*" else {
            kind = "*"
            name = ""
            isPrefix = true
            return
        }
        guard let colon = text.utf8.firstIndex(of: UInt8(ascii: ":")) else { return nil }
        let kind = text[..<colon]
        isPrefix = kind.last == "*"
        self.kind = String(isPrefix ? kind.dropLast() : kind)
        name = String(text[text.utf8.index(after: colon)...])
        guard !self.kind.isEmpty, self.kind != "*" else { return nil }
    }

    public static func == (a: Scope, b: Scope) -> Bool {
        a.kind == b.kind && a.isPrefix == b.isPrefix && a.name.utf8.elementsEqual(b.name.utf8)
    }

    /// Matches kind and name; ignores `isWrite`.
    package func covers(_ permission: Permission) -> Bool {
        if kind == "*" { return true }
        guard kind == permission.kind else { return false }
        guard let requested = permission.name else { return isPrefix && name.isEmpty }
        guard isPrefix || !permission.isPrefix else { return false }
        // Compare bytes: canonically equivalent names are different names.
        return isPrefix
            ? requested.utf8.starts(with: name.utf8) : requested.utf8.elementsEqual(name.utf8)
    }
}

extension Scope: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(description) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard let scope = Scope(try reader.string()) else { throw .malformed }
        self = scope
    }
}

extension Scope: CustomStringConvertible {
    /// The entry as written in a token.
    public var description: String { kind == "*" ? "*" : "\(kind)\(isPrefix ? "*" : ""):\(name)" }
}

extension Access: Wire {
    private static let readOnlyMarker = "read-only"
    private static let noSendMarker = "no-send"
    private static let noCreateMarker = "no-create"
    private static let prefixMarker = "user-prefix"
    private static let uploadSizeMarker = "max-upload-size"

    /// Older recordings start with the issuer, which is never empty in them. So a leading empty
    /// string signals that `issued` follows. Without `issued`, a marker may take the issuer's place.
    public func write(to writer: inout ByteWriter) {
        if userPrefix != .empty {
            writer.write(fields: "", WallTime?.none, Self.prefixMarker, userPrefix.text)
        }
        if forbidsCreating { writer.write(fields: "", WallTime?.none, Self.noCreateMarker) }
        if forbidsSending { writer.write(fields: "", WallTime?.none, Self.noSendMarker) }
        if let maxUploadSize {
            writer.write(fields: "", WallTime?.none, Self.uploadSizeMarker, maxUploadSize)
        }
        if isReadOnly { writer.write(fields: "", WallTime?.none, Self.readOnlyMarker) }
        if issued != nil || issuer.isEmpty { writer.write(fields: "", issued) }
        writer.write(fields: issuer, user, expires, write, read)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        var issued = WallTime?.none
        var isReadOnly = false
        var maxUploadSize = UInt64?.none
        var forbidsSending = false
        var forbidsCreating = false
        var userPrefix = UserPrefix.empty
        var issuer: String = try reader.read()
        while issuer.isEmpty {
            issued = try reader.read()
            issuer = try reader.read()
            guard issued == nil, !issuer.isEmpty else { break }
            switch issuer {
            case Self.prefixMarker
            where userPrefix == .empty && !forbidsCreating && !forbidsSending && !isReadOnly
                && maxUploadSize == nil:
                userPrefix = UserPrefix(try reader.string())
                guard userPrefix != .empty else { throw .malformed }
            case Self.noCreateMarker
            where !forbidsCreating && !forbidsSending && !isReadOnly && maxUploadSize == nil:
                forbidsCreating = true
            case Self.noSendMarker where !forbidsSending && !isReadOnly && maxUploadSize == nil:
                forbidsSending = true
            case Self.uploadSizeMarker where !isReadOnly && maxUploadSize == nil:
                maxUploadSize = try reader.number()
            case Self.readOnlyMarker where !isReadOnly: isReadOnly = true
            default: throw .malformed
            }
            issuer = try reader.read()
        }
        self.init(
            issuer: issuer, user: try reader.read(), issued: issued, expires: try reader.read(),
            write: try reader.read(), read: try reader.read(), isReadOnly: isReadOnly,
            forbidsSending: forbidsSending, forbidsCreating: forbidsCreating,
            maxUploadSize: maxUploadSize, userPrefix: userPrefix)
    }
}
