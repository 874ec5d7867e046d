/// The checks that a request, or an operation of a bulk, passes before any work is done for it.
/// Rewrites the request, charges the limits in `base.admission`, and may defer it behind a read. An
/// agent may handle it at once. Only reads the replicated state.
extension Node {
    /// A request on its way through admission.
    struct Candidate {
        var request: ClientRequest
        var info = RequestInfo()
        /// Nil on an open node, and for the continuation of an upload.
        var requirements: ClientRequest.Requirements?
        /// Whether it is allowed depends on a room that this node may not know yet.
        var mustCatchUp = false
        /// For each write in another user's name, that user; empty unless their rate is limited.
        var users: [TextKey] = []
    }

    enum Verdict {
        case admit
        /// Until the node has caught up.
        case wait
        case refuse(Rejection)
        /// See `ServerMessage.positionRequired`.
        case requirePosition
        /// An agent has taken it, under limits of its own.
        case handled
    }

    /// Adapts a request to this node, and describes it.
    mutating func prepare(
        _ candidate: inout Candidate, from connection: ConnectionID, isCaughtUp: Bool
    ) {
        downgradeCall(of: &candidate.request, from: connection)
        downgradeRenewals(in: &candidate.request)
        base.withContext {
            ImageAgent.addQuota(to: &candidate.request, $0)
            agents.queues.downgradeJobDefaults(in: &candidate.request, $0)
        }
        describe(candidate.request, in: &candidate.info)
        candidate.info.changedBlocks = base.state.changedBlocks(of: candidate.request)
        guard base.configuration.access != .open else { return }
        let access = base.clients.access(of: connection)
        if let access { attribute(&candidate.info, to: access.callerKey, connection) }
        guard !candidate.request.isContinuation else { return }
        var requirements = candidate.request.requirements(
            candidate.info, base.state, for: access, isCaughtUp: isCaughtUp)
        if let access, let rejection = checkUserWrites(of: &candidate, by: access) {
            requirements.refusal = rejection
        }
        candidate.mustCatchUp = !isCaughtUp && mustCatchUp(requirements, connection)
        candidate.requirements = requirements
    }

    private mutating func attribute(
        _ info: inout RequestInfo, to caller: TextKey, _ connection: ConnectionID
    ) {
        info.caller = caller
        // This is spent even if the request is refused.
        base.charge(
            info.messages.count * Work.operation + (info.cost - 1) * Work.page, to: connection)
        info.idempotencyKey = info.idempotencyKey.map { IdempotencyKeys.scope($0, to: caller.text) }
    }

    /// Checks the caller's token and limits, and then the node's.
    mutating func admit(_ candidate: inout Candidate, from connection: ConnectionID) -> Verdict {
        if candidate.mustCatchUp { return .wait }
        let load = base.load(of: candidate.info.caller, agentRequests: agents.chat.waitingCount)
        if let requirements = candidate.requirements,
            let rejection = authorize(candidate, requirements, from: connection)
        {
            return .refuse(rejection)
        }
        // Before the limits, so that the call counts against them once.
        if needsPosition(candidate.info) { return .requirePosition }
        if candidate.requirements.isSome {
            // First, so that one user's flood does not use up the rate of the backend.
            if !candidate.users.isEmpty,
                !base.admission.admitsWrites(for: candidate.users, base.now)
            {
                return .refuse(.limit(.userRate))
            }
            let isLimited = base.configuration.limits.callerRate > 0
            let runs = isLimited ? base.state.services.hourlyRuns(of: candidate.info.caller) : 0
            if let limit = base.admission.checkCaller(
                candidate.info, load, hourlyRuns: runs, base.now)
            {
                return .refuse(.limit(limit))
            }
        }
        // Only after authorization, because it may take time.
        if !candidate.info.messages.isEmpty {
            resolve(&candidate.request, &candidate.info, from: connection)
        }
        let result = verdict(on: candidate.request, &candidate.info, load, from: connection)
        if !candidate.users.isEmpty, case .admit = result {
            base.admission.chargeWrites(to: candidate.users, base.now)
        }
        return result
    }

