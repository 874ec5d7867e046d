/// What a caller may do, as its token says. The driver has verified the token.
///
/// ```
/// {"iss": "web", "sub": "ann", "exp": 1798100000, "write": ["room:tea", "image*:"]}
/// ```
///
/// It takes one pointer, and thousands of connections with the same token share it.
public struct Access: Equatable, Sendable {
    private struct Claims: Equatable {
        let caller: TextKey
        let issuer: String
        let user: String?
        let issued: WallTime?
        let expires: WallTime
        let write: [Scope]
        let read: [Scope]
    }

    private let claims: [Claims]

    /// The backend or team whose key signed the token.
    public var issuer: String { claims[0].issuer }
    /// Whom the caller speaks as; nil if the token names nobody.
    public var user: String? { claims[0].user }
    /// When it was issued; nil if the token does not say.
    public var issued: WallTime? { claims[0].issued }
    /// When it ends. Clocks may differ by `leeway`.
    public var expires: WallTime { claims[0].expires }
    /// What the caller may read and change.
    public var write: [Scope] { claims[0].write }
    /// What the caller may only read.
    public var read: [Scope] { claims[0].read }

    /// How far clocks may differ.
    public static let leeway = Interval.seconds(60)

    /// In two hundred years: intervals go no further.
    private static let latest = WallTime(milliseconds: 8_000_000_000_000)

    /// The rights of clients that send images in frames: they have shown that they have ENCRYPTION_KEY.
    public static let forFrames = Access(
        issuer: "frames", expires: latest,
        write: [Scope("image*:")].compactMap { $0 })

    /// Makes the rights of a caller.
    public init(
        issuer: String, user: String? = nil, issued: WallTime? = nil, expires: WallTime,
        write: [Scope] = [], read: [Scope] = []
    ) {
        // A token may name any number.
        let expires = min(max(expires, WallTime(milliseconds: 0)), Self.latest)
        let caller = user.map { "\(issuer)/\($0)" } ?? issuer
        claims = [
            Claims(
                caller: TextKey(caller), issuer: issuer, user: user, issued: issued,
                expires: expires, write: write,
                read: read)
        ]
    }

    /// The caller in logs and revocations: `web/ann`, or `web` if the token names nobody.
    public var caller: String { claims[0].caller.text }
    /// The same as a key.
    package var callerKey: TextKey { claims[0].caller }

    /// True if this is the token's user. Two names that only look alike are two names, as they are in rooms.
    private func isUser(_ name: String?) -> Bool {
        guard let user, let name else { return user == nil && name == nil }
        return user.utf8.elementsEqual(name.utf8)
    }

    /// True if the token is over, also for a clock that is behind.
    public func isOver(at time: WallTime) -> Bool {
        time.milliseconds > expires.milliseconds + Self.leeway.milliseconds
    }

    /// How long the token still counts.
    package func remaining(at time: WallTime) -> Interval {
        .milliseconds(expires.milliseconds - time.milliseconds) + Self.leeway
    }

    /// True if this gives all that another token of the same user gives, and may take its place.
    package func includes(_ other: Access) -> Bool {
        isUser(other.user) && other.write.allSatisfy(write.contains)
            && other.read.allSatisfy { read.contains($0) || write.contains($0) }
    }

    /// True if the token gives the right that a request needs.
    public func allows(_ need: Need) -> Bool {
        // A token that names a user may speak as that user.
        if need.kind == Need.user, need.name != nil, isUser(need.name) { return true }
        return write.contains { $0.covers(need) }
            || !need.isWrite && read.contains { $0.covers(need) }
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
/// The star stands before the colon, because backends put what users typed behind it.
public struct Scope: Equatable, Sendable {
    /// What it is about; `*` for everything.
    public let kind: String
    /// The name, or what names begin with.
    public let name: String
    /// True if all names count that begin with this one.
    public let isPrefix: Bool

    /// Reads an entry. One without a colon, such as `lock`, covers nothing, and is nil.
    public init?(_ text: String) {
        guard text != "*" else {
            (kind, name, isPrefix) = ("*", "", true)
            return
        }
        guard let colon = text.utf8.firstIndex(of: UInt8(ascii: ":")) else { return nil }
        let kind = text[..<colon]
        isPrefix = kind.last == "*"
        self.kind = String(isPrefix ? kind.dropLast() : kind)
        name = String(text[text.utf8.index(after: colon)...])
        guard !self.kind.isEmpty, self.kind != "*" else { return nil }
    }

    /// True if both give the same.
    public static func == (a: Scope, b: Scope) -> Bool {
        a.kind == b.kind && a.isPrefix == b.isPrefix && a.name.utf8.elementsEqual(b.name.utf8)
    }

    /// True if the entry gives what a request needs, be it reading or writing.
    package func covers(_ need: Need) -> Bool {
        if kind == "*" { return true }
        guard kind == need.kind else { return false }
        guard let wanted = need.name else { return isPrefix && name.isEmpty }
        // Bytes are compared: two names that only look alike are two names.
        return isPrefix
            ? wanted.utf8.starts(with: name.utf8) : wanted.utf8.elementsEqual(name.utf8)
    }
}

extension Scope: Wire {
    /// Writes the entry as it stands in a token.
    public func write(to writer: inout ByteWriter) { writer.write(description) }

    /// Reads an entry.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard let scope = Scope(try reader.string()) else { throw .malformed }
        self = scope
    }
}

extension Scope: CustomStringConvertible {
    /// The entry as it stands in a token.
    public var description: String { kind == "*" ? "*" : "\(kind)\(isPrefix ? "*" : ""):\(name)" }
}

extension Access: Wire {
    /// Writes all fields. Older recordings begin with the issuer, which is never empty there, so an empty string
    /// announces `issued`.
    public func write(to writer: inout ByteWriter) {
        if issued != nil || issuer.isEmpty { writer.write(fields: "", issued) }
        writer.write(fields: issuer, user, expires, write, read)
    }

    /// Reads the rights of a caller.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        var issuer: String = try reader.read()
        var issued: WallTime?
        if issuer.isEmpty {
            issued = try reader.read()
            issuer = try reader.read()
            guard issued != nil || issuer.isEmpty else { throw .malformed }
        }
        self.init(
            issuer: issuer, user: try reader.read(), issued: issued, expires: try reader.read(),
            write: try reader.read(), read: try reader.read())
    }
}
