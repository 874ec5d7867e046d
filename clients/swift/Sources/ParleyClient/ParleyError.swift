import Foundation

/// Why a request failed.
///
/// A cancelled task gets `CancellationError` instead. Errors from your own closures and `Codable`
/// types are rethrown.
public struct ParleyError: Error, Sendable, CustomStringConvertible, LocalizedError {
    /// What the failure means for the caller.
    public enum Kind: String, Sendable {
        /// No node served the request in time. Nothing was changed.
        case unavailable = "Unavailable"
        /// The request may or may not have been applied.
        case outcomeUnknown = "OutcomeUnknown"
        /// A precondition, such as a version, was not met. Nothing was changed.
        case conflict = "Conflict"
        /// Someone else holds the lock.
        case locked = "Locked"
        /// You no longer hold the lock or job.
        case leaseLost = "LeaseLost"
        /// The queue, the room or the cluster has reached its limit.
        case full = "Full"
        /// The request is invalid or not allowed; `status` and `detail` say why.
        case other = "ParleyError"
    }

    public internal(set) var kind: Kind
    /// The HTTP status, if a node responded. Chat errors get the equivalent status.
    public let status: Int?
    /// The human-readable cause.
    public internal(set) var detail: String
    /// "banned", "muted" or "revoked", if that is why the user was refused.
    public let reason: String?
    /// For a muted or banned user, as in `RestrictionInfo`.
    public var restrictedAt: Date? { restriction.at }
    public var restrictedUntil: Date? { restriction.until }
    public var restrictionReason: String? { restriction.reason }
    private let restriction: RestrictionDetails
    /// The URL of the node that was tried last.
    public let node: String?
    /// After `sendMany`: the ID or the error of each item, or nil for one that was not sent.
    public internal(set) var results: [Result<String, any Error>?] = []
    /// The node can still serve the other rooms of its connection.
    var concernsOneRoom = false
    /// The refusal comes from the log, so no attempt of its call can take effect any more.
    var isDefinite = false
    /// Set if a WebSocket has refused the token as expired or not yet valid.
    var tokenTime: TokenTime?

    init(
        _ detail: String, kind: Kind = .other, status: Int? = nil, node: String? = nil,
        reason: String? = nil, restriction: RestrictionDetails = RestrictionDetails()
    ) {
        self.reason = reason
        self.restriction = restriction
        self.kind = kind
        self.status = status
        self.detail = detail
        self.node = node
    }

    static let closed = ParleyError("The client is closed.")

    /// A later retry may succeed.
    var isTemporary: Bool { kind == .unavailable || kind == .outcomeUnknown }

    public var description: String {
        let source = [status.map(String.init), node].compactMap { $0 }.joined(separator: " from ")
        return "\(kind.rawValue): \(detail)" + (source.isEmpty ? "" : " [\(source)]")
    }

    public var errorDescription: String? { description }
}

/// Throw this in a handler if a retry cannot help. The job becomes a dead letter at once.
public struct PermanentError: Error, CustomStringConvertible, LocalizedError {
    public let description: String

    public init(_ description: String) { self.description = description }

    public var errorDescription: String? { description }
}

/// Throw this in a handler to run the job again after `delay`, without using up an attempt.
public struct Postpone: Error, CustomStringConvertible {
    /// In seconds, up to 3,660 days. With any other value, the job fails.
    public let delay: Double

    public init(_ delay: Double) { self.delay = delay }

    var isValid: Bool { (0...3_660 * 86_400).contains(delay) }

    public var description: String {
        isValid
            ? "The job is postponed by \(delay) s."
            : "A job can be postponed by 0 seconds to 3,660 days, not by \(delay)."
    }
}
