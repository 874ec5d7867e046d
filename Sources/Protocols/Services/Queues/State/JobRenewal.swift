/// A worker's request to renew the lease of a job.
public struct JobRenewal: Wire {
    /// How long the lease lasts from now. Nil repeats the last duration, and never shortens it.
    public var duration: Interval?
    /// If false, a lease that already ends later keeps its end and its duration.
    public var mayShorten: Bool
    /// Replaces the job's progress.
    public var progress: [UInt8]?
    /// See `QueueCommand.extendBlocked`. Not together with `progress`.
    public var isBlocked: Bool

    public init(
        duration: Interval? = nil, mayShorten: Bool = true, progress: [UInt8]? = nil,
        isBlocked: Bool = false
    ) {
        self.duration = duration
        self.mayShorten = mayShorten
        self.progress = progress
        self.isBlocked = isBlocked
    }

    /// It sets the end of the lease, whatever that was.
    public var isExact: Bool { duration != nil && mayShorten }

    /// The closest command that sets the end of the lease, as all of cluster version 28 do.
    public func exactCommand(for receipt: QueueReceipt) -> QueueCommand {
        let time = duration ?? Queues.defaultVisibility
        if let progress { return .report(receipt, time, progress: progress) }
        return isBlocked ? .extendBlocked(receipt, time) : .extend(receipt, time)
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: duration, mayShorten, progress, isBlocked)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        duration = try reader.read()
        mayShorten = try reader.read()
        progress = try reader.read()
        isBlocked = try reader.read()
    }
}

extension QueueCommand {
    /// What the command asks for, if it renews a lease.
    public var renewal: JobRenewal? {
        switch self {
        case .renew(_, let renewal): renewal
        case .extend(_, let time): JobRenewal(duration: time)
        case .extendBlocked(_, let time): JobRenewal(duration: time, isBlocked: true)
        case .report(_, let time, let progress): JobRenewal(duration: time, progress: progress)
        default: nil
        }
    }
}

extension Queue {
    /// The receipt must be current.
    mutating func renew(
        _ receipt: QueueReceipt, _ renewal: JobRenewal, _ entry: borrowing AppliedEntry
    ) {
        // The worker evidently has this message. Detach it from its ticket, so that it is not
        // revoked along with other messages that the same batch received.
        let ticket = entry.replays(.renewalOwnsGrant) ? entry.ticket : Ticket.noCommand
        let stamp = entry.stamp
        let remembersDuration = entry.version.supports(.repeatedLeases)
        updateMessage(receipt.message) { message in
            guard case .inFlight(_, _, let oldEnd) = message.state else { return }
            let oldDuration = message.leaseDuration
            let duration = renewal.duration ?? oldDuration ?? Queues.defaultVisibility
            // The handler starts only now, and gets its whole time limit.
            if message.isProvisional { message.startedAt = stamp }
            if let progress = renewal.progress { message.details.progress = progress }
            var end = stamp + duration
            let isKept = !renewal.isExact && end < oldEnd
            if let deadline = message.deadline {
                if renewal.isBlocked {
                    message.details.blockedAt = stamp
                } else {
                    end = min(end, deadline)
                }
            }
            if !renewal.isExact { end = max(end, oldEnd) }
            message.state = .inFlight(receipt.delivery, ticket, until: end)
            if remembersDuration { message.leaseDuration = isKept ? oldDuration : duration }
        }
    }
}
