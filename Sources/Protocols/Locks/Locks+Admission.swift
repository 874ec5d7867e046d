extension Locks {
    /// The shortest lease that a client may request.
    public static let shortestLease = Interval.milliseconds(100)

    /// Rejects leases that could expire before the grant reaches the client.
    public static func isAdmissible(_ command: LockCommand, for name: String) -> Bool {
        switch command {
        case .acquire(let wish): wish.lease >= shortestLease
        case .renew(_, let lease): lease >= shortestLease
        case .release: true
        }
    }
}
