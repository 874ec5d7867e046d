import Protocols
import Synchronization

/// An identity provider: its name, its policy and its current keys.
///
/// All threads share one instance, and its keys may be replaced at any time.
public final class Issuer: Sendable {
    /// The `iss` of its tokens, and its name in logs and revocations.
    public let name: String
    /// The claims that its tokens must have, and the permissions that they grant.
    public let policy: IssuerPolicy
    /// `isCurrent` is false before the first load, and after a failed one.
    private let state = Mutex<(keys: [IssuerKey], isCurrent: Bool)>(([], false))
    private let version = Atomic(0)

    public init(name: String, policy: IssuerPolicy = IssuerPolicy()) {
        self.name = name
        self.policy = policy
    }

    public var keyCount: Int { state.withLock { $0.keys.count } }

    /// `ISSUER/1001` for `ISSUER/partner:1001`, if that is this provider's prefix; otherwise nil.
    func caller(misnamed caller: String) -> String? {
        let starts = [name + "/"] + (name.hasSuffix("/") ? [name] : [])
        guard let start = starts.first(where: { caller.utf8.starts(with: $0.utf8) }) else {
            return nil
        }
        let user = String(decoding: caller.utf8.dropFirst(start.utf8.count), as: UTF8.self)
        return policy.userPrefix.begins(user) ? start + policy.userPrefix.subject(of: user) : nil
    }

    /// Incremented whenever the keys change.
    var keyVersion: Int { version.load(ordering: .acquiring) }

    /// Replaces the keys. `isCurrent` is false if some are stale because their source failed.
    public func setKeys(_ sets: [KeySet], isCurrent: Bool = true) {
        let keys = sets.flatMap(\.keys)
        let old = state.withLock { exchange(&$0, with: (keys, isCurrent)).keys }
        if keys != old { version.add(1, ordering: .releasing) }
    }

    /// Throws unless one of the keys verifies the signature.
    func verify(
        _ signed: ArraySlice<UInt8>, _ signature: [UInt8], algorithm: String?, keyID: String?
    ) throws(TokenError) {
        let (keys, isCurrent) = state.withLock { $0 }
        let withID = keys.filter { keyID != nil && $0.id == keyID }
        let candidates = withID.isEmpty ? keys.filter { keyID == nil || $0.id == nil } : withID
        let withAlgorithm = candidates.filter { $0.algorithm.rawValue == algorithm }
        if withAlgorithm.contains(where: { $0.verifies(signed, signature) }) { return }
        if IssuerKey.Algorithm(rawValue: algorithm ?? "") != nil {
            guard withID.isEmpty else { throw .signature(issuer: name) }
            throw isCurrent ? .unknownKey(issuer: name, id: keyID) : .keysUnavailable(issuer: name)
        }
        let expected = Set((withID.isEmpty ? keys : withID).map(\.algorithm.rawValue)).sorted()
        throw .algorithm(
            expected: expected.isEmpty
                ? "ES256, ES384, EdDSA or RS256" : expected.joined(separator: " or "))
    }
}
