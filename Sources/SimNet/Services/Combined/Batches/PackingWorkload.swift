/// Packs the requests of another workload into batches and bulks, with and without keys.
///
/// So every command of a service travels in every envelope, to the objects that other clients
/// configure, wait for and watch.
struct PackingWorkload<Base: ServiceWorkload>: ServiceWorkload {
    private var base: Base
    private let options: WorkloadOptions
    private let tag: String
    /// How many requests `base` has made. It derives unique values from this number.
    private var drawn = 0
    private var usedKeys = 0
    /// The size of the last planned bulk after the faults, until it is answered.
    private var unansweredCount = 0
    private var maxPlannedCount = Int.max

    init(_ options: WorkloadOptions, _ id: ClientID) {
        base = Base(options, id)
        self.options = options
        tag = options.tag ?? "c\(id.rawValue)"
    }

    var isSatisfied: Bool { base.isSatisfied }
    var remainingOperations: Int { base.remainingOperations }
    var hasFollowUp: Bool { base.hasFollowUp }

    // MARK: Requests

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        drawn += 1
        let first = base.next(drawn, isQuiescing: isQuiescing, &prng)
        guard Bulk.accepts(first) else {
            // Creating or deleting a room can have a batch to itself, which is how it gets a key.
            guard !isQuiescing, first.roomCommand != nil, prng.chance(1, in: 3) else {
                return first
            }
            return ServiceMessage(Batch([first], key: drawKey(&prng)))
        }
        guard first.isPackable else { return first }
        if base.plannedCount > 0 { return planned(after: first, isQuiescing: isQuiescing, &prng) }
        guard !isQuiescing, prng.chance(2, in: 5) else { return first }
        // A workload that plans its requests would repeat them if it got no answers.
        var parts = options.fillBytes > 0 ? [first] : draw(after: first, &prng)[...]
        if !first.isQuery, prng.chance(1, in: 2) { return batch(parts, &prng) }
        var operations: [ServiceMessage] = []
        while !parts.isEmpty {
            if first.isQuery || prng.chance(2, in: 3) {
                operations.append(parts.removeFirst())
            } else {
                let count = prng.int(in: 1..<3)
                operations.append(batch(parts.prefix(count), &prng))
                parts = parts.dropFirst(count)
            }
        }
        return ServiceMessage(Bulk(operations.map(Bulk.Item.message)))
    }

    /// All requests that the workload has planned, usually as a bulk.
    private mutating func planned(
        after first: ServiceMessage, isQuiescing: Bool, _ prng: inout Prng
    ) -> ServiceMessage {
        // With little work per entry and a short timeout, a large bulk never finishes in time.
        if unansweredCount > 1 { maxPlannedCount = unansweredCount / 2 }
        var parts = [first]
        while base.plannedCount > 0, parts.count < maxPlannedCount {
            drawn += 1
            parts.append(base.next(drawn, isQuiescing: isQuiescing, &prng))
        }
        unansweredCount = isQuiescing ? parts.count : 0
        guard !isQuiescing, parts.count < RequestRules.maxBatchCommands, prng.chance(1, in: 4)
        else { return ServiceMessage(Bulk(parts.map(Bulk.Item.message))) }
        return batch(parts[...], &prng)
    }

    /// A request with a few companions, or sometimes with many of its own kind.
    private mutating func draw(after first: ServiceMessage, _ prng: inout Prng) -> [ServiceMessage]
    {
        // The search for a linearization is exponential in the number of concurrent operations.
        let isRegister = first.service == Registers.number
        let isSeries = !isRegister && !first.isQuery && prng.chance(1, in: 10)
        let count = prng.int(in: isSeries ? 4..<20 : isRegister ? 1..<3 : 1..<5)
        var parts = [first]
        var grants = 1
        for _ in 0..<count * 4 where parts.count < count && grants < RequestRules.maxBatchGrants {
            var copy = base
            let request = copy.next(drawn + 1, isQuiescing: false, &prng)
            guard isSeries ? request.kind == first.kind : request.isQuery == first.isQuery,
                request.isPackable
            else { continue }
            base = copy
            drawn = drawn + 1
            parts.append(request)
            if Services.traits(of: request).grantsResource { grants += 1 }
        }
        return parts
    }

    private mutating func batch(_ parts: ArraySlice<ServiceMessage>, _ prng: inout Prng)
        -> ServiceMessage
    {
        var commands = Array(parts)
        if prng.chance(1, in: 3) { commands.append(.failingWrite(options.value(tag))) }
        return ServiceMessage(Batch(commands, key: drawKey(&prng)))
    }

    private mutating func drawKey(_ prng: inout Prng) -> String? {
        // Checkers cannot tell a repetition after the key has expired from a bug.
        guard options.keysOutlastRun, prng.chance(1, in: 3) else { return nil }
        usedKeys += 1
        return "\(options.isSoleCaller ? "" : tag)+\(usedKeys)"
    }

    // MARK: Answers

    mutating func foundClusterFull() { base.foundClusterFull() }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        if request.service == Bulk.service {
            guard case .results(let results)? = answer.bulkAnswer else { return false }
            unansweredCount = 0
            if results.items.contains(.refused(.stateFull)) { foundClusterFull() }
            return results.items.elementsEqual(request.operations) { result, operation in
                switch result {
                case .message(let part): accept(part, to: operation, isQuiescing: isQuiescing)
                case .refused(let error): error.isTransient || error == .forbidden
                }
            }
        }
        guard let batch = request.batch else {
            return request.key == ServiceMessage.unwrittenKey
                ? answer.answer(of: Cache.self) == .changed(version: 0)
                : base.accept(answer, to: request, isQuiescing: isQuiescing)
        }
        switch answer.batchAnswer {
        case .done(let answers)?:
            return batch.commands.last?.key != ServiceMessage.unwrittenKey
                && answers.elementsEqual(batch.commands) {
                    accept($0, to: $1, isQuiescing: isQuiescing)
                }
        case .stopped(let index, let reason)?:
            return batch.commands.indices.contains(index)
                && accept(reason, to: batch.commands[index], isQuiescing: isQuiescing)
        case .tooManyKeys?: return batch.key != nil
        case .keyReused?, .refused?, nil: return false
        }
    }
}

extension ServiceMessage {
    fileprivate static let unwrittenKey = "never written"

    /// A command that is logged and then fails, because no write produces this version.
    package static func failingWrite(_ value: [UInt8]) -> ServiceMessage {
        .cache(unwrittenKey, .put(value, ifVersion: .max, life: nil))
    }

    fileprivate var isPackable: Bool {
        service != Batch.service && Bulk.accepts(self) && RequestRules.isValid(self) == true
            && Services.traits(of: self).maxWait == .zero
    }
}

extension ServiceSimulation {
    /// The same workload in all envelopes.
    package var packing: ServiceSimulation { with(workload.packing) }

    /// The same service with biased requests in all envelopes.
    package var combining: ServiceSimulation {
        switch service {
        case Locks.number, Queues.number, Cache.number: with(workload.biased.packing)
        case Registers.number: packing
        // A backend builds its own envelopes.
        case Chat.number: with(workload.biased)
        default: self
        }
    }

    private func with(_ workload: any ServiceWorkload.Type) -> ServiceSimulation {
        var simulation = self
        simulation.workload = workload
        return simulation
    }
}

extension ServiceWorkload {
    fileprivate static var packing: any ServiceWorkload.Type { PackingWorkload<Self>.self }
    fileprivate static var biased: any ServiceWorkload.Type { BiasedWorkload<Self>.self }
}
