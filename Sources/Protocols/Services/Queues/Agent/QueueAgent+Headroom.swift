// Finds the requests that may use the `Headroom` of a full cluster.
extension QueueAgent {
    /// The limit that still refuses a request which has reached `limit`; nil if it is admitted.
    package func checkHeadroom(
        after limit: Limit, _ info: inout RequestInfo, _ load: NodeLoad,
        from connection: ConnectionID, _ node: inout AgentContext
    ) -> Limit? {
        guard let first = info.messages.first,
            let queues = node.state.services.state(of: Queues.self)
        else { return limit }
        if info.growth == .transient, info.maxWait > .zero,
            case .receive? = first.command(to: Queues.self)
        {
            let jobs = queues.deliverableCount(in: first.key)
            return node.checkSpace(forWaitingReceive: info, load, deliverable: jobs)
        }
        guard info.growth == .full else { return limit }
        let job = node.clients.jobs[connection]
        let access = node.clients.access(of: connection)
        let isHandler = job?.isPlausible(in: queues, for: access, mode: node.configuration.access)
        var queue = isHandler == true ? job?.queue : nil
        var work = JobWork()
        var willFail = false
        for message in info.messages {
            let command = message.command(to: Queues.self)
            // A receipt that this node does not know yet is checked when its batch is applied.
            if case .acknowledge(let receipts)? = command?.plain {
                queue = message.key
                let statuses = receipts.map { queues.status(of: $0, in: message.key) }
                if statuses.contains(.lost) || statuses.contains(.finished) { willFail = true }
            }
            let growth = command.flatMap { queues.growth(of: $0, in: message.key) }
            let size = message.body.count + message.key.utf8.count + NodeBase.commandOverhead
            guard growth != nil || node.state.services.traits(of: message).growsState else {
                continue
            }
            work.memory += growth?.memory ?? size
            work.total += growth?.total ?? size
            if growth?.total ?? size > 0 {
                if case .complete(_, let result?)? = command {
                    work.resultBytes = max(work.resultBytes, result.count)
                }
                let key = ServiceKey(message.service, TextKey(message.key))
                work.destinations.append(key.headroomDestination)
            }
        }
        guard let queue else { return limit }
        // A worker must learn that it has lost its job, rather than wait for room.
        let result = node.checkSpace(for: willFail ? JobWork() : work, info, load)
        if let result, result == .jobMemory || result == .jobDisk {
            node.emit(.note(.workerBlocked(queue: queue, result)))
        }
        info.isJobWork = result == nil
        return result
    }

    /// Records what an applied entry has added to the headroom, or freed.
    package func updateHeadroom(_ changes: [StateChange], _ node: inout AgentContext) {
        node.updateHeadroom(changes, destination: \.headroomDestination)
    }

    /// Tells a worker that waits for room what holds the shares to which its request adds.
    package func rejection(
        ofBlockedWork commands: [ServiceMessage], at limit: Limit, _ node: AgentContext
    ) -> Rejection {
        guard let queues = node.state.services.state(of: Queues.self) else { return .limit(limit) }
        var holders: [String] = []
        for command in commands {
            let holder: String
            switch command.command(to: Queues.self) {
            case .send?, .complete?:
                holder = queues.contents(of: command.key, at: node.state.stamp)
            case nil where node.state.services.traits(of: command).growsState:
                let service =
                    node.state.services.type(of: command.service)?.scope ?? Permission.everything
                holder = "Data of the kind \(service) holds its room until it expires or is deleted"
            default: continue
            }
            if holders.count < 3, !holders.contains(holder) { holders.append(holder) }
        }
        return Rejection(limit, because: ([limit.message] + holders).joined(separator: ". "))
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
