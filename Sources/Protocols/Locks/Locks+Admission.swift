extension Locks {
    /// The shortest lease that a client may request.
    public static let minLease = Interval.milliseconds(100)

    /// Rejects leases that could expire before the grant reaches the client.
    public static func isAdmissible(_ command: LockCommand, for name: String) -> Bool {
        switch command {
        case .acquire(let options): options.lease >= minLease
        case .renew(_, let lease): lease >= minLease
        case .release: true
        }
    }
}
