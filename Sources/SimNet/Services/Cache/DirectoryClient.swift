/// The part of a client that uses the options of writes, and many keys at once.
///
/// Its keys form a small directory, in which some are prefixes of others. No counter is among them.
struct DirectoryClient: Equatable, Sendable {
    private static let names = ["a", "a/1", "a/2", "ab", "b", "\u{E9}", "\u{E8}"]
    private static let prefixes = ["", "", "a", "a/", "b", "\u{E9}"]

    private let root: String
    private let options: WorkloadOptions

    init(_ options: WorkloadOptions) {
        root = options.keys[0] + LoadingClient.directory
        self.options = options
    }

    func next(_ value: [UInt8], _ prng: inout Prng) -> ServiceMessage {
        let key = root + prng.pick(Self.names)
        switch prng.below(16) {
        case 0, 1: return .cache(root + prng.pick(Self.prefixes), .removePrefix)
        case 2: return .cachedKeys(prng.pick([options.keys[0], root + prng.pick(Self.prefixes)]))
        case 3, 4:
            let all = Self.names.map { root + $0 } + options.keys
            return .cached(keys: (0..<prng.int(in: 1..<7)).map { _ in prng.pick(all) })
        case 5: return .cached(key)
        case 6, 7: return .cache(prng.pick([key, options.keys[0]]), .touch(life: life(&prng)))
        case 8:
            let command = CacheCommand.increment(
                by: 1, life: life(&prng), mustExist: prng.chance(2, in: 3))
            return .cache(key, command)
        default:
            let flags = CacheOptions.draw(&prng)
            let others: [[UInt8]] = flags.contains(.binary) ? [[], value + [0, 0xFF]] : []
            let bytes = prng.pick([value, value, Array("7".utf8)] + others)
            let expected: UInt64? = prng.chance(1, in: 8) ? 0 : nil
            return .cache(key, .put(bytes, ifVersion: expected, life: life(&prng), options: flags))
        }
    }

    private func life(_ prng: inout Prng) -> Interval? {
        switch prng.below(8) {
        case 0: RequestRules.cacheLifetimes.upperBound
        case 1, 2, 3: options.randomDuration(100..<3_000, &prng)
        default: nil
        }
    }
}

extension CacheOptions {
    /// Any combination, of which few require a value.
    package static func draw(_ prng: inout Prng) -> CacheOptions {
        let options = CacheOptions(rawValue: UInt8(prng.below(8)))
        return prng.chance(1, in: 6) ? options.union(.mustExist) : options
    }
}
