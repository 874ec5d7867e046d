/// Configures a simulated client of a service.
public struct WorkloadOptions: Equatable, Sendable {
    /// The names of the locks, queues or other resources that the client uses.
    public var keys: [String] = ["r0"]
    /// The mean pause between two operations.
    package var thinkTime = Interval.milliseconds(400)
    /// If set, actions begin at multiples of this period, together with those of other clients.
    package var burstPeriod: Interval?
    /// How long the client waits for an answer.
    package var timeout = Interval.seconds(3)
    /// Whether the client numbers its commands in a session.
    package var usesSession = true
    /// The maximum number of operations before faults stop.
    public var maxOperations = Int.max
    package var speaksHTTP = false
    /// Whether its requests travel as WebSocket messages in JSON.
    package var speaksJSON = false
    /// Whether the client only follows a scenario's orders. It then sends each request once, to the
    /// node that the scenario names.
    package var isScripted = false
    /// The prefix of the values that it writes. Nil derives one from the client ID.
    package var tag: String?
    /// The user in its tokens. Nil derives one from the client ID.
    package var user: String?
    /// Multiplies the leases, delays and waits that the client requests.
    package var timeScale: Int64 = 1
    /// How many times as fast as the nodes' clocks the client's clock runs. It divides the leases,
    /// delays and waits that the client requests.
    package var pace: Int64 = 1
    /// Whether it follows a request by one that differs in one respect: another target under the
    /// same idempotency key, another revocation of the same caller, a replacement by nobody.
    package var repeatsWithChanges = false
    /// Operators remove one member after another.
    package var removesMembers = false
    /// Jobs are large enough to fill a disk, and what their handlers cache never expires.
    package var fillsDisk = false
    /// Whether some of its values and messages are long. Services store those in other ways.
    package var variesSizes = false
    /// Whether the client also sends unusual requests, such as boundary values and made-up tokens.
    package var isIrregular = false
    /// Whether nodes may run the previous release, which cannot decode newer commands.
    package var mayMeetOldNodes = false
    /// Whether the cluster remembers an idempotency key until the end of the run.
    package var keysOutlastRun = false
    /// Whether no other client has its caller, so that it may use the same idempotency keys.
    package var isSoleCaller = false
    /// How much the client tries to store. Unless this is 0, it drops a request that finds the
    /// cluster full, because it may be the only one that can make room.
    package var fillBytes = 0
    package var editsEveryMessage = false
    /// Nil unless the client is a watcher.
    package var watched: WatchedQuery?
    /// The mean size of the messages or jobs that make up `fillBytes`.
    package var itemBytes: Int { min(max(fillBytes / 96, 48), 3_000) }
    package var itemCount: Int { max(fillBytes / itemBytes, 1) }
    /// Whether it also sends requests that violate `RequestRules`. Over HTTP, they would not get as
    /// far as the node.
    package var sendsInvalidRequests: Bool { isIrregular && !speaksHTTP }

    /// In a watch, this stands for the index that the node reports at that moment. Real clients get
    /// the index from an HTTP response; it cannot be computed from an answer with remaining times.
    package static let currentIndex: UInt64 = 1 << 53 - 1

    package init() {}

    /// Encodes a string as a JSON value for the client to store.
    package func value(_ text: String) -> [UInt8] { Array("\"\(sized(text))\"".utf8) }

    /// Encodes a string as a JSON queue message.
    package func message(_ text: String) -> [UInt8] {
        Array("{\"data\":\"\(sized(text))\"}".utf8)
    }

    /// With `variesSizes`, pads one text in eight to at most 2 KiB. Equal texts stay equal.
    private func sized(_ text: String) -> String {
        guard variesSizes, fillBytes == 0 else { return text }
        var digest = Digest()
        digest.combine(Array(text.utf8))
        var prng = Prng(seed: digest.value)
        guard prng.chance(1, in: 8) else { return text }
        return text.padded(toAbout: 84 << prng.int(in: 0..<5), &prng)
    }

    /// A valid name that is not among `keys`: one that needs escaping, the longest possible one, or
    /// one that sorts before or between the others.
    package func unusualKey(_ prng: inout Prng) -> String {
        let key = keys[0]
        let padding = String(Self.overlongKey.utf8.dropFirst(key.utf8.count + 1)) ?? ""
        return prng.pick([key + "/\u{E9} ?%&~", key + padding, key + "0", "A" + key, "z" + key])
    }

    /// A name under which nothing can be stored. Some of them can still be read and removed.
    package func invalidKey(_ prng: inout Prng) -> String {
        prng.pick(["", Self.overlongKey, keys[0] + "\u{1F}", keys[0] + "\u{7F}"])
    }

    private static let overlongKey = String(repeating: "n", count: RequestRules.maxNameBytes + 1)

    /// A time that the wall clocks show during the run, or soon after it.
    package func timeInRun(_ prng: inout Prng) -> WallTime {
        WallTime(milliseconds: 1_750_000_000_000 + Int64(prng.below(70_000)) * timeScale / pace)
    }

    /// A random duration for a request. One in ten is six times as long.
    package func randomDuration(_ milliseconds: Range<Int>, _ prng: inout Prng) -> Interval {
        let randomDuration = Interval.milliseconds(Int64(prng.int(in: milliseconds))) * timeScale
        let drawn = prng.chance(1, in: 10) ? randomDuration * 6 : randomDuration
        let shortest = min(drawn, RequestRules.leases.lowerBound)
        return max(.milliseconds(drawn.milliseconds / pace), shortest)
    }
}

/// What a watcher polls, and how long each poll may wait.
package struct WatchedQuery: Equatable, Sendable {
    package let query: ServiceMessage
    package let wait: Interval

    package init(_ query: ServiceMessage, wait: Interval) {
        self.query = query
        self.wait = wait
    }
}

extension ClosedRange<Interval> {
    /// One of the two durations that are just outside of the range, or zero.
    package func outlier(_ prng: inout Prng) -> Interval {
        let step = Interval(nanoseconds: 1)
        return prng.pick([
            lowerBound - step, upperBound + step, Swift.min(.zero, lowerBound - step),
        ])
    }
}

extension String {
    /// The string, a space and a filler, with half to one and a half times this size.
    package func padded(toAbout bytes: Int, _ prng: inout Prng) -> String {
        let count = Swift.max(8, bytes / 2 + prng.int(in: 0..<bytes + 1) - utf8.count)
        let filler = [UInt8](repeating: UInt8(ascii: "a") + UInt8(prng.below(26)), count: count)
        return self + " " + String(decoding: filler, as: UTF8.self)
    }
}

extension Prng {
    /// One of the choices, each with the same probability.
    package mutating func pick<Value>(_ choices: [Value]) -> Value {
        choices[int(in: 0..<choices.count)]
    }
}
