import Glibc
import LiveCodecs
import ProgramKit
import Protocols

/// `parley cache`: reads, changes, lists and watches cached values.
enum CacheCommand {
    static let usage = """
        usage: parley cache get KEY
               parley cache set KEY (VALUE | --file FILE) [--if-version N] [--if-exists] [write options]
               parley cache touch KEY [--ttl TIME]
               parley cache increment KEY [--by N] [--ttl TIME] [--if-exists]
               parley cache delete (KEY [--if-version N] | KEY KEY ... | --prefix PREFIX)
               parley cache get-many KEY ...
               parley cache set-many [write options]
               parley cache list [--prefix PREFIX]
               parley cache watch (KEY | --prefix PREFIX)

        get      print the value, or its bytes as they are. --json adds its version and lifetime
        set      store VALUE as JSON if it is valid JSON, otherwise as a string. A number that would
                 be reformatted, such as 1.10, is stored as a string. After --, VALUE may start
                 with a dash. With -, it is read from standard input, without the final newline
        touch    replace the lifetime of the value; without --ttl, it no longer expires
        increment
                 add N (default 1) to an integer, and print the sum. A missing value counts as 0,
                 and --ttl applies unless the value has one
        delete   delete the values, or all with a prefix. The exit code is 1 if a KEY had no value
        get-many print the values that exist, each as a line such as {"key": "a", "data": 1}
        set-many store such lines from standard input. After a failure, some may be stored
        list     list the keys, without their values
        \(KeyWatch.usage)

          --file FILE      store the bytes of FILE, or of standard input for -, up to 1 MiB
          --if-version N   only if the value has this version; 0: only if it does not exist
          --if-exists      only if there is a value

        Write options:
          --ttl TIME       expire the value after this time (default: never)
          --keep-ttl       a value that has a lifetime keeps it
          --evictable      the value is only a copy, which the cluster drops when it needs the room

        \(NodeClient.usage)
        """

    private static let bytesType = "application/octet-stream"

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        var options = RequestFields()
        var file: String?
        let given = try KeyArguments(
            action, at: "/cache", &arguments, prefixActions: ["delete", "list", "watch"]
        ) { option, arguments throws(UsageError) in
            guard action == "set", option == "--file" else {
                return try parse(option, of: action, &arguments, into: &options)
            }
            file = try arguments.value(of: option)
            return true
        }
        let nodes = given.nodes
        let path = options.target(given.path)
        switch (action, given.positional.count) {
        case ("get", 1): return try get(path, nodes)
        case ("set", 2) where file == nil:
            return try nodes.show("POST", path, body(of: given.value())) { _ in "" }
        case ("set", 1) where file != nil:
            var nodes = nodes
            nodes.headers = ["Content-Type": bytesType]
            return try nodes.show("PUT", path, bytes(of: file ?? "")) { _ in "" }
        case ("touch", 1): return try nodes.show("PATCH", path) { _ in "" }
        case ("increment", 1):
            let target = options.target(given.path + "/increment")
            return try nodes.show("POST", target) { "\($0.int64("data") ?? 0)" }
        case ("delete", 0) where given.prefix == "":
            // An unset variable must not delete everything.
            throw UsageError("--prefix expects a prefix, not ''")
        case ("delete", given.prefix == nil ? 1 : 0):
            return try nodes.show("DELETE", path) { _ in "" }
        case ("delete", 2...): return try ManyValues.delete(given)
        case ("get-many", 1...): return try ManyValues.get(given)
        case ("set-many", 0): return try ManyValues.set(given, options)
        case ("list", 0):
            return try nodes.list(
                path, of: "values",
                columns: [
                    "KEY": "key", "VERSION": "version", "BYTES": "bytes",
                    "EXPIRES IN": "expires_in",
                ])
        case ("watch", given.prefix == nil ? 1 : 0):
            return try KeyWatch(given, list: "values", load: values).run()
        default:
            throw UsageError("cache expects an action, such as get KEY, set KEY VALUE or list")
        }
    }

    /// Returns false if the action has no such query parameter.
    private static func parse(
        _ option: String, of action: String, _ arguments: inout Arguments,
        into options: inout RequestFields
    ) throws(UsageError) -> Bool {
        let isWrite = action == "set" || action == "set-many"
        switch option {
        case "--ttl" where isWrite || action == "increment" || action == "touch":
            options.add("ttl", seconds: try arguments.duration(of: option, upTo: Cache.maxLifetime))
        case "--by" where action == "increment":
            options.add("by", text: "\(try arguments.number(of: option, in: Int.min...Int.max))")
        case "--if-exists" where action == "set" || action == "increment":
            options.add("if_exists", text: "true")
        case "--keep-ttl" where isWrite: options.add("keep_ttl", text: "true")
        case "--evictable" where isWrite: options.add("evictable", text: "true")
        default: return false
        }
        return true
    }

    private static func get(_ path: String, _ nodes: NodeClient) throws -> Int32 {
        var nodes = nodes
        if nodes.isJSON { nodes.headers.append("Accept", "application/json") }
        let response = try nodes.request("GET", path)
        guard response.fields["content-type"] != bytesType else {
            Output.bytes(response.body)
            return 0
        }
        return try nodes.show(response) {
            $0.string("data") ?? JSONObject(response.body).compactJSON("data") ?? ""
        }
    }

    /// A list has only the keys.
    private static func values(of listed: [JSONObject], _ client: DataClient) throws -> [JSONObject]
    {
        var values: [JSONObject] = []
        try ManyValues.read(listed.map { $0.cell("key") }, client) {
            values += $0.objects("values")
        }
        return values
    }

    /// Stops at the limit, because a pipe may never end.
    private static func bytes(of path: String) throws(UsageError) -> [UInt8] {
        guard let bytes = Files.contents(of: path, stoppingAfter: Cache.maxValueBytes) else {
            throw UsageError("\(path) cannot be read: \(String(cString: strerror(errno)))")
        }
        guard bytes.count <= Cache.maxValueBytes else {
            throw UsageError(
                "a value has at most \(Cache.maxValueBytes) bytes, but \(path) has more")
        }
        return bytes
    }

    private static func body(of text: String) throws(UsageError) -> [UInt8] {
        let value = Array(text.utf8)
        try checkForMalformedJSON(value)
        return JSONWriter.object {
            $0.key("data")
            if isJSON(value) { $0.raw(value) } else { $0.value(text) }
        }
    }

    /// A value that was meant as JSON must not silently become a string.
    private static func checkForMalformedJSON(_ value: [UInt8]) throws(UsageError) {
        guard let syntaxError = JSONSyntax.fault(in: value) else { return }
        if syntaxError == .unpairedSurrogate {
            throw UsageError(
                "the value has an unpaired surrogate (\\ud800 to \\udfff); it may have been truncated in the "
                    + "middle of a character")
        }
        let ends = [value.first { $0 > 0x20 }, value.last { $0 > 0x20 }].compactMap { $0 }
        if ["{}", "[]"].contains(where: { $0.utf8.elementsEqual(ends) }), !isJSON(value) {
            Output.error("parley: the value is not valid JSON, so it is stored as a string")
        }
    }

    /// Also false for a number that most programs would reformat, such as version 1.10 or commit
    /// 1234e56.
    private static func isJSON(_ value: [UInt8]) -> Bool {
        let reader = JSONReader()
        guard (try? reader.parse(value)) != nil else { return false }
        guard reader.root == .integer || reader.root == .fraction else { return true }
        let text = String(decoding: value, as: UTF8.self)
        return Int64(text).map { "\($0)" } == text || Double(text).map { "\($0)" } == text
    }
}
