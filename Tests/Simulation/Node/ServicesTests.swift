import Protocols
import Testing

@testable import ParleyNode
@testable import ParleyNodeBase
@testable import SimulationSupport

/// A minimal test service: clients hold a name for a limited time, one after another.
private struct Holds: Service {
    static let number: UInt8 = 200
    static let name = "hold"
    static let since: UInt32 = 7

    /// For each name, when the hold expires and which commands are waiting.
    private(set) var held: [String: (end: ClusterTime, waiting: [Ticket])] = [:]

    init() {}
    var count: Int { held.count }
    var byteCount: Int { held.count }
    var nextExpiry: ClusterTime? { held.values.map(\.end).min() }

    /// The command is the duration of the hold in seconds. The answer is its start time.
    mutating func apply(
        _ seconds: UInt64, to key: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<ClusterTime> {
        guard held[key] == nil else {
            held[key]?.waiting.append(entry.ticket)
            return .waiting
        }
        held[key] = (entry.stamp + .seconds(Int64(seconds)), [])
        return .done(entry.stamp)
    }

    func answer(_ query: Nothing, of key: String, at stamp: ClusterTime) -> ClusterTime {
        held[key]?.end ?? .zero
    }

    mutating func cancel(_ ticket: Ticket, of key: String, _ entry: inout AppliedEntry) {
        held[key]?.waiting.removeAll { $0 == ticket }
    }

    mutating func expire(_ entry: inout AppliedEntry) {
        for key in held.keys.sorted() where held[key]!.end <= entry.stamp {
            guard let next = held[key]?.waiting.first else {
                held[key] = nil
                continue
            }
            held[key]?.waiting.removeFirst()
            held[key]?.end = entry.stamp + .seconds(1)
            entry.settle(next, entry.stamp)
        }
    }

    static func validate(_ command: UInt64, for key: String) throws(FieldError) {
        try ensure(command > 0, "seconds must be above 0")
    }
    static func traits(of command: UInt64) -> CommandTraits { CommandTraits(maxWait: .seconds(1)) }

    struct Parts: SnapshotParts {
        var keys: [String]
        mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            guard let key = keys.popLast() else { return false }
            writer.item { $0.write(kind: 9, key) }
            return true
        }
    }

    func makeParts() -> Parts { Parts(keys: held.keys.sorted()) }
    mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) { held[try reader.stream.read()] = (.zero, []) }
    static func == (a: Holds, b: Holds) -> Bool { a.held.keys.sorted() == b.held.keys.sorted() }
}

@Suite("Services")
struct ServicesTests {
    private let both = ServiceTable([Registers.self, Holds.self])

    private static func hold(_ key: String, seconds: UInt64) -> ServiceMessage {
        ServiceMessage(Holds.self, key, command: seconds)
    }

    private static let write = ServiceMessage(Registers.self, "k", command: .set(value: [1]))

    private static func written(_ version: UInt64) -> [UInt8] {
        RegisterAnswer.written(version: version).encoded()
    }

