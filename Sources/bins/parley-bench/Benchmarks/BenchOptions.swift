import LiveLoop
import ProgramKit
import Protocols

/// The options of one command. `init()` gives the defaults.
protocol BenchOptions: SendableMetatype {
    static var usage: String { get }
    static var table: [BenchOption<Self>] { get }

    init()

    /// Handles an argument that is not in the table. By default, it is an error.
    mutating func addOperand(_ argument: String) throws(UsageError)

    /// Checks what the table cannot, after all arguments are parsed.
    func validate() throws(UsageError)
}

extension BenchOptions {
    mutating func addOperand(_ argument: String) throws(UsageError) { throw .unknown(argument) }

    func validate() throws(UsageError) {}

    init(parsing arguments: inout Arguments) throws {
        self.init()
        let table = Self.table
        var missing = table.filter(\.isRequired).map(\.name)
        while let argument = arguments.next() {
            guard let option = table.first(where: { $0.name == argument }) else {
                try addOperand(argument)
                continue
            }
            try option.parse(&self, &arguments)
            missing.removeAll { $0 == argument }
        }
        if let name = missing.first { throw UsageError("\(name) is missing") }
        try validate()
    }
}

/// One row of an option table: a name, and how its value is parsed and stored.
struct BenchOption<Options> {
    typealias Field<Value> = WritableKeyPath<Options, Value>

    let name: String
    let parse: (inout Options, inout Arguments) throws -> Void
    private(set) var isRequired = false

    func required() -> Self { Self(name: name, parse: parse, isRequired: true) }

    static func flag(_ name: String, _ field: Field<Bool>) -> Self {
        Self(name: name) { options, _ in options[keyPath: field] = true }
    }

    static func number(_ name: String, _ field: Field<Int>, in range: ClosedRange<Int>) -> Self {
        Self(name: name) { $0[keyPath: field] = try $1.number(of: name, in: range) }
    }

    static func number(_ name: String, _ field: Field<Int?>, in range: ClosedRange<Int>) -> Self {
        Self(name: name) { $0[keyPath: field] = try $1.number(of: name, in: range) }
    }

    static func string(_ name: String, _ field: Field<String>) -> Self {
        value(name, field) { $0 }
    }

    static func value<Value>(
        _ name: String, _ field: Field<Value>, _ convert: @escaping (String) throws -> Value
    ) -> Self {
        Self(name: name) { $0[keyPath: field] = try convert($1.value(of: name)) }
    }

    /// The `HOST:PORT` of a node's WebSocket port.
    static func webSocket(_ name: String, _ field: Field<WebSocketURL?>) -> Self {
        value(name, field) { text in
            guard let url = WebSocketURL("ws://" + text) else {
                throw UsageError("\(text) is not an address such as 127.0.0.1:8081")
            }
            return url
        }
    }

    /// The URL of a node's WebSocket port. The option may be repeated.
    static func urls(_ name: String, _ field: Field<[WebSocketURL]>) -> Self {
        Self(name: name) { options, arguments in
            let text = try arguments.value(of: name)
            guard let url = WebSocketURL(text) else {
                throw UsageError("\(text) is not a URL such as ws://127.0.0.1:8081")
            }
            options[keyPath: field].append(url)
        }
    }

    /// A comma-separated list of `HOST:PORT`. The option may be repeated.
    static func endpoints(_ name: String, _ field: Field<[Endpoint]>) -> Self {
        Self(name: name) { options, arguments in
            for text in try arguments.list(of: name) {
                guard let endpoint = Endpoint(text) else {
                    throw UsageError("\(text) is not an address such as 127.0.0.1:8001")
                }
                options[keyPath: field].append(endpoint)
            }
        }
    }
}
