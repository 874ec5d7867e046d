/// Writes two cache values in one batch, sometimes together with lock, queue and register commands.
///
/// Sometimes the second write has a condition that fails, so that the whole batch must fail.
struct BatchUse: ServiceUse {
    /// Two cache keys that are always written together.
    static let halves = ["left half", "right half"]
    /// Names of locks, queues and registers that some batches also change.
    static let others = ["left lot", "right lot"]

    private let tag: String
    private let habits: ServiceHabits
    /// The fences and receipts that the client holds, by name.
    private var fences: [String: UInt64] = [:]
    private var receipts: [String: [QueueReceipt]] = [:]
    private(set) var isSatisfied = false

    init(_ habits: ServiceHabits, _ id: ClientID) {
        tag = habits.tag ?? "c\(id.rawValue)"
        self.habits = habits
    }

    mutating func next(_ operation: Int, isLast: Bool, _ prng: inout Prng) -> ServiceMessage {
        let name = "\(tag).\(operation)"
        if isLast { return ServiceMessage(Batch(write(name))) }
        if prng.chance(1, in: 4) { return prng.chance(1, in: 2) ? question(&prng) : wait(&prng) }
        // No write produces version `.max`, so that condition always fails.
        var commands = write(name, ifVersion: prng.chance(1, in: 3) ? .max : nil)
        for other in Self.others {
            for command in [
                lock(other, &prng), queue(other, name, &prng), register(other, name, &prng),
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
    private func question(_ prng: inout Prng) -> ServiceMessage {
        let other = Self.others[prng.int(in: 0..<2)]
        return switch prng.below(4) {
        case 0: .locks(.state, other)
        case 1: .queues(.state, other)
        default: .cached(Self.halves[prng.int(in: 0..<2)])
        }
    }

    /// Waits for a lock or a message that a batch may release.
    private func wait(_ prng: inout Prng) -> ServiceMessage {
        let other = Self.others[prng.int(in: 0..<2)]
        let time = habits.time(100..<4_000, &prng)
        if prng.chance(1, in: 2) {
            let lease = habits.time(500..<4_000, &prng)
            return .lock(
                other, .acquire(LockWish(owner: tag, isShared: false, lease: lease, wait: time)))
        }
        var wish = QueueWish()
        wish.visibility = habits.time(500..<5_000, &prng)
        wish.wait = time
        return .queue(other, .receive(wish))
    }

    private func write(_ text: String, ifVersion expected: UInt64? = nil) -> [ServiceMessage] {
        zip(Self.halves, [nil, expected]).map { half, expected in
            ServiceMessage(
                Cache.self, half,
                command: CacheCommand.put(habits.value(text), ifVersion: expected, life: nil))
        }
    }

    private func lock(_ other: String, _ prng: inout Prng) -> ServiceMessage {
        if let fence = fences[other], prng.chance(2, in: 3) {
            return .lock(
                other,
                prng.chance(1, in: 2)
                    ? .release(fence: fence)
                    : .renew(fence: fence, lease: habits.time(500..<4_000, &prng)))
        }
        let wish = LockWish(
            owner: tag, isShared: prng.chance(1, in: 3), lease: habits.time(500..<4_000, &prng),
            wait: .zero)
        return .lock(other, .acquire(wish))
    }

    private func queue(
        _ other: String, _ name: String, _ prng: inout Prng
    ) -> ServiceMessage {
        if let receipts = receipts[other], prng.chance(1, in: 2) {
            return .queue(
                other, .acknowledge(habits.speaksHTTP ? [receipts[0]] : receipts))
        }
        if prng.chance(1, in: 2) {
            var message = NewMessage(habits.message(name))
            message.limit = 30
            message.attempts = prng.int(in: 1..<4)
            return .queue(other, .send(message))
        }
        var wish = QueueWish()
        wish.count = prng.int(in: 1..<4)
        wish.visibility = habits.time(500..<5_000, &prng)
        return .queue(other, .receive(wish))
    }

    private func register(
        _ other: String, _ name: String, _ prng: inout Prng
    ) -> ServiceMessage {
        let value = Array(name.utf8)
        let write: RegisterOperation =
            prng.chance(3, in: 4)
            ? .set(value: value) : .compareAndSet(expectedVersion: prng.below(40), value: value)
        return ServiceMessage(Registers.self, other, command: write)
    }

    mutating func take(
        _ answer: ServiceMessage, to request: ServiceMessage, isLast: Bool
    ) -> Bool {
        guard let batch = request.batch else {
            if !request.isQuery { keep(answer) }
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
            if isLast { isSatisfied = true }
            answers.forEach { keep($0) }
            return isPossible && answers.count == batch.commands.count
        case .stopped(let place, let reason)?:
            guard batch.commands.indices.contains(place) else { return false }
            if reason.service == Locks.number { fences[reason.key] = nil }
            if reason.service == Queues.number { receipts[reason.key] = nil }
            return batch.commands[place].service == reason.service
        case .keyReused?: return batch.key != nil
        case .refused?, .tooManyKeys?, nil: return false
        }
    }

    /// Remembers fences and receipts for the next batch.
    private mutating func keep(_ answer: ServiceMessage) {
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
struct WholePairs: ServiceChecker {
    static let name = "all-or-nothing"
    /// How often the pair was checked.
    private(set) var exercised = 0

    mutating func stepped(_ id: NodeID, _ node: UnsafePointer<Node>) throws(Violation) {
        guard let cache = node.pointee.state.services.state(of: Cache.self) else { return }
        let halves = BatchUse.halves.map { cache[$0] }
        guard halves[0] != nil || halves[1] != nil else { return }
        exercised += 1
        try Self.require(
            halves[0] == halves[1],
            "\(id) has version \(halves[0]?.version ?? 0) of one half and "
                + "\(halves[1]?.version ?? 0) of the other")
    }
}