    @Test("a message is dispatched by its service number, and changes no other service")
    func calls() throws {
        var services = both
        var entry = applied(seconds: 1)
        #expect(
            try services.apply(Self.write, &entry)
                == .done(Self.written(1).indices, isSuccess: true))
        #expect(entry.effects.answers.bytes == Self.written(1))
        _ = try services.apply(Self.hold("a", seconds: 5), &entry)
        #expect(services.state(of: Registers.self)?["k"].version == 1)
        #expect(services.state(of: Holds.self)?.held["a"]?.end == .zero + .seconds(6))
        let query = ServiceMessage(Holds.self, "a", query: Nothing())
        #expect(services.answer(query, at: .zero) == (.zero + .seconds(6) as ClusterTime).encoded())
    }

    @Test("a message for an unknown service, or with an invalid body, is refused")
    func unknown() {
        var services = Services.empty
        var entry = applied()
        #expect(throws: Refusal.malformed) {
            try services.apply(Self.hold("a", seconds: 5), &entry)
        }
        #expect(!Services.traits(of: Self.hold("a", seconds: 5)).isValid)
        #expect(Services.since(Holds.number) == .max)
        #expect(both.since(Holds.number) == 7)
        #expect(both.traits(of: Self.hold("a", seconds: 5)).isValid)
        #expect(!both.traits(of: Self.hold("a", seconds: 0)).isValid)
        var garbled = Self.write
        garbled.body = [9]
        #expect(!both.traits(of: garbled).isValid)
    }

    @Test("a hold expires on time, and the next waiter is answered")
    func waiting() throws {
        var services = both
        #expect(services.nextExpiry == nil)
        var entry = applied(1)
        _ = try services.apply(Self.hold("a", seconds: 5), &entry)
        for index: UInt64 in 2...3 {
            entry = applied(index)
            #expect(try services.apply(Self.hold("a", seconds: 5), &entry) == .waiting)
        }
        let canceled = Ticket(session: SessionID(1), sequence: 2)
        services.cancel(canceled, of: Holds.number, "a", &entry)
        #expect(services.nextExpiry == .zero + .seconds(5))
        entry = applied(4, seconds: 6)
        services.expire(&entry)
        #expect(entry.settled.map(\.ticket) == [Ticket(session: SessionID(1), sequence: 3)])
        #expect(services.nextExpiry == .zero + .seconds(7))
    }

    @Test("the table's size and next expiry follow every change of a service")
    func summaries() throws {
        var services = both
        var entry = applied()
        _ = try services.apply(Self.hold("a", seconds: 5), &entry)
        services.change(Holds.self) { _ = try? $0.apply(2, to: "b", &entry) }
        #expect(services.byteCount == 2 && services.nextExpiry == .zero + .seconds(2))
        entry = applied(2, seconds: 9)
        services.expire(&entry)
        #expect(services.byteCount == 0 && services.nextExpiry == nil)
        #expect(services.state(of: Locks.self) == nil)
    }

    @Test("a batch is atomic, and none of its commands may wait")
    func batches() throws {
        var services = both
        var entry = applied()
        let guarded = ServiceMessage(
            Registers.self, "k", command: .compareAndSet(expectedVersion: 1, value: [2]))
        let complete = services.apply(Batch([Self.write, guarded]), &entry)
        #expect(
            complete
                == .done([Self.write.answered(Self.written(1)), guarded.answered(Self.written(2))]))
        let before = services
        let mismatch = RegisterAnswer.mismatch(RegisterValue(value: [1], version: 3)).encoded()
        #expect(
            services.apply(Batch([Self.write, Self.hold("a", seconds: 1), guarded]), &entry)
                == .stopped(at: 2, guarded.answered(mismatch)))
        #expect(services == before)
        _ = try services.apply(Self.hold("a", seconds: 1), &entry)
        #expect(
            services.apply(Batch([Self.write, Self.hold("a", seconds: 1)]), &entry)
                == .refused(at: 1, .malformed))
        #expect(
            services.state(of: Registers.self)?["k"].version == 2
                && services.state(of: Holds.self)?.held["a"]?.waiting == [])
    }

    @Test("a request's validity and traits are derived from all of its commands")
    func info() {
        func info(_ commands: [ServiceMessage], key: String? = nil) -> RequestInfo {
            RequestInfo(ServiceMessage(Batch(commands, key: key)))
        }
        func acquire(wait: Int64) -> ServiceMessage {
            .lock(
                "a",
                .acquire(
                    AcquireOptions(
                        owner: "ann", isShared: false, lease: .seconds(9), wait: .seconds(wait))))
        }
        #expect(info([Self.write]).validationError == nil)
        #expect(info([]).validationError == .invalidRequest)
        #expect(info([ServiceMessage(Batch([Self.write]))]).validationError == .invalidRequest)
        #expect(info([Self.write, acquire(wait: 1)]).validationError == .invalidRequest)
        let taking = info([Self.write, acquire(wait: 0)], key: "17")
        #expect(
            taking.validationError == nil && taking.grants == [acquire(wait: 0)]
                && taking.idempotencyKey == "17")
        #expect(taking.growth == .full)
        #expect(RequestInfo(acquire(wait: 7)).maxWait == .seconds(7))
        let many = Array(repeating: acquire(wait: 0), count: Batch.maxGrants)
        #expect(
            info(many).validationError == nil
                && info(many + [acquire(wait: 0)]).validationError != nil)
    }

    @Test("the numbers of a later epoch exceed all numbers of earlier ones")
    func epochs() {
        #expect(applied().nextNumber(after: 0) == 1 && applied().nextNumber(after: 7) == 8)
        let later = applied(3, epoch: 1)
        #expect(later.nextNumber(after: 7) == 1 << 40 + 1)
        #expect(later.nextNumber(after: 1 << 40 + 1) == 1 << 40 + 2)
        #expect(later.fence > applied(1 << 39).fence)
    }

    @Test("a snapshot contains the services of the cluster version, in order")
    func snapshot() throws {
        var services = both
        var entry = applied()
        _ = try services.apply(Self.hold("a", seconds: 5), &entry)
        _ = try services.apply(Self.write, &entry)
        for version: UInt32 in [6, 7] {
            var parts = services.makeParts(version: version)
            var writer = SnapshotWriter()
            writer.item { $0.write(kind: SnapshotReader.formatVersion, 0 as UInt64) }
            writer.item { $0.bytes = $0.bytes.prefix(1) + [UInt8](repeating: 0, count: 8) }
            while parts.writeNext(to: &writer) {}
            var reader = try SnapshotReader(writer.finish())
            var copy = both
            var numbers: [UInt8] = []
            while !reader.stream.isAtEnd {
                let service = try reader.stream.byte()
                numbers.append(service)
                while case let kind = try reader.stream.byte(), kind > 0 {
                    try copy.restore(kind, of: service, from: &reader, at: .zero)
                }
            }
            let known = [Chat.number, Registers.number] + (version == 7 ? [Holds.number] : [])
            #expect(numbers == known)
            #expect(copy.state(of: Registers.self) == services.state(of: Registers.self))
            #expect(copy.state(of: Holds.self)?.held.keys.sorted() == (version == 7 ? ["a"] : []))
        }
    }

    @Test("a service message has a readable description")
    func descriptions() {
        #expect("\(Self.write)" == "register k: set(value: [1])")
        #expect(Holds.describe(Self.hold("a", seconds: 5)) == "hold a: 5")
        #expect("\(Self.hold("a", seconds: 5))" == "service 200, a: 1 bytes")
    }
}

extension ServiceTable {
    fileprivate mutating func apply(
        _ command: ServiceMessage, _ entry: inout AppliedEntry
    ) throws(Refusal) -> ServiceReply {
        try apply(EncodedCommand(command), &entry)
    }
}