    /// Lets the agents complete service messages with what depends on this node or on the token.
    private mutating func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID
    ) {
        base.withContext {
            agents.chat.resolve(&request, &info, from: connection, &$0)
            agents.images.resolve(&request, &info, from: connection, &$0)
            guard info.needsResolving else { return }
            agents.queues.resolve(
                &request, &info, from: connection, describe: RequestInfo.init, &$0)
        }
    }

    @inline(never)  // Inlined, it would copy the request.
    private mutating func verdict(
        on request: ClientRequest, _ info: inout RequestInfo, _ load: NodeLoad,
        from connection: ConnectionID
    ) -> Verdict {
        let isHandled =
            switch request {
            case .chat(let action):
                base.withContext { agents.chat.handleIfExempt(action, from: connection, &$0) }
            case .images(let action):
                base.withContext { agents.images.handleIfExempt(action, from: connection, &$0) }
            case .openSession, .service, .watch: false
            }
        if isHandled { return .handled }
        return rejection(of: request, &info, load, from: connection).map(Verdict.refuse) ?? .admit
    }

    /// The checks that do not depend on the token.
    private mutating func rejection(
        of request: ClientRequest, _ info: inout RequestInfo, _ load: NodeLoad,
        from connection: ConnectionID
    ) -> Rejection? {
        if let limit = base.admission.checkConnection(connection, cost: info.cost, base.now) {
            return .limit(limit)
        }
        if let error = info.validationError {
            return Rejection(error, because: request.fault(info, at: base.wallTime))
        }
        // A pending request with the owner's number would take the owner's answer.
        if case .service(_, let numbering?) = request,
            !base.mayUse(numbering.session, as: info.caller)
        {
            return .error(.sessionExpired)
        }
        if base.clients.refusesRequests(of: connection) || notReady?.lasts == true {
            return .error(.unavailable)
        }
        if info.maxWait > .zero, base.isCutOff { return .error(.unavailable) }
        // Without a leader, other requests wait for the election.
        if base.lag.isOverdue, notReady == .behind { return .error(.unavailable) }
        // Such a state may be empty, because the log is not replayed yet. It knows no revocation and no
        // added member, and would answer a signal or a stale read without waiting for the session.
        if base.state.needsRaise, info.chat?.mayPrecedeReplay != true {
            return .error(.unavailable)
        }
        // Members of the previous release could not apply it.
        if max(info.since, info.call == nil ? 0 : Calls.since) > base.state.effectiveVersion {
            return .error(.unavailable)
        }
        if base.withContext({ agents.queues.mayHaveOutdatedJobRules(for: info, $0) }) {
            return .error(.unavailable)
        }
        if let limit = base.admission.checkRequests(info, load) { return .limit(limit) }
        if let limit = base.admission.checkSpace(info, load),
            !base.state.services.hasAnswered(info),
            let limit = limit == .eviction
                ? limit
                : base.withContext({
                    agents.queues.checkHeadroom(after: limit, &info, load, from: connection, &$0)
                })
        {
            guard limit == .jobMemory || limit == .jobDisk else { return .limit(limit) }
            return base.withContext {
                agents.queues.rejection(ofBlockedWork: info.messages, at: limit, $0)
            }
        }
        if base.needsDamagedBlock(info) { return .limit(.damagedData) }
        if !info.changedBlocks.isEmpty,
            !base.storage.admitsRewrite(
                info.changedBlocks.totalLength, after: info.precedingRewriteBytes,
                inFlight: base.requests.rewriteBytes), !base.state.services.hasAnswered(info)
        {
            return .limit(.rewrites)
        }
        guard let rejection = refusal(byServicesOf: info, from: connection) else {
            return refusal(ofRemoval: info, from: connection)
        }
        // The image of a repeated request is part of the quota already.
        return rejection == .limit(.imageQuota) && base.state.services.hasAnswered(info)
            ? nil : rejection
    }

    /// The first of the services' own rules that refuses a valid request now.
    private func refusal(byServicesOf info: RequestInfo, from connection: ConnectionID)
        -> Rejection?
    {
        if let action = info.chat {
            return base.inspect { agents.chat.refusal(of: action, from: connection, $0) }
        }
        let rejection = base.inspect {
            agents.chat.refusal(ofCommandsIn: info, from: connection, $0)
                ?? agents.images.refusal(ofUploadsIn: info, from: connection, $0)
        }
        if let rejection { return rejection }
        return refusal(ofMemberChanges: info)
    }

    /// Handles a request again once this node has caught up.
    mutating func catchUp(
        for request: ClientRequest, _ info: RequestInfo, _ connection: ConnectionID
    ) {
        var info = info
        // A deferred request counts against the limits like any other.
        let load = base.load(of: info.caller, agentRequests: agents.chat.waitingCount)
        if let rejection = rejection(of: request, &info, load, from: connection) {
            return base.refuse(request, rejection, to: connection)
        }
        base.mark(.accessJudgedAgain)
        base.submitRead(.retry(request, from: connection), by: info.caller)
    }

    private func describe(_ request: ClientRequest, in info: inout RequestInfo) {
        switch request {
        case .openSession: info.growth = .full
        case .service(let message, let numbering): info.describe(message, numbering: numbering)
        case .watch(let query, _, let wait):
            info.describe(query)
            info.maxWait = wait
            if !query.isQuery || wait > Watches.maxWait { info.validationError = .invalidRequest }
        case .chat(let chat):
            info.chat = chat
            base.inspect { agents.chat.describe(chat, in: &info, $0) }
        case .images: break
        }
    }
}

extension ServiceTable {
    fileprivate func hourlyRuns(of caller: TextKey?) -> Int {
        caller.flatMap { state(of: Queues.self)?.schedules.hourlyRuns(of: $0.text) } ?? 0
    }

    /// True if the request's key or call has been answered, so it adds nothing to the state.
    fileprivate func hasAnswered(_ info: RequestInfo) -> Bool {
        if let call = info.call { return calls.hasPassed(call, of: info.caller ?? TextKey("")) }
        return info.idempotencyKey.flatMap { state(of: IdempotencyKeys.self)?.table[TextKey($0)] }
            != nil
    }
}
