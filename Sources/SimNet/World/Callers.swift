// The clients that exist only when the cluster requires tokens.
extension Workload {
    /// An operator who revokes tokens and, with `hasGreedyCaller`, a greedy and a modest caller.
    static func callers(
        from first: Int, _ load: Load, _ nodes: [NodeID], _ seed: UInt64
    ) -> [SimClient] {
        var clients: [SimClient] = []
        func add(
            _ user: String, _ service: UInt8, _ workload: (some ServiceWorkload).Type,
            think: Interval,
            usesSession: Bool = false, otherKeys: [String] = []
        ) {
            var options = WorkloadOptions()
            options.user = user
            options.keys = [user] + otherKeys
            options.thinkTime = think * load.stretch
            options.usesSession = usesSession
            options.maxOperations = load.operations
            if user == SimUsers.greedyUser { options.fillBytes = .max }
            let number = first + clients.count
            let simulation = ServiceSimulation(service, workload)
            clients.append(
                .service(
                    ServiceClient(
                        simulation, id: ClientID(number), nodes: nodes, options: options,
                        prng: Stream.client(number).prng(seed))))
        }
        if load.hasGreedyCaller {
            add(SimUsers.greedyUser, Queues.number, GreedyWorkload.self, think: .milliseconds(60))
            add(SimUsers.modestUser, Locks.number, LockWorkload.self, think: .milliseconds(600))
        }
        // With a session, no revocation can take effect after the command that lifts it.
        add(
            "operator", Revocations.number, RevocationWorkload.self, think: .seconds(1),
            usesSession: true, otherKeys: load.combinesRequests ? ["user0", "user3", "user5"] : [])
        return Array(clients.prefix(max(0, maxClients - first)))
    }
}

/// Sends large queue messages that nobody receives, and purges them when the faults have stopped.
struct GreedyWorkload: ServiceWorkload {
    private let options: WorkloadOptions
    private(set) var isSatisfied = false

    init(_ options: WorkloadOptions, _ id: ClientID) { self.options = options }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        guard !isQuiescing else { return .queue(options.keys[0], .purge) }
        let padding = String(
            decoding: [UInt8](repeating: UInt8(ascii: "x"), count: prng.int(in: 24_000..<48_000)),
            as: UTF8.self)
        let body = "{\"data\":\"\(operation) \(padding)\"}"
        return .queue(options.keys[0], .send(NewMessage(Array(body.utf8))))
    }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        switch answer.answer(of: Queues.self) {
        case .sent?: return true
        case .purged?:
            isSatisfied = true
            return true
        default: return false
        }
    }
}

/// Temporarily revokes the tokens of clients, and lifts all revocations at the end.
struct RevocationWorkload: ServiceWorkload {
    /// The callers that may currently be revoked.
    private var revoked: [String] = []
    private var hasBegunClosing = false
    /// The users that it revokes besides those of service clients.
    private let chatUsers: [String]

    init(_ options: WorkloadOptions, _ id: ClientID) { chatUsers = Array(options.keys.dropFirst()) }

    var isSatisfied: Bool { hasBegunClosing && revoked.isEmpty }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        hasBegunClosing = isQuiescing
        let caller = "web/" + prng.pick((2..<9).map { SimUsers.user(ofClient: $0) } + chatUsers)
        if isQuiescing, revoked.isEmpty { revoked = [caller] }
        if let oldest = revoked.first, isQuiescing || prng.chance(2, in: 3) {
            return ServiceMessage(Revocations.self, oldest, command: RevocationCommand.allow)
        }
        if prng.chance(1, in: 8) { return ServiceMessage(Revocations.self, "", query: Nothing()) }
        // An old cluster refuses `revokeIssued` forever, which must not delay lifting others.
        let isByTime = revoked.isEmpty && prng.chance(1, in: 3)
        if !revoked.contains(caller) { revoked.append(caller) }
        // The tokens of clients have no issue time, so both commands revoke them.
        let command: RevocationCommand =
            isByTime ? .revokeIssued(before: WallTime(milliseconds: 0)) : .revoke
        return ServiceMessage(Revocations.self, caller, command: command)
    }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        if request.command(to: Revocations.self) == RevocationCommand.allow {
            revoked.removeAll { $0 == request.key }
        }
        if case .names(let names, _)? = answer.answer(of: Revocations.self) {
            return request.isQuery && names.allSatisfy(revoked.contains)
        }
        return [.done, .absent].contains(answer.answer(of: Revocations.self))
    }
}

extension Options {
    /// The state limit in runs with a greedy caller, who reaches it within seconds.
    static let greedyStateBytes = 3 << 20

    /// Sometimes adds a greedy caller, and resets the limits that would reject its large messages.
    mutating func drawGreedyCaller(from prng: inout Prng) {
        guard load.tokens, !bytes, !upgrades, load.stretch == 1, prng.chance(1, in: 4) else {
            return
        }
        load.hasGreedyCaller = true
        limits.pendingBytes = NodeLimits().pendingBytes
        raft.uncommittedBytes = RaftConfiguration().uncommittedBytes
        undersizedStateBytes = 0
    }
}
