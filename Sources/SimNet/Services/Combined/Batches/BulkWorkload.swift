/// Sends bulks of independent operations, as the libraries do.
///
/// An operation with an idempotency key whose answer is lost is sent again, in another bulk or alone.
struct BulkWorkload: ServiceWorkload {
    /// The start of its idempotency keys, which tells `BulkHistory` whose they are.
    static let keyPrefix = SimUsers.slotPrefix + "bulk."

    /// A slot for idempotency keys, which one operation uses at a time.
    private struct Slot: Equatable, Sendable {
        var sequence = 0
        /// The operation that has no answer yet.
        var pending: ServiceMessage?
    }

    private let tag: String
    private let options: WorkloadOptions
    /// The names of the locks, queues, values and registers that all such clients share.
    private let names: [String]
    private var slots = [Slot](repeating: Slot(), count: 4)
    /// Only some clients do, because a cluster may never reach the version for them.
    private let sendsReceiptLists: Bool
    /// Commands that give up what the client was granted.
    private var releases: [ServiceMessage] = []
    /// The versions last seen, by position in `names`.
    private var cacheVersions: [UInt64]
    private var registerVersions: [UInt64]
    private(set) var isSatisfied = false

    init(_ options: WorkloadOptions, _ id: ClientID) {
        tag = options.tag ?? "c\(id.rawValue)"
        self.options = options
        sendsReceiptLists = id.rawValue % 2 == 0
        names = options.keys.prefix(2).map { $0 + " bulk" }
        cacheVersions = names.map { _ in 0 }
        registerVersions = cacheVersions
    }

