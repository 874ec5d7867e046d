// Judges the fences and versions that clients receive from any of the clusters of a run. It changes
// only what the checker remembers of clusters and clients.
extension RecoveryChecker {
    /// A sequence of numbers that must rise: the fences of a lock, or the versions of a key.
    struct Counter: Hashable, Sendable {
        let service: UInt8
        let key: String
    }

    /// What one cluster owes its clients.
    struct ClusterNumbers: Sendable {
        /// The highest numbers that clients have received from it, or before its founding.
        var highest: [Counter: UInt64] = [:]
        /// The registers of its backup.
        var restored: Registers?
        /// The versions of registers that it has acknowledged.
        var acknowledged: [String: UInt64] = [:]
    }

    /// What was true of one cluster when a request began.
    struct Floor: Sendable {
        let highest: UInt64
        let acknowledged: UInt64
    }

    struct IssuedNumber: Hashable, Sendable {
        let counter: Counter
        let number: UInt64
    }

    /// What the clients have seen of all clusters.
    struct ClientNumbers: Sendable {
        var highest: [Counter: UInt64] = [:]
        /// The cluster that has handed out each number.
        var issuers: [IssuedNumber: Int] = [:]
        /// For each open request, the floors of the clusters that existed when it began.
        var floors: [OperationID: [Floor]] = [:]
        /// For each host, the cluster from which its last answer came.
        var answeringClusters: [Int: Int] = [:]
        /// The registers that a client has tried to remove.
        var removedRegisters: Set<String> = []
    }

    /// JSON numbers are exact below this.
    private static let numberLimit: UInt64 = 1 << 53

    /// `host` is the one to which the client is connected.
    package mutating func observed(
        _ client: ClientID, _ observation: Observation, from host: Int
    ) throws(Violation) {
        switch observation {
        case .invoked(let operation, let request):
            if case .remove? = request.command(to: Registers.self) {
                clients.removedRegisters.insert(request.key)
            }
            let counter = Counter(service: request.service, key: request.key)
            clients.floors[OperationID(client: client, operation: operation)] = clusters.map {
                Floor(
                    highest: $0.numbers.highest[counter] ?? 0,
                    acknowledged: $0.numbers.acknowledged[request.key]
                        ?? $0.numbers.restored?[request.key].version ?? 0)
            }
        case .returned(let operation, let answer):
            let id = OperationID(client: client, operation: operation)
            let floors = clients.floors.removeValue(forKey: id) ?? []
            guard let answer, let cluster = clients.answeringClusters[host] else { return }
            // A retry may get the outcome that an earlier cluster has left in the backup.
            let floor = floors.indices.contains(cluster) ? floors[cluster] : nil
            if let floor { try check(answer, to: client, from: cluster, above: floor) }
            record(answer, from: cluster)
        case .abandoned(let operation):
            clients.floors[OperationID(client: client, operation: operation)] = nil
        case .submitted, .refused, .acknowledged, .joined, .received, .detached, .followed: break
        }
    }

    private mutating func check(
        _ answer: ServiceMessage, to client: ClientID, from cluster: Int, above floor: Floor
    ) throws(Violation) {
        if let version = answer.registerVersion,
            version > 0 || !clients.removedRegisters.contains(answer.key)
        {
            exercised += 1
            try Self.require(
                version >= floor.acknowledged,
                "client \(client.rawValue) finds register \(answer.key) at version \(version), "
                    + "but \(floor.acknowledged) was acknowledged, and no restore has undone that")
        }
        guard let number = answer.issuedNumber else { return }
        exercised += 1
        let event = "client \(client.rawValue) gets the fence or version \(number) of \(answer.key)"
        try Self.require(number < Self.numberLimit, "\(event), which is not below 2^53")
        try Self.require(
            number > floor.highest, "\(event), but \(floor.highest) was handed out before")
        let issued = IssuedNumber(
            counter: Counter(service: answer.service, key: answer.key), number: number)
        try Self.require(
            clients.issuers.updateValue(cluster, forKey: issued) ?? cluster == cluster,
            "\(event), which another cluster has handed out too")
    }

    private mutating func record(_ answer: ServiceMessage, from cluster: Int) {
        if let version = answer.registerVersion {
            let known = clusters[cluster].numbers.acknowledged[answer.key] ?? 0
            clusters[cluster].numbers.acknowledged[answer.key] = max(known, version)
        }
        guard let number = answer.issuedNumber else { return }
        let counter = Counter(service: answer.service, key: answer.key)
        let known = clusters[cluster].numbers.highest[counter] ?? 0
        clusters[cluster].numbers.highest[counter] = max(known, number)
        clients.highest[counter] = max(clients.highest[counter] ?? 0, number)
    }
}

extension ServiceMessage {
    /// The fence or version that this answer hands out.
    fileprivate var issuedNumber: UInt64? {
        if case .granted(let grant)? = answer(of: Locks.self) { return grant.fence }
        if case .written(let version)? = answer(of: Cache.self) { return version }
        if case .written(let version)? = answer(of: Registers.self) { return version }
        return nil
    }

    /// The version that a register has according to this answer.
    fileprivate var registerVersion: UInt64? {
        switch answer(of: Registers.self) {
        case .value(let content)?, .mismatch(let content)?: content.version
        case .written(let version)?: version
        case .removed?, .absent?, .list?, .tooManyKeys?, nil: nil
        }
    }
}
