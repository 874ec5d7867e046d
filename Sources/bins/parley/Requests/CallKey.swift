import LiveCodecs
import LiveLoop
import Protocols
import Synchronization

/// Identifies the attempts of one change, so that it takes effect at most once, and not after the
/// command has reported its outcome.
///
/// A command makes one call at a time, so all its calls share a slot, where each one keeps the
/// earlier ones from taking effect. Only the operations of a bulk need further slots.
struct CallKey {
    private struct Session {
        /// By index, a name of 16 hexadecimal digits and the latest number.
        var slots: [(name: String, number: Int)] = []
        var position: UInt64 = 0
        /// The cluster has executed a call without a position, so its version is below 29.
        var lacksPositions = false
        var updatedAt = Instant.zero
    }

    /// A retry with an older position could soon be refused. Safety does not depend on this.
    private static let maxAge = Interval.seconds(120)
    /// Renewals of a lock are sent from another thread.
    private static let session = Mutex(Session())

    /// The cluster stores no answers to a request that may wait. Each attempt supersedes the earlier
    /// ones instead.
    let mayWait: Bool
    private let slot: Int
    /// `SLOT/NUMBER`; nil until the call is first sent.
    private var name: String?
    private var position: UInt64 = 0
    private var lacksPositions = false
    /// The call has no key, and so must not be repeated once it is in doubt.
    private(set) var isWithdrawn = false
    /// Why an attempt may have taken effect, or still may.
    var doubt: String?

    init(slot: Int = 0, mayWait: Bool = false) {
        self.slot = slot
        self.mayWait = mayWait
    }

    /// Nil for a read, and for a change that the cluster takes no key for.
    init?(_ method: String, _ path: String) {
        let isKeyless =
            ["/backup/", "/blocks/", "/bulk", "/cluster/"].contains { path.hasPrefix($0) }
            || method == "PATCH" && path.hasPrefix("/images/")
            || method == "POST" && path == "/cache"
        guard method != "GET", method != "HEAD", !isKeyless else { return nil }
        self.init()
    }

    var isRepeatable: Bool { !mayWait && !isWithdrawn }

    /// The header field for the next attempt.
    mutating func nextField() -> (name: String, value: String)? {
        guard !isWithdrawn else { return nil }
        let name = if let name, !mayWait { name } else { advance() }
        if mayWait { return ("Parley-Attempt", "\(name)/\(position)") }
        // An older cluster keeps each `parley-call` key for ten minutes, and only 100,000 of them.
        let key = lacksPositions ? "parley-slot/\(name)" : "parley-call/\(name)/\(position)"
        return ("Idempotency-Key", key)
    }

    /// Takes a node's answer. Returns true if it only asks for the request to be sent again at once.
    ///
    /// Throws `unavailable` if the node offers no newer position than the one that it has refused.
    mutating func onAnswer(status: Int, problem: JSONObject?) throws -> Bool {
        if status < 300, position == 0, isRepeatable, !lacksPositions { Self.update(position: nil) }
        guard let problem else { return false }
        if problem.cell("definite") == "true" {
            // A retry with this number would only get the same refusal.
            name = nil
            if !mayWait { doubt = nil }
        } else if status == 428, let offered = UInt64(problem.cell("position")) {
            Self.update(position: offered)
            guard offered > position else {
                throw HTTPClient.Failure.unavailable(problem.cell("detail"))
            }
            if mayWait { return true }
            // The cluster may have executed the call, and forgotten it.
            guard position == 0 || doubt == nil else { return false }
            position = offered
            doubt = nil
            return true
        } else if problem.cell("limit") == "idempotency_keys", isRepeatable, doubt == nil {
            // Other clients have used up the keys of an older cluster.
            isWithdrawn = true
            return true
        }
        return false
    }

    private mutating func advance() -> String {
        let now = NodeClient.now
        let session = Self.session.withLock { [slot] session in
            while session.slots.count <= slot {
                let name = String(UInt64.random(in: (1 << 60)...UInt64.max), radix: 16)
                session.slots.append((name, 0))
            }
            session.slots[slot].number += 1
            return session
        }
        let isRecent = now - session.updatedAt < Self.maxAge
        position = isRecent ? session.position : 0
        lacksPositions = isRecent && session.lacksPositions
        let next = "\(session.slots[slot].name)/\(session.slots[slot].number)"
        name = next
        return next
    }

    private static func update(position: UInt64?) {
        let now = NodeClient.now
        session.withLock {
            $0.position = position ?? 0
            $0.lacksPositions = position == nil
            $0.updatedAt = now
        }
    }
}

extension CallKey {
    /// Like `onAnswer(status:problem:)`, for a response that is known to come from a node.
    mutating func onResponse(_ response: HTTPResponse) throws -> Bool {
        let status = Int(response.status.code)
        return try onAnswer(status: status, problem: status >= 400 ? response.problem : nil)
    }
}
