/// A right that a request needs.
public struct Need: Equatable, Sendable {
    /// What it is about: `lock`, `room`, and so on.
    public var kind: String
    /// The name; nil if it is about all of the kind, as a list is.
    public var name: String?
    /// True if the request may change something.
    public var isWrite: Bool

    /// To speak as somebody.
    public static let user = "user"
    /// Status and metrics; for changes, the members.
    public static let node = "node"
    /// To speak for another cluster.
    public static let peer = "peer"
    /// Everything there is; only `*` covers it.
    public static let everything = "*"

    /// Makes a need.
    public init(_ kind: String, _ name: String?, isWrite: Bool) {
        self.kind = kind
        self.name = name
        self.isWrite = isWrite
    }
}

extension Need: CustomStringConvertible {
    /// The right as it would stand in a token: `write lock:report`.
    public var description: String {
        let entry = kind == Need.everything ? kind : name.map { "\(kind):\($0)" } ?? "\(kind)*:"
        return (isWrite ? "write " : "read ") + entry
    }
}
