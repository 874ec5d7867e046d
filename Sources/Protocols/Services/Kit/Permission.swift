/// A permission that a request requires.
public struct Permission: Equatable, Sendable {
    /// The kind of resource: `lock`, `room`, and so on.
    public var kind: String
    /// The name of the resource; nil for all resources of the kind, as for a list.
    public var name: String?
    public var isWrite: Bool
    /// It is needed for every name that starts with `name`.
    package var isPrefix = false

    /// The kind for acting as a user.
    public static let user = "user"
    /// The kind for moderating rooms.
    public static let moderate = "moderate"
    /// The kind for reading status and metrics, and for changing the membership.
    public static let node = "node"
    /// The kind for acting as another cluster.
    public static let peer = "peer"
    /// The kind that only the scope `*` covers.
    public static let everything = "*"

    public init(_ kind: String, _ name: String?, isWrite: Bool) {
        self.kind = kind
        self.name = name
        self.isWrite = isWrite
    }
}

extension Permission: CustomStringConvertible {
    /// The permission as written in a token: `write lock:report`.
    public var description: String {
        let separator = isPrefix || name == nil ? "*:" : ":"
        let entry = kind == Permission.everything ? kind : kind + separator + (name ?? "")
        return (isWrite ? "write " : "read ") + entry
    }
}