    // MARK: Requests

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        let text = "\(tag).\(operation)"
        if isQuiescing {
            return bulk([.cache(names[0], .put(options.value(text), ifVersion: nil, life: nil))])
        }
        if prng.chance(1, in: 4) {
            return bulk((0..<prng.int(in: 1..<5)).map { _ in query(&prng) })
        }
        for index in slots.indices where prng.chance(1, in: 12) { slots[index].pending = nil }
        var operations = slots.compactMap(\.pending).filter { _ in prng.chance(2, in: 3) }
        if let retry = operations.first, prng.chance(1, in: 3) { return retry }
        var commands = exchange(&releases, with: []).filter { _ in prng.chance(7, in: 8) }
        commands += (0..<prng.int(in: 1..<6)).map { command("\(text).\($0)", &prng) }
        for command in commands {
            let position = prng.int(in: 0..<operations.count + 1)
            operations.insert(sometimesKeyed(command, &prng), at: position)
        }
        if prng.chance(1, in: 3) { operations += rivalGrants(&prng) }
        if options.isIrregular, prng.chance(1, in: 5) { operations += unusual(text, &prng) }
        return bulk(operations)
    }

    private func bulk(_ operations: [ServiceMessage]) -> ServiceMessage {
        ServiceMessage(Bulk(operations.map(Bulk.Item.message)))
    }

    private func query(_ prng: inout Prng) -> ServiceMessage {
        let name = prng.pick(names)
        return switch prng.below(8) {
        case 0: .locks(.state, name)
        case 1: .queues(.state, name)
        case 2: ServiceMessage(Registers.self, name, query: .value)
        case 3:
            ServiceMessage(Registers.self, name, query: prng.pick([.value, .list(KeyListing())]))
        case 4: .cached(keys: names)
        default: .cached(name)
        }
    }

    private func command(_ text: String, _ prng: inout Prng) -> ServiceMessage {
        let index = prng.int(in: 0..<names.count)
        let name = names[index]
        switch prng.below(12) {
        case 0, 1:
            let expected = prng.chance(1, in: 3) ? cacheVersions[index] : nil
            let flags = prng.chance(1, in: 4) ? CacheOptions.draw(&prng) : []
            return .cache(
                name, .put(options.value(text), ifVersion: expected, life: nil, options: flags))
        case 2: return .cache(name, .remove(ifVersion: nil))
        case 3, 4:
            return .cache(
                names[0] + CounterChecker.suffix, .increment(by: prng.int(in: 1..<4), life: nil))
        case 5:
            let value = Array(text.utf8)
            let write: RegisterOperation = prng.pick([
                .set(value: value), .set(value: value), .remove(ifVersion: nil),
                .compareAndSet(expectedVersion: registerVersions[index], value: value),
            ])
            return ServiceMessage(Registers.self, name, command: write)
        case 6: return acquire(name, isShared: prng.chance(1, in: 3), &prng)
        case 7, 8, 9:
            var message = NewMessage(options.message(text))
            message.limit = 30
            return .queue(name, .send(message))
        default:
            var receive = ReceiveOptions()
            receive.count = prng.int(in: 1..<4)
            receive.visibility = options.randomDuration(500..<8_000, &prng)
            return .queue(name, .receive(receive))
        }
    }

    private func acquire(
        _ name: String, isShared: Bool, wait: Interval = .zero, _ prng: inout Prng
    ) -> ServiceMessage {
        let lease = options.randomDuration(500..<8_000, &prng)
        return .lock(
            name, .acquire(AcquireOptions(owner: tag, isShared: isShared, lease: lease, wait: wait))
        )
    }

    /// The checkers of values and registers cannot tell a late repetition from a bug, so those
    /// commands get a key only if it is remembered for the whole run.
    private mutating func sometimesKeyed(
        _ command: ServiceMessage, _ prng: inout Prng
    ) -> ServiceMessage {
        guard prng.chance(1, in: 2), let index = slots.firstIndex(where: { $0.pending == nil }),
            options.keysOutlastRun || !BulkHistory.unwrapsKey(of: command)
        else { return command }
        slots[index].sequence += 1
        let key = "\(Self.keyPrefix)\(tag).\(index)/\(slots[index].sequence)"
        let keyed = ServiceMessage(Batch([command], key: key))
        slots[index].pending = keyed
        return keyed
    }

    /// Two grants of one name. If the client disconnects, only one without a key is revoked.
    private mutating func rivalGrants(_ prng: inout Prng) -> [ServiceMessage] {
        let name = prng.pick(names)
        let first = acquire(name, isShared: true, &prng)
        return [sometimesKeyed(first, &prng), acquire(name, isShared: true, &prng)]
    }

    /// A batch, or operations that must fail without affecting the others.
    private func unusual(_ text: String, _ prng: inout Prng) -> [ServiceMessage] {
        switch prng.below(options.sendsInvalidRequests ? 7 : 4) {
        case 0, 1:
            let writes = zip(BatchKeys.pair, [nil, prng.pick([nil, UInt64.max])]).map {
                ServiceMessage.cache($0, .put(options.value(text), ifVersion: $1, life: nil))
            }
            return [ServiceMessage(Batch(writes))]
        case 2: return [acquire(names[0], isShared: false, wait: .seconds(1), &prng)]
        case 3:
            return (0...RequestRules.maxBatchGrants).map { _ in
                acquire(names[0] + " shared", isShared: true, &prng)
            }
        case 4: return [query(&prng)]
        case 5: return [bulk([.lock(names[0], .release(fence: 1))])]
        default:
            return [.cache(options.invalidKey(&prng), .increment(by: 1, life: nil))]
        }
    }

    // MARK: Answers

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        guard let bulk = request.bulk else { return accept(answer, to: request) }
        guard case .results(let results)? = answer.bulkAnswer,
            results.items.count == bulk.items.count
        else { return false }
        for case (.message(let operation), let result) in zip(bulk.items, results.items) {
            switch result {
            case .message(let answer):
                guard accept(answer, to: operation) else { return false }
                if isQuiescing { isSatisfied = true }
            case .refused(let error):
                guard error.isTransient || error == .invalidRequest || error == .forbidden else {
                    return false
                }
            }
        }
        return true
    }

    private mutating func accept(_ answer: ServiceMessage, to operation: ServiceMessage) -> Bool {
        guard answer.service == operation.service, answer.key == operation.key,
            answer.isQuery == operation.isQuery
        else { return false }
        for index in slots.indices where slots[index].pending == operation {
            slots[index].pending = nil
        }
        switch answer.batchAnswer {
        case .done(let answers)?: for answer in answers { remember(answer) }
        case .stopped(_, let answer)?: remember(answer)
        case .tooManyKeys?: break
        // A key means the same in any bulk and alone.
        case .keyReused?, .refused?: return false
        case nil: remember(answer)
        }
        return true
    }

    private mutating func remember(_ answer: ServiceMessage) {
        guard let index = names.firstIndex(of: answer.key) else { return }
        switch answer.answer(of: Cache.self) {
        case .written(let version)?, .changed(let version)?: cacheVersions[index] = version
        default: break
        }
        switch answer.answer(of: Registers.self) {
        case .written(let version)?: registerVersions[index] = version
        case .mismatch(let current)?: registerVersions[index] = current.version
        default: break
        }
        if case .granted(let grant)? = answer.answer(of: Locks.self) {
            releases.append(.lock(answer.key, .release(fence: grant.fence)))
        }
        guard case .received(let messages)? = answer.answer(of: Queues.self) else { return }
        if sendsReceiptLists, messages.count > 1 {
            return releases.append(.queue(answer.key, .acknowledgeEach(messages.map(\.receipt))))
        }
        for receipt in messages.map(\.receipt) {
            let command: QueueCommand =
                receipt.delivery % 3 == 0
                ? .complete(receipt, result: options.value(tag)) : .acknowledge([receipt])
            releases.append(.queue(answer.key, command))
        }
    }
}
