// How long a lease lasts, and how long a job pauses after a failure. It changes only the step's
// queue.
extension QueueStep {
    /// The pause after the job's latest attempt.
    func pause(of job: QueueModel.Job, _ reason: FailedDelivery.Reason) -> Interval {
        let attempt = job.view.deliveries
        let hasDefault = entry.version.supports(.retryPauses)
        let first = hasDefault ? job.options.ownBackoff ?? .seconds(1) : job.options.backoff
        // It doubles with each attempt, up to an hour unless it begins above that.
        let pause = (1..<attempt).reduce(first) { pause, _ in
            min(pause * 2, max(first, .seconds(3_600)))
        }
        guard hasDefault else { return pause }
        var prng = Prng(seed: job.view.id &* 1_024 &+ UInt64(attempt))
        let jitter = Interval.milliseconds(
            Int64(prng.int(in: 0..<Int(pause.milliseconds / 2) + 1)))
        if job.options.ownBackoff == nil { return pause - jitter }
        return reason == .expired ? pause + jitter : pause
    }

    mutating func renew(_ index: Int, _ renewal: JobRenewal) {
        let old = queue.jobs[index]
        let duration = renewal.duration ?? old.leaseDuration ?? .seconds(30)
        if let progress = renewal.progress { queue.jobs[index].view.progress = progress }
        if old.isProvisional { queue.jobs[index].view.startedAt = stamp }
        queue.jobs[index].isProvisional = false
        lease(index, for: duration, to: nil)
        if renewal.isBlocked {
            queue.jobs[index].blockedAt = stamp
            queue.jobs[index].view.dueAt = stamp + duration
        }
        remember(duration, at: index)
        guard !renewal.mayShorten || renewal.duration == nil, let oldEnd = old.view.dueAt,
            let newEnd = queue.jobs[index].view.dueAt
        else { return }
        queue.jobs[index].view.dueAt = max(oldEnd, newEnd)
        if oldEnd > stamp + duration { queue.jobs[index].leaseDuration = old.leaseDuration }
    }

    mutating func remember(_ duration: Interval, at index: Int) {
        queue.jobs[index].leaseDuration =
            entry.version.supports(.repeatedLeases) ? .milliseconds(duration.milliseconds) : nil
    }
}
