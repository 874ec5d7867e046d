import Protocols

/// The kinds of commands and queries that no row has used yet.
///
/// The kinds are found by asking each decoder which first bytes it knows. So a new command, or a new
/// service, is missing here without any change to the benchmark.
struct StepCoverage {
    private(set) var missing = Set<String>()

    init() {
        func expectKinds<S: Service>(of _: S.Type) {
            expect(S.Command.self)
            expect(S.Query.self)
        }
        for number in UInt8.min...UInt8.max {
            if let service = Services.empty.type(of: number) { expectKinds(of: service) }
        }
        expect(Operation.self)
        expect(ChatRequest.self)
        expect(RoomCommand.Action.self)
        expect(FederationOperation.self)
    }

    /// Records the last request of a node, and the entries that it has applied after `start`.
    mutating func record(_ timed: TimedNode, after start: LogIndex) {
        switch timed.record.request {
        case .service(let query, _)? where query.isQuery: record(query)
        case .chat(let request)?: record(kindOf: request)
        default: break
        }
        var index = start.next
        while let entry = timed.node.base.raft.log.entry(at: index) {
            for command in Command.all(in: entry.payload) where entry.kind == .command {
                record(kindOf: command.operation)
                if case .service(let message) = command.operation { record(message) }
            }
            index = index.next
        }
    }

    private mutating func expect<Value: Wire>(_: Value.Type) {
        for byte in UInt8.min...UInt8.max where Value.self != Nothing.self {
            do throws(DecodeError) {
                _ = try Value(decoding: [byte])
            } catch {
                if error == .malformed { continue }
            }
            missing.insert("\(Value.self) \(byte)")
        }
    }

    private mutating func record(_ message: ServiceMessage) {
        func name<S: Service>(in _: S.Type) -> String {
            message.isQuery ? "\(S.Query.self)" : "\(S.Command.self)"
        }
        guard let service = Services.empty.type(of: message.service) else { return }
        missing.remove("\(name(in: service)) \(message.body.first ?? 0)")
        switch message.command(to: Chat.self) {
        case .room(let command)?: record(kindOf: command.action)
        case .federation(let operation)?: record(kindOf: operation)
        default: break
        }
    }

    private mutating func record<Value: Wire>(kindOf value: Value) {
        missing.remove("\(Value.self) \(value.encoded()[0])")
    }
}
