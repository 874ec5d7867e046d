import Foundation

/// Why a request failed.
///
/// A cancelled task gets `CancellationError` instead, and errors of your own closures and of your
/// types' coding are passed on.
public struct ParleyError: Error, Sendable, CustomStringConvertible, LocalizedError {
    /// What the failure means for the caller.
    public enum Kind: String, Sendable {
        /// No node served the request in time. Nothing was done.
        case unavailable = "Unavailable"
        /// The request may or may not have been done.
        case outcomeUnknown = "OutcomeUnknown"
        /// A condition is not met, such as the version of a value. Nothing was done.
        case conflict = "Conflict"
        /// Others hold the lock.
        case locked = "Locked"
        /// The lock or the job is not yours any more.
        case leaseLost = "LeaseLost"
        /// The queue, the room or the cluster has reached its limit.
        case full = "Full"
        /// The request is wrong or not allowed; `status` and `detail` say why.
        case other = "ParleyError"
    }

    /// What the failure means for the caller.
    public internal(set) var kind: Kind
    /// The HTTP status, if a node answered. Refusals in chat get the status that fits them.
    public let status: Int?
    /// The cause, for people.
    public internal(set) var detail: String
    /// The URL of the node that was asked last.
    public let node: String?

    init(_ detail: String, kind: Kind = .other, status: Int? = nil, node: String? = nil) {
        (self.kind, self.status, self.detail, self.node) = (kind, status, detail, node)
    }

    static let closed = ParleyError("The client is closed.")

    /// Trying again later may help.
    var isTemporary: Bool { kind == .unavailable || kind == .outcomeUnknown }

    /// The kind, the cause, the status and the node.
    public var description: String {
        let source = [status.map(String.init), node].compactMap { $0 }.joined(separator: " from ")
        return "\(kind.rawValue): \(detail)" + (source.isEmpty ? "" : " [\(source)]")
    }

    /// The same as `description`.
    public var errorDescription: String? { description }
}
