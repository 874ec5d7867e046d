/// Writes two cache values in one batch, sometimes together with lock, queue and register commands.
///
/// Sometimes the second write has a condition that fails, so that the whole batch must fail.
struct BatchWorkload: ServiceWorkload {
    /// Two cache keys that are always written together.
    static let pairKeys = ["left half", "right half"]
    /// Names of locks, queues and registers that some batches also change.
    static let sharedNames = ["left lot", "right lot"]

    private let tag: String
    private let options: WorkloadOptions
    /// The fences and receipts that the client holds, by name.
    private var fences: [String: UInt64] = [:]
    private var receipts: [String: [QueueReceipt]] = [:]
    private(set) var isSatisfied = false

    init(_ options: WorkloadOptions, _ id: ClientID) {
        tag = options.tag ?? "c\(id.rawValue)"
        self.options = options
    }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        let name = "\(tag).\(operation)"
        if isQuiescing { return ServiceMessage(Batch(write(name))) }
        if prng.chance(1, in: 4) {
            return prng.chance(1, in: 2) ? query(&prng) : blockingRequest(&prng)
        }
        // No write produces version `.max`, so that condition always fails.
        var commands = write(name, ifVersion: prng.chance(1, in: 3) ? .max : nil)
        for resource in Self.sharedNames {
            for command in [
                lock(resource, &prng), queue(resource, name, &prng),
                register(resource, name, &prng),
            ] where prng.chance(1, in: 3) {
                commands.insert(command, at: prng.int(in: 0..<commands.count))
            }
        }
        switch prng.below(8) {
        case 0..<4: return ServiceMessage(Batch(commands))
        // Other clients use the same few keys. `SimUsers.user(ofClient:)` explains the prefixes.
        case 4, 5:
            let number = Int(prng.below(9))
            let key = String(repeating: "u:", count: number % 3) + "name \(number / 3)"
            return ServiceMessage(Batch(commands, key: key))
        case 6:
            return ServiceMessage(
                Batch(commands, key: "\(SimUsers.slotPrefix)\(tag)/\(operation + 1)"))
        default: return ServiceMessage(Batch(commands, key: name))
        }
    }

    /// Reads something that batches change.
    private func query(_ prng: inout Prng) -> ServiceMessage {
        let resource = Self.sharedNames[prng.int(in: 0..<2)]
        return switch prng.below(4) {
        case 0: .locks(.state, resource)
        case 1: .queues(.state, resource)
        default: .cached(Self.pairKeys[prng.int(in: 0..<2)])
        }
    }

    /// Waits for a lock or a message that a batch may release.
    private func blockingRequest(_ prng: inout Prng) -> ServiceMessage {
        let resource = Self.sharedNames[prng.int(in: 0..<2)]
        let time = options.randomDuration(100..<4_000, &prng)
        if prng.chance(1, in: 2) {
            let lease = options.randomDuration(500..<4_000, &prng)
            return .lock(
                resource,
                .acquire(AcquireOptions(owner: tag, isShared: false, lease: lease, wait: time)))
        }
        var requestOptions = ReceiveOptions()
        requestOptions.visibility = options.randomDuration(500..<5_000, &prng)
        requestOptions.wait = time
        return .queue(resource, .receive(requestOptions))
    }

    private func write(_ text: String, ifVersion expected: UInt64? = nil) -> [ServiceMessage] {
        zip(Self.pairKeys, [nil, expected]).map { key, expected in
            ServiceMessage(
                Cache.self, key,
                command: CacheCommand.put(options.value(text), ifVersion: expected, life: nil))
        }
    }

    private func lock(_ resource: String, _ prng: inout Prng) -> ServiceMessage {
        if let fence = fences[resource], prng.chance(2, in: 3) {
            return .lock(
                resource,
                prng.chance(1, in: 2)
                    ? .release(fence: fence)
                    : .renew(fence: fence, lease: options.randomDuration(500..<4_000, &prng)))
        }
        let requestOptions = AcquireOptions(
            owner: tag, isShared: prng.chance(1, in: 3),
            lease: options.randomDuration(500..<4_000, &prng),
            wait: .zero)
        return .lock(resource, .acquire(requestOptions))
    }

    private func queue(
        _ resource: String, _ name: String, _ prng: inout Prng
    ) -> ServiceMessage {
        if let receipts = receipts[resource], prng.chance(1, in: 2) {
            return .queue(
                resource, .acknowledge(options.speaksHTTP ? [receipts[0]] : receipts))
        }
        if prng.chance(1, in: 2) {
            var message = NewMessage(options.message(name))
            message.limit = 30
            message.attempts = prng.int(in: 1..<4)
            return .queue(resource, .send(message))
        }
        var requestOptions = ReceiveOptions()
        requestOptions.count = prng.int(in: 1..<4)
        requestOptions.visibility = options.randomDuration(500..<5_000, &prng)
        return .queue(resource, .receive(requestOptions))
    }

    private func register(
        _ resource: String, _ name: String, _ prng: inout Prng
    ) -> ServiceMessage {
        let value = Array(name.utf8)
        let write: RegisterOperation =
            prng.chance(3, in: 4)
            ? .set(value: value) : .compareAndSet(expectedVersion: prng.below(40), value: value)
        return ServiceMessage(Registers.self, resource, command: write)
    }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        guard let batch = request.batch else {
            if !request.isQuery { remember(answer) }
            return answer.service == request.service
        }
        let isPossible = batch.commands.allSatisfy {
            if case .put(_, ifVersion: .max, _)? = $0.command(to: Cache.self) {
                false
            } else {
                true
            }
        }
        switch answer.batchAnswer {
        case .done(let answers)?:
            if isQuiescing { isSatisfied = true }
            answers.forEach { remember($0) }
            return isPossible && answers.count == batch.commands.count
        case .stopped(let index, let reason)?:
            guard batch.commands.indices.contains(index) else { return false }
            if reason.service == Locks.number { fences[reason.key] = nil }
            if reason.service == Queues.number { receipts[reason.key] = nil }
            return batch.commands[index].service == reason.service
        case .keyReused?: return batch.key != nil
        case .refused?, .tooManyKeys?, nil: return false
        }
    }

    /// Remembers fences and receipts for the next batch.
    private mutating func remember(_ answer: ServiceMessage) {
        switch answer.answer(of: Locks.self) {
        case .granted(let grant)?: fences[answer.key] = grant.fence
        case .released?: fences[answer.key] = nil
        default: break
        }
        switch answer.answer(of: Queues.self) {
        case .received(let messages)?: receipts[answer.key] = messages.map(\.receipt)
        case .acknowledged?: receipts[answer.key] = nil
        default: break
        }
    }
}

/// Values that are written in one batch become visible together, on every node.
struct BatchAtomicityChecker: ServiceChecker {
    static let name = "all-or-nothing"
    /// How often the pair was checked.
    private(set) var exercised = 0

    mutating func stepped(_ id: NodeID, _ node: UnsafePointer<Node>) throws(Violation) {
        guard let cache = node.pointee.state.services.state(of: Cache.self) else { return }
        let values = BatchWorkload.pairKeys.map { cache[$0] }
        guard values[0] != nil || values[1] != nil else { return }
        exercised += 1
        try Self.require(
            values[0] == values[1],
            "\(id) has version \(values[0]?.version ?? 0) of one half and "
                + "\(values[1]?.version ?? 0) of the other")
    }
}
