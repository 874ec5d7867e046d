// Finds the requests that may use the `Headroom` of a full cluster.
extension Node {
    /// The limit that still refuses a request which has reached `limit`; nil if it is admitted.
    mutating func checkHeadroom(
        after limit: Limit, _ info: RequestInfo, _ load: NodeLoad, from connection: ConnectionID
    ) -> Limit? {
        guard info.growth == .full, !info.messages.isEmpty,
            let queues = core.state.services.state(of: Queues.self)
        else { return limit }
        let (job, access) = (core.clients.jobs[connection], core.clients.access(of: connection))
        let isHandler = job?.isPlausible(in: queues, for: access, mode: core.configuration.access)
        var queue = isHandler == true ? job?.queue : nil
        var (work, willFail) = (JobWork(), false)
        for message in info.messages {
            let command = message.command(to: Queues.self)
            // A receipt that this node does not know yet is checked when its batch is applied.
            if case .acknowledge(let receipts)? = command?.plain {
                queue = message.key
                let statuses = receipts.map { queues.status(of: $0, in: message.key) }
                if statuses.contains(.lost) || statuses.contains(.finished) { willFail = true }
            }
            let growth = command.flatMap { queues.growth(of: $0, in: message.key) }
            let size = message.body.count + message.key.utf8.count + NodeCore.commandOverhead
            guard growth != nil || Services.traits(of: message).growsState else { continue }
            work.memory += growth?.memory ?? size
            work.total += growth?.total ?? size
            if growth?.total ?? size > 0 {
                let key = ServiceKey(message.service, TextKey(message.key))
                work.destinations.append(key.headroomDestination)
            }
        }
        guard let queue else { return limit }
        // A worker must learn that it has lost its job, rather than wait for room.
        let result = core.admission.checkSpace(for: willFail ? JobWork() : work, info, load)
        if let result, result == .jobMemory || result == .jobDisk {
            core.emit(.note(.workerBlocked(queue: queue, result)))
        }
        return result
    }

    /// Without a queue there are no workers, so only concurrent producers can have exceeded a limit.
    /// The entries that a node replays may have been admitted under a higher limit.
    mutating func updateHeadroom(_ changes: [StateChange], stateBytesBefore: Int) {
        var changes = changes
        if !changes.isEmpty,
            core.session == nil || core.state.services.state(of: Queues.self)?.count == 0
        {
            changes.removeAll { $0.bytes > 0 }
        }
        core.admission.updateHeadroom(
            changes, stateBytesBefore: stateBytesBefore, after: core.state.byteCount,
            destination: \.headroomDestination)
    }
}

extension JobLease {
    /// Whether a client can be handling this job. A finished job counts, because some workers
    /// acknowledge a job as they start it.
    fileprivate func isPlausible(in queues: Queues, for access: Access?, mode: AccessMode) -> Bool {
        let status = queues.status(
            of: QueueReceipt(message: message, delivery: delivery), in: queue)
        return queues.count > 0 && [.held, .finished].contains(status)
            && (mode != .closed
                || access?.allows(Permission(Queues.scope, queue, isWrite: true)) == true)
    }
}

extension ServiceKey {
    /// Each queue has its own share. Other services have one, because a handler may use a new key for
    /// each job.
    fileprivate var headroomDestination: ServiceKey {
        service == Queues.number ? self : ServiceKey(service, TextKey(""))
    }
}
