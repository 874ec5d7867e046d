/// Lets the requests of a job use the headroom of a full cluster, and wait if that is used up.
///
/// A request names its job only after a refusal, because it then cannot share a bulk.
@Loop
final class JobContext {
    private static let header = "Parley-Job"

    private let lease: Lease
    private let receipt: Receipt
    private let ackToken: String?
    private var timeLimitEnd = Double.infinity
    private var waits = 0
    private var pausedAt: Double?
    /// The worker has let go of the job. What the handler has left running counts as a producer.
    var isReleased = false
    var onWait: (@Loop () -> Void)?

    init(_ lease: Lease, _ receipt: Receipt, ackToken: String?) {
        self.lease = lease
        self.receipt = receipt
        self.ackToken = ackToken
    }

    /// The end of the time limit. It recedes while a request waits.
    var deadline: Double {
        guard waits > 0, let pausedAt else { return timeLimitEnd }
        // The minimum keeps timers from spinning.
        return now() + max(0.1, timeLimitEnd - pausedAt)
    }

    /// After a wait, only this worker knows how much of the time limit is left.
    private var ownsTimeLimit: Bool { pausedAt != nil && timeLimitEnd < .infinity }

    func isHeld(by cluster: Cluster) -> Bool { !isReleased && receipt.cluster === cluster }

    func startTimeLimit(_ seconds: Double) {
        timeLimitEnd = now() + seconds
        lease.limit { self.deadline }
    }

    func report(_ progress: Request) async throws {
        // A report cuts the lease off at the time limit as the cluster counts it.
        if ownsTimeLimit {
            try await lease.report(receipt.extend(isBlocked: true))
            if waits > 0 { return }
        }
        try await lease.report(progress)
    }

    func needsRoom(_ answer: Parley.Answer) -> Bool {
        // Even a handler that has lost its job gets the usual retries after a 503.
        (answer.status == 507 || answer.status == 503 && !lease.isLost) && !isReleased
            && answer.hasNoRoom
    }

    /// Names the job in a request that was refused. False if that changes nothing.
    func claimHeadroom(for request: inout Request) -> Bool {
        guard let ackToken else { return false }
        request.mayShare = false
        return request.headers.updateValue(ackToken, forKey: Self.header) == nil
    }

    /// Several requests of one job may wait at once.
    func beginWait(after refusal: Parley.Answer) {
        waits += 1
        onWait?()
        guard waits == 1 else { return }
        if exchange(&pausedAt, with: now()) == nil {
            receipt.cluster.log(
                "\(lease.subject) waits for room in the cluster: \(refusal.problem.detail)")
        }
        if ownsTimeLimit, let renewal = try? receipt.extend(isBlocked: true) {
            lease.renew(with: renewal)
        }
    }

    /// Throws if a request must not wait any longer.
    func checkWait(after refusal: Parley.Answer) throws {
        guard lease.isLost, refusal.status == 507 else { return }
        guard refusal.isRetryInDoubt else { throw lease.lossError }
        throw ParleyError(
            "The request may have been applied, and there was no room to retry it.",
            kind: .outcomeUnknown, status: refusal.status, node: refusal.node)
    }

    func endWait() {
        waits -= 1
        if waits == 0, let pausedAt { timeLimitEnd += now() - pausedAt }
    }
}

enum CurrentJob {
    /// Set in a handler, and in the tasks that it starts.
    @TaskLocal static var context: JobContext?
}
