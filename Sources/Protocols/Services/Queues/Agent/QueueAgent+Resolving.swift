// Decides the parts of job commands that depend on this node's clock, its limits or the caller's token.
extension QueueAgent {
    /// Completes an authorized request that `needsResolving`, so that every node applies its entry
    /// alike. Keeps `info` in agreement with it.
    package func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        describe: Describe, _ node: inout AgentContext
    ) {
        guard info.validationError == nil, case .service(let message, let numbering) = request
        else { return }
        let size = info.size + info.precedingSize
        var hasResult = false
        var jobs = info.precedingJobs
        let adapted = message.mapCommands {
            guard var command = $0.command(to: Queues.self) else { return $0 }
            if case .receive(let options) = command {
                command = .receive(options.addingBlocks(of: $0.key, precedingJobs: jobs, &node))
                jobs += options.count
            }
            if case .complete(let receipt, let result?) = command {
                guard accepts(result, of: receipt, in: $0.key, size: size, connection, &node) else {
                    return .queue($0.key, .complete(receipt, result: nil))
                }
                hasResult = true
                return $0
            }
            return .queue($0.key, adapt(command, to: $0.key, size: size, connection, &node))
        }
        // `checkHeadroom` then finds out whether the result takes any room in the state.
        defer { if hasResult { info.growth = .full } }
        guard adapted != message else { return }
        request = .service(adapted, request: numbering)
        info.updateCommands(from: describe(adapted, numbering))
        info.payloadBlocks = info.grants.flatMap { $0.finalReceive?.readBlocks ?? [] }
    }

    /// False if the result is left out. A kept job waits for room instead, and so does one that this
    /// node does not know yet.
    private func accepts(
        _ result: [UInt8], of receipt: QueueReceipt, in queue: String, size: Int,
        _ connection: ConnectionID, _ node: inout AgentContext
    ) -> Bool {
        guard
            node.state.effectiveVersion.supports(.reliableResults)
                || result.count <= Queues.maxFormerResultBytes
        else { return false }
        let isKept = node.state.services.state(of: Queues.self)?.isKept(receipt.message, in: queue)
        let info = RequestInfo(caller: node.caller(of: connection), growth: .full, size: size)
        return isKept != false || node.hasDiskRoom(forRecentResult: info)
    }

    private func adapt(
        _ command: QueueCommand, to queue: String, size: Int, _ connection: ConnectionID,
        _ node: inout AgentContext
    ) -> QueueCommand {
        if case .schedule(let id, let definition, _, _) = command {
            let schedules = node.state.services.state(of: Queues.self)?.schedules
            let lastRun = schedules?.all[Pair(TextKey(queue), TextKey(id))]?.lastRun
            let start = max(node.wallTime, lastRun ?? node.wallTime)
            var creator = node.clients.access(of: connection)?.creator
            let rate = node.configuration.limits.callerRate
            if node.configuration.access == .closed, rate > 0 {
                creator?.maxHourlyRuns = rate * 3_600 / 2
            }
            return .schedule(
                id, definition, firstRun: definition.firstRun(after: start), creator: creator)
        }
        switch command {
        case .send(let new): return new.at == nil ? command : .send(new.resolved(at: node.wallTime))
        case .putSource(let id, let definition, _, _):
            return .putSource(
                id, definition, creator: node.clients.access(of: connection)?.creator,
                moderated: moderatedPrefixes(of: connection, &node))
        case .deleteSource(let id, _):
            return .deleteSource(id, moderated: moderatedPrefixes(of: connection, &node))
        default: break
        }
        guard Queues.traits(of: command).growsIfRoom else { return command }
        // Workers must be able to finish their jobs in a full state.
        let info = RequestInfo(caller: node.caller(of: connection), growth: .full, size: size)
        guard node.checkGrowth(info) != nil else {
            return command
        }
        switch command {
        case .complete: return command
        case .fail(let receipt, let failure):
            return .fail(receipt, JobFailure(delay: failure.delay, isFinal: failure.isFinal))
        case .renew(let receipt, var renewal):
            renewal.progress = nil
            return .renew(receipt, renewal)
        default: return command.plain
        }
    }

    /// The stored prefix of a source may change until the command is applied, so the state compares
    /// it with these. Nil if the caller may read all rooms.
    private func moderatedPrefixes(of connection: ConnectionID, _ node: inout AgentContext)
        -> [String]?
    {
        guard node.configuration.access == .closed else { return nil }
        guard let access = node.clients.access(of: connection) else { return [] }
        let prefixes = (access.read + access.write).filter {
            $0.covers(Permission(toFollowRooms: $0.name))
        }.map(\.name)
        return prefixes + (access.allows(.followImages) ? [JobSource.allImages] : [])
    }
}

extension Access {
    fileprivate var creator: ScheduleCreator {
        ScheduleCreator(issuer: issuer, user: subject, issued: issued)
    }
}

extension Permission {
    /// Reading, as a moderator, all rooms whose names start with a prefix.
    fileprivate init(toFollowRooms prefix: String) {
        self.init(Permission.moderate, prefix, isWrite: false)
        isPrefix = true
    }

    fileprivate static let followImages = Permission(Images.scope, nil, isWrite: false)
}

extension ServiceMessage {
    /// What defining a source needs besides the permission for its queue; empty for other messages.
    package var sourcePermissions: [Permission] {
        guard body.first == QueueCommand.putSourceKind,
            case .putSource(_, let definition, _, _)? = command(to: Queues.self)
        else { return [] }
        return (definition.followsRooms ? [Permission(toFollowRooms: definition.rooms)] : [])
            + (definition.followsImages ? [.followImages] : [])
    }
}
