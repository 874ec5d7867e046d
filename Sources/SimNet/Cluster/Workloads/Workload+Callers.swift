// The clients that exist only when the cluster requires tokens.
extension Workload {
    /// An operator who revokes tokens and, with `hasGreedyCaller`, a greedy and a modest caller.
    static func callers(
        from first: Int, _ run: Options, _ nodes: [NodeID], _ seed: UInt64
    ) -> [SimClient] {
        var clients: [SimClient] = []
        func add(
            _ user: String, _ simulation: ServiceSimulation, think: Interval,
            adjust: (inout WorkloadOptions) -> Void = { _ in }
        ) {
            let added = client(first + clients.count, simulation, think: think, run, nodes, seed) {
                $0.user = user
                $0.keys = [user]
                $0.usesSession = false
                $0.isIrregular = false
                adjust(&$0)
            }
            clients.append(added)
        }
        if run.load.hasGreedyCaller {
            let greedy = ServiceSimulation(Queues.number, GreedyWorkload.self)
            // Its two connections often lead to different nodes.
            for _ in 0..<2 {
                add(SimUsers.greedyUser, greedy, think: .milliseconds(250)) {
                    $0.fillBytes = Options.greedyStateBytes
                    $0.isSoleCaller = false
                }
            }
            let modest = ServiceSimulation(Locks.number, LockWorkload.self)
            add(SimUsers.modestUser, modest, think: .milliseconds(600))
        }
        let revoking = ServiceSimulation(Revocations.number, RevocationWorkload.self)
        add("operator", revoking, think: .seconds(1)) {
            // With a session, no revocation can take effect after the command that lifts it.
            $0.usesSession = true
            $0.keysOutlastRun = false
            if run.load.combinesRequests { $0.keys += ["user0", "user3", "user5", "application"] }
            if run.load.usesSources { $0.keys += workers }
        }
        return clients
    }
}

/// Stores large values and jobs that nobody receives, and removes them when the faults have stopped.
struct GreedyWorkload: ServiceWorkload {
    private let options: WorkloadOptions
    private let id: ClientID
    private var planned: [ServiceMessage] = []
    /// The keys that may have a value.
    private var keys: [String] = []
    private var wasFull = false
    private(set) var isSatisfied = false

    init(_ options: WorkloadOptions, _ id: ClientID) {
        self.options = options
        self.id = id
    }

    var plannedCount: Int { planned.count }
    var remainingOperations: Int { keys.count }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        if planned.isEmpty, isQuiescing {
            guard !keys.isEmpty else { return .queue(options.keys[0], .purge) }
            planned = keys.prefix(100).map { .cache($0, .remove(ifVersion: nil)) }
        } else if planned.isEmpty {
            // In a full state, each part may fit into the caller's share although the whole does not.
            let count = prng.pick([1, 1, 1, 3, wasFull ? 12 : 5])
            let bytes = wasFull && count > 1 ? prng.pick([1_000, 8_000]) : 36_000
            planned = (0..<count).map { write(operation + $0, bytes: bytes, &prng) }
        }
        return planned.removeFirst()
    }

    /// Jobs leave memory once they are evicted, so most writes are values.
    private mutating func write(_ number: Int, bytes: Int, _ prng: inout Prng) -> ServiceMessage {
        let body = options.message("\(id.rawValue).\(number)".padded(toAbout: bytes, &prng))
        if prng.chance(1, in: 8) { return .queue(options.keys[0], .send(NewMessage(body))) }
        let key = "\(options.keys[0]) \(id.rawValue).\(number % 200)"
        if !keys.contains(key) { keys.append(key) }
        return .cache(key, .put(body, ifVersion: nil, life: nil))
    }

    mutating func foundClusterFull() { wasFull = true }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        if case .remove? = request.command(to: Cache.self) { keys.removeAll { $0 == request.key } }
        switch answer.answer(of: Queues.self) {
        case .sent?: break
        case .purged?: isSatisfied = true
        default: return answer.answer(of: Cache.self) != nil
        }
        return true
    }
}

/// Temporarily revokes the tokens of clients, and lifts all revocations at the end.
struct RevocationWorkload: ServiceWorkload {
    /// The callers that may currently be revoked.
    private var revoked: [String] = []
    private var hasBegunClosing = false
    /// The users that it revokes besides those of service clients.
    private let chatUsers: [String]

    private let repeatsWithChanges: Bool

    init(_ options: WorkloadOptions, _ id: ClientID) {
        chatUsers = Array(options.keys.dropFirst())
        repeatsWithChanges = options.repeatsWithChanges
    }

    var isSatisfied: Bool { hasBegunClosing && revoked.isEmpty }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        hasBegunClosing = isQuiescing
        let caller = "web/" + prng.pick((2..<9).map { SimUsers.user(ofClient: $0) } + chatUsers)
        if isQuiescing, revoked.isEmpty { revoked = [caller] }
        if repeatsWithChanges, !isQuiescing, let last = revoked.last, prng.chance(1, in: 4) {
            let time = WallTime(milliseconds: Int64(prng.below(3)))
            let command: RevocationCommand = prng.pick([.revoke, .revokeIssued(before: time)])
            return ServiceMessage(Revocations.self, last, command: command)
        }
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
}
