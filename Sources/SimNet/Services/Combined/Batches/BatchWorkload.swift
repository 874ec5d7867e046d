/// Writes two cache values in one batch, sometimes together with lock, queue and register commands.
///
/// Sometimes the second write has a condition that fails, so that the whole batch must fail.
struct BatchWorkload: ServiceWorkload {
    private let tag: String
    private let options: WorkloadOptions
    /// The fences and receipts that the client holds, by name.
    private var fences: [String: UInt64] = [:]
    /// The last known versions of cache values and of registers, by name.
    private var versions: [String: UInt64] = [:]
    private var registerVersions: [String: UInt64] = [:]
    private var receipts: [String: [QueueReceipt]] = [:]
    /// A completed batch with an idempotency key, which grants nothing and can be sent again.
    private var repeatable: ServiceMessage?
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
        if options.repeatsWithChanges, let batch = repeatable?.batch, prng.chance(1, in: 6) {
            return ServiceMessage(Batch(variation(of: batch.commands, name, &prng), key: batch.key))
        }
        if options.isIrregular, prng.chance(2, in: 5) {
            return unusualBatch(name, operation, &prng)
        }
        // No write produces version `.max`, so that condition always fails.
        var commands = write(name, ifVersion: prng.chance(1, in: 3) ? .max : nil)
        for resource in BatchKeys.shared {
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

    /// Commands that differ only in their targets, their values or their number. The two halves of
    /// the pair stay together.
    private func variation(of commands: [ServiceMessage], _ name: String, _ prng: inout Prng)
        -> [ServiceMessage]
    {
        switch prng.below(3) {
        case 0:
            return commands.map { command in
                var command = command
                for names in [BatchKeys.pair, BatchKeys.shared] where names.contains(command.key) {
                    command.key = names[command.key == names[0] ? 1 : 0]
                }
                return command
            }
        case 1: return commands + sets(1)
        default: return write(name)
        }
    }

    private func unusualBatch(_ name: String, _ operation: Int, _ prng: inout Prng)
        -> ServiceMessage
    {
        if options.sendsInvalidRequests, prng.chance(1, in: 4) {
            return ServiceMessage(invalidBatch(name, &prng))
        }
        switch prng.below(12) {
        case 0, 1: return repeatable ?? ServiceMessage(Batch(write(name), key: name))
        case 2, 3, 4:
            // A request of a slot may be overtaken by a later one. One slot's name starts with the
            // other's.
            let slot = SimUsers.slotPrefix + tag + prng.pick(["", "0"])
            let sequence = max(1, operation + prng.int(in: -6..<3))
            return ServiceMessage(Batch(write(name), key: "\(slot)/\(sequence)"))
        case 5:
            let padding = String(repeating: "k", count: RequestRules.maxNameBytes - name.utf8.count)
            return ServiceMessage(Batch(write(name), key: name + padding))
        case 6 where prng.chance(1, in: 3):
            let commands = prng.pick([
                sets(RequestRules.maxBatchCommands), acquires(RequestRules.maxBatchGrants),
            ])
            return ServiceMessage(Batch(commands))
        default: return ServiceMessage(Batch(dependentCommands(name, &prng)))
        }
    }

    /// A few commands, mostly to the same keys, so that one decides whether the next succeeds.
    private func dependentCommands(_ name: String, _ prng: inout Prng) -> [ServiceMessage] {
        let resource = prng.pick(BatchKeys.shared)
        let value = options.value(name)
        let kind = prng.below(3)
        return (0..<prng.int(in: 1..<4)).map { _ in
            let expected: UInt64? = prng.pick([nil, nil, 0, versions[resource] ?? 1])
            switch prng.chance(1, in: 5) ? prng.below(3) : kind {
            case 0 where prng.chance(1, in: 2):
                return .cache(resource, .remove(ifVersion: expected))
            case 0 where !options.mayMeetOldNodes && prng.chance(1, in: 2):
                let flags = CacheOptions.draw(&prng)
                let commands: [CacheCommand] = [
                    .put(value, ifVersion: nil, life: nil, options: flags), .touch(life: nil),
                    .increment(by: 1, life: nil, mustExist: true), .removePrefix,
                ]
                let command = prng.pick(commands)
                let isPrefix = command == .removePrefix
                return .cache(isPrefix ? String(resource.dropLast()) : resource, command)
            case 0: return .cache(resource, .put(value, ifVersion: expected, life: nil))
            case 1 where prng.chance(1, in: 6): return .lock(resource, .release(fence: nil))
            case 1: return lock(resource, &prng)
            default:
                let version = registerVersions[resource] ?? 0
                let write: RegisterOperation = prng.pick([
                    .set(value: value), .compareAndSet(expectedVersion: version, value: value),
                    .compareAndSet(expectedVersion: version + 1, value: value),
                    options.mayMeetOldNodes
                        ? .set(value: value) : .remove(ifVersion: expected.map { _ in version }),
                ])
                return ServiceMessage(Registers.self, resource, command: write)
            }
        }
    }

    private func invalidBatch(_ name: String, _ prng: inout Prng) -> Batch {
        let resource = prng.pick(BatchKeys.shared)
        func set(_ key: String, _ value: [UInt8]) -> Batch {
            let command = ServiceMessage(Registers.self, key, command: .set(value: value))
            return Batch(write(name) + [command])
        }
        switch prng.below(10) {
        case 0: return Batch([])
        case 1: return Batch(sets(RequestRules.maxBatchCommands + 1))
        case 2: return Batch(acquires(RequestRules.maxBatchGrants + 1))
        case 3: return Batch(write(name) + [query(&prng)])
        case 4: return Batch(write(name) + [blockingRequest(&prng)])
        case 5: return set(options.invalidKey(&prng), [])
        case 6:
            return set(resource, prng.pick([[0xFF], [0xC3], [0xC0, 0x80], [0xED, 0xA0, 0x80]]))
        case 7 where prng.chance(1, in: 4):
            let count = RequestRules.maxRegisterBytes + 1 - resource.utf8.count
            return set(resource, Array(repeating: 0x78, count: count))
        default:
            let slot = SimUsers.slotPrefix + tag
            let key = prng.pick([
                "", String(repeating: "k", count: RequestRules.maxNameBytes + 1), slot, slot + "/",
                slot + "/0", slot + "/01", slot + "/+1", slot + "/1/1", "a:b:\(slot)/1",
            ])
            return Batch(write(name), key: key)
        }
    }

    /// Writes empty values to a dozen registers.
    private func sets(_ count: Int) -> [ServiceMessage] {
        (0..<count).map {
            ServiceMessage(
                Registers.self, "\(BatchKeys.shared[0]) \($0 * 7 % 12)", command: .set(value: []))
        }
    }

    /// Acquires two shared locks, each several times.
    private func acquires(_ count: Int) -> [ServiceMessage] {
        let acquire = AcquireOptions(owner: tag, isShared: true, lease: .seconds(1), wait: .zero)
        return (0..<count).map { .lock("\(BatchKeys.shared[$0 % 2]) shared", .acquire(acquire)) }
    }

    /// Reads something that batches change.
    private func query(_ prng: inout Prng) -> ServiceMessage {
        let resource = BatchKeys.shared[prng.int(in: 0..<2)]
        return switch prng.below(4) {
        case 0: .locks(.state, resource)
        case 1: .queues(.state, resource)
        case 2 where !options.mayMeetOldNodes: .cached(keys: BatchKeys.pair)
        default: .cached(BatchKeys.pair[prng.int(in: 0..<2)])
        }
    }

    /// Waits for a lock or a message that a batch may release.
    private func blockingRequest(_ prng: inout Prng) -> ServiceMessage {
        let resource = BatchKeys.shared[prng.int(in: 0..<2)]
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
        zip(BatchKeys.pair, [nil, expected]).map { key, expected in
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
            if case .put(_, ifVersion: .max, _, _)? = $0.command(to: Cache.self) {
                false
            } else {
                true
            }
        }
        switch answer.batchAnswer {
        case .done(let answers)?:
            if isQuiescing { isSatisfied = true }
            answers.forEach { remember($0) }
            if batch.key != nil,
                answers.allSatisfy({ [Cache.number, Registers.number].contains($0.service) })
            {
                repeatable = request
            }
            return isPossible && answers.count == batch.commands.count
        case .stopped(let index, let reason)?:
            guard batch.commands.indices.contains(index) else { return false }
            remember(reason)
            if reason.service == Locks.number { fences[reason.key] = nil }
            if reason.service == Queues.number { receipts[reason.key] = nil }
            return batch.commands[index].service == reason.service
        case .keyReused?, .tooManyKeys?: return batch.key != nil
        case .refused?, nil: return false
        }
    }

    /// Remembers versions, fences and receipts for the next batch.
    private mutating func remember(_ answer: ServiceMessage) {
        if case .written(let version)? = answer.answer(of: Cache.self) {
            versions[answer.key] = version
        }
        switch answer.answer(of: Registers.self) {
        case .written(let version)?: registerVersions[answer.key] = version
        case .mismatch(let current)?: registerVersions[answer.key] = current.version
        case .removed?: registerVersions[answer.key] = nil
        default: break
        }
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
