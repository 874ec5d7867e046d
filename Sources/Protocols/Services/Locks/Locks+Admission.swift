/// The limits on leases that a node checks before it proposes a client's command.
extension Locks {
    /// The shortest lease that a client may request.
    public static let minLease = Interval.milliseconds(100)

    /// Rejects leases that could expire before the grant reaches the client.
    public static func checkAdmission(_ command: LockCommand, for name: String) throws(FieldError) {
        switch command {
        case .acquire(let options): try ensure("ttl", options.lease, in: minLease...maxLease)
        case .renew(_, let lease): try ensure("ttl", lease, in: minLease...maxLease)
        case .extend(_, let lease?): try ensure("ttl", lease, in: minLease...maxLease)
        case .extend(_, nil), .release: break
        }
    }
}
