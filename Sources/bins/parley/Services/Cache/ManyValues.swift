import LiveCodecs
import ProgramKit
import Protocols

/// The actions of `parley cache` that read, write or delete several values.
enum ManyValues {
    /// Prints the values that exist as JSON Lines.
    static func get(_ given: KeyArguments) throws -> Int32 {
        try read(given.positional, DataClient(given.nodes)) { page in
            for line in given.nodes.isJSON ? [page] : page.objects("values") {
                Output.line(line.json())
            }
        }
        return 0
    }

    /// Calls `body` with each response, until no key is left unread.
    static func read(_ keys: [String], _ client: DataClient, _ body: (JSONObject) -> Void) throws {
        for start in stride(from: 0, to: keys.count, by: Cache.maxKeysPerRead) {
            var unread = Array(keys[start...].prefix(Cache.maxKeysPerRead))
            while !unread.isEmpty {
                let page = try client.post("/cache", JSONWriter.object { $0.field("keys", unread) })
                body(page)
                unread = page.values("unread")
            }
        }
    }

    /// Writes the JSON Lines of standard input, unless one of them is malformed.
    static func set(_ given: KeyArguments, _ options: RequestFields) throws -> Int32 {
        var operations: [DataClient.Operation] = []
        // A retry may reorder the operations, so only the last line of a key is sent.
        var positions: [[UInt8]: Int] = [:]
        let lines = try Files.text(of: "-").utf8.split(
            separator: 0x0A, omittingEmptySubsequences: false)
        for (number, line) in zip(1..., lines) where line.contains(where: { $0 > 0x20 }) {
            let entry = JSONObject(JSONSyntax.isValue(Array(line)) ? Array(line) : [])
            guard let key = entry.string("key"), !key.isEmpty, entry.has("data") else {
                throw UsageError("line \(number) is not a JSON object with a key and data")
            }
            let replaced = entry.names.filter(options.has)
            let operation = DataClient.Operation(
                method: "POST", path: options.target(given.path(of: key)),
                body: Array(entry.json(without: ["key", "version"] + replaced).utf8))
            guard operation.size <= DataClient.bulkBytes else {
                throw UsageError("line \(number) is too large; store that value with set")
            }
            if let position = positions[entry.keyBytes] {
                operations[position] = operation
            } else {
                positions[entry.keyBytes] = operations.count
                operations.append(operation)
            }
        }
        return try perform(operations, given.nodes)
    }

    static func delete(_ given: KeyArguments) throws -> Int32 {
        var seen: Set<String> = []
        let paths = given.positional.map(given.path(of:)).filter { seen.insert($0).inserted }
        return try perform(paths.map { .init(method: "DELETE", path: $0) }, given.nodes)
    }

    /// Like `rm`, it goes on after a key that has no value.
    private static func perform(_ operations: [DataClient.Operation], _ nodes: NodeClient) throws
        -> Int32
    {
        var code: Int32 = 0
        try DataClient(nodes).perform(operations) { status, body in
            if status == 404 { code = 1 }
            if nodes.isJSON {
                Output.line(body.json())
            } else if status == 404 {
                Output.error("parley: \(body.cell("detail"))")
            }
        }
        return code
    }
}
