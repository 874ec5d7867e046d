/// Reads, writes, removes and lists a few registers, with and without conditions.
package struct RegisterWorkload: ServiceWorkload {
    /// The next operation to try after faults have stopped.
    private enum Goal: Equatable, Sendable {
        case set
        case compareAndSet
        case read
        case done
    }

    private let keys: [String]
    /// The prefix of its values.
    private let tag: String
    /// The versions last seen, by position in `keys`.
    private var versions: [UInt64]
    private var goal = Goal.set
    /// The query for the next page of the last list.
    private var nextPage: ServiceMessage?
    private let options: WorkloadOptions

    package init(_ options: WorkloadOptions, _ id: ClientID) {
        keys = options.keys
        tag = options.tag ?? "c\(id.rawValue)"
        versions = Array(repeating: 0, count: options.keys.count)
        self.options = options
    }

    package var isSatisfied: Bool { goal == .done }

    package mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng)
        -> ServiceMessage
    {
        let index = prng.int(in: 0..<keys.count)
        let value = Array("\(tag).\(operation)".utf8)
        var write: RegisterOperation?
        if isQuiescing {
            switch goal {
            case .set: write = .set(value: value)
            case .compareAndSet:
                write = .compareAndSet(expectedVersion: versions[index], value: value)
            case .read, .done: break
            }
        } else {
            if let page = nextPage.take() { return page }
            if !options.mayMeetOldNodes, prng.chance(1, in: 6) {
                return prng.chance(1, in: 3) ? list(keys[index], &prng) : removal(index, &prng)
            }
            let choice = prng.int(in: 0..<10)
            if choice < 3 {
                write = .set(value: value)
            } else if choice < 6 {
                write = .compareAndSet(expectedVersion: guess(index, &prng), value: value)
            }
            if options.isIrregular, prng.chance(1, in: 4) { return unusualRequest(value, &prng) }
        }
        return request(keys[index], write)
    }

    private func removal(_ index: Int, _ prng: inout Prng) -> ServiceMessage {
        let expected = prng.chance(1, in: 2) ? guess(index, &prng) : nil
        return request(keys[index], .remove(ifVersion: expected))
    }

    private func list(_ key: String, _ prng: inout Prng) -> ServiceMessage {
        let prefix = prng.pick(["", String(key.prefix(1)), key, options.unusualKey(&prng)])
        let after = prng.chance(1, in: 4) ? options.unusualKey(&prng) : ""
        return ServiceMessage(Registers.self, prefix, query: .list(KeyListing(after: after)))
    }

    /// Uses further keys and values of many sizes, so that blocks of registers are split and emptied.
    private func unusualRequest(_ value: [UInt8], _ prng: inout Prng) -> ServiceMessage {
        let key = options.unusualKey(&prng)
        let padded = value + String(repeating: "\u{E9}", count: prng.int(in: 0..<60)).utf8
        switch prng.below(options.mayMeetOldNodes ? 5 : 7) {
        case 0, 1: return request(key, nil)
        case 5, 6: return request(key, .remove(ifVersion: nil))
        case 2: return request(key, .compareAndSet(expectedVersion: prng.below(3), value: padded))
        default: return request(key, .set(value: padded))
        }
    }

    /// The last known version, or sometimes a wrong one.
    private func guess(_ index: Int, _ prng: inout Prng) -> UInt64 {
        prng.chance(1, in: 8) ? versions[index] + prng.below(3) : versions[index]
    }

    package func request(for order: ClientOrder, _ operation: Int) -> ServiceMessage? {
        switch order {
        case .go, .join, .say, .leave, .remove, .raw: nil
        case .write(let key, let value):
            request(key, .set(value: Array((value ?? "\(tag).\(operation)").utf8)))
        case .read(let key): request(key, nil)
        }
    }

    private func request(_ key: String, _ write: RegisterOperation?) -> ServiceMessage {
        guard let write else { return ServiceMessage(Registers.self, key, query: .value) }
        return ServiceMessage(Registers.self, key, command: write)
    }

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        let write = request.command(to: Registers.self)
        let version: UInt64
        switch (answer.answer(of: Registers.self), write) {
        case (.value(let content)?, nil), (.mismatch(let content)?, .compareAndSet?),
            (.mismatch(let content)?, .remove(.some)?):
            version = content.version
        case (.written(let written)?, .set?), (.written(let written)?, .compareAndSet?):
            version = written
        case (.removed?, .remove?), (.absent?, .remove?): version = 0
        case (.list(_, let next)?, nil):
            nextPage = next.map {
                ServiceMessage(Registers.self, request.key, query: .list(KeyListing(after: $0)))
            }
            return request.keyListing != nil
        default: return false
        }
        if let index = keys.firstIndex(of: request.key) { versions[index] = version }
        guard isQuiescing else { return true }
        switch (goal, write) {
        case (.set, .set): goal = .compareAndSet
        case (.compareAndSet, .compareAndSet): goal = .read
        case (.read, nil): goal = .done
        case (.set, _), (.compareAndSet, _), (.read, _), (.done, _): break
        }
        return true
    }
}
