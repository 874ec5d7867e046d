import Glibc
import LiveCodecs
import LiveLoop
import ProgramKit
import Protocols

/// Prints a cached value, a register, or those with a prefix, and then each change.
struct KeyWatch {
    /// The entries of a list's page that have these keys, with their values.
    typealias Load = (_ listed: [JSONObject], DataClient) throws -> [JSONObject]

    private let arguments: KeyArguments
    private let client: DataClient
    private let listName: String
    private let load: Load
    /// Nil until the first state is printed.
    private var index: String?
    /// The versions that were printed last. Unlike strings, the keys compare byte for byte.
    private var versions: [[UInt8]: String] = [:]

    static let usage = """
        watch    print the current state and then each change, as one line of JSON per key, until
                 interrupted. Version 0 means absent. Quick changes may be merged. Once it has
                 begun, it outlasts any outage
        """

    init(
        _ arguments: KeyArguments, list listName: String, load: @escaping Load = { page, _ in page }
    ) {
        self.arguments = arguments
        client = DataClient(arguments.nodes)
        self.listName = listName
        self.load = load
    }

    /// Ends only with an error that a retry cannot cure.
    func run() throws -> Int32 {
        var watch = self
        var hasFailed = false
        while true {
            let start = NodeClient.now
            let known = watch.index
            do {
                try watch.poll()
                hasFailed = false
            } catch let failure as HTTPClient.Failure where known != nil {
                if !hasFailed { Output.error("parley: \(failure); still trying") }
                hasFailed = true
            } catch let refusal as AccessRefusal
                where refusal.response.status.code == 401 && known != nil && !hasFailed
            {
                // The token has expired during the wait, and its file may have a new one.
                hasFailed = true
            }
            // A node that ends every wait at once must not make this loop spin.
            if watch.index == known, NodeClient.now - start < .seconds(1) { usleep(200_000) }
        }
    }

    private mutating func poll() throws {
        let wait = index == nil ? .zero : client.attemptTimeout / 2
        let query = "index=\(index ?? "0")&wait=\(wait.inSeconds)"
        guard let key = arguments.positional.first else {
            return try onPage(client.get("\(arguments.path)&\(query)"))
        }
        let entry = try client.get("\(arguments.path)?\(query)")
        let version = entry?.cell("version") ?? "0"
        guard version != index else { return }
        index = version
        if let entry { show(entry) } else { showAbsent(key) }
    }

    private mutating func onPage(_ page: JSONObject?) throws {
        guard let page, page.has("index") else {
            throw DataError("the node cannot watch a prefix; it may be older than this program")
        }
        guard page.cell("index") != index else { return }
        let listed = page.objects(listName)
        let changed = listed.filter { versions[$0.keyBytes] != $0.cell("version") }
        // What changes between the list and this read also ends the next wait at once.
        let entries = try load(changed, client)
        for key in Set(versions.keys).subtracting(listed.map(\.keyBytes))
            .sorted(by: { $0.lexicographicallyPrecedes($1) })
        {
            versions[key] = nil
            showAbsent(String(decoding: key, as: UTF8.self))
        }
        for entry in entries where versions[entry.keyBytes] != entry.cell("version") {
            versions[entry.keyBytes] = entry.cell("version")
            show(entry)
        }
        index = page.cell("index")
    }

    private func show(_ entry: JSONObject) {
        Output.line(entry.json(without: ["source", "cache_state"]))
    }

    private func showAbsent(_ key: String) {
        let line = JSONWriter.object {
            $0.field("key", key)
            $0.field("version", 0)
        }
        Output.line(String(decoding: line, as: UTF8.self))
    }
}

extension JSONObject {
    var keyBytes: [UInt8] { Array(cell("key").utf8) }

    /// The other members as JSON on one line.
    func json(without omitted: [String] = []) -> String {
        let bytes = JSONWriter.object { writer in
            for name in names where !omitted.contains(name) {
                writer.key(name)
                writer.raw(Array((compactJSON(name) ?? "null").utf8))
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
